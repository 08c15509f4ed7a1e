/**
 * A cache of a followed file's newest entries, so that a follower that keeps up never reads from
 * disk what was just written.
 *
 * M1 Nothing is cached without followers, and an entry is dropped once all of them have passed it.
 * M2 The cache holds at most RECENT_BYTES and RECENT_ENTRIES. The oldest entries are evicted first,
 *    read or not, since they are on disk. An entry without data still costs its meta and its
 *    object.
 * M3 Entries are cached when placed, but returned only below the caller's durable index.
 */
import { assert } from '../core/index.ts';
import type { FileEntry } from './file-system.ts';

/** Memory kept for the followers of one file. */
export const RECENT_BYTES = 4 * 1024 * 1024;

/** Entries cached per file; kept low because an eviction shifts the array. */
export const RECENT_ENTRIES = 8192;

/** An entry's overhead beyond its data and meta: the object and its two views. */
const ENTRY_BYTES = 256;

/** A follower's position. */
export interface Follower {
  /** The index of the entry that it wants next. */
  index: number;
}

export class RecentEntries {
  #followers: Set<Follower> | null = null;
  /** With consecutive indices. */
  #entries: FileEntry[] = [];
  #bytes = 0;

  /** True when newly placed entries should be passed to `keep`. */
  get wanted(): boolean {
    return this.#followers !== null;
  }

  join(index: number): Follower {
    const follower = { index };
    this.#followers ??= new Set();
    this.#followers.add(follower);
    return follower;
  }

  leave(follower: Follower): void {
    this.#followers?.delete(follower);
    if (this.#followers?.size === 0) this.#followers = null;
    this.#release();
  }

  /** `follower` has everything before `index`. */
  passed(follower: Follower, index: number): void {
    follower.index = index;
    this.#release();
  }

  /** Keeps an entry that was placed; its data must not change any more. */
  keep(entry: FileEntry): void {
    const last = this.#entries.at(-1);
    if (last !== undefined && last.index !== entry.index - 1) this.#drop(this.#entries.length);
    this.#entries.push(entry);
    this.#bytes += costOf(entry);
    while (this.#bytes > RECENT_BYTES || this.#entries.length > RECENT_ENTRIES) this.#drop(1);
  }

  /** Entry `index`, if it is durable and kept. */
  get(index: number, durableIndex: number): FileEntry | null {
    if (index >= durableIndex || this.#entries.length === 0) return null;
    const at = index - this.#entries[0].index;
    return at < 0 ? null : (this.#entries.at(at) ?? null);
  }

  #release(): void {
    let needed = Number.POSITIVE_INFINITY;
    for (const { index } of this.#followers ?? []) needed = Math.min(needed, index);
    let count = 0;
    while (count < this.#entries.length && this.#entries[count].index < needed) count += 1;
    this.#drop(count);
  }

  #drop(count: number): void {
    if (count === 0) return;
    for (const entry of this.#entries.splice(0, count)) this.#bytes -= costOf(entry);
    assert(this.#bytes >= 0, 'what is dropped was counted');
  }
}

function costOf({ data, meta }: FileEntry): number {
  return ENTRY_BYTES + data.length + meta.length;
}
