/**
 * Kills a job over a table at random moments: its engine, one operator, or everything at once. Then the
 * same command again, until its results are complete.
 *
 * 1. A kill waits for a phase of the job (`moments.ts`) and a random time after that. What it hit is
 *    looked up at the moment of the kill, not taken from the aim.
 * 2. A run that is faster than the first kill dies when its last task has committed.
 * 3. The last kill of a run is at a failpoint behind the last answers, where little time passes.
 */
import { rmSync, writeFileSync } from 'node:fs';
import type { ExecutionContext } from 'ava';
import { between, type Random, seededRandom, sleep, systemClock } from '../../src/core/index.ts';
import { until } from '../helpers/poll.ts';
import { signal } from '../helpers/process-tree.ts';
import type { Running } from '../helpers/processes.ts';
import { askOracle, KilledRun } from './kills.ts';
import { momentOf, type Phase, phases } from './moments.ts';
import type { Program } from './program.ts';
import { fed, holdFile, type TableJob, writeRound } from './table-jobs.ts';

export const victims = ['engine', 'operator', 'everything'] as const;
export type Victim = (typeof victims)[number];

/** What was killed, and what the job was doing or which failpoint it passed. */
export interface Hit {
  readonly victim: Victim;
  readonly where: string;
}

interface Aim {
  readonly victim: Victim;
  readonly phase: Phase;
  readonly delayMs: number;
}

/** Random time after the beginning of a phase: as long as it lasts, about. */
const DELAY_MS: Readonly<Record<Phase, number>> = {
  starting: 1500,
  reading: 900,
  ending: 200,
  completing: 60,
};
const afterAnswers = [
  'task.last-answered',
  'task.last-committed',
  'sink.before-redelivery',
  'export.before-marker',
];
const LAST_PASS_MAX = 4;
/** The last of the four tasks that say totals. */
const FIRST_KILL_AT_LATEST = 'task.last-committed:4';

export interface Series {
  readonly seed: number;
  readonly program: Program;
  readonly job: TableJob;
  /** at random moments, in each run of the job */
  readonly kills: number;
  /** where the last kill of each run is; one of those behind the last answers when it is left out */
  readonly failpoint?: string;
}

/** Kills the job as often as `kills` says; gives what was hit once the oracle has found no fault. */
export async function surviveKills(t: ExecutionContext, series: Series): Promise<Hit[]> {
  const { seed, job, kills, program } = series;
  const random = seededRandom(seed);
  const command = job.name === 'piped' ? fed(program.command) : program.command;
  const run = new KilledRun(t, { ...program, command }, job, ['--quiet']);
  const hits: Hit[] = [];
  for (let round = 0; round < job.sources.length; round++) {
    writeRound(job, round, seed);
    const before = round === 0 ? '' : (await run.newest()).job;
    const aims = Array.from({ length: kills }, () => aimOf(random));
    const left = new KilledRound(run, job, before);
    hits.push(...(await left.strike(aims)));
    hits.push(...(await left.dieAt(series.failpoint ?? failpointOf(random))));
    await left.finish();
  }
  await checkTotals(t, run);
  return hits;
}

/** Kills each kind of victim once, while the operators are held in the middle of their totals. */
export async function surviveKillsAtEnd(
  t: ExecutionContext,
  { seed, program, job }: Pick<Series, 'seed' | 'program' | 'job'>,
): Promise<Hit[]> {
  const run = new KilledRun(t, program, job, ['--quiet']);
  const round = new KilledRound(run, job, '');
  writeRound(job, 0, seed);
  writeFileSync(holdFile(job.moments), '');
  // The operator dies last, so that its engine lives to replace it.
  const order = ['engine', 'everything', 'operator'] as const;
  const hits = await round.strike(order.map((victim) => ({ victim, phase: 'ending', delayMs: 0 })));
  rmSync(holdFile(job.moments));
  await round.finish();
  await checkTotals(t, run);
  return hits;
}

async function checkTotals(t: ExecutionContext, run: KilledRun): Promise<void> {
  const { job } = run;
  const files = ['--destination', job.destination, '--sources', ...job.sources];
  t.log(await askOracle([...job.oracle, ...files], 'table_oracle.py'));
  await run.isVerified();
}

function failpointOf(random: Random): string {
  const name = afterAnswers[between(random, 0, afterAnswers.length)];
  return `${name}:${between(random, 1, LAST_PASS_MAX + 1)}`;
}

function aimOf(random: Random): Aim {
  // half of them at the end of the input, which is the shortest time
  const phase = between(random, 0, 2) === 0 ? 'ending' : phases[between(random, 0, phases.length)];
  const victim = victims[between(random, 0, victims.length)];
  return { victim, phase, delayMs: between(random, 0, DELAY_MS[phase]) };
}

/** One run of a job, over as many processes as the kills make it take. */
class KilledRound {
  readonly #run: KilledRun;
  readonly #job: TableJob;
  /** the job of the run before */
  readonly #before: string;
  #running: Running | null = null;
  #isComplete = false;

  constructor(run: KilledRun, job: TableJob, before: string) {
    this.#run = run;
    this.#job = job;
    this.#before = before;
  }

  /** What is aimed at the end goes last: not much may be left to do after it. */
  async strike(aims: readonly Aim[]): Promise<Hit[]> {
    const hits: Hit[] = [];
    const order = ({ phase }: Aim): number => phases.indexOf(phase);
    for (const aim of aims.toSorted((a, b) => order(a) - order(b))) {
      if (this.#isComplete) break;
      this.#running ??= this.#run.start(hits.length === 0 ? FIRST_KILL_AT_LATEST : '');
      const running = this.#running;
      if (await this.#reaches(running, aim)) hits.push(await this.#kill(running, aim.victim));
      else if ((await running.ended).signal === 'SIGKILL') hits.push(await this.#died());
      else await this.finish();
    }
    return hits;
  }

  /** Dies at a failpoint, `NAME:PASS`, if what is left to do goes there so often. */
  async dieAt(failpoint: string): Promise<Hit[]> {
    if (this.#isComplete || this.#running !== null) return [];
    const running = this.#run.start(failpoint);
    if ((await running.ended).signal !== 'SIGKILL') {
      this.#running = running;
      return [];
    }
    await this.#look();
    return [{ victim: 'engine', where: failpoint.split(':')[0] }];
  }

  /** At the latest moment for a first kill. */
  async #died(): Promise<Hit> {
    this.#running = null;
    await this.#look();
    return { victim: 'engine', where: FIRST_KILL_AT_LATEST.split(':')[0] };
  }

  /** Runs the job to its end, unless it is there. */
  async finish(): Promise<void> {
    if (this.#isComplete) return;
    const running = this.#running;
    this.#running = null;
    this.#isComplete = true;
    if (running === null) await this.#run.finishes();
    else {
      const { code, stderr } = await running.ended;
      if (code !== 0) throw new Error(`the run ended with ${code}\n${stderr}`);
    }
  }

  /** False when the process ended before. */
  async #reaches(running: Running, { phase, delayMs }: Aim): Promise<boolean> {
    let isOver = false;
    void running.ended.then(() => {
      isOver = true;
    });
    const due = phases.indexOf(phase);
    const now = (): number => phases.indexOf(momentOf(this.#job.moments, running.pid).phase);
    await until(() => isOver || now() >= due, { what: phase });
    await sleep(systemClock, delayMs);
    return !isOver;
  }

  async #kill(running: Running, aimed: Victim): Promise<Hit> {
    const { phase, operators } = momentOf(this.#job.moments, running.pid);
    const victim = operators.length === 0 ? 'engine' : aimed;
    if (victim === 'operator') signal(operators[running.pid % operators.length], 'SIGKILL');
    else {
      if (victim === 'everything') for (const pid of operators) signal(pid, 'SIGKILL');
      await running.kill('SIGKILL');
      this.#running = null;
      if (phase !== 'reading' && phase !== 'ending') await this.#look();
    }
    return { victim, where: phase };
  }

  /** A run whose results are complete would be followed by another one. */
  async #look(): Promise<void> {
    const { job, done } = await this.#run.newest();
    this.#isComplete = done && job !== this.#before;
  }
}
