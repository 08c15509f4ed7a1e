import { recordsIn, recordsOut } from '../job/index.ts';
import type { TaskCounts } from './counts.ts';

/**
 * An attempt's input and output rates, in records per second. Counts recovered from the log belong
 * to its predecessors, so the first interval begins when it starts to run.
 */
export class TupleRates {
  in = 0;
  out = 0;
  #counted = { in: 0, out: 0 };
  #at: number;

  constructor(now: number) {
    this.#at = now;
  }

  /** Starts an interval at `now`, ignoring earlier counts. */
  begin(counts: TaskCounts, now: number): void {
    this.#counted = { in: recordsIn(counts), out: recordsOut(counts) };
    this.#at = now;
  }

  /** Ends one interval and starts the next. */
  measure(counts: TaskCounts, now: number): void {
    const seconds = (now - this.#at) / 1000;
    if (seconds <= 0) return;
    this.in = Math.max(0, recordsIn(counts) - this.#counted.in) / seconds;
    this.out = Math.max(0, recordsOut(counts) - this.#counted.out) / seconds;
    this.begin(counts, now);
  }
}
