/** The processes that a node keeps for the code after `run()` (`operator/batch/continuation.ts`). */
import { type Clock, fault } from '../../core/index.ts';
import {
  type Attempt,
  isRemovedStage,
  type JobPlan,
  stageSpecOf,
  writtenStage,
} from '../../job/index.ts';
import {
  AFTER_RUN,
  AFTER_RUN_WITH_STATE,
  type Continuation,
  type ContinuationEnd,
  type OperatorCommand,
  WaitingProcess,
} from '../../operator/index.ts';

/** The first task of the last stage of each Python file keeps its process. */
export function keepsProcess({ spec }: JobPlan, { stage, index }: Attempt): boolean {
  const written = writtenStage(spec.stages, stage);
  const last = spec.stages.findLastIndex(
    (_, i) => writtenStage(spec.stages, i + 1) === written && !isRemovedStage(spec, i + 1),
  );
  return index === 0 && stage === last + 1;
}

/** A stage whose file has code after `run()`. */
export interface DueStage {
  readonly stage: number;
  /** Whether only the kept process can run it. */
  readonly hasOwnState: boolean;
}

/** By the counts of a job's stages. None unless the job has completed its outputs. */
export function dueStages(job: {
  readonly state: string;
  readonly stages: readonly { readonly counts: Readonly<Record<string, number>> }[];
}): DueStage[] {
  if (job.state !== 'finished' && job.state !== 'stopped') return [];
  return job.stages.flatMap(({ counts }, stage) =>
    counts[AFTER_RUN] > 0 ? [{ stage, hasOwnState: counts[AFTER_RUN_WITH_STATE] > 0 }] : [],
  );
}

/** @throws AFTER_RUN_FAILED */
export function checkEnd(plan: JobPlan, stage: number, { how, trace }: ContinuationEnd): void {
  if (how !== null) throw fault('AFTER_RUN_FAILED', { file: fileOf(plan, stage), how, trace });
}

function fileOf(plan: JobPlan, stage: number): string {
  return stageSpecOf(plan, stage).run.replace(/^\.\//, '');
}

export interface KeptProcess {
  readonly stage: number;
  /** Of the attempt that kept it; null for a substitute. */
  readonly epoch: number | null;
  readonly continuation: Continuation;
}

export interface ContinuationsOptions {
  readonly clock: Clock;
  readonly groupsFile: string;
  resolveOperator(plan: JobPlan, stage: number): Promise<OperatorCommand>;
}

export class Continuations {
  readonly #options: ContinuationsOptions;
  /** By job and stage. */
  readonly #kept = new Map<string, Map<number, KeptProcess>>();

  constructor(options: ContinuationsOptions) {
    this.#options = options;
  }

  /** Replaces the process of an earlier attempt, or of the run before dead letters were retried. */
  keep(job: string, kept: KeptProcess): void {
    void this.drop(job, kept.stage);
    this.#kept.set(job, (this.#kept.get(job) ?? new Map()).set(kept.stage, kept));
  }

  /** Without those that have died while they waited. */
  of(job: string): KeptProcess[] {
    return [...(this.#kept.get(job)?.values() ?? [])].filter((each) => !each.continuation.isLost);
  }

  /** The kept process of a stage, or else a new one. @throws AFTER_RUN_LOST */
  async obtain(plan: JobPlan, { stage, hasOwnState }: DueStage): Promise<Continuation> {
    const { clock, groupsFile, resolveOperator } = this.#options;
    const find = (): KeptProcess | undefined => this.of(plan.id).find((one) => one.stage === stage);
    const kept = find();
    if (kept !== undefined) return kept.continuation;
    if (hasOwnState) throw fault('AFTER_RUN_LOST', { file: fileOf(plan, stage) });
    const command = await resolveOperator(plan, stage);
    const continuation = find()?.continuation ?? new WaitingProcess({ command, clock }, groupsFile);
    if (find() === undefined) this.keep(plan.id, { stage, epoch: null, continuation });
    return continuation;
  }

  async drop(job: string, stage: number): Promise<void> {
    const kept = this.#kept.get(job)?.get(stage);
    this.#kept.get(job)?.delete(stage);
    await kept?.continuation.close(this.#options.clock);
  }

  async forget(job: string): Promise<void> {
    const dropped = [...(this.#kept.get(job)?.keys() ?? [])].map((stage) => this.drop(job, stage));
    this.#kept.delete(job);
    await Promise.all(dropped);
  }

  async close(): Promise<void> {
    await Promise.all([...this.#kept.keys()].map((job) => this.forget(job)));
  }
}
