/**
 * Kills at random moments, measured by what the job has written so far and by the time since its
 * start, over one long job with a count at its end.
 *
 * RAINSTORM_SOAK_SEED, RAINSTORM_SOAK_KILLS and RAINSTORM_SOAK_LINES change the run
 * (`npm run soak -- crash`).
 */
import { appendFileSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import test from 'ava';
import { between, seededRandom, sleep, systemClock, unit } from '../../src/core/index.ts';
import { until } from '../helpers/poll.ts';
import type { Running } from '../helpers/processes.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';
import { countedBytes, writeJob } from './jobs.ts';
import { KilledRun } from './kills.ts';
import { Workshop } from './program.ts';

const setting = (name: string, otherwise: number): number =>
  Number(process.env[`RAINSTORM_SOAK_${name}`] ?? otherwise);
const SEED = setting('SEED', 1);
const KILLS = setting('KILLS', 4);
const LINES = setting('LINES', 12_000);
/** Lines a second: a kill comes while the job works, however fast the machine is. */
const RATE = Math.ceil(LINES / KILLS);
/** Every so manieth kill falls at a random time after the start, most often into a recovery. */
const BLIND_EVERY = 3;
const BLIND_MS_MAX = 2500;
const JITTER_MS_MAX = 60;
/** Of the output of the lines that are there, after which no kill is aimed. */
const LAST_KILL_AT = 0.75;

const workshop = new Workshop();
test.after.always(() => workshop.close());

test(`${KILLS} kills at random moments over ${LINES} lines leave exact running counts (seed ${SEED})`, async (t) => {
  t.timeout(1_800_000);
  const random = seededRandom(SEED);
  const source = `follow: true, rate: ${RATE}`;
  const options = { seed: SEED, lines: LINES, padding: 20, tasks: 2, source };
  const job = writeJob(tmpDir(t), 'count', options);
  const total = countedBytes(options);
  const lines = readFileSync(job.sources[0], 'utf8').split(/(?<=\n)/);
  writeFileSync(job.sources[0], '');
  const run = new KilledRun(t, await workshop.build(), job, ['--quiet']);
  const resumed: number[] = [];
  const note = (said: string): void => {
    const from = /\) resumed at in\.csv line (\d+)/.exec(said);
    if (from !== null) resumed.push(Number(from[1]));
  };
  let [kills, given] = [0, 0];
  for (let attempt = 1; kills < KILLS; attempt++) {
    // Lines come from kill to kill, and some more than it takes: the job is never at its end, however late a kill is.
    const wanted = Math.ceil(((kills + 2) / KILLS) * lines.length);
    appendFileSync(job.sources[0], lines.slice(given, wanted).join(''));
    given = wanted;
    const running = run.start('', 300_000);
    const goal = ((kills + unit(random)) / KILLS) * LAST_KILL_AT * total;
    const blind = attempt % BLIND_EVERY === 0;
    const most = blind ? between(random, 0, BLIND_MS_MAX) : Number.POSITIVE_INFINITY;
    await wroteAtLeast(goal, job.destination, running, most);
    await sleep(systemClock, between(random, 0, JITTER_MS_MAX));
    const ended = await running.kill('SIGKILL');
    t.is(ended.signal, 'SIGKILL', `the job ended before kill ${kills + 1}: ${ended.stderr}`);
    note(ended.stderr);
    kills += 1;
    run.kills = kills;
  }
  const last = run.start('', 300_000);
  // all may have been written by the one before: `stop` would go on with a job that nobody runs
  await until(() => last.stderr().includes(') resumed'), { what: 'the last run to go on' });
  await wroteAtLeast(total, job.destination, last, Number.POSITIVE_INFINITY);
  t.is((await run.command(['stop', job.title])).code, 0, last.stderr());
  const ended = await last.ended;
  t.is(ended.code, 0, ended.stderr);
  note(ended.stderr);
  t.log(`resumed at lines ${resumed.join(' ')}`);
  t.deepEqual(
    resumed,
    resumed.toSorted((a, b) => a - b),
    'a resumed job never falls back',
  );
  t.log(await run.isExact());
  t.log((await run.isVerified()).trim().split('\n').at(-1) ?? '');
});

/** Resolves when the destination has `bytes`, `mostMs` have passed, or the process has ended. */
async function wroteAtLeast(
  bytes: number,
  path: string,
  running: Running,
  mostMs: number,
): Promise<void> {
  const latest = systemClock.now() + mostMs;
  let over = false;
  void running.ended.then(() => {
    over = true;
  });
  const wrote = (): number => statSync(path, { throwIfNoEntry: false })?.size ?? 0;
  await until(() => over || wrote() >= bytes || systemClock.now() >= latest, {
    what: `${Math.round(bytes)} bytes of output`,
    deadlineMs: 120_000,
  });
}
