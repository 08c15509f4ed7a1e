/** The batch protocol as the engine speaks it, with processes of the package at the other end. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import {
  type BatchAnswer,
  describeStream,
  endWaiting,
  type InputBatch,
  type KeptState,
  type Operator,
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
@lines.aggregate(time='at', time_format='%s', every='1min')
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
  t.deepEqual(sums, { ...expected, 'n.late': 1, 'counted.no time': 2, warnings: 1 });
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
        const part = await pool.states?.();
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

/** Each batch waits a moment for as many processes as there are to be, which may start slowly. */
const checked = `import glob
told, worked = rainstorm.unwatched([]), open(WORKED, 'a', buffering=1)
@lines.transform
def check(line):
    worked.write(line + '\\n')
    if not told:
        told.append(print('works in', os.getpid()))
        open(WORKED + str(os.getpid()), 'w').close()
    for _ in range(50 if line.endswith('001') else 0):
        if len(glob.glob(WORKED + '?*')) >= LEAST: break
        time.sleep(0.01)
    if line == DEADLY: os._exit(3)
    return {'key': int(line) % 7, 'n': 60 // (int(line) % 5000)}

@lines.aggregate(key='key', emit='each')
def total(record, n=0): return n + record['n']
`;

/** What a stream of several processes makes of 60,000 numbers, and which of them were alive. */
async function shared(t: ExecutionContext, processes: number, deadly: number) {
  const log: string[] = [];
  const given: InputBatch[] = [];
  async function* rebuild(): AsyncGenerator<InputBatch> {
    yield* given;
  }
  const worked = join(scratch(t), 'worked');
  const steps = checked
    .replace('DEADLY', `'${deadly}'`)
    .replaceAll('WORKED', JSON.stringify(worked))
    .replace('LEAST', String(Math.min(2, processes)));
  const { pool } = await streamOf(t, steps, {
    ...{ processes, rebuild, log: { write: (bytes) => log.push(Buffer.from(bytes).toString()) } },
  });
  const batches = numbers(0, 60).map((i) => {
    return numbers(1000 * Number(i), 1000 * Number(i) + 1000);
  });
  const took = (records: readonly string[]) => (part: BatchAnswer, from: number) => {
    const dead = new Set(part.dead.map(({ index }) => index));
    const some = records.slice(from, from + part.count).filter((_, i) => !dead.has(from + i));
    if (some.length > 0) given.push(recordsOf(some));
  };
  const answers = await Promise.all(
    batches.map((records) => submit(pool, recordsOf(records), took(records))),
  );
  await pool.finish();
  const dead = answers.flatMap((answer, i) => answer.dead.map(({ index }) => 1000 * i + index));
  const workers = new Set(log.join('').match(/works in \d+/g));
  return { text: textOf(answers), dead, workers, worked: readFileSync(worked, 'utf8') };
}

test('processes that share the steps in front of an aggregate give the results of one', async (t) => {
  const [alone, some] = [await shared(t, 1, -1), await shared(t, 3, -1)];
  t.true(some.text === alone.text);
  t.deepEqual(
    some.dead,
    numbers(0, 12).map((i) => 5000 * Number(i)),
  );
  t.is(alone.workers.size, 1);
  t.true(some.workers.size > 1, 'the others have done something');
  t.is(some.worked.split('\n').length, 60_001, 'each record was worked on once');
});

/** Lines that a task with the times of all records makes of 8,000 numbers, without marks. */
async function timed(t: ExecutionContext, processes: number): Promise<readonly string[]> {
  const worked = JSON.stringify(join(scratch(t), 'worked'));
  const steps = checked
    .replace('DEADLY', "'-1'")
    .replaceAll('WORKED', worked)
    .replace('LEAST', String(Math.min(2, processes)))
    .replace("emit='each'", "time='n', every='10s'");
  const restore = async function* (): AsyncGenerator<KeptState> {};
  const { pool } = await streamOf(t, steps, { processes, restore, times: 'given' });
  const batches = numbers(0, 8).map((i) => {
    return numbers(1000 * Number(i), 1000 * Number(i) + 1000);
  });
  const answers = await Promise.all(
    batches.map((records) => submit(pool, { ...recordsOf(records), marks: ['3'] })),
  );
  await pool.finish();
  const lines = textOf(answers).split('\n');
  t.true(lines.some((line) => line.startsWith('3,')));
  return lines.filter((line) => !line.startsWith('3,'));
}

test('they do so for a task that gives records their times', async (t) => {
  const alone = await timed(t, 1);
  t.is(alone.length, 8000 - 2 + 1, 'two records fail');
  t.deepEqual(await timed(t, 3), alone);
});

test('a record that ends whichever process gets it is found among several', async (t) => {
  const { text, dead } = await shared(t, 3, 31_234);
  t.true(dead.includes(31_234));
  t.is(dead.length, 13);
  t.is(text.split('\n').length, 60_000 - 13 + 1);
});

test('a state that is no data is refused in a sentence', async (t) => {
  const steps = '@lines.aggregate\ndef files(line, seen=[]): seen.append(open(os.devnull))';
  async function* restore(): AsyncGenerator<KeptState> {}
  const { pool } = await streamOf(t, steps, { restore });
  const message = /^the state of files in stream\.py cannot be serialized \(cannot pickle/;
  await t.throwsAsync(submit(pool, recordsOf(['a'])), { code: 'OPERATOR_STATE_REFUSED', message });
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

test('a task takes the process that was started ahead, before it has said anything', async (t) => {
  const command = await commandOf(fileOf(t, `time.sleep(0.2)\n${sums}`));
  startAhead(command, steadyClock);
  const { pool } = poolOf(t, command);
  await pool.start();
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
