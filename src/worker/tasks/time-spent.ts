import type { Clock } from '../../core/index.ts';
import { type Doing, noTime, type TimeCounts } from '../counts.ts';

/** The time that a task has spent in each activity. The clock is read only on a change. */
export class TimeSpent {
  readonly #clock: Clock;
  readonly #spent: TimeCounts = { ...noTime };
  #doing: Doing | null = null;
  #since = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** What the task does from now on. */
  enter(doing: Doing): void {
    if (doing === this.#doing) return;
    const now = this.#clock.now();
    if (this.#doing !== null) this.#spent[this.#doing] += now - this.#since;
    this.#doing = doing;
    this.#since = now;
  }

  /** Whole milliseconds, up to now. */
  get counts(): TimeCounts {
    const counts = { ...this.#spent };
    if (this.#doing !== null) counts[this.#doing] += this.#clock.now() - this.#since;
    const { working, heldBack, waiting, syncing } = counts;
    return {
      working: Math.round(working),
      heldBack: Math.round(heldBack),
      waiting: Math.round(waiting),
      syncing: Math.round(syncing),
    };
  }
}
