/**
 * Decides which fetched messages may be read next, so that a key which has moved to another
 * partition is still read in the order of its timestamps. A reader of changes needs that.
 *
 *   partition 1   a 10:00   b 10:01               first a and b of partition 1, and c
 *   partition 3   c 10:00             a 10:05     then a of partition 3
 *
 * 1. A partition keeps its own order. A timestamp that goes backwards counts as the previous one.
 * 2. A message waits until no other partition can have an older one that has not been looked at.
 * 3. Messages are released in groups in which no key is in two partitions. A group can be read in
 *    any order, so there is no need to alternate between partitions while no key has moved.
 * 4. A partition that is caught up holds nothing back, even behind an open transaction, because a
 *    busy producer nearly always has one.
 */
import type { Clock } from '../../../core/index.ts';
import type { StoredMessage } from '../client/record-batch.ts';
import type { PartitionQueue } from './partition-queue.ts';

/** How far it looks into all partitions together. Each has at least one message. */
const AHEAD_MESSAGES = 32_768;
const AHEAD_BYTES = 8 * 1024 * 1024;
/** A full queue is not fetched, so after this time it may no longer be caught up. */
const CAUGHT_UP_MS = 2000;

interface Waiting {
  readonly queue: PartitionQueue;
  readonly message: StoredMessage;
  readonly time: number;
}

export class KeyOrder {
  readonly #clock: Pick<Clock, 'wall'>;
  /** The messages that need not wait (2), oldest first, and the first that is not released. */
  #due: Waiting[] = [];
  #next = 0;
  #waitingSince = Number.POSITIVE_INFINITY;

  constructor(clock: Pick<Clock, 'wall'>) {
    this.#clock = clock;
  }

  /** Releases the next group, if the last one has been taken. Call it before each `take`. */
  release(queues: readonly PartitionQueue[]): void {
    for (const queue of queues) queue.released ??= 0;
    if (queues.some((queue) => queue.isReady)) return;
    if (this.#next === this.#due.length) {
      this.#due = this.#findDue(queues);
      this.#next = 0;
    }
    const partitionOfKey = new Map<string, PartitionQueue>();
    for (; this.#next < this.#due.length; this.#next++) {
      const { queue, message } = this.#due[this.#next];
      if (message.key !== null) {
        const key = message.key.toString('latin1');
        if ((partitionOfKey.get(key) ?? queue) !== queue) return; // it begins the next group (3)
        partitionOfKey.set(key, queue);
      }
      queue.released = (queue.released ?? 0) + 1;
    }
  }

  #findDue(queues: readonly PartitionQueue[]): Waiting[] {
    if (queues.every((queue) => queue.isEmpty)) return [];
    this.#waitingSince = Math.min(this.#waitingSince, this.#clock.wall());
    const all: Waiting[] = [];
    let horizon = Number.POSITIVE_INFINITY;
    for (const queue of queues) {
      let time = Number.NEGATIVE_INFINITY;
      const ahead = queue.peek(AHEAD_MESSAGES / queues.length, AHEAD_BYTES / queues.length);
      for (const message of ahead) {
        time = Math.max(time, message.time); // (1)
        all.push({ queue, message, time });
      }
      if (this.#mayHaveMore(queue)) horizon = Math.min(horizon, time);
    }
    const due = all.filter(({ time }) => time <= horizon);
    if (due.length > 0) this.#waitingSince = Number.POSITIVE_INFINITY;
    return due.sort((a, b) => a.time - b.time);
  }

  #mayHaveMore(queue: PartitionQueue): boolean {
    if (queue.hasBatches) return true;
    if (Number.isFinite(queue.end)) return queue.fetchOffset < queue.end;
    return !queue.isCaughtUp || queue.fetchedAt < this.#waitingSince - CAUGHT_UP_MS; // (4)
  }
}
