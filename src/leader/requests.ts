/**
 * Turns clients' requests about jobs (submit, stop, resume, ...) into commands of the control log,
 * and the log's refusals into faults for the user. `leader.ts` documents each request.
 */

import {
  afterUpdate,
  type Command,
  type ControlState,
  isLive,
  type JobRecord,
  type JobState,
  type Outcome,
} from '../control/index.ts';
import { fault, type Random } from '../core/index.ts';
import {
  canMoveState,
  checkStorable,
  decodeJobSpec,
  isElastic,
  type JobPlan,
  type JobSpec,
  planJob,
  specFingerprint,
  stageOf,
  stageSpecOf,
  storedSpec,
} from '../job/index.ts';
import type { Ending } from './causes.ts';
import type { JobView } from './view-types.ts';
import { isResting } from './views.ts';

/** `drain` first processes all that has been read; `now` cancels the job at once. */
export type StopMode = 'drain' | 'now';

const ACTIVE_STATES: readonly JobState[] = [
  'submitted',
  'starting',
  'running',
  'finishing',
  'updating',
];

/** For each mode, the state to move to, and the states in which the job is already ending. */
const STOP_MOVES: Readonly<Record<StopMode, { to: JobState; needlessIn: readonly JobState[] }>> = {
  drain: { to: 'stopping', needlessIn: ['stopping', 'finishing'] },
  now: { to: 'cancelling', needlessIn: ['cancelling'] },
};

/** A command without its term and time. The conditional types apply `Omit` to each kind. */
type DecisionRequest = Command extends infer C
  ? C extends Command
    ? Omit<C, 'term' | 'at'>
    : never
  : never;

export interface SubmitOptions {
  /** The job's id; a new one by default. */
  readonly id?: string;
  /** Resumes this job, which must have the same fingerprint. */
  readonly resumeOf?: string;
  /** The fingerprint of the job as it was written, if `spec` has been extended since. */
  readonly fingerprint?: string;
  /** No ended job is dropped to make room. It needs the feature `kept-jobs`. */
  readonly keepsEnded?: boolean;
}

export interface RequestsOptions {
  readonly random: Random;
  readonly propose: (command: DecisionRequest) => Promise<Outcome>;
  readonly control: () => ControlState;
  readonly whenResting: (job: string) => Promise<JobView>;
}

export class Requests {
  readonly #options: RequestsOptions;

  constructor(options: RequestsOptions) {
    this.#options = options;
  }

  async submit(spec: JobSpec, options: SubmitOptions): Promise<string> {
    const fingerprint = options.fingerprint ?? specFingerprint(spec);
    if (options.resumeOf !== undefined) {
      const { job, fingerprint: before } = this.#recordOf(options.resumeOf);
      if (before !== fingerprint) throw fault('JOB_CHANGED', { job });
      await this.resume(job);
      return job;
    }
    const job = options.id ?? uuid(this.#options.random);
    checkStorable(spec);
    const { name } = spec;
    const command = { kind: 'job-submit', job, name, spec: storedSpec(spec), fingerprint } as const;
    const outcome = await this.#options.propose(
      options.keepsEnded ? { ...command, keepsEnded: true } : command,
    );
    if (outcome.ok) return job;
    if (outcome.why === 'name-taken') {
      throw fault('JOB_NAME_TAKEN', { name, job: outcome.of ?? name });
    }
    if (outcome.why === 'job-exists') throw fault('JOB_EXISTS', { job });
    throw fault('CONTROL_UNAVAILABLE', { reason: outcome.why });
  }

  /** Nothing happens to a job that has ended, also when it ends meanwhile. */
  async stop(job: string, mode: StopMode, ending?: Ending): Promise<void> {
    const { state } = this.#recordOf(job);
    const { to, needlessIn } = STOP_MOVES[mode];
    if (!isLive(state) || needlessIn.includes(state)) return;
    try {
      await this.#move(job, to, 'stopped', ending);
    } catch (error) {
      if (isLive(this.#recordOf(job).state)) throw error;
    }
  }

  /** Resolves when the job has ended. A failed one is cancelled too, so that it cannot resume. */
  async cancel(job: string, ending: Ending): Promise<void> {
    await this.stop(job, 'now', ending);
    const { state } = await this.#options.whenResting(job);
    if (state === 'failed') await this.#move(job, 'cancelled', 'cancelled', ending);
  }

  async suspend(job: string, ending?: Ending): Promise<JobView> {
    const { state } = this.#recordOf(job);
    if (state !== 'suspending' && !isResting(state)) {
      await this.#move(job, 'suspending', 'suspended', ending);
    }
    return this.#options.whenResting(job);
  }

  async resume(job: string): Promise<void> {
    if (this.#recordOf(job).state === 'suspending') await this.#options.whenResting(job);
    const { state, draining } = this.#recordOf(job);
    if (ACTIVE_STATES.includes(state)) return;
    await this.#move(job, draining ? 'stopping' : 'starting', 'resumed');
  }

  async update(job: string, spec: JobSpec, fingerprint: string): Promise<void> {
    const command = { kind: 'job-update', job, spec: storedSpec(spec), fingerprint } as const;
    const outcome = await this.#options.propose(command);
    if (outcome.ok) return;
    checkUpdatable(this.#recordOf(job));
    throw fault('CONTROL_UNAVAILABLE', { reason: outcome.why });
  }

  /** Only records the number of tasks. The leader moves the keys afterwards. */
  async scale(job: string, name: string, tasks: number): Promise<void> {
    const { state, spec, name: jobName } = this.#recordOf(job);
    if (!ACTIVE_STATES.includes(state)) {
      throw fault('JOB_STATE_REFUSED', { job: jobName, state, wish: 'scaled' });
    }
    const plan = planJob(job, decodeJobSpec(spec));
    for (const stage of stagesToScale(plan, name, tasks)) {
      const outcome = await this.#options.propose({ kind: 'stage-tasks', job, stage, tasks });
      if (!outcome.ok) throw fault('CONTROL_UNAVAILABLE', { reason: outcome.why });
    }
  }

  /** Changes a job's state. `wish` completes the error "cannot be ...", as in "resumed". */
  async #move(job: string, to: JobState, wish: string, ending?: Ending): Promise<void> {
    const outcome = await this.#options.propose({
      kind: 'job-state',
      job,
      to,
      ...ending,
    });
    if (outcome.ok) return;
    if (outcome.why === 'name-taken') {
      const { name } = this.#recordOf(job);
      throw fault('JOB_NAME_TAKEN', { name, job: outcome.of ?? name });
    }
    if (outcome.why !== 'illegal-transition') {
      throw fault('CONTROL_UNAVAILABLE', { reason: outcome.why });
    }
    throw fault('JOB_STATE_REFUSED', { job, state: outcome.of ?? 'elsewhere', wish });
  }

  #recordOf(job: string): JobRecord {
    const record = this.#options.control().jobs.get(job);
    if (record === undefined) throw fault('JOB_UNKNOWN', { job });
    return record;
  }
}

/** @throws JOB_STATE_REFUSED */
export function checkUpdatable({ name, state }: JobRecord): void {
  if (afterUpdate(state) !== null) return;
  throw fault('JOB_STATE_REFUSED', { job: name, state, wish: 'updated' });
}

/** The name of a written Python stage stands for all of its parts that have several tasks. */
function stagesToScale(plan: JobPlan, name: string, tasks: number): number[] {
  const parallel = plan.spec.stages.filter(
    ({ part }) => part?.of === name && (part.mode === 'keyed' || part.bundled),
  );
  const names = parallel.length > 0 ? parallel.map((stage) => stage.name) : [name];
  return names.map((each) => elasticStage(plan, each, tasks));
}

/** The number of the stage called `name`. Throws if it cannot be rescaled to `tasks` tasks. */
function elasticStage(plan: JobPlan, name: string, tasks: number): number {
  const stage = plan.stages.find((each) => each.index > 0 && each.name === name);
  const job = plan.spec.name;
  if (stage === undefined) {
    const stages = plan.spec.stages.map((each) => each.name).join(', ');
    throw fault('STAGE_UNKNOWN', { stage: name, job, stages });
  }
  if (isElastic(plan, stage.index) && tasks <= stage.tasks) return stage.index;

  // It cannot. The rest of this function finds the most specific explanation.
  const { protocol, times, part, tasksMax } = stageSpecOf(plan, stage.index);
  if (protocol === 'none') throw fault('STAGE_PASSES_THROUGH', { stage: name });
  if (times === 'given') {
    throw fault('STAGE_HAS_TIMES', { stage: name, behind: stageOf(plan, stage.index + 1).name });
  }
  const hasKeyed = plan.spec.stages.some(
    (each) => each.part?.mode === 'keyed' && each.part.of === part?.of,
  );
  if (part !== undefined && part.mode !== 'keyed' && !part.bundled && hasKeyed) {
    throw fault('STAGE_HAS_TIMES', { stage: name, behind: part.of });
  }
  if (part?.mode === 'ordered' && !part.bundled)
    throw fault('STAGE_KEEPS_STATE', { stage: part.of });
  const mayScale = tasksMax > 0 || plan.spec.autoscale !== false;
  if (stage.kind === 'aggregate' && !(mayScale && canMoveState(plan, stage.index))) {
    throw fault('STAGE_KEEPS_STATE', { stage: name });
  }
  const most = Math.max(stage.tasks, tasks, 2);
  const start = part === undefined ? '--restart' : '--from, after `rainstorm savepoint --stop`';
  throw fault('STAGE_FULL', { stage: part?.of ?? name, job, most, tasks, start });
}

/** A random UUID (RFC 9562, version 4). */
function uuid(random: Random): string {
  const bytes = random.bytes(16);
  bytes[6] = (bytes[6] & 0x0f) | 0x40;
  bytes[8] = (bytes[8] & 0x3f) | 0x80;
  const hex = Buffer.from(bytes).toString('hex');
  return hex.replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
}
