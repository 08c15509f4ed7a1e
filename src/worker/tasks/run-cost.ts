/**
 * What a batch costs an operator that begins anew for each: a Unix filter, whose start may take longer than
 * thousands of lines.
 *
 *   batch of n tuples:  start + n x tuple
 *
 * Two batches of different sizes tell both. Until then the next one is made larger, or smaller when it took too long.
 */

/** The sizes of two batches that tell something differ by this factor. */
const DIFFERENT = 1.5;
/** A batch is so large that its start is a fifth of its time. */
const WORK_PER_START = 4;

interface Run {
  readonly tuples: number;
  readonly ms: number;
}

export class RunCost {
  #last: Run | null = null;
  #tupleMs: number | null = null;
  #startMs = 0;

  answered(run: Run): void {
    const before = this.#last;
    this.#last = run;
    if (before === null) return;
    const [small, large] = run.tuples < before.tuples ? [run, before] : [before, run];
    if (large.tuples >= DIFFERENT * small.tuples) {
      const tupleMs = Math.max(0, large.ms - small.ms) / (large.tuples - small.tuples);
      this.#tupleMs = this.#tupleMs === null ? tupleMs : (this.#tupleMs + tupleMs) / 2;
      this.#startMs = Math.max(0, run.ms - run.tuples * this.#tupleMs);
    } else if (this.#tupleMs !== null) {
      // one of the same size does not tell which has changed; a start that seems longer would make batches larger
      const change = run.ms / Math.max(1e-6, this.#startMs + run.tuples * this.#tupleMs);
      this.#tupleMs *= change;
      this.#startMs *= change;
    }
  }

  /** How many tuples a batch may have that takes `ms`, or longer where the start does. */
  tuplesIn(ms: number): number {
    if (this.#tupleMs === null) {
      const last = this.#last ?? { tuples: 1, ms: 0 };
      return last.ms > ms && last.tuples > 1 ? last.tuples / 2 : 2 * last.tuples;
    }
    return Math.max(ms, WORK_PER_START * this.#startMs) / Math.max(1e-6, this.#tupleMs);
  }
}
