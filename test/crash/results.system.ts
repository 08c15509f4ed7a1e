/**
 * Jobs that are run again and again over new input, and killed at random moments: the results of every run
 * are there once, in a log that is appended to and in a table that is gone on with.
 *
 * RAINSTORM_SOAK_SEED, RAINSTORM_SOAK_ROUNDS and RAINSTORM_SOAK_ROUND_KILLS change the run
 * (`npm run soak -- crash`).
 */
import { execFileSync } from 'node:child_process';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { between, type Random, seededRandom, sleep, systemClock } from '../../src/core/index.ts';
import { until } from '../helpers/poll.ts';
import { scaled } from '../helpers/soak.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';
import type { CrashJob } from './jobs.ts';
import { KilledRun } from './kills.ts';
import { patchedProgram } from './patched-program.ts';
import { APPEND_PLANTS } from './patches/sinks.ts';
import { type Program, Workshop } from './program.ts';
import { Turns } from './turns.ts';

const SEED = Number(process.env.RAINSTORM_SOAK_SEED ?? 1);
const ROUNDS = Number(process.env.RAINSTORM_SOAK_ROUNDS ?? 2);
/** In each round. */
const KILLS = Number(process.env.RAINSTORM_SOAK_ROUND_KILLS ?? 1);
const LINES = scaled(100, 3000);
const KILL_MS_MAX = 4000;
const BEFORE = 'a line from before, without an end';

const workshop = new Workshop();
const turns = new Turns(2);
test.after.always(() => workshop.close());

/** The stage and the sink of a job, and what must be at its destination after all rounds. */
interface Shape {
  readonly stage: string;
  readonly sink: string;
  readonly before: string | null;
  /** `rounds`: the lines of the source in each of them */
  expected(rounds: readonly string[][]): string;
  /** what is compared of the destination */
  seen(text: string): string;
}

const shapes: Readonly<Record<'log' | 'table', Shape>> = {
  log: {
    stage: 'type: transform, run: identity, tasks: 2',
    sink: 'format: value, again: append',
    before: BEFORE,
    expected: (rounds) => [BEFORE, ...rounds.flatMap((lines) => lines.toSorted())].join('\n'),
    seen: (text) => {
      const [before, ...lines] = text.trimEnd().split('\n');
      const rounds = Array.from({ length: Math.ceil(lines.length / LINES) }, (_, i) =>
        lines.slice(i * LINES, (i + 1) * LINES).sort(),
      );
      return [before, ...rounds.flat()].join('\n');
    },
  },
  table: {
    stage: "type: aggregate, run: count_by_column, args: ['1'], tasks: 3",
    sink: 'format: kv, keep: last, again: append',
    before: null,
    expected: (rounds) => {
      const table = new Map<string, number>();
      for (const lines of rounds) {
        const counts = new Map<string, number>();
        for (const line of lines) {
          const key = line.split(',')[1];
          counts.set(key, (counts.get(key) ?? 0) + 1);
        }
        for (const [key, count] of counts) table.set(key, count);
      }
      const keys = [...table.keys()].sort();
      return `${keys.map((key) => `${key}: ${table.get(key)}`).join('\n')}\n`;
    },
    seen: (text) => text,
  },
};

function writeShape(dir: string, { stage, sink, before }: Shape): CrashJob {
  const text = `name: again
sources: [{ file: in.csv, rate: ${LINES / 2} }]
stages: [{ name: only, ${stage} }]
sink: { file: out.txt, ${sink} }
`;
  writeFileSync(join(dir, 'job.yaml'), text);
  const destination = join(dir, 'out.txt');
  if (before !== null) writeFileSync(destination, before);
  const sources = [join(dir, 'in.csv')];
  return { name: 'identity', title: 'again', dir, oracle: [], sources, destination };
}

/** Each round has some keys of its own. */
function linesOf(random: Random, round: number): string[] {
  const key = (): number => between(random, round * 20, round * 20 + 60);
  return Array.from({ length: LINES }, (_, i) => `${round}-${i},k${key()}`);
}

/** The tests of a second run below kill a log at a chosen moment. */
const killedAtRandom = scaled<Record<string, Shape>>({ table: shapes.table }, shapes);

for (const [name, shape] of Object.entries(killedAtRandom)) {
  test(`a ${name} has the results of each of ${ROUNDS} runs once, over ${KILLS} kills each (seed ${SEED})`, async (t) => {
    t.timeout(ROUNDS * KILLS * 120_000);
    await turns.take(t);
    const random = seededRandom(SEED);
    const job = writeShape(tmpDir(t), shape);
    const run = new KilledRun(t, await workshop.build(), job, ['--quiet']);
    const rounds: string[][] = [];
    let before = '';
    for (let round = 0; round < ROUNDS; round++) {
      rounds.push(linesOf(random, round));
      writeFileSync(job.sources[0], `${rounds[round].join('\n')}\n`);
      let state = { job: before, done: true };
      for (let kill = 0; kill < KILLS && (state.job === before || !state.done); kill++) {
        const running = run.start();
        await sleep(systemClock, between(random, 0, KILL_MS_MAX));
        await running.kill('SIGKILL');
        state = await run.newest();
      }
      // a run whose results are complete would be followed by another one
      if (state.job === before || !state.done) await run.finishes();
      before = (await run.newest()).job;
      t.is(shape.seen(readFileSync(job.destination, 'utf8')), shape.expected(rounds));
      t.log((await run.isVerified()).trim().split('\n').at(-1) ?? '');
    }
  });
}

for (const [failpoint, file] of [
  ['table.before-rename', 'out.txt'],
  ['publish.before-append', 'hydfs:out'],
  ['publish.removed', 'hydfs:out'],
  ['export.before-marker', 'hydfs:out'],
] as const) {
  test(`a table in ${file} is completed after a kill at ${failpoint}`, async (t) => {
    await turns.take(t);
    const dir = tmpDir(t);
    const job = writeShape(dir, { ...shapes.table, sink: 'keep: last' });
    const text = readFileSync(join(dir, 'job.yaml'), 'utf8');
    writeFileSync(
      join(dir, 'job.yaml'),
      text.replace('out.txt', file).replace(/rate: \d+/, 'rate: 0'),
    );
    const lines = linesOf(seededRandom(SEED), 0);
    writeFileSync(job.sources[0], `${lines.join('\n')}\n`);
    const run = new KilledRun(t, await workshop.build(), job, ['--quiet']);
    await run.diesAt(failpoint, 1);
    const { code, stderr } = await run.resumes();
    t.is(code, 0, stderr);
    const found = file === 'out.txt' ? readFileSync(job.destination, 'utf8') : null;
    const table = found ?? (await run.command(['fs', 'cat', 'out'])).stdout;
    t.is(table, shapes.table.expected([lines]));
  });
}

/** Forwards every tuple, but stops at the last line of a round while the named pipe argv[1] exists. */
const HOLD = `import os, sys
while key := sys.stdin.readline():
    value = sys.stdin.readline()
    if '-${LINES - 1},' in value and os.path.exists(sys.argv[1]):
        open(sys.argv[1])
    print('forward\\n' + key + value, end='', flush=True)
`;

/**
 * A log after a kill in the middle of its second run. Counting writes would not find the middle:
 * on a busy machine, all results of a run can arrive in one.
 */
async function secondRun(t: ExecutionContext, program: Program): Promise<string> {
  await turns.take(t);
  const random = seededRandom(SEED);
  const dir = tmpDir(t);
  const pipe = join(dir, 'hold');
  writeFileSync(join(dir, 'hold.py'), HOLD);
  const stage = `type: transform, run: ./hold.py, args: ['${pipe}'], tasks: 2`;
  const job = writeShape(dir, { ...shapes.log, stage });
  const rounds = [linesOf(random, 0), linesOf(random, 1)];
  const run = new KilledRun(t, program, job, ['--quiet']);
  writeFileSync(job.sources[0], `${rounds[0].join('\n')}\n`);
  const first = await run.resumes();
  t.is(first.code, 0, first.stderr);
  writeFileSync(job.sources[0], `${rounds[1].join('\n')}\n`);
  execFileSync('mkfifo', [pipe]);
  const hasSecondRound = (): boolean => /^1-/m.test(readFileSync(job.destination, 'utf8'));
  const running = run.start();
  await until(hasSecondRound, { what: 'results of the second run' });
  await running.kill('SIGKILL');
  rmSync(pipe);
  await run.finishes();
  const text = shapes.log.seen(readFileSync(job.destination, 'utf8'));
  return text === shapes.log.expected(rounds) ? 'exact' : 'doubled or lost';
}

test('a second run that is killed in its middle doubles nothing', async (t) => {
  t.is(await secondRun(t, await workshop.build()), 'exact');
});

for (const guard of Object.keys(APPEND_PLANTS)) {
  test(`noticed when it is gone: ${guard}`, async (t) => {
    t.is(await secondRun(t, await patchedProgram(guard)), 'doubled or lost');
  });
}
