/** What clients ask for, as decisions of the control log; refusals become sentences. */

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
import { isResting, type JobView } from './views.ts';

/** `drain`: what has been read takes effect first. `now`: nothing is waited for. */
export type StopMode = 'drain' | 'now';

type DecisionRequest = Command extends infer C
  ? C extends Command
    ? Omit<C, 'term' | 'at'>
    : never
  : never;

export interface SubmitOptions {
  /** The job's id; a new one by default. */
  readonly id?: string;
  /** Go on with this job, which must have been started from the same description. */
  readonly resumeOf?: string;
  /** Of the description as it was given, when `spec` says more; that of `spec` by default. */
  readonly fingerprint?: string;
}

export interface RequestsOptions {
  readonly random: Random;
  readonly propose: (wish: DecisionRequest) => Promise<Outcome>;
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
      const { job, fingerprint: before } = this.#known(options.resumeOf);
      if (before !== fingerprint) throw fault('JOB_CHANGED', { job });
      await this.resume(job);
      return job;
    }
    const job = options.id ?? uuid(this.#options.random);
    checkStorable(spec);
    const { name } = spec;
    const wish = { kind: 'job-submit', job, name, spec: storedSpec(spec), fingerprint } as const;
    const outcome = await this.#options.propose(wish);
    if (outcome.ok) return job;
    if (outcome.why === 'name-taken') {
      throw fault('JOB_NAME_TAKEN', { name, job: outcome.of ?? name });
    }
    if (outcome.why === 'job-exists') throw fault('JOB_EXISTS', { job });
    throw fault('CONTROL_UNAVAILABLE', { reason: outcome.why });
  }

  /** Nothing happens to a job that has ended, also when it ends meanwhile. */
  async stop(job: string, mode: StopMode, ending?: Ending): Promise<void> {
    const { state } = this.#known(job);
    const [to, enough] = stopMoves[mode];
    if (!isLive(state) || enough.includes(state)) return;
    try {
      await this.#move(job, to, 'stopped', ending);
    } catch (error) {
      if (isLive(this.#known(job).state)) throw error;
    }
  }

  /** Resolves when the job has ended. A failed one is cancelled too, so that it cannot resume. */
  async cancel(job: string, ending: Ending): Promise<void> {
    await this.stop(job, 'now', ending);
    const { state } = await this.#options.whenResting(job);
    if (state === 'failed') await this.#move(job, 'cancelled', 'cancelled', ending);
  }

  async suspend(job: string): Promise<JobView> {
    const { state } = this.#known(job);
    if (state !== 'suspending' && !isResting(state)) {
      await this.#move(job, 'suspending', 'suspended');
    }
    return this.#options.whenResting(job);
  }

  async resume(job: string): Promise<void> {
    if (this.#known(job).state === 'suspending') await this.#options.whenResting(job);
    const { state, draining } = this.#known(job);
    if (atWork.includes(state)) return;
    await this.#move(job, draining ? 'stopping' : 'starting', 'resumed');
  }

  async update(job: string, spec: JobSpec, fingerprint: string): Promise<void> {
    const wish = { kind: 'job-update', job, spec: storedSpec(spec), fingerprint } as const;
    const outcome = await this.#options.propose(wish);
    if (outcome.ok) return;
    checkUpdatable(this.#known(job));
    throw fault('CONTROL_UNAVAILABLE', { reason: outcome.why });
  }

  /** Nothing is waited for: the leader moves the keys one step after the other. */
  async scale(job: string, name: string, tasks: number): Promise<void> {
    const { state, spec, name: called } = this.#known(job);
    if (!atWork.includes(state)) {
      throw fault('JOB_STATE_REFUSED', { job: called, state, wish: 'scaled' });
    }
    const plan = planJob(job, decodeJobSpec(spec));
    for (const stage of stagesToScale(plan, name, tasks)) {
      const outcome = await this.#options.propose({ kind: 'stage-tasks', job, stage, tasks });
      if (!outcome.ok) throw fault('CONTROL_UNAVAILABLE', { reason: outcome.why });
    }
  }

  async #move(job: string, to: JobState, wish: string, ending?: Ending): Promise<void> {
    const outcome = await this.#options.propose({
      kind: 'job-state',
      job,
      to,
      ...ending,
    });
    if (outcome.ok) return;
    if (outcome.why === 'name-taken') {
      const { name } = this.#known(job);
      throw fault('JOB_NAME_TAKEN', { name, job: outcome.of ?? name });
    }
    if (outcome.why !== 'illegal-transition') {
      throw fault('CONTROL_UNAVAILABLE', { reason: outcome.why });
    }
    throw fault('JOB_STATE_REFUSED', { job, state: outcome.of ?? 'elsewhere', wish });
  }

  #known(job: string): JobRecord {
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

/** The name of a written Python stage stands for all of its keyed parts. */
function stagesToScale(plan: JobPlan, name: string, tasks: number): number[] {
  const keyed = plan.spec.stages.filter(({ part }) => part?.of === name && part.mode === 'keyed');
  const names = keyed.length > 0 ? keyed.map((stage) => stage.name) : [name];
  return names.map((each) => elasticStage(plan, each, tasks));
}

/** The stage called `name`, when `tasks` of its tasks may share its keys. */
function elasticStage(plan: JobPlan, name: string, tasks: number): number {
  const stage = plan.stages.find((each) => each.index > 0 && each.name === name);
  const job = plan.spec.name;
  if (stage === undefined) {
    const stages = plan.spec.stages.map((each) => each.name).join(', ');
    throw fault('STAGE_UNKNOWN', { stage: name, job, stages });
  }
  if (isElastic(plan, stage.index) && tasks <= stage.tasks) return stage.index;
  if (stageSpecOf(plan, stage.index).protocol === 'none') {
    throw fault('STAGE_PASSES_THROUGH', { stage: name });
  }
  if (stageSpecOf(plan, stage.index).times === 'given') {
    throw fault('STAGE_HAS_TIMES', { stage: name, behind: stageOf(plan, stage.index + 1).name });
  }
  const { part } = stageSpecOf(plan, stage.index);
  const hasKeyed = plan.spec.stages.some(
    (each) => each.part?.mode === 'keyed' && each.part.of === part?.of,
  );
  if (part !== undefined && part.mode !== 'keyed' && hasKeyed) {
    throw fault('STAGE_HAS_TIMES', { stage: name, behind: part.of });
  }
  if (part?.mode === 'ordered') throw fault('STAGE_KEEPS_STATE', { stage: part.of });
  const mayScale = stageSpecOf(plan, stage.index).tasksMax > 0 || plan.spec.autoscale !== false;
  if (stage.kind === 'aggregate' && !(mayScale && canMoveState(plan, stage.index))) {
    throw fault('STAGE_KEEPS_STATE', { stage: name });
  }
  const most = Math.max(stage.tasks, tasks, 2);
  throw fault('STAGE_FULL', { stage: name, job, most, tasks });
}

const atWork: readonly JobState[] = ['submitted', 'starting', 'running', 'finishing', 'updating'];

/** For each way to stop: where the job is sent, and the live states from which it ends anyway. */
const stopMoves: Readonly<Record<StopMode, readonly [JobState, readonly JobState[]]>> = {
  drain: ['stopping', ['stopping', 'finishing']],
  now: ['cancelling', ['cancelling']],
};

/** A random UUID (RFC 9562, version 4). */
function uuid(random: Random): string {
  const bytes = random.bytes(16);
  bytes[6] = (bytes[6] & 0x0f) | 0x40;
  bytes[8] = (bytes[8] & 0x3f) | 0x80;
  const hex = Buffer.from(bytes).toString('hex');
  return [0, 8, 12, 16, 20].map((at, i, all) => hex.slice(at, all[i + 1])).join('-');
}
