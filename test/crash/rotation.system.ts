/**
 * A followed log that is rotated in every way while the engine is killed: each line has one effect.
 *
 * RAINSTORM_SOAK_ROTATION_KILLS and RAINSTORM_SOAK_SEED change the run (`npm run soak -- crash`).
 */
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { between, type Random, seededRandom, sleep, systemClock } from '../../src/core/index.ts';
import { until } from '../helpers/poll.ts';
import type { Running } from '../helpers/processes.ts';
import { RotatedLog } from '../helpers/rotated-log.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';
import { placesOfLogs } from './failpoint-plan.ts';
import { KilledRun } from './kills.ts';
import { patchedProgram } from './patched-program.ts';
import { type Program, Workshop } from './program.ts';

const KILLS = Number(process.env.RAINSTORM_SOAK_ROTATION_KILLS ?? 4);
const SEED = Number(process.env.RAINSTORM_SOAK_SEED ?? 1);
/** The times of two files tell their order when so much is between them. */
const TICK_MS = 10;
/** How far the writer gets ahead of the job. Otherwise a slow start leaves hundreds of rotated files. */
const UNREAD_LINES_MAX = 200;
const JOB = `
name: log
onGap: skip # a log that is deleted while the job is dead may have had more lines
sources: [{ file: app.log, follow: true }]
stages: [{ name: same, type: transform, run: identity }]
sink: { file: out.txt, format: value }
`;
const workshop = new Workshop();
test.after.always(() => workshop.close());

test(`each line of a log has one effect through ${KILLS} kills and every kind of rotation (seed ${SEED})`, async (t) => {
  t.timeout(1_800_000);
  const random = seededRandom(SEED);
  const dir = tmpDir(t);
  const log = new RotatedLog(join(dir, 'app.log'), 'real');
  log.append();
  const run = makeRun(t, dir, await workshop.build());
  const first = run.start();
  await untilRead(log, dir); // a job begins with the file that is there
  await first.kill('SIGKILL');
  for (let kill = 1; kill < KILLS; kill++) {
    // every third time at a random moment, else between two steps that belong together
    const failpoint = [...placesOfLogs, ''][kill % (placesOfLogs.length + 1)];
    const running = run.start(failpoint === '' ? '' : `${failpoint}:${between(random, 2, 6)}`);
    await writeUntilDead(log, random, { running, isShot: failpoint === '' });
    t.is((await running.ended).signal, 'SIGKILL', running.stderr());
    for (let i = between(random, 0, 6); i > 0; i--) {
      change(log, random);
      await sleep(systemClock, TICK_MS);
    }
  }
  log.append(); // otherwise `stop` could end the job before the last run has resumed it
  const last = run.start();
  await untilRead(log, dir);
  t.is((await run.command(['stop', 'log'])).code, 0);
  t.is((await last.ended).code, 0, last.stderr());
  t.deepEqual(linesOf(dir), log.written);
  t.log(`${log.written.length} lines`, (await run.isVerified()).trim().split('\n').at(-1) ?? '');
});

test('a line that was logged and not sent is lost when its log is not sent again', async (t) => {
  t.timeout(600_000);
  t.deepEqual(await survivors(t, await workshop.build()), ['line 0', 'line 1', 'line 2']);
  const planted = await patchedProgram('does not resend its log');
  t.not((await survivors(t, planted)).join(), 'line 0,line 1,line 2');
});

/** The lines in the output after the engine died between logging `line 1` and sending it. */
async function survivors(t: ExecutionContext, program: Program): Promise<string[]> {
  const dir = tmpDir(t);
  const log = new RotatedLog(join(dir, 'app.log'), 'real');
  log.append();
  const run = makeRun(t, dir, program);
  const first = run.start('source.logged-not-sent:2');
  await untilRead(log, dir);
  log.append();
  t.is((await first.ended).signal, 'SIGKILL');
  log.rename();
  log.append();
  const second = run.start();
  let hasEnded = false;
  void second.ended.then(() => {
    hasEnded = true;
  });
  const isOver = (): boolean => hasEnded || linesOf(dir).includes('line 2');
  await until(isOver, { what: 'the last line, or a job that has failed' });
  if (!hasEnded) await second.kill('SIGKILL');
  return linesOf(dir);
}

function makeRun(t: ExecutionContext, dir: string, program: Program): KilledRun {
  writeFileSync(join(dir, 'job.yaml'), JOB);
  const job = { title: 'log', dir, oracle: [], sources: [], destination: join(dir, 'out.txt') };
  return new KilledRun(t, program, job, ['--quiet']);
}

/** Writes and rotates until the engine is dead; `isShot`: at a random moment after it has read something. */
async function writeUntilDead(
  log: RotatedLog,
  random: Random,
  { running, isShot }: { readonly running: Running; readonly isShot: boolean },
): Promise<void> {
  const dir = join(log.path, '..');
  const before = linesOf(dir).length;
  let isDead = false;
  void running.ended.then(() => {
    isDead = true;
  });
  while (!isDead) {
    if (log.written.length - linesOf(dir).length < UNREAD_LINES_MAX) change(log, random);
    await sleep(systemClock, between(random, TICK_MS, 60));
    if (isShot && linesOf(dir).length > before + 5) await running.kill('SIGKILL');
    // What is removed takes with it what nobody has read.
    if (isDead || linesOf(dir).length < log.written.length) continue;
    log.removeOld();
    if (between(random, 0, 8) > 0) continue;
    rmSync(log.path);
    await sleep(systemClock, between(random, TICK_MS, 200));
    log.append();
    await sleep(systemClock, TICK_MS);
  }
}

function change(log: RotatedLog, random: Random): void {
  const dice = between(random, 0, 20);
  if (dice === 0) log.rename();
  else if (dice === 1) log.copyAndTruncate();
  else if (dice === 2) log.compress();
  else log.append();
}

function linesOf(dir: string): string[] {
  const path = join(dir, 'out.txt');
  return existsSync(path) ? readFileSync(path, 'utf8').split('\n').slice(0, -1) : [];
}

async function untilRead(log: RotatedLog, dir: string): Promise<void> {
  const isRead = (): boolean => linesOf(dir).length >= log.written.length;
  await until(isRead, { what: 'all lines' }).catch((error: unknown) => {
    const lines = linesOf(dir);
    const at = log.written.findIndex((line, i) => lines[i] !== line);
    const found = `number ${at} is '${lines[at]}' and not '${log.written[at]}'`;
    throw new Error(`${lines.length} of ${log.written.length} lines are there: ${found}`, {
      cause: error,
    });
  });
}
