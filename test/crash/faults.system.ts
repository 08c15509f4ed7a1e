/**
 * Faults other than the death of the whole process at a chosen place, with real processes.
 *
 * One case again: npm test -- test/crash/faults --match='*<part of the title>*'
 */
import {
  appendFileSync,
  existsSync,
  readFileSync,
  renameSync,
  statSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { between, seededRandom, sleep, systemClock } from '../../src/core/index.ts';
import { oneLine } from '../helpers/one-line.ts';
import { until } from '../helpers/poll.ts';
import { descendantsOf, signal } from '../helpers/process-tree.ts';
import type { Running } from '../helpers/processes.ts';
import { scaled } from '../helpers/soak.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';
import { type JobName, type JobOptions, sourceText, writeJob } from './jobs.ts';
import { INTERRUPTED, KilledRun } from './kills.ts';
import { patchedProgram } from './patched-program.ts';
import { Workshop } from './program.ts';
import { Turns } from './turns.ts';

const SEED = 11;
const workshop = new Workshop();
const asIs = workshop.build();
const turns = new Turns(2);
test.after.always(() => workshop.close());

interface Setting extends Partial<JobOptions> {
  readonly flags?: readonly string[];
  readonly variant?: string;
}

async function makeRun(
  t: ExecutionContext,
  name: JobName,
  { flags = [], variant, ...options }: Setting = {},
): Promise<KilledRun> {
  await turns.take(t);
  const job = writeJob(tmpDir(t), name, { seed: SEED, ...options });
  const program = await (variant === undefined ? asIs : patchedProgram(variant));
  return new KilledRun(t, program, job, ['--quiet', ...flags]);
}

function sizeOf(path: string): number {
  return statSync(path, { throwIfNoEntry: false })?.size ?? 0;
}

function linesOf(path: string): number {
  return readFileSync(path, 'utf8').split('\n').length - 1;
}

async function untilItWrites(run: KilledRun, bytes = 1): Promise<void> {
  const what = `${bytes} bytes of output`;
  await until(() => sizeOf(run.job.destination) >= bytes, { what });
}

async function isExact(t: ExecutionContext, run: KilledRun, ...more: string[]): Promise<void> {
  t.regex(await run.isExact(...more), /, all (exactly|at least) once$/);
}

async function resumesWell(t: ExecutionContext, run: KilledRun): Promise<string> {
  const { code, stderr } = await run.resumes();
  t.is(code, 0, stderr);
  return oneLine(stderr);
}

async function endsWell(t: ExecutionContext, running: Running): Promise<void> {
  const ended = await running.ended;
  t.is(ended.code, 0, ended.stderr);
}

/** How many of the lines read so far leave a `transform` or a `count`: a line each. */
function linesKept(run: KilledRun): number {
  return readFileSync(run.job.sources[0], 'utf8').split(',keep,').length - 1;
}

for (const name of scaled<JobName[]>(['count'], ['transform', 'count'])) {
  test(`operators killed again and again while they work: ${name} is exact`, async (t) => {
    // a followed source has work for the operators for as long as it takes to kill them
    const run = await makeRun(t, name, { source: 'follow: true', lines: 500 });
    const random = seededRandom(SEED);
    const running = run.start();
    await untilItWrites(run);
    for (let kill = 1; kill <= scaled(3, 5); kill++) {
      appendFileSync(run.job.sources[0], sourceText(name, { seed: SEED + kill, lines: 500 }));
      await sleep(systemClock, between(random, 0, 100));
      const pids = descendantsOf(running.pid);
      signal(pids[between(random, 0, pids.length)], 'SIGKILL');
      const isThere = (): boolean => linesOf(run.job.destination) >= linesKept(run);
      await until(isThere, { what: `all results after kill ${kill}` });
    }
    signal(running.pid, 'SIGINT');
    await endsWell(t, running);
    await isExact(t, run);
    await run.isVerified();
  });
}

/** Runs a followed job with a deadline, disturbs it once it has results, and returns its summary. */
async function disturbed(
  t: ExecutionContext,
  disturb: (pid: number, addInput: () => void) => Promise<void> | void,
): Promise<string> {
  const run = await makeRun(t, 'count', {
    source: 'follow: true',
    lines: 500,
    stage: 'deadline: 3s',
  });
  const running = run.start();
  await untilItWrites(run);
  await disturb(running.pid, () =>
    appendFileSync(run.job.sources[0], sourceText('count', { seed: SEED + 1, lines: 2000 })),
  );
  await until(() => linesOf(run.job.destination) >= linesKept(run), { what: 'all results' });
  signal(running.pid, 'SIGINT');
  await endsWell(t, running);
  await isExact(t, run);
  return oneLine((await running.ended).stderr);
}

test('an engine that is stopped for longer than a deadline and goes on is exact', async (t) => {
  await disturbed(t, async (pid, addInput) => {
    addInput();
    signal(pid, 'SIGSTOP');
    await sleep(systemClock, 4000);
    addInput();
    signal(pid, 'SIGCONT');
  });
});

test('an operator that is stopped is replaced, and the result is exact', async (t) => {
  const summary = await disturbed(t, (engine, addInput) => {
    for (const pid of descendantsOf(engine)) signal(pid, 'SIGSTOP');
    addInput();
  });
  t.regex(summary, /^ {2}(operator restarts|sent again) +[1-9]/m);
});

test('tasks that talk over TCP survive kills', async (t) => {
  const run = await makeRun(t, 'count', { flags: ['--transport', 'tcp'], variant: 'small queue' });
  await run.diesAt('task.acked-not-sent', 4);
  await run.diesAt('task.recovering', 1);
  await run.diesAt('sink.before-redelivery', 1);
  await run.finishes();
  await isExact(t, run);
  await run.isVerified();
});

test('at-least-once loses nothing over kills', async (t) => {
  const more = 'exactlyOnce: false';
  const run = await makeRun(t, 'transform', { more, variant: 'small queue', padding: 2000 });
  await run.diesAt('source.before-position', 2);
  await run.diesAt('source.before-send', 2);
  await run.finishes();
  await isExact(t, run, '--at-least-once');
});

test('at-least-once loses no dead letter over kills', async (t) => {
  const run = await makeRun(t, 'poison', { more: 'exactlyOnce: false' });
  await run.diesAt('letters.written-not-acked', 2);
  await run.finishes();
  await isExact(t, run, '--at-least-once');
});

type Change = readonly [how: string, change: (path: string) => void, message: RegExp];

/** When the source was written: a time that can be set again. */
const WRITTEN = 1_700_000_000;
const changes: readonly Change[] = [
  ['has shrunk', (path) => truncateSync(path, sizeOf(path) - 100), /changed .*: it shrank from/],
  [
    'was written anew, longer',
    (path) => writeFileSync(path, `0${readFileSync(path, 'utf8')}1,k1,keep,\n`),
    /changed .*: its original content was modified/,
  ],
  [
    'was modified',
    (path) => writeFileSync(path, readFileSync(path, 'utf8').replace('keep', 'kept')),
    /changed .*: it was modified/,
  ],
  [
    'was replaced',
    (path) => {
      renameSync(path, `${path}.away`);
      writeFileSync(path, readFileSync(`${path}.away`).reverse());
    },
    /changed .*: it was modified/,
  ],
  ['is gone', (path) => renameSync(path, `${path}.away`), /in\.csv does not exist/],
];

test('a source that has changed since the kill is an error, not a guess, until it is back', async (t) => {
  const run = await makeRun(t, 'identity', { lines: 1000 });
  const [source] = run.job.sources;
  const text = readFileSync(source);
  utimesSync(source, WRITTEN, WRITTEN);
  await run.diesAt('sink.appended-not-acked', 1);
  for (const [how, change, message] of changes) {
    change(source);
    const { code, stderr } = await run.resumes();
    t.not(code, 0, how);
    t.regex(oneLine(stderr), message, how);
    if (existsSync(`${source}.away`)) renameSync(`${source}.away`, source);
    else writeFileSync(source, text);
    utimesSync(source, WRITTEN, WRITTEN);
  }
  await resumesWell(t, run);
  await isExact(t, run);
});

test('a local destination that was written over since the kill comes out right', async (t) => {
  const run = await makeRun(t, 'words', { lines: 1000 });
  await run.diesAt('export.before-marker', 1);
  writeFileSync(run.job.destination, 'not what the job wrote\n');
  await resumesWell(t, run);
  await isExact(t, run);
});

/** A job of one stage that writes to the HyDFS file `out`. */
async function runWithHydfsSink(t: ExecutionContext, setting: Setting): Promise<KilledRun> {
  const run = await makeRun(t, 'identity', { padding: 0, ...setting });
  editJob(run, 'out.txt', "'hydfs:out'");
  return run;
}

function editJob(run: KilledRun, from: string, to: string): void {
  const file = join(run.job.dir, 'job.yaml');
  writeFileSync(file, readFileSync(file, 'utf8').replace(from, to));
}

async function deleteSink(t: ExecutionContext, run: KilledRun): Promise<void> {
  const removed = await run.command(['fs', 'rm', 'out']);
  t.is(removed.code, 0, removed.stderr);
}

/**
 * With one stage, a logged position proves that the sink had records. The input lasts longer than a
 * run may, so the source cannot end before its second position.
 */
async function killedWithoutSink(t: ExecutionContext): Promise<KilledRun> {
  const run = await runWithHydfsSink(t, { source: 'rate: 100', lines: 20_000 });
  await run.diesAt('source.before-position', 2);
  await deleteSink(t, run);
  return run;
}

test('a running source reports a HyDFS sink that was deleted since the kill', async (t) => {
  const run = await killedWithoutSink(t);
  t.regex((await run.resumes()).stderr, /its log or the sink was deleted/);
});

test('a job with a finished source reports a deleted HyDFS sink', async (t) => {
  const run = await runWithHydfsSink(t, { lines: 10 });
  writeFileSync(join(run.job.dir, 'slow.csv'), 'line\n'.repeat(20_000));
  editJob(run, '{ file: in.csv }', '{ file: in.csv }, { file: slow.csv, rate: 100 }');
  const running = run.start();
  // Until the run owns the data directory, another command would take it.
  await until(() => existsSync(join(run.job.dir, '.rainstorm', 'logs', 'node.log')), {
    what: 'the log of the node',
  });
  const isFirstSourceDone = async (): Promise<boolean> => {
    const { code, stdout } = await run.command(['tasks', run.job.title, '--json']);
    return code === 0 && JSON.parse(stdout)[0]?.state === 'done';
  };
  await until(isFirstSourceDone, { what: 'the end of the first source' });
  signal(running.pid, 'SIGINT');
  t.is((await running.ended).code, INTERRUPTED);
  await deleteSink(t, run);
  const { code, stderr } = await run.resumes();
  t.is(code, 1);
  t.regex(
    oneLine(stderr),
    /the HyDFS file out with its results was deleted; start over with --restart/,
  );
});

test('a file that took the name of the destination since the kill stays as it is', async (t) => {
  const run = await killedWithoutSink(t);
  const made = await run.command(['fs', 'create', 'out']);
  t.is(made.code, 0, made.stderr);
  t.regex((await run.resumes()).stderr, /was deleted and recreated/);
  t.is((await run.command(['fs', 'cat', 'out'])).stdout, '');
});

test('a second process on the same data directory is refused by the pid of the first', async (t) => {
  const run = await makeRun(t, 'identity', { source: 'follow: true', lines: 500 });
  const first = run.start();
  await untilItWrites(run);
  // stopped: one that answers would be asked, and not refuse the directory
  signal(first.pid, 'SIGSTOP');
  const second = await run.resumes();
  signal(first.pid, 'SIGCONT');
  t.not(second.code, 0);
  t.true(second.stderr.includes(String(first.pid)), second.stderr);
  const isDone = (): boolean => linesOf(run.job.destination) === linesOf(run.job.sources[0]);
  await until(isDone, { what: 'all results' });
  signal(first.pid, 'SIGINT');
  await endsWell(t, first);
  await isExact(t, run);
});

test('Ctrl-C commits what is in flight, and the same command goes on', async (t) => {
  const run = await makeRun(t, 'count', { variant: 'held source', source: 'rate: 1000000' });
  const running = run.start();
  await untilItWrites(run);
  signal(running.pid, 'SIGINT');
  const ended = await running.ended;
  t.is(ended.code, INTERRUPTED, ended.stderr);
  t.regex(ended.stderr, /Run the same command again/);
  await run.isExact('--prefix');
  // from which line depends on what was acknowledged before the last position was logged
  t.regex(await resumesWell(t, run), /\) resumed/);
  await isExact(t, run);
  await run.isVerified();
});
