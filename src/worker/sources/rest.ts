/**
 * Decides how long a source keeps new records from its queries. A flush and a commit to a sink cost about the same for
 * one change as for hundreds, so a trickle is cheapest if it is sent as seldom as the job's freshness allows.
 *
 * Invariants
 *   R1  A rest begins when records have been sent and the source has no more. Only what arrives during it waits, so
 *       the first change after a quiet time is sent at once.
 *   R2  It ends early enough for the oldest waiting change to reach the sinks in time, judging by the latest rounds.
 *   R3  A backlog never rests: neither what the source had at the start, nor a burst.
 */

/** Bytes a second that count as a trickle, and how far a burst may exceed that before it is a backlog (R3). */
const TRICKLE_BYTES_PER_MS = 1024;
const BURST_BYTES = 256 * 1024;
/** A backlog may pause for this long, so that its last records do not wait either. */
const BACKLOG_PAUSE_MS = 1000;
/** The cost of this many bytes outweighs that of their round, so a longer rest would save little. */
const WAITING_BYTES_MAX = 1024 * 1024;
/** The slowest of so many rounds predicts the next (R2). */
const ROUNDS_KEPT = 5;
/** The next round may be slower still. A share of the freshness covers a round with more changes. */
const ROUND_FACTOR = 1.25;
const SPARE_SHARE = 0.05;

export class Rest {
  /** The job's freshness; 0 never rests. */
  freshnessMs = 0;
  /** How long results take from the query to the slowest sink. */
  onwardMs = 0;
  #rounds: number[] = [];
  /** When records were last sent, unless they were part of a backlog. */
  #sentAt: number | null = null;
  /** The source has had no more since then (R1). */
  #hasRunDry = false;
  #hasCaughtUp = false;
  #receivedBytes: number | null = null;
  #receivedAt = 0;
  #burstBytes = 0;
  #backlogAt = Number.NEGATIVE_INFINITY;

  /** @param total the bytes that have reached the source so far, read or not */
  received(total: number, now: number): void {
    const added = Math.max(0, total - (this.#receivedBytes ?? total));
    const drained = (now - this.#receivedAt) * TRICKLE_BYTES_PER_MS;
    this.#burstBytes = Math.max(0, this.#burstBytes - drained) + added;
    [this.#receivedBytes, this.#receivedAt] = [total, now];
    if (this.#burstBytes < BURST_BYTES) return;
    this.#burstBytes = 0;
    this.#backlogAt = now;
    this.#sentAt = null;
  }

  /** Records have left for the queries. False for those of a backlog, whose round says nothing about a trickle. */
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
    this.#rounds = [...this.#rounds.slice(1 - ROUNDS_KEPT), ms];
  }

  /**
   * How much longer records should wait; 0 if they should be sent now.
   * @param waiting their size, and the time of the oldest if it may precede the rest
   */
  leftMs(now: number, waiting: { readonly bytes: number; readonly since?: number }): number {
    if (this.#sentAt === null || !this.#hasRunDry || waiting.bytes >= WAITING_BYTES_MAX) return 0;
    const oldest = Math.min(this.#sentAt, waiting.since ?? now);
    const roundMs = Math.max(0, ...this.#rounds) + this.onwardMs;
    const reserveMs = ROUND_FACTOR * roundMs + SPARE_SHARE * this.freshnessMs;
    return Math.max(0, oldest + this.freshnessMs - reserveMs - now);
  }
}
