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
 * 4. A partition that is caught up holds back only the keys that its open transaction withholds,
 *    because a busy producer nearly always has one.
 * 5. Wrong timestamps can defeat (2): one that is too high delays the rest of its partition. So each
 *    message is checked against the last one of its key, and rejected unless it is newer. After a
 *    restart, the check begins with the messages just before the stored position.
 * 6. That last message may have left the memory. Once a key has been seen to move, a message that
 *    could be older than such a one is rejected too.
 */
import type { Clock } from '../../../core/index.ts';
import type { StoredMessage } from '../client/record-batch.ts';
import type { ReadMessages } from './messages-before.ts';
import type { PartitionQueue } from './partition-queue.ts';
import { type LastMessage, RecentKeys } from './recent-keys.ts';

/** How far it looks into all partitions together. Each has at least one message. */
const AHEAD_MESSAGES = 32_768;
const AHEAD_BYTES = 8 * 1024 * 1024;
/** A full queue is not fetched, so after this time it may no longer be caught up. */
const CAUGHT_UP_MS = 2000;
/** A longer wait for a transaction is reported. Most producers commit sooner. */
const PATIENCE_MS = 15_000;

interface Waiting {
  readonly queue: PartitionQueue;
  readonly message: StoredMessage;
  readonly time: number;
}

/** A message that has waited long for the open transaction in `other`. */
export interface LongWait extends Pick<Waiting, 'queue' | 'message'> {
  readonly other: PartitionQueue;
}

export interface KeyOrderOptions {
  /** False if the user accepts whatever order the timestamps give, or the job does not rely on it. */
  readonly rejects: boolean;
  readonly recent?: RecentKeys;
}

export class KeyOrder {
  readonly #clock: Pick<Clock, 'wall'>;
  readonly #recent: RecentKeys;
  readonly #rejects: boolean;
  #hasSeenMove = false;
  #longWait: LongWait | 'reported' | null = null;
  #group = 0;
  /** The messages that need not wait (2), oldest first, and the first that is not released. */
  #due: Waiting[] = [];
  #next = 0;
  #waitingSince = Number.POSITIVE_INFINITY;

  constructor(clock: Pick<Clock, 'wall'>, { rejects, recent = new RecentKeys() }: KeyOrderOptions) {
    this.#clock = clock;
    this.#rejects = rejects;
    this.#recent = recent;
  }

  /** Notes what an earlier attempt has read from the partition of `queue` (5). */
  remember(queue: PartitionQueue, { messages, isPartial }: ReadMessages): void {
    const recent = this.#recent;
    if (isPartial && messages.length > 0)
      recent.droppedTime = Math.max(recent.droppedTime, messages[0].time);
    for (const { key, time } of messages) {
      const last = recent.get(key);
      this.#hasSeenMove ||= last !== undefined && hasMoved(last, queue);
      if (last === undefined) recent.add(key, { queue, time, group: this.#group });
      else if (time > last.time) Object.assign(last, { queue, time });
    }
  }

  /** The first long wait, once. */
  takeLongWait(): LongWait | undefined {
    const wait = this.#longWait;
    if (wait === null || wait === 'reported') return undefined;
    this.#longWait = 'reported';
    return wait;
  }

  /** Releases the next group, if the last one has been taken. Call it before each `take`. */
  release(queues: readonly PartitionQueue[]): void {
    for (const queue of queues) queue.released ??= 0;
    if (queues.some((queue) => queue.isReady)) return;
    if (this.#next === this.#due.length) {
      this.#due = this.#findDue(queues);
      this.#next = 0;
    }
    for (const queue of queues) queue.disordered.clear();
    this.#group += 1;
    this.#recent.trim();
    for (; this.#next < this.#due.length; this.#next++) {
      const { queue, message } = this.#due[this.#next];
      if (message.key !== null) {
        const key = message.key.toString('latin1');
        const last = this.#recent.get(key);
        if (last?.group === this.#group && last.queue !== queue) return; // it begins the next group (3)
        if (last === undefined) this.#addKey(key, queue, message);
        else this.#updateKey(last, queue, message);
      }
      queue.released = (queue.released ?? 0) + 1;
    }
  }

  #addKey(key: string, queue: PartitionQueue, message: StoredMessage): void {
    if (this.#rejects && this.#hasSeenMove && message.time < this.#recent.droppedTime) {
      const problem =
        'keys move between partitions, and it is older than many messages that were read first';
      queue.disordered.set(message.offset, problem); // (6)
      return;
    }
    this.#recent.add(key, { queue, time: message.time, group: this.#group });
  }

  #updateKey(last: LastMessage, queue: PartitionQueue, message: StoredMessage): void {
    this.#hasSeenMove ||= hasMoved(last, queue);
    if (this.#rejects && hasMoved(last, queue) && message.time <= last.time) {
      const problem = `it is no newer than one in partition ${last.queue.index} that was read first`;
      queue.disordered.set(message.offset, problem); // (5)
      return;
    }
    last.time = last.queue === queue ? Math.max(last.time, message.time) : message.time;
    last.queue = queue;
    last.group = this.#group;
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
    const sorted = all.filter(({ time }) => time <= horizon).sort((a, b) => a.time - b.time);
    const due = this.#beforeWithheld(sorted, queues);
    if (due.length > 0) this.#waitingSince = Number.POSITIVE_INFINITY;
    return due;
  }

  /** The messages before the first one that has an older version behind an open transaction (4). */
  #beforeWithheld(sorted: Waiting[], queues: readonly PartitionQueue[]): Waiting[] {
    const oldest = new Map<string, Pick<Waiting, 'queue' | 'time'>>();
    for (const queue of queues) {
      for (const { key, time } of queue.withheld.messages) {
        if (time < (oldest.get(key)?.time ?? Number.POSITIVE_INFINITY))
          oldest.set(key, { queue, time });
      }
    }
    if (oldest.size === 0) return sorted;
    for (const [place, { queue, message }] of sorted.entries()) {
      const withheld = message.key && oldest.get(message.key.toString('latin1'));
      if (!withheld || withheld.queue === queue || withheld.time >= message.time) continue;
      if (place === 0 && this.#clock.wall() - this.#waitingSince > PATIENCE_MS)
        this.#longWait ??= { queue, message, other: withheld.queue };
      return sorted.slice(0, place);
    }
    return sorted;
  }

  #mayHaveMore(queue: PartitionQueue): boolean {
    if (queue.hasBatches) return true;
    if (Number.isFinite(queue.end)) return queue.fetchOffset < queue.end;
    return !queue.isCaughtUp || queue.fetchedAt < this.#waitingSince - CAUGHT_UP_MS; // (4)
  }
}

function hasMoved(last: LastMessage, queue: PartitionQueue): boolean {
  return last.queue !== queue && last.queue.topic === queue.topic;
}
