/** A source task that is read for event time: its notices, its order of reading and its recovery. */
import { mkdirSync, readdirSync, readlinkSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import test, { type ExecutionContext } from 'ava';
import { openSource, type Source } from '../../src/connectors/index.ts';
import { silentLog } from '../../src/core/index.ts';
import type { FileSystem } from '../../src/hydfs/index.ts';
import { KernelPool } from '../../src/kernels/index.ts';
import type { ChannelPort } from '../../src/worker/channels/output-port.ts';
import { SourceNotices } from '../../src/worker/sources/source-notices.ts';
import { until } from '../helpers/poll.ts';
import { RotatedLog } from '../helpers/rotated-log.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';
import { stillClock } from '../hydfs/helpers.ts';
import { filesWith, sourceStates } from './one-source.ts';
import { acceptSource, SplitReader } from './split-reader.ts';

const PADDING = 'x'.repeat(1000);

async function setUp(t: ExecutionContext): Promise<{ fs: FileSystem; dir: string }> {
  const dir = tmpDir(t);
  mkdirSync(join(dir, 'in'));
  return { fs: await filesWith(t, 'unused\n'), dir };
}

async function start(t: ExecutionContext, reader: SplitReader): Promise<SplitReader> {
  t.teardown(() => reader.task?.stop());
  await reader.restart();
  return reader;
}

/** Records of about 1 KB with the times `first`, `first + 1` and so on. */
function linesFrom(first: number, count: number): string[] {
  return Array.from({ length: count }, (_, i) => `${first + i} ${PADDING}`);
}

function text(lines: readonly string[]): string {
  return lines.map((line) => `${line}\n`).join('');
}

/** Restarts the source task after every `every` records. */
async function readWithRestarts(reader: SplitReader, total: number, every: number): Promise<void> {
  for (let limit = every; limit < total; limit += every) {
    reader.limit = limit;
    await reader.restart();
    await reader.until(`${limit} records`, () => reader.count >= limit);
  }
  reader.limit = Number.POSITIVE_INFINITY;
  await reader.restart();
}

function openIn(dir: string): string[] {
  return readdirSync('/proc/self/fd').flatMap((fd) => {
    try {
      return [readlinkSync(`/proc/self/fd/${fd}`)].filter((path) => path.startsWith(dir));
    } catch {
      return []; // closed meanwhile
    }
  });
}

test('files are read by time, whatever their names, with short positions and no descriptors', async (t) => {
  const { fs, dir } = await setUp(t);
  const files = new Map<string, string[]>();
  // Forty days in reverse order, each from two hosts.
  for (let i = 0; i < 80; i++) files.set(`in/${i}.log`, linesFrom((40 - (i >> 1)) * 400, 400));
  for (const [name, lines] of files) writeFileSync(join(dir, name), text(lines));
  const reader = new SplitReader(fs, await acceptSource(fs, dir, 'file: in'));
  reader.limit = 10_000;
  await start(t, reader);
  await reader.until('a piece of each file', () => reader.count >= reader.limit);
  t.true(openIn(dir).length <= 1);
  const sizes = (await sourceStates(fs)).map(({ position }) => JSON.stringify(position).length);
  t.true(sizes.toSorted((a, b) => a - b)[sizes.length >> 2] < 200, `${sizes}`);
  reader.limit = Number.POSITIVE_INFINITY;
  await reader.restart();
  await reader.until('the end', () => reader.hasEnded);
  t.deepEqual(reader.notices[0].opened, [...files.keys()]);
  t.deepEqual(reader.records, files);
  // Two rounds and one for the restart, of 4 MiB each. In the order of their names it would be 31,200.
  t.true(reader.mostBuffered < 18_000, `${reader.mostBuffered}`);
});

test('merged tables keep their records and ids through restarts', async (t) => {
  const { fs, dir } = await setUp(t);
  const files = new Map<string, string[]>();
  for (let i = 0; i < 150; i++) {
    const times = Array.from({ length: i === 7 ? 0 : 60 }, (_, line) => line);
    const isSwapped = i % 2 === 1;
    const name = `in/${i}.csv${i % 3 === 2 ? '.gz' : ''}`;
    const rows = times.map((time) => (isSwapped ? `${PADDING},${time}` : `${time},${PADDING}`));
    const table = text([isSwapped ? 'text,time' : 'time,text', ...rows]);
    writeFileSync(join(dir, name), name.endsWith('.gz') ? gzipSync(table) : table);
    if (i !== 7) files.set(name, times.map(String));
  }
  const reader = new SplitReader(fs, await acceptSource(fs, dir, 'file: in, format: csv'));
  t.teardown(() => reader.task?.stop());
  await readWithRestarts(reader, 149 * 60, 1300);
  await reader.until('the end', () => reader.hasEnded);
  const timeOf = (value: string): string => /\d+/.exec(value)?.[0] ?? value;
  const read = [...reader.records].map(([name, values]) => [name, values.map(timeOf)] as const);
  t.deepEqual(new Map(read), files);
  for (const [id, value] of await reader.someIds()) t.regex(id, RegExp(`^in/.*:${timeOf(value)}$`));
});

test('a merge that is acknowledged record by record resumes from partial positions', async (t) => {
  const { fs, dir } = await setUp(t);
  const lines = Array.from({ length: 10 }, (_, time) => `${time}`);
  const files = new Map(Array.from({ length: 60 }, (_, i) => [`in/${i}`, lines]));
  for (const name of files.keys()) writeFileSync(join(dir, name), text(lines));
  const reader = await start(
    t,
    new SplitReader(fs, await acceptSource(fs, dir, 'file: in, rate: 20')),
  );
  for (let count = 100; count < 600; count += 70) {
    await reader.until(`${count} records`, () => reader.count >= count);
    await reader.restart();
  }
  await reader.until('the end', () => reader.hasEnded);
  t.deepEqual(reader.records, files);
});

for (const how of ['rename', 'copyAndTruncate', 'compress', 'overwrite'] as const) {
  test(`a file that is being merged is never mixed with another: ${how}`, async (t) => {
    const { fs, dir } = await setUp(t);
    const lines = linesFrom(0, 7000);
    for (const name of ['a', 'b']) writeFileSync(join(dir, `in/${name}.log`), text(lines));
    const reader = new SplitReader(fs, await acceptSource(fs, dir, 'file: in'));
    // the first round is sent and not acknowledged, so both files are half read
    const resume = reader.hold();
    await start(t, reader);
    await reader.until('the first round', () => (reader.task?.counts.in ?? 0) > 3000);
    const log = new RotatedLog(join(dir, 'in/a.log'), 'real');
    if (how !== 'overwrite') log[how]();
    writeFileSync(log.path, text(linesFrom(50_000, 8000)));
    resume();
    const ended = reader.until('the end', () => reader.hasEnded);
    if (how === 'overwrite') return void (await t.throwsAsync(ended, { code: 'SOURCE_CHANGED' }));
    await ended;
    t.true(text(reader.records.get('in/a.log') ?? []) === text(lines));
  });
}

test('each file that appears in a followed HyDFS folder is a split', async (t) => {
  const { fs, dir } = await setUp(t);
  const store = async (name: string): Promise<void> => {
    await fs.create(name);
    await fs.append(name, Buffer.from('1\n2\n'));
  };
  await store('days/a');
  const spec = await acceptSource(fs, dir, "file: 'hydfs:days', follow: true");
  const reader = await start(t, new SplitReader(fs, spec, { ticks: true }));
  await reader.until('the first file', () => reader.count === 2 && reader.splits.size === 0);
  await reader.restart();
  await store('days/b');
  await reader.until('the second file', () => reader.count === 4 && reader.splits.size === 0);
  t.deepEqual([...reader.records.keys()], ['hydfs:days/a', 'hydfs:days/b']);
  const { length } = reader.notices;
  await reader.until('a tick', () => reader.notices.length > length);
});

test('a followed log stays one split when it is rotated, and ends when it is deleted', async (t) => {
  const { fs, dir } = await setUp(t);
  const [a, b, c] = ['a', 'b', 'c'].map(
    (name) => new RotatedLog(join(dir, `in/${name}.log`), 'steps'),
  );
  for (const log of [a, b]) log.append();
  const spec = await acceptSource(fs, dir, 'file: in/*.log, follow: true');
  const reader = await start(t, new SplitReader(fs, spec, { ticks: true }));
  const drained = (count: number): Promise<void> =>
    reader.until(`${count} records, and all drained`, () => {
      return reader.count === count && [...reader.splits.values()].every((each) => each.isDrained);
    });
  await drained(2);
  t.deepEqual(reader.notices[0].opened, ['in/a.log', 'in/b.log']);
  a.append();
  a.rename();
  for (const log of [a, c]) log.append();
  await drained(5);
  await reader.restart();
  b.append();
  await drained(6);
  rmSync(b.path);
  await reader.until('the end of the deleted log', () => !reader.splits.has('in/b.log'));
  t.deepEqual([...reader.splits.keys()], ['in/a.log', 'in/c.log']);
  const quiet = reader.notices.length;
  await reader.until('three ticks', () => reader.notices.length >= quiet + 3);
  for (const { checkedAt: _, ...notice } of reader.notices.slice(quiet))
    t.deepEqual(Object.keys(notice), ['now']);
  b.append();
  await drained(7);
  t.deepEqual([...reader.records.values()], [a.written, b.written, c.written]);
});

test('more followed logs than may be open are read by time, through restarts', async (t) => {
  const { fs, dir } = await setUp(t);
  const files = new Map<string, string[]>();
  for (let i = 0; i < 140; i++) files.set(`in/h${i}x.log`, linesFrom(0, 300));
  for (const [name, lines] of files) writeFileSync(join(dir, name), text(lines));
  const reader = new SplitReader(fs, await acceptSource(fs, dir, 'file: in, follow: true'));
  t.teardown(() => reader.task?.stop());
  await readWithRestarts(reader, 42_000, 15_000);
  await reader.until('all records', () => reader.count >= 42_000);
  t.true(openIn(dir).length <= 130);
  t.deepEqual(reader.records, files);
  t.true(reader.mostBuffered < 20_000, `${reader.mostBuffered}`);
});

test('a source without splits of its own is one split, and ticks while it waits', async (t) => {
  const fs = await filesWith(t, '1\n');
  const spec = await acceptSource(fs, '/', "file: 'hydfs:in', follow: true");
  const reader = await start(t, new SplitReader(fs, spec, { ticks: true }));
  await reader.until('two ticks', () => reader.notices.length >= 4);
  const [split] = reader.splits.keys();
  t.deepEqual(
    reader.notices.slice(0, 4).map(({ now: _, ...notice }) => notice),
    [{ split, opened: [split] }, { drained: [split] }, {}, {}],
  );
  await reader.restart();
  await fs.append('in', Buffer.from('2\n'));
  await reader.until('the next record', () => reader.count === 2);
  t.deepEqual((await reader.someIds()).at(-1), ['hydfs:in:1', '2']);
  t.is(reader.task?.counts.in, 2, 'markers are not records');
  const times = reader.notices.map(({ now }) => now ?? Number.NaN);
  t.true(times.every((time, i) => time >= (times[i - 1] ?? 0)));
  reader.task?.drain();
  await reader.until('the end', () => reader.hasEnded);
  const { length } = reader.notices;
  reader.hasEnded = false;
  await reader.restart();
  await reader.until('the end again', () => reader.hasEnded);
  t.is(reader.notices.length, length, 'no marker follows the end');
});

test('a stage that is not a Python part gets neither notices nor markers', async (t) => {
  const { fs, dir } = await setUp(t);
  for (const name of ['a', 'b']) writeFileSync(join(dir, 'in', name), '1\n');
  const spec = await acceptSource(fs, dir, 'file: in');
  const reader = await start(t, new SplitReader(fs, spec, { ticks: true, isPart: false }));
  await reader.until('the end', () => reader.hasEnded);
  t.deepEqual([reader.notices, reader.count], [[], 2]);
});

for (const how of ['rename', 'copyAndTruncate', 'compress'] as const) {
  test(`a log that is rotated just after its folder was listed loses no line: ${how}`, async (t) => {
    const { fs, dir } = await setUp(t);
    const log = new RotatedLog(join(dir, 'in/a.log'), 'steps');
    log.append();
    // between listing the folder and examining its logs, submission looks for a stored list
    const stat = fs.stat.bind(fs);
    fs.stat = (name) => {
      fs.stat = stat;
      log[how]();
      log.append();
      return stat(name);
    };
    const spec = await acceptSource(fs, dir, 'file: in, follow: true');
    const reader = await start(t, new SplitReader(fs, spec));
    await reader.until(
      'the log is drained',
      () => reader.splits.get('in/a.log')?.isDrained === true,
    );
    t.deepEqual(reader.records.get('in/a.log'), ['line 0', 'line 1']);
  });
}

test('a log of a folder that grows and is rotated between two reads is read to the end of its new file', async (t) => {
  const { fs, dir } = await setUp(t);
  const log = new RotatedLog(join(dir, 'in/a.log'), 'steps');
  log.append();
  const plan = { id: 'j', spec: await acceptSource(fs, dir, 'file: in, follow: true') };
  let hasArrived = false;
  const source = await openSource({
    ...{ plan, index: 0, fs, clock: stillClock, log: silentLog, from: null, until: null, epoch: 1 },
    kernels: new KernelPool({ threads: 0, log: silentLog }),
    routes: { consumers: 1, slots: new Uint16Array(1024), keyBy: [] },
    arrived: () => {
      hasArrived = true;
    },
  });
  t.teardown(() => source.close());
  const readAll = async (): Promise<number> => {
    const step = await source.take(0, 100);
    return step.kind === 'records' ? step.count + (await readAll()) : 0;
  };
  t.is(await readAll(), 1);
  log.append();
  log.rename();
  log.append();
  await until(() => hasArrived, { what: 'the change to be noticed' });
  t.is(await readAll(), 2);
});

test('after a pause, a source has time to hear of new input before the next tick', async (t) => {
  const fs = await filesWith(t, '1\n');
  const spec = await acceptSource(fs, '/', "file: 'hydfs:in', follow: true");
  const notices = new SourceNotices({
    plan: { id: 'j', spec: new SplitReader(fs, spec, { ticks: true }).spec },
    index: 0,
    source: {} as Source,
    ports: [{ toStage: 1 } as ChannelPort],
  });
  const ticksAt = (second: number): boolean => {
    notices.asking(second * 1000);
    return notices.whileWaiting(0).length > 0;
  };
  t.deepEqual([1, 2, 4, 60, 61, 62, 63, 64, 65].filter(ticksAt), [1, 2, 4, 64, 65]);
});

test('a log is drained even if each look at it takes longer than the polling interval', async (t) => {
  const { fs, dir } = await setUp(t);
  writeFileSync(join(dir, 'in/a.log'), '1\n');
  const plan = { id: 'j', spec: await acceptSource(fs, dir, 'file: in/a.log, follow: true') };
  const timer = (_: number, fire: () => void) => {
    const pending = setImmediate(fire);
    return { cancel: () => clearImmediate(pending) };
  };
  const source = await openSource({
    ...{ plan, index: 0, fs, log: silentLog, from: null, until: null, epoch: 1 },
    clock: { ...stillClock, timer },
    kernels: new KernelPool({ threads: 0, log: silentLog }),
    routes: { consumers: 1, slots: new Uint16Array(1024), keyBy: [] },
    arrived: () => undefined,
  });
  t.teardown(() => source.close());
  t.like(await source.take(0, 100), { kind: 'records', count: 1 });
  t.like(await source.take(1, 100), { kind: 'waiting' });
});
