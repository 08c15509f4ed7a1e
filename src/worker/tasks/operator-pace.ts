import type { Clock } from '../../core/index.ts';
import { RunCost } from './run-cost.ts';

/** Work that one batch should be: so much waits for its turn in another process, or is done again. */
const BATCH_MS = 200;
/** Work that an operator is given ahead: enough that it never waits, and little to be left at a pause. */
const AHEAD_MS = 1000;
/** One slow answer is no slow operator: an estimate grows by this factor at most. */
const GROWTH_MAX = 4;
/** A batch takes at least this many times its overhead. Otherwise batches would shrink to one tuple. */
const OVERHEADS_MIN = 4;

/** How fast an operator answers, all its processes together, and so how much it is given. */
export class OperatorPace {
  readonly #clock: Clock;
  readonly #processes: number;
  readonly #firstTuples: number;
  /** Time for one tuple; 0 as long as nothing was answered. */
  #tupleMs = 0;
  #batchMs = BATCH_MS;
  /** Null where a batch costs no more than its tuples. */
  readonly #runs: RunCost | null;
  #waiting = 0;
  #since = 0;
  #busyMs = 0;
  #busySince = 0;

  /**
   * @param options.firstTuples size of the first batches; 1 unless a batch costs more than a tuple
   * @param options.restartsPerBatch whether the operator is started for each batch
   */
  constructor(options: {
    readonly clock: Clock;
    readonly processes: number;
    readonly firstTuples?: number | undefined;
    readonly restartsPerBatch?: boolean | undefined;
  }) {
    this.#firstTuples = options.firstTuples ?? 1;
    this.#runs = options.restartsPerBatch === true ? new RunCost() : null;
    this.#clock = options.clock;
    this.#processes = options.processes;
  }

  /** The operator has as much as it should have; before its first answers that is a first batch of full size each. */
  get full(): boolean {
    if (this.#tupleMs === 0) return this.#waiting >= this.#processes * this.#firstTuples;
    return this.#waiting >= this.#processes && this.#waiting * this.#tupleMs >= AHEAD_MS;
  }

  /** How many tuples the next batch may have. */
  get tuplesMax(): number {
    if (this.#tupleMs === 0) return this.#firstTuples;
    const tuples = this.#runs?.tuplesIn(BATCH_MS) ?? this.#batchMs / this.#tupleMs;
    return Math.max(1, Math.floor(tuples));
  }

  get isBusy(): boolean {
    return this.#waiting > 0;
  }

  /** Milliseconds in which the operator had something to do. */
  get busyMs(): number {
    return this.#busyMs + (this.#waiting > 0 ? this.#clock.now() - this.#busySince : 0);
  }

  given(tuples: number): void {
    if (this.#waiting === 0) this.#since = this.#busySince = this.#clock.now();
    this.#waiting += tuples;
  }

  /** @param overheadMs the part of the time that does not depend on the number of tuples */
  answered(tuples: number, overheadMs = 0): void {
    this.#batchMs = Math.max(BATCH_MS, OVERHEADS_MIN * overheadMs);
    this.#waiting -= tuples;
    const now = this.#clock.now();
    const measured = (now - this.#since) / Math.max(1, tuples);
    this.#runs?.answered({ tuples: Math.max(1, tuples), ms: now - this.#since });
    this.#since = now;
    if (this.#waiting === 0) this.#busyMs += now - this.#busySince;
    const slowest = this.#tupleMs === 0 ? measured : GROWTH_MAX * this.#tupleMs;
    // never 0, which stands for not known
    this.#tupleMs = Math.max(1e-6, Math.min(measured, slowest));
  }
}
