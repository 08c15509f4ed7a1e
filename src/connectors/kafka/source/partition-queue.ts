/**
 * The record batches of one Kafka partition that have been fetched but not yet read. `TopicReader`
 * adds batches, and the source takes messages, which are decoded only then.
 */
import { type Batch, BatchReader, type StoredMessage } from '../client/record-batch.ts';
import { WithheldKeys } from './withheld-keys.ts';

export class PartitionQueue {
  readonly topic: string;
  readonly index: number;
  /** The offset at which a bounded read stops. */
  readonly end: number;
  /** Where the next fetch begins. */
  fetchOffset: number;
  /** The end of the partition at the last fetch; null before the first one. */
  stableOffset: number | null = null;
  /** The end of the partition at the first fetch. */
  firstStableOffset: number | null = null;
  /** The wall time before the last fetch that was answered. */
  fetchedAt = 0;
  /**
   * The last fetch found an open transaction, which withholds its own messages and all later ones.
   */
  hasOpenTransaction = false;
  /** Empty unless the source keeps the order of keys. */
  withheld = new WithheldKeys();
  /** The end of the partition when it was last looked up without a fetch. Only `lag` uses it. */
  listedOffset = 0;
  bufferedBytes = 0;
  /** Other tasks fetch it from `fetchOffset` on, and the source does not (`lent-partitions.ts`). */
  isLent = false;
  /** How many messages `take` may return, if `KeyOrder` decides that. */
  released: number | null = null;
  /** By offset, why `KeyOrder` wants a released message to become a dead letter. */
  readonly disordered = new Map<number, string>();
  #batches: Batch[] = [];
  /** The messages that `peek` has removed from the batches. */
  #ahead: StoredMessage[] = [];
  /** The remaining messages of the first batch, if it was taken in part. */
  #rest: BatchReader | null = null;
  /** Messages before this offset have left the batches. A fetched batch may begin before it. */
  #takenTo: number;

  constructor(topic: string, index: number, { offset, end }: { offset: number; end: number }) {
    this.topic = topic;
    this.index = index;
    this.end = end;
    this.fetchOffset = offset;
    this.#takenTo = offset;
  }

  /**
   * The next offset to read. It passes transaction markers, aborted messages and compacted ranges.
   */
  get position(): number {
    if (this.#ahead.length > 0) return this.#ahead[0].offset;
    const next = this.isEmpty
      ? this.fetchOffset
      : Math.max(this.#takenTo, this.#batches[0].firstOffset);
    return Math.min(next, this.end);
  }

  get isEmpty(): boolean {
    return !this.hasBatches && this.#ahead.length === 0;
  }

  /** It has fetched more than `peek` has returned. */
  get hasBatches(): boolean {
    return this.#batches.length > 0;
  }

  /** Something may be taken now. */
  get isReady(): boolean {
    return !this.isEmpty && this.released !== 0;
  }

  get hasEnded(): boolean {
    return this.position >= this.end;
  }

  /** The last fetch reached the end of the partition. */
  get isCaughtUp(): boolean {
    return this.stableOffset !== null && this.fetchOffset >= this.stableOffset;
  }

  get isDrained(): boolean {
    return this.isEmpty && this.isCaughtUp;
  }

  /** How many offsets are unread. */
  get lag(): number {
    const latest = Math.max(this.stableOffset ?? 0, this.listedOffset);
    const end = Number.isFinite(this.end) ? this.end : latest;
    return Math.max(0, end - this.position);
  }

  /** The time of the first buffered message or batch. */
  get nextTime(): number {
    return this.#ahead[0]?.time ?? this.#batches[0]?.time ?? Number.POSITIVE_INFINITY;
  }

  /** Adds what a fetch from `fetchOffset` has returned. */
  add(batches: readonly Batch[], endOffset: number): void {
    if (!this.hasBatches) this.#takenTo = this.fetchOffset;
    for (const batch of batches) {
      if (batch.endOffset <= this.fetchOffset || batch.firstOffset >= this.end) continue;
      this.#batches.push(batch);
      this.bufferedBytes += batch.bytes.length;
    }
    this.fetchOffset = Math.max(this.fetchOffset, endOffset);
    this.withheld.dropBefore(this.fetchOffset);
  }

  /** Removes up to `most` messages, and stops after the one that reaches `bytes`. */
  take(most: number, bytes: number): StoredMessage[] {
    if (this.released === null) return this.#decode(most, bytes);
    const limit = Math.min(most, this.released);
    let count = 0;
    for (let size = 0; count < limit && size < bytes; count++) size += sizeOf(this.#ahead[count]);
    this.released -= count;
    return this.#ahead.splice(0, count);
  }

  /** The messages that `take` would return, once they are released. */
  peek(most: number, bytes: number): readonly StoredMessage[] {
    const size = this.#ahead.reduce((sum, message) => sum + sizeOf(message), 0);
    this.#ahead = this.#ahead.concat(this.#decode(most - this.#ahead.length, bytes - size));
    return this.#ahead;
  }

  #decode(most: number, bytes: number): StoredMessage[] {
    const messages: StoredMessage[] = [];
    let size = 0;
    let finishedBatches = 0;
    while (finishedBatches < this.#batches.length && messages.length < most && size < bytes) {
      const batch = this.#batches[finishedBatches];
      this.#rest ??= new BatchReader(batch);
      const message = this.#rest.left > 0 ? this.#rest.next() : null;
      if (message !== null && message.offset >= this.#takenTo && message.offset < this.end) {
        messages.push(message);
        size += sizeOf(message);
        this.#takenTo = message.offset + 1;
      }
      if (this.#rest.left > 0 && this.#takenTo < this.end) continue;
      this.#rest = null;
      this.bufferedBytes -= batch.bytes.length;
      finishedBatches += 1;
    }
    this.#batches.splice(0, finishedBatches);
    return messages;
  }
}

function sizeOf({ key, value }: StoredMessage): number {
  return 1 + (key?.length ?? 0) + (value?.length ?? 0);
}
