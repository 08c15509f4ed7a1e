/**
 * How a task makes a batch durable. There are three strategies:
 *
 *   log    exactly-once with a consumer stage, or with operator state: one record in the task's
 *          write-ahead log, then acks upstream and outputs downstream (`log-commit.ts`)
 *   sink   exactly-once, stateless, last stage: the append to the sink is the commit
 *          (`sink-commit.ts`)
 *   relay  at-least-once: outputs are sent at once, and inputs are acked once the outputs are
 *          (`at-least-once-commit.ts`)
 */
import { addCounted, addMissing, type DurableCounts } from '../counts.ts';
import type { StagedBatch } from './staged-batch.ts';

export interface CommitStrategy {
  readonly counts: DurableCounts;
  /** Bytes given to `commit` that are not durable yet. */
  readonly pendingBytes: number;
  /**
   * Commits `batch` after all batches before it. The promise resolves when its inputs may be
   * acknowledged; promises resolve in order.
   * @throws FENCED when another attempt has taken over; DISK_FULL, DISK_FAILED
   */
  commit(batch: StagedBatch): Promise<void>;
  /** A receiver of outputs has acknowledged something. */
  progressed(): void;
  /** Outputs are placed by a new slot table from now on; resolves when that is durable. */
  turned(): Promise<void>;
}

/** The counts after `batch`. */
export function countsAfter(counts: DurableCounts, batch: StagedBatch): DurableCounts {
  const { postponed: _, ...kept } = counts;
  return {
    ...kept,
    ...(batch.isPostponed === true && { postponed: 1 }),
    ...addMissing(counts, batch.missing ?? []),
    ...addCounted(counts, batch.counted ?? []),
    in: counts.in + batch.tuplesIn,
    out: counts.out + batch.tuplesOut,
    filtered: counts.filtered + batch.filtered,
    dead: counts.dead + batch.deaths.length,
  };
}

/** Size of a batch's outputs, kept inputs and changes of state, for bounding what waits. */
export function stagedBytes(batch: StagedBatch): number {
  let bytes = batch.keep === null ? 0 : batch.keep.block.length;
  for (const output of batch.outputs) bytes += output.bytes.length;
  for (const change of batch.changes ?? []) bytes += change.length;
  return bytes;
}
