/**
 * The consuming end of a channel, as a pure state machine.
 *
 * Invariants
 * R1  `accepted` advances only over contiguous records: a block continues it, lies below it (a
 *     duplicate) or is refused as a gap.
 * R2  `committedSeq`, which is acknowledged to the producer, covers only what is durable here.
 * R3  Frames from an attempt older than the newest known producer attempt are fenced.
 * R4  These two numbers are the whole deduplication state. It never expires by time or size.
 * R5  The end takes effect once everything before it has been accepted.
 *
 * At-least-once jobs do not persist sequence numbers: a new producer attempt, like a restarted
 * consumer, starts wherever its own log says. The first block or end received from an attempt
 * therefore sets the starting number (`restartOnNewEpoch`). In exactly-once jobs numbering
 * continues across attempts.
 */
import { assert, fault } from '../../core/index.ts';

/** What to do with a block that arrived. */
export type Admission =
  /** accept it, except for its first `skip` records, which are duplicates */
  | { readonly kind: 'accept'; readonly skip: number }
  /** all of its records are duplicates */
  | { readonly kind: 'repeat' }
  /** something before it is missing: the channel must be opened again */
  | { readonly kind: 'gap'; readonly expected: number }
  | { readonly kind: 'fenced'; readonly newest: number };

export class ChannelReceiver {
  readonly #restartOnNewEpoch: boolean;
  #fromEpoch = 0;
  #committedSeq: number;
  #accepted: number;
  #lastSeq: number | null = null;
  #endRecorded: boolean;
  #duplicates = 0;
  /** False until an attempt's first block or end has set its starting sequence number. */
  #anchored: boolean;

  /** @param options.leastEpoch older attempts of the producer are fenced from the start */
  constructor(options: {
    committedSeq: number;
    ended: boolean;
    restartOnNewEpoch: boolean;
    leastEpoch?: number;
  }) {
    this.#committedSeq = options.committedSeq;
    this.#accepted = options.committedSeq;
    this.#endRecorded = options.ended;
    if (options.ended) this.#lastSeq = options.committedSeq;
    this.#restartOnNewEpoch = options.restartOnNewEpoch;
    this.#fromEpoch = options.leastEpoch ?? 0;
    this.#anchored = !options.restartOnNewEpoch;
  }

  /** The epoch of the newest known producer attempt; 0 before the first. */
  get fromEpoch(): number {
    return this.#fromEpoch;
  }

  /** Highest number made durable by this task. */
  get committedSeq(): number {
    return this.#committedSeq;
  }

  /** Highest sequence number accepted, durable or not. */
  get accepted(): number {
    return this.#accepted;
  }

  /** Records dropped as duplicates. */
  get duplicates(): number {
    return this.#duplicates;
  }

  /** The end has arrived and everything before it has been accepted. */
  get complete(): boolean {
    return this.#lastSeq !== null && this.#accepted === this.#lastSeq;
  }

  /** The end has been made durable by this task. */
  get endRecorded(): boolean {
    return this.#endRecorded;
  }

  /** A producer attempt opens the channel (R3). */
  open(fromEpoch: number): 'ready' | 'fenced' {
    if (fromEpoch < this.#fromEpoch) return 'fenced';
    if (fromEpoch > this.#fromEpoch && this.#restartOnNewEpoch) {
      this.#endRecorded = false;
      this.#committedSeq = 0;
      this.#accepted = 0;
      this.#lastSeq = null;
      this.#anchored = false;
    }
    this.#fromEpoch = fromEpoch;
    return 'ready';
  }

  /** Classifies a block of `count` records numbered from `firstSeq` (R1, R3). */
  admit(fromEpoch: number, firstSeq: number, count: number): Admission {
    if (fromEpoch !== this.#fromEpoch) return { kind: 'fenced', newest: this.#fromEpoch };
    this.#anchor(firstSeq - 1);
    const last = firstSeq + count - 1;
    if (last <= this.#accepted) {
      this.#duplicates += count;
      return { kind: 'repeat' };
    }
    if (firstSeq > this.#accepted + 1) return { kind: 'gap', expected: this.#accepted + 1 };
    const skip = this.#accepted + 1 - firstSeq;
    this.#duplicates += skip;
    this.#accepted = last;
    return { kind: 'accept', skip };
  }

  /**
   * Notes that `lastSeq` was the producer's last record (R5).
   * @throws CHANNEL_DIVERGED if more than that has been consumed
   */
  end(fromEpoch: number, lastSeq: number): 'noted' | 'fenced' | 'gap' {
    if (fromEpoch !== this.#fromEpoch) return 'fenced';
    this.#anchor(lastSeq);
    if (lastSeq > this.#accepted) return 'gap';
    if (lastSeq < this.#accepted) {
      throw fault('CHANNEL_DIVERGED', { consumed: this.#accepted, produced: lastSeq });
    }
    this.#lastSeq = lastSeq;
    return 'noted';
  }

  /**
   * Marks the records of `fromEpoch` up to `seq` as durable (R2). Ignored if numbering has
   * restarted since.
   */
  committed(fromEpoch: number, seq: number): void {
    if (this.#startedOverSince(fromEpoch)) return;
    assert(seq <= this.#accepted, 'only what was accepted is committed');
    if (seq > this.#committedSeq) this.#committedSeq = seq;
  }

  /** The end of what `fromEpoch` sent is durable now. */
  endCommitted(fromEpoch: number): void {
    if (this.#startedOverSince(fromEpoch)) return;
    assert(this.complete, 'an end is recorded when it is complete');
    this.#endRecorded = true;
  }

  /** On an attempt's first frame, treats sequence numbers up to `before` as already received. */
  #anchor(before: number): void {
    if (this.#anchored) return;
    this.#anchored = true;
    this.#committedSeq = before;
    this.#accepted = before;
  }

  #startedOverSince(fromEpoch: number): boolean {
    return this.#restartOnNewEpoch && fromEpoch !== this.#fromEpoch;
  }
}
