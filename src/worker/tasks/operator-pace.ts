import type { Clock } from '../../core/index.ts';
import { RunCost } from './run-cost.ts';

/** Target duration of a batch, which bounds the work that waits on one process or is redone. */
const BATCH_MS = 200;
/** Work queued at an operator: enough to keep it busy, but little to finish at a pause. */
const AHEAD_MS = 1000;
/** An estimate grows by at most this factor, so that one slow answer does not dominate it. */
const GROWTH_MAX = 4;
/** A batch takes at least this many times its overhead, or batches would shrink to one record. */
const OVERHEADS_MIN = 8;
/** Costly commits stretch a batch to at most this, so that a pause can still await the queue. */
const STRETCHED_MS_MAX = 500;
/** The weight of the newest commit in the estimate of their cost. */
const COMMIT_WEIGHT = 0.25;

/**
 * Measures an operator's throughput, across all its processes, to size its batches and queue.
 * The sizes are upper limits: no batch waits for records, so a quiet stream is not delayed.
 */
export class OperatorPace {
  readonly #clock: Clock;
  readonly #processes: number;
  readonly #firstTuples: number;
  readonly #aheadMs: number;
  /** Time per record; 0 before the first answer. */
  #tupleMs = 0;
  #overheadMs = 0;
  /** What a commit costs here and in the consumers of its outputs. */
  #commitMs = 0;
  /** Null unless the operator is started for each batch. */
  readonly #runs: RunCost | null;
  #waiting = 0;
  #since = 0;
  #busyMs = 0;
  #busySince = 0;

  /**
   * @param options.firstTuples size of the first batches; 1 unless a batch has a fixed cost
   * @param options.restartsPerBatch whether the operator is started for each batch
   * @param options.windowScale see `window-scale.ts`; what exceeds the processes deepens the queue
   */
  constructor(options: {
    readonly clock: Clock;
    readonly processes: number;
    readonly firstTuples?: number | undefined;
    readonly restartsPerBatch?: boolean | undefined;
    readonly windowScale?: number | undefined;
  }) {
    this.#aheadMs = AHEAD_MS * Math.max(1, (options.windowScale ?? 1) / options.processes);
    this.#firstTuples = options.firstTuples ?? 1;
    this.#runs = options.restartsPerBatch === true ? new RunCost() : null;
    this.#clock = options.clock;
    this.#processes = options.processes;
  }

  /**
   * The operator's queue is full. Before any answer, that means one full first batch per process.
   */
  get full(): boolean {
    if (this.#tupleMs === 0) return this.#waiting >= this.#processes * this.#firstTuples;
    // The last batch overshoots the limit, and a stretched one must not lengthen the queue.
    const aheadMs = this.#aheadMs - (this.#stretchedMs - BATCH_MS);
    return this.#waiting >= this.#processes && this.#waiting * this.#tupleMs >= aheadMs;
  }

  /** How long a full batch should take; null before the first answer. */
  get batchMs(): number | null {
    return this.#tupleMs === 0 ? null : Math.round(this.#stretchedMs);
  }

  /** How long input may collect between two batches, to outweigh the cost of a commit. */
  get gatherMs(): number {
    return Math.min(BATCH_MS, OVERHEADS_MIN * this.#commitMs);
  }

  get #stretchedMs(): number {
    return Math.max(BATCH_MS, Math.min(STRETCHED_MS_MAX, OVERHEADS_MIN * this.#commitMs));
  }

  /** How many records the next batch may have. */
  get tuplesMax(): number {
    if (this.#tupleMs === 0) return this.#firstTuples;
    const batchMs = Math.max(this.#stretchedMs, OVERHEADS_MIN * this.#overheadMs);
    const tuples = this.#runs?.tuplesIn(BATCH_MS) ?? batchMs / this.#tupleMs;
    return Math.max(1, Math.floor(tuples));
  }

  get isBusy(): boolean {
    return this.#waiting > 0;
  }

  /** Milliseconds for which the operator has been busy. */
  get busyMs(): number {
    return this.#busyMs + (this.#waiting > 0 ? this.#clock.now() - this.#busySince : 0);
  }

  given(tuples: number): void {
    if (this.#waiting === 0) this.#since = this.#busySince = this.#clock.now();
    this.#waiting += tuples;
  }

  /** @param overheadMs the part of the time that does not depend on the number of records */
  answered(tuples: number, overheadMs = 0): void {
    this.#overheadMs = overheadMs;
    this.#waiting -= tuples;
    const now = this.#clock.now();
    const measured = (now - this.#since) / Math.max(1, tuples);
    this.#runs?.answered({ tuples: Math.max(1, tuples), ms: now - this.#since });
    this.#since = now;
    if (this.#waiting === 0) this.#busyMs += now - this.#busySince;
    const slowest = this.#tupleMs === 0 ? measured : GROWTH_MAX * this.#tupleMs;
    // never 0, which means unknown
    this.#tupleMs = Math.max(1e-6, Math.min(measured, slowest));
  }

  /** A commit took `ms`. Each of its `blocks` causes about one more downstream. */
  committed({ ms, blocks }: { readonly ms: number; readonly blocks: number }): void {
    // The limit lets a single stall be forgotten soon.
    const cost = Math.min(ms * (1 + blocks), STRETCHED_MS_MAX / 2);
    this.#commitMs += COMMIT_WEIGHT * (cost - this.#commitMs);
  }
}
