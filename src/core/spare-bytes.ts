/**
 * Large buffers with a short life, used again instead of being left to the collector: it only learns
 * how much memory hangs on a dead view when it looks at the whole heap.
 *
 * 1. Give bytes back only when no view of them is left: they will be overwritten.
 * 2. Only buffers that came from `take` are kept, each once: giving anything else back does nothing.
 * 3. At most `limit` bytes are kept. Other sizes make room for the size that is in use.
 * 4. There are few sizes, so that what one batch gives back fits the next, which is never quite as long.
 */
import { unsetBytes } from './bytes.ts';

/** The least size of a buffer; much smaller ones are not worth keeping. */
const SIZE_MIN = 64 * 1024;
/** Bytes kept at most, per thread: what a query releases with one answer. */
const SPARE_BYTES_MAX = 36 * 1024 * 1024;

export class SpareBytes {
  readonly #limit: number;
  /** by size */
  readonly #spare = new Map<number, ArrayBuffer[]>();
  #bytes = 0;
  readonly #lent = new WeakSet<ArrayBuffer>();

  constructor(limit: number) {
    this.#limit = limit;
  }

  /** `length` bytes, holding whatever was in that memory; nobody else has a view of them. */
  take(length: number): Uint8Array<ArrayBuffer> {
    if (length < SIZE_MIN / 4 || length > this.#limit) return unsetBytes(length);
    const size = sizeFor(length);
    const spare = this.#spare.get(size)?.pop();
    if (spare !== undefined) this.#bytes -= size;
    const buffer = spare ?? unsetBytes(size).buffer;
    this.#lent.add(buffer);
    return new Uint8Array(buffer, 0, length);
  }

  /** Call it before `buffer` moves to another thread. True if it came from `take`: that thread may `adopt` it. */
  disown(buffer: ArrayBuffer): boolean {
    return this.#lent.delete(buffer);
  }

  /** Treats a buffer that another thread has disowned as if it came from `take`. */
  adopt(buffer: ArrayBuffer): void {
    this.#lent.add(buffer);
  }

  /** Keeps buffers that another thread has disowned and does not need. */
  stock(buffers: readonly ArrayBuffer[]): void {
    for (const buffer of buffers) {
      this.adopt(buffer);
      this.give(new Uint8Array(buffer));
    }
  }

  /** The memory of `bytes`, if it came from `take`, may be taken again. */
  give({ buffer }: Uint8Array): void {
    if (!(buffer instanceof ArrayBuffer) || !this.#lent.delete(buffer)) return;
    const size = buffer.byteLength; // 0 when it was moved to another thread
    if (size === 0 || !this.#makeRoom(size)) return;
    const same = this.#spare.get(size);
    if (same === undefined) this.#spare.set(size, [buffer]);
    else same.push(buffer);
    this.#bytes += size;
  }

  #makeRoom(size: number): boolean {
    for (const [other, buffers] of this.#spare) {
      if (this.#bytes + size <= this.#limit) break;
      if (other === size) continue;
      this.#bytes -= other * buffers.length;
      this.#spare.delete(other);
    }
    return this.#bytes + size <= this.#limit;
  }
}

/** `length` or up to a quarter more. */
function sizeFor(length: number): number {
  const step = Math.max(SIZE_MIN, 2 ** (Math.floor(Math.log2(length)) - 2));
  return Math.ceil(length / step) * step;
}

/** The spare memory of this thread. */
export const spareBytes = new SpareBytes(SPARE_BYTES_MAX);
