/** The markers that let a query emit what it has postponed (T9 and T10 of `stage-task.ts`). */
import {
  isScanningPart,
  type JobPlan,
  keepsState,
  queriesOf,
  stageSpecOf,
  transactionalOutputs,
} from '../../job/index.ts';
import type { Operator } from '../../operator/index.ts';
import { CAUGHT_UP, CLOSING, type InboxBatch, RESTORED } from '../channels/input-queue.ts';

/**
 * Whether the stage may postpone results: it has a query, or a `timed` step that sorts its input. After an edit,
 * results may also be waiting for its first commit mark. A scheduled run commits its state with the closing marker.
 */
export function needsMarkers(plan: JobPlan, stage: number): boolean {
  const spec = stageSpecOf(plan, stage);
  if (isScanningPart(spec.part)) return false;
  if (keepsState(plan.spec) && spec.part !== undefined) return true;
  const sinks = plan.spec.editedGraph ? [...transactionalOutputs(plan, stage).values()] : [];
  if (sinks.some(({ sink }) => sink.committedBy !== undefined)) return true;
  const steps = spec.part?.details ?? [];
  return queriesOf(plan.spec, spec).length > 0 || steps.some(({ hasHistory }) => hasHistory);
}

export class QueryMarkers {
  readonly #operator: Pick<Operator, 'restarts'>;
  /** The operator's restarts when its process last got a marker, or needed none. */
  #flushedAt: number;
  /** The same, when it was told that no input follows. */
  #closedAt = -1;
  #marker = RESTORED;
  /** The operator has more parts of a large flush. */
  hasParts = false;

  /** @param isFresh its first process restores no state */
  constructor(operator: Pick<Operator, 'restarts'>, isFresh: boolean) {
    this.#operator = operator;
    this.#flushedAt = isFresh ? 0 : -1;
  }

  /** Whether the query is known to have nothing postponed, once all batches have been answered. */
  get isSettled(): boolean {
    return !this.hasParts && this.#operator.restarts === this.#flushedAt;
  }

  /** The marker that is due. @param canCommit there is room for another part of a flush */
  next(canCommit: boolean): InboxBatch | null {
    const { restarts } = this.#operator;
    if (!(this.hasParts && canCommit) && restarts === this.#flushedAt) return null;
    this.#flushedAt = restarts;
    return this.#marker;
  }

  /** Makes a marker due that says that all producers have caught up. Each later process gets it too. */
  catchUp(): void {
    this.#marker = CAUGHT_UP;
    this.#flushedAt = -1;
  }

  /** The marker that says that no input follows; null if this process has had it. */
  closing(): InboxBatch | null {
    const { restarts } = this.#operator;
    if (restarts === this.#closedAt) return null;
    this.#closedAt = restarts;
    return CLOSING;
  }
}
