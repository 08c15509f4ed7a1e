/**
 * Streams of the Python package whose program is killed again and again, and which have a record that kills its
 * own process: totals are exact, since the state is rebuilt from the source, or was told to the engine.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import test, { type ExecutionContext } from 'ava';
import { linesOf, range } from '../e2e/helpers/place.ts';
import { type Ended, startProcess } from '../helpers/processes.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';
import { patchedProgram } from './patched-program.ts';
import type { Program } from './program.ts';

const RECORDS = 12_000;
const DEADLY = 3000;
const KEYS = 7;

const script = `import os, rainstorm
lines = rainstorm.lines()

@lines.aggregate(key=lambda line: int(line.split()[0]) % ${KEYS}, emit='each')
def total(line, seen=0):
    if line.startswith('${DEADLY} '): os._exit(3)
    return seen + int(line.split()[0])

lines.run()
`;

const text = range(0, RECORDS)
  .map((i) => `${i === 500 ? 'no number' : i} ${'x'.repeat(250)}\n`)
  .join('');

function expected(): string {
  const totals = new Map<number, number>();
  const results: string[] = [];
  for (let i = 0; i < RECORDS; i++) {
    if (i === 500 || i === DEADLY) continue;
    const total = (totals.get(i % KEYS) ?? 0) + i;
    totals.set(i % KEYS, total);
    results.push(`{"key": ${i % KEYS}, "total": ${total}}\n`);
  }
  return results.join('');
}

interface Stream {
  run(failpoint?: string, sources?: readonly string[]): Promise<Ended>;
  output(): string;
}

function streamOf(t: ExecutionContext, { command, env }: Program, source = script): Stream {
  const cwd = tmpDir(t);
  writeFileSync(join(cwd, 'stream.py'), source);
  writeFileSync(join(cwd, 'in.txt'), text);
  const halves = text.indexOf(`${RECORDS / 2} `);
  writeFileSync(join(cwd, 'first.txt'), text.slice(0, halves));
  writeFileSync(join(cwd, 'second.txt'), text.slice(halves));
  // One line is bad, and some tests make a second one fail.
  const started = [...command, 'run', 'stream.py', '--max-dead-letters=2'];
  return {
    run: (failpoint = '', sources = ['in.txt']) =>
      startProcess(t, [...started, ...sources, '--to', 'out.txt', '--quiet'], {
        cwd,
        env: { ...env, RAINSTORM_FAILPOINT: failpoint },
      }).ended,
    output: () => readFileSync(join(cwd, 'out.txt'), 'utf8'),
  };
}

test('running totals are exact, whenever the program is killed', async (t) => {
  t.timeout(600_000);
  const stream = streamOf(t, await patchedProgram('small blocks'));
  for (const failpoint of [
    'task.before-log:2',
    'task.logged-not-acked:1',
    'letters.written-not-acked:1',
    'task.acked-not-sent:1',
    'task.last-answered:1',
    'task.last-committed:1',
  ]) {
    const killed = await stream.run(failpoint);
    t.is(killed.signal, 'SIGKILL', `${failpoint}: ${killed.stderr}`);
  }
  const ended = await stream.run();
  t.is(ended.code, 0, ended.stderr);
  t.true(stream.output() === expected(), 'other results');
});

/** Final totals, where `record` runs `failure` only the first time that any process sees it. */
function failingOnce(record: number, failure: string): string {
  return `import os, rainstorm
lines = rainstorm.lines()

@lines.aggregate(key=lambda line: int(line.split()[0]) % ${KEYS})
def total(line, seen=0):
    if line.startswith('${record} ') and not os.path.exists('failed'):
        open('failed', 'w').close()
        ${failure}
    return seen + int(line.split()[0])

lines.run()
`;
}

function sumsByKey(records: readonly number[]): number[] {
  const sums = Array<number>(KEYS).fill(0);
  for (const record of records) sums[record % KEYS] += record;
  return sums;
}

function resultsOf(output: string): { key: number; total: number }[] {
  return linesOf(output).map((line) => JSON.parse(line));
}

/** Runs the job to its end. Returns by how much the total of each key exceeds the sum of `counted`. */
async function excessOf(
  t: ExecutionContext,
  stream: Stream,
  counted: readonly number[],
): Promise<number[]> {
  const ended = await stream.run();
  t.is(ended.code, 0, ended.stderr);
  const exact = sumsByKey(counted);
  const results = resultsOf(stream.output()).toSorted((a, b) => a.key - b.key);
  return results.map(({ key, total }) => total - exact[key]);
}

const numbers = range(0, RECORDS).filter((i) => i !== 500);

test('a planted bug is detected: the replay counts a record that is a dead letter', async (t) => {
  t.timeout(600_000);
  const FAILING = 1000;
  const excessWith = async (program: Program): Promise<number[]> => {
    const stream = streamOf(t, program, failingOnce(FAILING, "raise ValueError('once')"));
    const killed = await stream.run('task.last-answered:1');
    t.is(killed.signal, 'SIGKILL', killed.stderr);
    const counted = numbers.filter((i) => i !== FAILING);
    return excessOf(t, stream, counted);
  };
  t.deepEqual(await excessWith(await patchedProgram('replays its source')), sumsByKey([]));
  t.deepEqual(await excessWith(await patchedProgram('replays dead letters')), sumsByKey([FAILING]));
});

test('a planted bug is detected: the replay counts 100 records twice', async (t) => {
  t.timeout(600_000);
  const excessWith = (program: Program): Promise<number[]> =>
    excessOf(t, streamOf(t, program, failingOnce(DEADLY, 'os._exit(3)')), numbers);
  t.deepEqual(await excessWith(await patchedProgram('replays its source')), sumsByKey([]));
  const excess = await excessWith(await patchedProgram('replays 100 records too many'));
  // They follow the last record that was committed when the process died.
  const candidates = range(0, DEADLY + 1).map((first) =>
    sumsByKey(range(first, first + 100).filter((i) => i !== 500)).join(),
  );
  t.true(candidates.includes(excess.join()), `${excess} is not 100 consecutive records`);
});

/** The last total of each key, whichever source was read first. */
function lastTotals(output: string): string[] {
  const last = new Map<string, string>();
  for (const line of output.split('\n').slice(0, -1)) last.set(line.split(',')[0], line);
  return [...last.values()].sort();
}

const halves = ['first.txt', 'second.txt'];

test('totals of two sources are exact, whose state the engine keeps', async (t) => {
  t.timeout(600_000);
  const stream = streamOf(t, await patchedProgram('snapshots all the time'));
  for (const failpoint of [
    'task.before-log:2',
    'task.snapshot-part:1',
    'task.snapshot-logged:1',
    'task.last-answered:1',
  ]) {
    const killed = await stream.run(failpoint, halves);
    t.is(killed.signal, 'SIGKILL', `${failpoint}: ${killed.stderr}`);
  }
  const ended = await stream.run('', halves);
  t.is(ended.code, 0, ended.stderr);
  t.deepEqual(lastTotals(stream.output()), lastTotals(expected()));
});

test('a planted bug is detected: recovery loses the changes after a snapshot', async (t) => {
  t.timeout(600_000);
  const stream = streamOf(t, await patchedProgram('ignores the changelog'));
  const killed = await stream.run('task.logged-not-acked:3', halves);
  t.is(killed.signal, 'SIGKILL', killed.stderr);
  const ended = await stream.run('', halves);
  t.is(ended.code, 0, ended.stderr);
  const [found, exact] = [stream.output(), expected()].map(resultsOf);
  t.is(found.length, exact.length);
  // The first wrong result adds its record to an outdated total of its key.
  const wrong = found.findIndex(({ total }, i) => total !== exact[i].total);
  t.not(wrong, -1, 'every total is exact');
  const earlier = exact.slice(0, wrong).filter(({ key }) => key === found[wrong].key);
  const outdated = [0, ...earlier.map(({ total }) => total)].slice(0, -1);
  const record = numbers.filter((i) => i !== DEADLY)[wrong];
  t.true(outdated.includes(found[wrong].total - record), JSON.stringify(found[wrong]));
});

const SPILLED_KEYS = 5000;
const spilling = script
  .replace(`% ${KEYS}, emit='each'`, `% ${SPILLED_KEYS}`)
  .replace(/ +if line.*\n/, '');

/** Whether the final totals are exact and in the order of their keys' first records, after kills at `failpoints`. */
async function survivesSpilled(
  t: ExecutionContext,
  program: Program,
  failpoints: readonly string[],
): Promise<boolean> {
  const env = { ...program.env, RAINSTORM_STATE_MEMORY: '1KB' };
  const stream = streamOf(t, { ...program, env }, spilling);
  for (const failpoint of failpoints) {
    const killed = await stream.run(failpoint);
    t.is(killed.signal, 'SIGKILL', `${failpoint}: ${killed.stderr}`);
  }
  const ended = await stream.run();
  t.is(ended.code, 0, ended.stderr);
  const totals = new Map<number, number>();
  for (const i of numbers) totals.set(i % SPILLED_KEYS, (totals.get(i % SPILLED_KEYS) ?? 0) + i);
  return isDeepStrictEqual(
    resultsOf(stream.output()),
    [...totals].map(([key, total]) => ({ key, total })),
  );
}

test('state that has spilled to disk is exact after kills, and a planted bug is detected', async (t) => {
  t.timeout(600_000);
  const afterIncrement = 'task.snapshot-logged:3';
  t.true(
    await survivesSpilled(t, await patchedProgram('snapshots all the time'), [
      afterIncrement,
      'task.snapshot-part:5',
    ]),
  );
  t.false(
    await survivesSpilled(t, await patchedProgram('takes an increment for a whole snapshot'), [
      afterIncrement,
    ]),
  );
});
