/**
 * A folder of logs that grow, are rotated and become more, while the engine is killed: each line has one effect.
 * RAINSTORM_SOAK_ROTATION_KILLS and RAINSTORM_SOAK_SEED change the run (`npm run soak -- crash`).
 */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { between, type Random, seededRandom, sleep, systemClock } from '../../src/core/index.ts';
import { until } from '../helpers/poll.ts';
import type { Running } from '../helpers/processes.ts';
import { RotatedLog } from '../helpers/rotated-log.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';
import { placesOfLogs } from './failpoint-plan.ts';
import { KilledRun } from './kills.ts';
import { patchedProgram } from './patched-program.ts';

const KILLS = Number(process.env.RAINSTORM_SOAK_ROTATION_KILLS ?? 3);
const SEED = Number(process.env.RAINSTORM_SOAK_SEED ?? 1);
/** The times of two files tell their order when so much is between them. */
const TICK_MS = 10;
const LOGS = 8;
/** How far the writer gets ahead of the job. Otherwise a slow start leaves hundreds of rotated files. */
const UNREAD_LINES_MAX = 100;
const JOB = `
name: logs
sources: [{ file: in, follow: true }]
stages: [{ name: same, type: transform, run: identity }]
sink: { file: out.txt, format: value }
`;

test(`each line of ${LOGS} logs has one effect through ${KILLS} kills (seed ${SEED})`, async (t) => {
  t.timeout(1_800_000);
  const random = seededRandom(SEED);
  const dir = tmpDir(t);
  writeFileSync(join(dir, 'job.yaml'), JOB);
  const folder = new LogFolder(dir, random);
  folder.change();
  const about = { title: 'logs', dir, oracle: [], sources: [], destination: folder.output };
  const run = new KilledRun(t, await patchedProgram('few open logs'), about, ['--quiet']);
  for (let kill = 0; kill < KILLS; kill++) {
    // every third time at a random moment, else between two steps that belong together
    const failpoint = [...placesOfLogs, ''][kill % (placesOfLogs.length + 1)];
    const running = run.start(failpoint === '' ? '' : `${failpoint}:${between(random, 2, 12)}`);
    await folder.changeUntilDead(running, failpoint === '');
    t.is((await running.ended).signal, 'SIGKILL', running.stderr());
    for (let i = between(random, 0, 9); i > 0; i--) {
      folder.change();
      await sleep(systemClock, TICK_MS);
    }
  }
  folder.grow(); // otherwise `stop` could end the job before the last run has resumed it
  const last = run.start();
  const isRead = (): boolean => folder.read().length >= folder.written().length;
  await until(isRead, { what: 'all lines' }).catch((cause: unknown) => {
    const read = new Set(folder.read());
    const missing = folder.written().filter((line) => !read.has(line));
    throw new Error(`these lines are missing: ${missing.join(', ')}`, { cause });
  });
  t.is((await run.command(['stop', 'logs'])).code, 0);
  t.is((await last.ended).code, 0, last.stderr());
  t.deepEqual(folder.read().toSorted(), folder.written().toSorted());
  t.regex(await run.isVerified(), /\nPROVED: /);
});

class LogFolder {
  readonly output: string;
  readonly #dir: string;
  readonly #random: Random;
  readonly #logs: RotatedLog[] = [];

  constructor(dir: string, random: Random) {
    this.output = join(dir, 'out.txt');
    this.#dir = join(dir, 'in');
    this.#random = random;
    mkdirSync(this.#dir);
  }

  change(): void {
    const number = between(this.#random, 0, LOGS);
    const log = this.#logs[number];
    const dice = between(this.#random, 0, 20);
    if (log === undefined) this.#begin();
    else if (dice === 0) log.rename();
    else if (dice === 1) log.copyAndTruncate();
    else if (dice === 2) log.compress();
    else log.append(`${number}: ${log.written.length}`);
  }

  grow(): void {
    this.#logs[0].append(`0: ${this.#logs[0].written.length}`);
  }

  async changeUntilDead(running: Running, isShot: boolean): Promise<void> {
    const before = this.read().length;
    let isDead = false;
    void running.ended.then(() => {
      isDead = true;
    });
    while (!isDead) {
      if (this.written().length - this.read().length < UNREAD_LINES_MAX) this.change();
      await sleep(systemClock, between(this.#random, TICK_MS, 60));
      if (isShot && this.read().length > before + 20) await running.kill('SIGKILL');
    }
  }

  written(): string[] {
    return this.#logs.flatMap(({ written }) => written);
  }

  read(): string[] {
    if (!existsSync(this.output)) return [];
    return readFileSync(this.output, 'utf8').split('\n').slice(0, -1);
  }

  #begin(): void {
    const number = this.#logs.length;
    const log = new RotatedLog(join(this.#dir, `${'abcdefgh'[number]}.log`), 'real');
    this.#logs.push(log);
    log.append(`${number}: 0`);
  }
}
