/**
 * A file's newest entries, kept in memory for the replicas that do not have them yet.
 *
 * M1 Above a byte limit the oldest are evicted, but never one that is not yet durable locally.
 * M2 Entries that every replica has are dropped.
 */
import type { Payload } from '../../storage/index.ts';
import { BATCH_ENTRIES_MAX } from './messages.ts';

const DROPPED: Payload = { parts: [], bytes: 0, crc: 0 };

export class KeptEntries {
  readonly #bytesMax: number;
  #entries: Payload[] = [];
  /** Entries before this array index have been dropped. */
  #start = 0;
  #bytes = 0;
  #nextIndex: number;

  constructor(bytesMax: number, nextIndex: number) {
    this.#bytesMax = bytesMax;
    this.#nextIndex = nextIndex;
  }

  get firstIndex(): number {
    return this.#nextIndex - (this.#entries.length - this.#start);
  }

  /** Keeps the next entry. */
  add(entry: Payload, durableIndex: number): void {
    this.#entries.push(entry);
    this.#nextIndex += 1;
    this.#bytes += entry.bytes;
    while (this.#bytes > this.#bytesMax && this.firstIndex < durableIndex) this.#drop();
  }

  /** Skips an entry that no replica needs, and drops all earlier ones. */
  passOver(): void {
    this.#entries = [];
    this.#start = 0;
    this.#bytes = 0;
    this.#nextIndex += 1;
  }

  /** Every replica has the entries before `index`. */
  passed(index: number): void {
    while (this.#start < this.#entries.length && this.firstIndex < index) this.#drop();
  }

  /** The size of entry `index`; 0 when it is not kept. */
  bytesOf(index: number): number {
    if (index < this.firstIndex) return 0;
    return this.#entries.at(this.#start + index - this.firstIndex)?.bytes ?? 0;
  }

  /** Entries from `index` to `limit`, within `bytesMax` but at least one; null if not kept. */
  take(index: number, limit: number, bytesMax: number): Payload[] | null {
    if (index < this.firstIndex) return null;
    const taken: Payload[] = [];
    let bytes = 0;
    for (let i = index; i < Math.min(limit, index + BATCH_ENTRIES_MAX); i++) {
      const entry = this.#entries[this.#start + i - this.firstIndex];
      bytes += entry.bytes;
      if (taken.length > 0 && bytes > bytesMax) break;
      taken.push(entry);
    }
    return taken;
  }

  #drop(): void {
    this.#bytes -= this.#entries[this.#start].bytes;
    // frees the bytes now; the array is compacted later
    this.#entries[this.#start] = DROPPED;
    this.#start += 1;
    if (this.#start < 1024 && this.#start < this.#entries.length) return;
    this.#entries = this.#entries.slice(this.#start);
    this.#start = 0;
  }
}
