/**
 * The last message of each key that was read recently. There are two generations, and the older one is dropped
 * when the newer one is full, so the memory is bounded.
 */
import type { PartitionQueue } from './partition-queue.ts';

/** About 100,000 short keys. */
const GENERATION_BYTES = 12 * 1024 * 1024;
/** About what an entry takes in memory, without its key. */
const ENTRY_BYTES = 112;

export interface LastMessage {
  queue: PartitionQueue;
  /** The highest timestamp of the key in that partition. */
  time: number;
  /** The number of the group in which it was released. */
  group: number;
}

export class RecentKeys {
  /** The highest timestamp of a key that has been dropped. */
  droppedTime = Number.NEGATIVE_INFINITY;
  readonly #generationBytes: number;
  #newer = new Map<string, LastMessage>();
  #older = new Map<string, LastMessage>();
  #bytes = 0;

  constructor(generationBytes = GENERATION_BYTES) {
    this.#generationBytes = generationBytes;
  }

  /** The caller updates the result in place. */
  get(key: string): LastMessage | undefined {
    const newer = this.#newer.get(key);
    if (newer !== undefined) return newer;
    const older = this.#older.get(key);
    if (older === undefined) return undefined;
    this.#older.delete(key);
    this.add(key, older);
    return older;
  }

  add(key: string, message: LastMessage): void {
    this.#newer.set(key, message);
    this.#bytes += ENTRY_BYTES + key.length;
  }

  trim(): void {
    if (this.#bytes < this.#generationBytes) return;
    for (const { time } of this.#older.values())
      this.droppedTime = Math.max(this.droppedTime, time);
    this.#older = this.#newer;
    this.#newer = new Map();
    this.#bytes = 0;
  }
}
