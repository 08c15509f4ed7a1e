/**
 * Estimates the cost of a batch for an operator that is started for each one, such as a Unix
 * filter, whose start-up may take longer than thousands of lines.
 *
 *   batch of n records:  start + n x record
 *
 * Two batches of different sizes determine both terms. Until then the batch size is doubled, or
 * halved if the last batch took too long.
 */

/** Two batches give an estimate only if their sizes differ by at least this factor. */
const DIFFERENT = 1.5;
/** Batches are sized so that start-up takes at most a fifth of their time. */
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
      // A batch of the same size cannot show which term changed, so both are scaled. Attributing it
      // to start-up would make batches larger.
      const change = run.ms / Math.max(1e-6, this.#startMs + run.tuples * this.#tupleMs);
      this.#tupleMs *= change;
      this.#startMs *= change;
    }
  }

  /** How many records fit in a batch that takes `ms`, or longer if start-up is slow. */
  tuplesIn(ms: number): number {
    if (this.#tupleMs === null) {
      const last = this.#last ?? { tuples: 1, ms: 0 };
      return last.ms > ms && last.tuples > 1 ? last.tuples / 2 : 2 * last.tuples;
    }
    return Math.max(ms, WORK_PER_START * this.#startMs) / Math.max(1e-6, this.#tupleMs);
  }
}
