/**
 * Which keys a task gets most often, by a few of its inputs.
 *
 * A key that has many tuples keeps one task busy however many there are. Counting all keys would cost memory for
 * each, so a few counters are kept: a key that has none takes that of the rarest, with its count (Metwally et al.,
 * "Efficient computation of frequent and top-k elements", 2005). What was long ago counts less and less.
 */
import { decodeBlock, isBinaryBlock, TextBlock } from '../../tuples/index.ts';

/** Counters. A key with more than this part of all inputs is never missed. */
const COUNTERS = 64;
/** Keys that are looked at in one block, and how often a block is. */
const KEYS = 8;
const LOOK_MS = 20;
/** After so many keys every count is halved. */
const FORGET = 8192;
const SHOWN = 3;
const KEY_BYTES_MAX = 100;

export interface HotKey {
  readonly key: string;
  /** its part of the inputs, from 0 to 1 */
  readonly share: number;
}

export class HotKeys {
  readonly #counts = new Map<string, number>();
  #seen = 0;
  #lookedAt = Number.NEGATIVE_INFINITY;

  /** A block was taken in. */
  take(bytes: Uint8Array, now: number): void {
    if (now - this.#lookedAt < LOOK_MS || isBinaryBlock(bytes)) return;
    this.#lookedAt = now;
    const block = decodeBlock(bytes);
    if (block instanceof TextBlock) return; // each of its keys occurs once
    const { keys, keyEnds, count } = block;
    const step = Math.max(1, Math.floor(count / KEYS));
    for (let i = this.#seen % step; i < count; i += step) {
      const start = i === 0 ? 0 : keyEnds[i - 1];
      const end = Math.min(keyEnds[i], start + KEY_BYTES_MAX);
      this.add(Buffer.from(keys.subarray(start, end)).toString());
    }
  }

  add(key: string): void {
    const known = this.#counts.get(key);
    if (known !== undefined) this.#counts.set(key, known + 1);
    else if (this.#counts.size < COUNTERS) this.#counts.set(key, 1);
    else this.#replaceRarest(key);
    this.#seen += 1;
    if (this.#seen < FORGET) return;
    this.#seen /= 2;
    for (const [each, count] of this.#counts) this.#counts.set(each, count / 2);
  }

  /** The most frequent keys, the first one most. */
  top(): HotKey[] {
    const sorted = [...this.#counts].sort(([, a], [, b]) => b - a);
    return sorted.slice(0, SHOWN).map(([key, count]) => ({ key, share: count / this.#seen }));
  }

  #replaceRarest(key: string): void {
    let [rarest, least] = ['', Number.POSITIVE_INFINITY];
    for (const [each, count] of this.#counts) if (count < least) [rarest, least] = [each, count];
    this.#counts.delete(rarest);
    this.#counts.set(key, least + 1);
  }
}
