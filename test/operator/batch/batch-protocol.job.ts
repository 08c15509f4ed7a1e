/** The batch protocol as the engine speaks it, with processes of the package at the other end. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import {
  type BatchAnswer,
  describeAhead,
  describeStream,
  endAhead,
  endWaiting,
  type InputBatch,
  type KeptState,
  type Operator,
  planStream,
  startAhead,
} from '../../../src/operator/index.ts';
import { steadyClock } from '../../helpers/steady-clock.ts';
import { commandOf, poolOf, scratch, scriptedTime, submit, textOf } from '../support.ts';

type Settings = Parameters<typeof poolOf>[2];

/** A file that runs `steps` over lines. */
function fileOf(t: ExecutionContext, steps: string): string {
  const path = join(scratch(t), 'stream.py');
  writeFileSync(
    path,
    `import os, rainstorm, time\nlines = rainstorm.lines()\n${steps}\nlines.run()\n`,
  );
  return path;
}

/** A started operator that runs `steps` over lines. */
async function streamOf(t: ExecutionContext, steps: string, settings: Settings = {}) {
  const path = fileOf(t, steps);
  const made = poolOf(t, await commandOf(path), settings);
  await made.pool.start();
  return { ...made, path };
}

const recordsOf = (records: readonly string[]): InputBatch => {
  return { text: Buffer.from(records.map((each) => `${each}\n`).join('')), count: records.length };
};

const numbers = (from: number, to: number): string[] =>
  Array.from({ length: to - from }, (_, i) => String(from + i));

async function lastOf(pool: Operator): Promise<string> {
  const { outputs } = await pool.finish();
  return Buffer.concat(outputs.map(({ answers }) => answers)).toString();
}

test('several batches are under way and answered in their order, by several processes', async (t) => {
  const { pool } = await streamOf(t, '@lines.transform\ndef twice(line): yield line; yield line', {
    processes: 2,
  });
  const batches = numbers(0, 40).map((i) =>
    recordsOf(numbers(100 * Number(i), 100 * Number(i) + 100)),
  );
  const answers = await Promise.all(batches.map((batch) => submit(pool, batch)));
  t.is(
    textOf(answers),
    numbers(0, 4000)
      .map((i) => `${i}\n${i}\n`)
      .join(''),
  );
  t.is(await lastOf(pool), '');
});

test('a record that raises costs no restart, and what is printed goes to the log', async (t) => {
  const log: string[] = [];
  const { pool, events } = await streamOf(
    t,
    '@lines.transform\ndef check(line):\n    print("sees", line)\n    return str(int(line))',
    { log: { write: (bytes) => log.push(Buffer.from(bytes).toString()) } },
  );
  const { answers, dead } = await submit(pool, recordsOf(['1', 'x', '3', 'y']));
  t.is(Buffer.from(answers).toString(), '1\n3\n');
  t.deepEqual(
    dead.map(({ index }) => index),
    [1, 3],
  );
  t.regex(dead[0].reason, /^raised ValueError: invalid literal for int\(\) with base 10: 'x'$/);
  t.regex(dead[0].trace, /stream\.py", line \d+, in check/);
  await pool.finish();
  await pool.kill(); // the last lines of its log come until its exit
  t.is(pool.restarts, 0);
  t.is(events.filter(({ kind }) => kind === 'dead-input').length, 2);
  t.regex(log.join(''), /sees 1\nsees x\nsees 3\n/);
});

test('the last answer waits for no exit, and a process leaves by itself', async (t) => {
  const steps = `import atexit, signal
@lines.batch
def same(all): return all
def last_words():
    while not os.path.exists(PATH + '.go'): time.sleep(0.01)
    open(PATH, 'w').close()
    os.kill(os.getpid(), signal.SIGSEGV) # as libraries do that are unloaded in a wrong order
atexit.register(last_words)`;
  const path = join(scratch(t), 'said');
  const { pool, events } = await streamOf(t, steps.replaceAll('PATH', JSON.stringify(path)));
  await submit(pool, recordsOf(['1']));
  t.is((await pool.finish()).sawAll, true);
  t.false(existsSync(path));
  writeFileSync(`${path}.go`, '');
  await pool.kill();
  t.true(existsSync(path));
  t.is(pool.restarts, 0);
  t.deepEqual(
    events.map(({ kind }) => kind),
    ['started', 'exited'],
  );
});

test('a stretch of bad records is dirty data; a thousand in a row are a broken stream', async (t) => {
  const steps = '@lines.filter\ndef check(line): return int(line) >= 0';
  const { pool } = await streamOf(t, steps);
  const bad = numbers(0, 600).map((i) => `x${i}`);
  const { dead } = await submit(pool, recordsOf([...bad, '1', ...bad]));
  t.is(dead.length, 1200);
  const code = 'OPERATOR_CRASHES_ALWAYS';
  await t.throwsAsync(submit(pool, recordsOf(bad)), { code, message: /the record "x0"|"x400"/ });
});

test('counts of steps, late records and those of the user come with the answers', async (t) => {
  const steps = `@lines.transform
def parse(line):
    if line == '0': rainstorm.count('no time')
    return {'at': int(line)}
@lines.aggregate(time='at', time_format='%s', every='1min', late='0s')
def n(row, n=0): return n + 1`;
  const { pool } = await streamOf(t, steps);
  const sums: Record<string, number> = {};
  const add = ({ counted = [] }: Pick<BatchAnswer, 'counted'>): void => {
    for (const [name, by] of counted) sums[name] = (sums[name] ?? 0) + by;
  };
  let part: BatchAnswer | null = await pool.submit(recordsOf(['0', '70', '0', '71']));
  for (; part !== null; part = await part.rest) add(part);
  add(await pool.finish());
  const expected = { 'parse.in': 4, 'parse.out': 4, 'n.in': 4, 'n.out': 2 };
  t.deepEqual(sums, { ...expected, 'n.late': 1, 'counted.no time': 2 });
});

test('the record that ends its process is found among others', async (t) => {
  const { pool } = await streamOf(
    t,
    '@lines.filter\ndef check(line):\n    if line == "250": os._exit(3)\n    return True',
  );
  const { answers, dead } = await submit(pool, recordsOf(numbers(0, 500)));
  t.deepEqual(
    dead.map(({ index, reason }) => [index, reason]),
    [[250, 'exited with 3']],
  );
  t.is(Buffer.from(answers).toString().split('\n').length, 500);
  t.true(pool.restarts >= 3 && pool.restarts < 10, `${pool.restarts} restarts`);
});

test('slow work is no silence, and a record that hangs is', async (t) => {
  const slow = `@lines.filter
def slow(line):
    print('40 s pass', flush=True)
    time.sleep(0.25)
    while line == 'hang':
        print('60 s pass', flush=True)
        time.sleep(0.1)
    return True`;
  const { pool } = await streamOf(t, slow, { crashLimit: 1, ...scriptedTime() });
  const { dead } = await submit(pool, recordsOf([...numbers(0, 4), 'hang', 'z']));
  t.deepEqual(
    dead.map(({ index, reason }) => [index, reason]),
    [[4, 'did not respond within 60 s']],
  );
});

const sums = `@lines.aggregate(key=lambda line: int(line) % 3)
def sums(line, total=0): return total + int(line)`;

function sumsOf(to: number): string {
  const totals = new Map<number, number>();
  for (let i = 0; i < to; i++) totals.set(i % 3, (totals.get(i % 3) ?? 0) + i);
  return [...totals].map(([key, total]) => `{"key": ${key}, "sums": ${total}}\n`).join('');
}

test('a function that hangs at the end of the input is noticed despite heartbeats', async (t) => {
  // Each heartbeat comes well within the deadline.
  const hangs = `${sums}
@lines.filter
def hangs(total):
    while True:
        time.sleep(1.2)
        print('20 s pass', flush=True)`;
  const { pool } = await streamOf(t, hangs, scriptedTime());
  await submit(pool, recordsOf(['1']));
  const message = /made no progress for 60 s .* after the end of its input/;
  await t.throwsAsync(pool.finish(), { code: 'OPERATOR_END_FAILED', message });
});

test('state is rebuilt after each death, also after one at the end', async (t) => {
  const kept: InputBatch[] = [];
  async function* rebuild(): AsyncGenerator<InputBatch> {
    yield* kept;
  }
  const { pool } = await streamOf(t, sums, { rebuild });
  for (let at = 0; at < 3000; at += 300) {
    const batch = recordsOf(numbers(at, at + 300));
    const answer = submit(pool, batch);
    if (at % 900 === 0) for (const pid of pool.pids()) process.kill(pid, 'SIGKILL');
    t.is((await answer).count, 300);
    kept.push(batch);
  }
  for (const pid of pool.pids()) process.kill(pid, 'SIGKILL');
  t.is(await lastOf(pool), sumsOf(3000));
  t.true(pool.restarts >= 3);
});

test('planted bug: an owner that forgets a delivered batch gives other sums', async (t) => {
  async function* rebuild(): AsyncGenerator<InputBatch> {}
  const { pool } = await streamOf(t, sums, { rebuild });
  await submit(pool, recordsOf(numbers(0, 300)));
  for (const pid of pool.pids()) process.kill(pid, 'SIGKILL');
  await submit(pool, recordsOf(numbers(300, 600)));
  t.not(await lastOf(pool), sumsOf(600));
});

const perDigit = `from collections import defaultdict
@lines.aggregate(key=lambda line: int(line) % 3)
def sums(line, seen=defaultdict(lambda: 0)): seen[line[-1]] += 1`;

test('a state that was told goes on in the next process, from a snapshot and what came since', async (t) => {
  let kept: Uint8Array[] = [];
  async function* restore(): AsyncGenerator<KeptState> {
    for (const state of kept) yield { state };
  }
  const { pool } = await streamOf(t, perDigit, { restore });
  const alone = await streamOf(t, perDigit);
  for (let at = 0; at < 3000; at += 300) {
    const batch = recordsOf(numbers(at, at + 300));
    await submit(alone.pool, batch);
    await submit(pool, batch, ({ changes = [] }) => kept.push(...changes));
    if (at === 1200) {
      const parts: Uint8Array[] = [];
      for (;;) {
        const part = (await pool.states?.())?.data;
        t.truthy(part);
        if (!part?.length) break;
        parts.push(part);
      }
      kept = parts;
    }
    if (at % 900 === 0) for (const pid of pool.pids()) process.kill(pid, 'SIGKILL');
  }
  t.is(await lastOf(pool), await lastOf(alone.pool));
  t.true(pool.restarts >= 3);
});

test('a state that is no data is refused in a sentence', async (t) => {
  const steps = '@lines.aggregate\ndef files(line, seen=[]): seen.append(open(os.devnull))';
  async function* restore(): AsyncGenerator<KeptState> {}
  const { pool } = await streamOf(t, steps, { restore });
  const message = /^the state of files in stream\.py cannot be serialized \(cannot pickle/;
  await t.throwsAsync(submit(pool, recordsOf(['a'])), { code: 'OPERATOR_STATE_REFUSED', message });
});

test('state that cannot be loaded ends the pool before any record is sent', async (t) => {
  const steps = (body: string) =>
    `${body}\n@lines.aggregate\ndef tally(line, state=None): return Tally()`;
  const kept: Uint8Array[] = [];
  async function* restore(): AsyncGenerator<KeptState> {
    for (const state of kept) yield { state };
  }
  const { pool } = await streamOf(t, steps('class Tally: pass'), { restore });
  await submit(pool, recordsOf(['a']), ({ changes = [] }) => kept.push(...changes));
  await t.throwsAsync(streamOf(t, steps('class Totals: pass'), { restore }), {
    code: 'OPERATOR_STATE_UNREADABLE',
    message: /^cannot load the stored state of tally in stream\.py \(AttributeError: .*Tally/,
  });
  const crashing = 'class Tally:\n  def __new__(cls): os.abort()';
  await t.throwsAsync(streamOf(t, steps(crashing), { restore }), {
    code: 'OPERATOR_REBUILD_FAILED',
  });
});

test('a process that writes something else into the socket breaks the protocol', async (t) => {
  const { pool } = await streamOf(
    t,
    '@lines.filter\ndef junk(line): os.write(3, b"junk" * 9); return True',
  );
  const message = /an invalid frame .* where a batch protocol frame was expected/;
  await t.throwsAsync(submit(pool, recordsOf(['a'])), { code: 'OPERATOR_PROTOCOL', message });
});

test('a file says which stream it describes, and its process does the first work', async (t) => {
  const path = join(scratch(t), 'stream.py');
  const loads = `${path}.loads`;
  const note = `open(${JSON.stringify(loads)}, 'a').write('x')`;
  writeFileSync(
    path,
    `import rainstorm\n${note}\nlines = rainstorm.lines()\n${sums}\nlines.run()\n`,
  );
  const command = await commandOf(path);
  const { source, steps } = await describeStream(command, steadyClock);
  t.is(source.format, 'lines');
  t.deepEqual(
    steps.map(({ name, kind }) => [name, kind]),
    [['sums', 'aggregate']],
  );
  for (const started of [1, 2]) {
    const { pool } = poolOf(t, command);
    await pool.start();
    await submit(pool, recordsOf(numbers(0, 300)));
    t.is(await lastOf(pool), sumsOf(300));
    t.is(readFileSync(loads, 'utf8').length, started);
  }
});

test('a process that was started ahead is the one that describes its stream and works', async (t) => {
  const path = fileOf(t, `open(__file__ + '.loads', 'a').write('x')\n${sums}`);
  startAhead(await commandOf(path), steadyClock);
  startAhead(await commandOf(path), steadyClock);
  const command = await commandOf(path);
  await describeStream(command, steadyClock);
  const { pool } = poolOf(t, command);
  await pool.start();
  await submit(pool, recordsOf(numbers(0, 300)));
  t.is(await lastOf(pool), sumsOf(300));
  t.is(readFileSync(`${path}.loads`, 'utf8'), 'x');
});

test('an update describes the edited file, and not what an earlier one has loaded ahead', async (t) => {
  const path = fileOf(t, sums);
  const command = await commandOf(path);
  t.teardown(() => endWaiting(command));
  await describeAhead(command, steadyClock);
  writeFileSync(path, readFileSync(path, 'utf8').replaceAll('sums', 'totals'));
  const { steps } = await describeStream(command, steadyClock, { editedAt: steadyClock.wall() });
  t.true(steps.some(({ name }) => name === 'totals'));
});

test('the descriptions of one request share a process until its graph may have changed', async (t) => {
  const path = fileOf(t, `open(__file__ + '.loads', 'a').write('x')\n${sums}`);
  const commands = [await commandOf(path), await commandOf(path), await commandOf(path)];
  t.teardown(() => commands.forEach(endWaiting));
  const request = new Map();
  const loadsAfter = async (index: number, described = request): Promise<number> => {
    await describeStream(commands[index], steadyClock, {}, described);
    return readFileSync(`${path}.loads`, 'utf8').length;
  };
  t.is(await loadsAfter(0), 1);
  t.is(await loadsAfter(1), 1);
  t.is(await loadsAfter(1), 2, 'the same command is reloaded');
  t.is(await loadsAfter(2, new Map()), 3, 'another request may follow an edit');
  await planStream(commands[1], steadyClock, { parallel: true, splitSources: [] });
  t.is(await loadsAfter(0), 4);
});

test('a task takes the process that was started ahead, before it has said anything', async (t) => {
  const command = await commandOf(fileOf(t, `time.sleep(0.2)\n${sums}`));
  startAhead(command, steadyClock);
  const { pool } = poolOf(t, command);
  await pool.start();
  await submit(pool, recordsOf(numbers(0, 300)));
  t.is(await lastOf(pool), sumsOf(300));
});

test('a task leaves a process that was started ahead to the caller that awaits its description', async (t) => {
  const command = await commandOf(fileOf(t, sums));
  t.teardown(() => endAhead(command));
  const { pool } = poolOf(t, command);
  await Promise.all([describeAhead(command, steadyClock), pool.start()]);
  await submit(pool, recordsOf(numbers(0, 300)));
  t.is(await lastOf(pool), sumsOf(300));
});

test('what was started ahead and failed is told to the job that needs it', async (t) => {
  const command = await commandOf(fileOf(t, 'raise ValueError("no")'));
  startAhead(command, steadyClock);
  const message = /ValueError: no/;
  await t.throwsAsync(describeStream(command, steadyClock), { message });
  await t.throwsAsync(describeStream(command, steadyClock), { message });
});

test('a process that no task wants is ended', async (t) => {
  const { path } = await streamOf(t, sums);
  const command = await commandOf(path);
  await describeStream(command, steadyClock);
  endWaiting(command);
  const { pool } = poolOf(t, command);
  await pool.start();
  await submit(pool, recordsOf(['1']));
  t.is(await lastOf(pool), '{"key": 1, "sums": 1}\n');
});
