/**
 * Computes a source's "rest": how long it delays new records in order to send them as one batch.
 *
 * A round (a query's flush and the commit to its sinks) costs about the same for one change as for
 * hundreds. So a trickle is cheapest if it is sent as seldom as possible. The limit is the job's
 * freshness, which is how old its results may be:
 *
 *   rest = freshness - 1.25 * expected round - 0.05 * freshness
 *
 * With a freshness of 5 s and rounds of 200 ms, records wait up to 4.5 s. `rest-gate.ts` holds
 * them.
 *
 * Invariants
 *   R1  A rest begins when records have been sent and the source has no more. Only what arrives
 *       during it waits, so the first change after a quiet time is sent at once.
 *   R2  It ends early enough for the oldest waiting change to reach the sinks in time, judging by
 *       the latest rounds.
 *   R3  A backlog never rests: neither what the source had at the start, nor a burst.
 */

/** Input up to this rate is a trickle. Once it is `BURST_BYTES` ahead, it is a backlog (R3). */
const TRICKLE_BYTES_PER_MS = 1024;
const BURST_BYTES = 256 * 1024;
/** A backlog may pause for this long, so that its last records do not wait either. */
const BACKLOG_PAUSE_MS = 1000;
/** The cost of this many bytes outweighs that of their round, so a longer rest would save little. */
const WAITING_BYTES_MAX = 1024 * 1024;
/** The next round is assumed to be as slow as the slowest of this many recent ones (R2). */
const ROUNDS_KEPT = 5;
/** A safety margin, because the next round may be slower still. */
const ROUND_FACTOR = 1.25;
/** The share of the freshness that is reserved for a round with more changes. */
const SPARE_SHARE = 0.05;

export class Rest {
  /** The job's freshness; 0 never rests. */
  freshnessMs = 0;
  /** How long results take from the query to the slowest sink. */
  onwardMs = 0;
  #roundsMs: number[] = [];
  /** When records were last sent, unless they were part of a backlog. */
  #sentAt: number | null = null;
  /** The source has run out of records since `#sentAt` (R1). */
  #hasRunDry = false;
  /** The source has read all that it had at the start (R3). */
  #hasCaughtUp = false;
  #receivedBytes: number | null = null;
  #receivedAt = 0;
  #burstBytes = 0;
  #backlogAt = Number.NEGATIVE_INFINITY;

  /**
   * Detects a burst, with a leaky bucket that drains at the rate of a trickle.
   * @param total the bytes that have reached the source so far, read or not
   */
  received(total: number, now: number): void {
    const added = Math.max(0, total - (this.#receivedBytes ?? total));
    const drained = (now - this.#receivedAt) * TRICKLE_BYTES_PER_MS;
    this.#burstBytes = Math.max(0, this.#burstBytes - drained) + added;
    this.#receivedBytes = total;
    this.#receivedAt = now;
    if (this.#burstBytes < BURST_BYTES) return;
    this.#burstBytes = 0;
    this.#backlogAt = now;
    this.#sentAt = null;
  }

  /** Notes that records were sent. Returns false for a backlog, whose round should not be timed. */
  sent(now: number): boolean {
    const isBacklog = !this.#hasCaughtUp || now < this.#backlogAt + BACKLOG_PAUSE_MS;
    this.#sentAt = isBacklog ? null : now;
    this.#hasRunDry = false;
    return !isBacklog;
  }

  /** The source has given all that it has. @param isCurrent its server is not known to have more */
  ranDry(isCurrent: boolean): void {
    this.#hasCaughtUp ||= isCurrent;
    this.#hasRunDry = true;
  }

  /** The queries have acknowledged records `ms` after these were sent. */
  acknowledged(ms: number): void {
    this.#roundsMs = [...this.#roundsMs.slice(1 - ROUNDS_KEPT), ms];
  }

  /**
   * How much longer records should wait; 0 if they should be sent now.
   * @param waiting their size, and the time of the oldest if it may precede the rest
   */
  leftMs(now: number, waiting: { readonly bytes: number; readonly since?: number }): number {
    if (this.#sentAt === null || !this.#hasRunDry || waiting.bytes >= WAITING_BYTES_MAX) return 0;
    const oldest = Math.min(this.#sentAt, waiting.since ?? now);
    const roundMs = Math.max(0, ...this.#roundsMs) + this.onwardMs;
    const reserveMs = ROUND_FACTOR * roundMs + SPARE_SHARE * this.freshnessMs;
    return Math.max(0, oldest + this.freshnessMs - reserveMs - now);
  }
}
