/**
 * Leaves the partitions that have a backlog to the source's readers (`connectors/ranges.ts`). Such a partition is
 * *lent*: `TopicReader` does not fetch it, and readers fetch one range of it after another.
 *
 * 1. A partition is lent only between two fetches, and its ranges follow what its queue holds. It has one range at a
 *    time, and its position moves when that is taken. So its messages stay in order.
 * 2. It is returned when little of it is left, so that fresh messages never wait for a reader.
 * 3. It is also returned after a failure, and while the job takes too few records at once to fill a range.
 * 4. For event time, the source waits for the partition that is furthest behind, and its consumer buffers the others. So
 *    every lent partition has a range, and these are smaller. With many partitions they would be too small.
 */
import { present } from '../../../core/index.ts';
import type { OfferedRange, RangeReaders, SourceRecords } from '../../source.ts';
import { translate } from '../client/failures.ts';
import type { PartitionQueue } from './partition-queue.ts';
import type { RangeReport, WantedRange } from './partition-range.ts';
import type { SourceContext } from './source-topics.ts';
import type { TopicReader } from './topic-reader.ts';

/** The usual size of a range, both as fetched and as decoded. */
const RANGE_BYTES = 1024 * 1024;
const FETCH_BYTES_MIN = 16 * 1024;
/** A smaller backlog is not worth a request to a reader (2). */
const BACKLOG_BYTES_MIN = 128 * 1024;
/** A range has whole batches, which are too large for a job that takes fewer records at once (3). */
const RECORDS_MIN = 1024;
/** For event time, the ranges of all partitions together (4). */
const ROUND_BYTES = 4 * 1024 * 1024;

export interface LentPartitionsOptions {
  readonly context: SourceContext;
  readonly readers: RangeReaders;
  readonly topics: Pick<TopicReader, 'queues' | 'topicOf' | 'resume' | 'addNewPartitions'>;
  /** A reader has answered. */
  readonly changed: () => void;
}

export class LentPartitions {
  readonly #options: LentPartitionsOptions;
  /** The lent partitions that have no range, in the order of their turns. */
  #waiting: PartitionQueue[] = [];
  /** How many ranges are being fetched. */
  #asked = 0;
  /** Oldest first. */
  readonly #fetched = new Map<PartitionQueue, OfferedRange>();
  #failure: { readonly error: unknown } | null = null;
  /** The size of a message in the latest fetch, as the broker stores it and as a record. */
  #storedBytes = 0;
  #decodedBytes = 0;

  constructor(options: LentPartitionsOptions) {
    this.#options = options;
  }

  /** The partition whose range has waited longest to be taken. */
  get oldest(): PartitionQueue | undefined {
    return this.#fetched.keys().next().value;
  }

  hasRange(queue: PartitionQueue): boolean {
    return this.#fetched.has(queue);
  }

  throwIfFailed(): void {
    if (this.#failure !== null) throw this.#failure.error;
  }

  /** The source has fetched `queue` itself (1). */
  fetched(queue: PartitionQueue): void {
    const offsets = queue.fetchOffset - queue.position;
    if (queue.bufferedBytes > 0 && offsets > 0) this.#storedBytes = queue.bufferedBytes / offsets;
    // Without an id, a reader could not tell the topic from a new one with the same name.
    const hasId = this.#options.topics.topicOf(queue).id !== null;
    if (!hasId || this.#rangeBytes < BACKLOG_BYTES_MIN || !this.#hasBacklog(queue)) return;
    queue.isLent = true;
    this.#waiting.push(queue);
  }

  /**
   * Asks for as many ranges as the readers have room for.
   * @param most how many records the task takes at once
   */
  ask(most: number): void {
    const capacity = most < RECORDS_MIN ? 0 : this.#options.readers.capacity;
    const stillWaiting: PartitionQueue[] = [];
    for (const queue of this.#waiting) {
      const hasRoom = this.#hasEventTime || this.#asked + this.#fetched.size < capacity;
      if (queue.isEmpty && capacity === 0) this.#giveBack(queue);
      else if (queue.isEmpty && hasRoom) this.#request(queue, most);
      else stillWaiting.push(queue);
    }
    this.#waiting = stillWaiting;
  }

  /** The range of `queue` as a step. The queue's position moves past it. */
  take(queue: PartitionQueue, first: number): SourceRecords {
    const range = present(this.#fetched.get(queue), 'its range has been fetched');
    this.#fetched.delete(queue);
    const report = range.report as RangeReport;
    const { next, storedBytes, rejected } = report;
    const step = { ...range.step(first), rejected };
    const hasAdvanced = next > queue.fetchOffset;
    if (step.count > 0) {
      this.#storedBytes = storedBytes / step.count;
      this.#decodedBytes = step.bytes / step.count;
    }
    queue.fetchOffset = next;
    queue.stableOffset = report.stableOffset;
    queue.hasOpenTransaction = report.hasOpenTransaction;
    if (hasAdvanced && this.#hasBacklog(queue)) this.#waiting.push(queue);
    else this.#giveBack(queue);
    return step;
  }

  get #hasEventTime(): boolean {
    return this.#options.context.spec.splits !== undefined;
  }

  get #rangeBytes(): number {
    const share = ROUND_BYTES / this.#options.topics.queues.length;
    if (this.#hasEventTime) return Math.min(RANGE_BYTES, share);
    return this.#options.readers.largeRangeBytes ?? RANGE_BYTES;
  }

  #hasBacklog({ stableOffset, end, fetchOffset }: PartitionQueue): boolean {
    const unfetched = Math.min(stableOffset ?? 0, end) - fetchOffset;
    return unfetched * this.#storedBytes >= BACKLOG_BYTES_MIN;
  }

  #request(queue: PartitionQueue, most: number): void {
    this.#fetch(queue, this.#wanted(queue, most))
      .catch((error: unknown) => {
        this.#failure = { error: translate(this.#options.context, error) };
      })
      .finally(this.#options.changed);
  }

  #wanted(queue: PartitionQueue, most: number): WantedRange {
    const { id, partitions } = this.#options.topics.topicOf(queue);
    const fitting = this.#rangeBytes / Math.max(this.#storedBytes, this.#decodedBytes);
    const fetchBytes = Math.ceil(Math.min(most, fitting) * this.#storedBytes);
    return {
      topic: queue.topic,
      topicId: present(id, 'a lent topic has an id'),
      index: queue.index,
      ...partitions[queue.index],
      from: queue.fetchOffset,
      end: Number.isFinite(queue.end) ? queue.end : null,
      fetchBytes: Math.max(FETCH_BYTES_MIN, fetchBytes),
      expectedBytes: this.#rangeBytes,
    };
  }

  async #fetch(queue: PartitionQueue, wanted: WantedRange): Promise<void> {
    const { context, readers, topics } = this.#options;
    this.#asked += 1;
    const range = await readers.read(wanted, context.signal);
    // As after any fetch, its messages must not advance the watermark past those of a new partition.
    if (range !== null) await topics.addNewPartitions();
    this.#asked -= 1;
    if (range === null) this.#giveBack(queue);
    else this.#fetched.set(queue, range);
  }

  #giveBack(queue: PartitionQueue): void {
    queue.isLent = false;
    this.#options.topics.resume();
  }
}
