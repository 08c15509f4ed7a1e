/**
 * Thins out the periodic reports of an attempt that only waits. Encoding and handling them is most
 * of an idle job's cost.
 */
import type { TaskStatus } from '../wire/index.ts';

/** The leader measures shares of time over a second, so it needs every fourth report even then. */
const SKIPPED_MAX = 3;

export class IdleReports {
  #lastSent = '';
  #skipped = 0;

  /** Whether to send `report`. @param isPeriodic false for the report of an event, which is always sent */
  admits(report: TaskStatus, isPeriodic: boolean): boolean {
    // The time spent waiting always grows, so it is left out of the comparison.
    const content = JSON.stringify({ ...report, counts: { ...report.counts, waiting: 0 } });
    if (isPeriodic && content === this.#lastSent && this.#skipped < SKIPPED_MAX) {
      this.#skipped += 1;
      return false;
    }
    this.#lastSent = content;
    this.#skipped = 0;
    return true;
  }
}
