/**
 * Estimates a task's most frequent keys from a sample of its input.
 *
 * A hot key keeps one task busy however many tasks there are. Counting every key would take
 * unbounded memory, so this uses the Space-Saving algorithm: a key without a counter takes over
 * that of the rarest key, with its count (Metwally et al., "Efficient computation of frequent and
 * top-k elements", 2005). Counts decay over time.
 */
import { decodeBlock, isBinaryBlock, TextBlock } from '../../tuples/index.ts';

/** A key with more than 1 / `COUNTERS` of the samples is never missed. */
const COUNTERS = 64;
/** Keys sampled per block, and the minimum interval between sampled blocks. */
const KEYS = 8;
const LOOK_MS = 20;
/** All counts are halved after this many samples. */
const FORGET = 8192;
const SHOWN = 3;
const KEY_BYTES_MAX = 100;

export interface HotKey {
  readonly key: string;
  /** its share of the input, from 0 to 1 */
  readonly share: number;
}

export class HotKeys {
  readonly #counts = new Map<string, number>();
  #seen = 0;
  #lookedAt = Number.NEGATIVE_INFINITY;

  /** Samples a block of input. */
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

  /** The most frequent keys, in descending order. */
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
