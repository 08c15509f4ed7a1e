/** The results at the head of a sink's output log that have not been delivered, read ahead in memory. */
import type { BatchLimits } from '../../connectors/index.ts';
import { assert } from '../../core/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';

const LINE_FEED = 10;
const READ_BYTES = 1024 * 1024;

export class Undelivered {
  readonly #fs: FileSystem;
  readonly #name: string;
  /** Without their line feeds. */
  #lines: Buffer[] = [];
  /** The start of a line whose end has not been read. */
  #partial: Buffer[] = [];
  /** Offsets of the first line, of the end of the last one, and of what was read. */
  #from: number;
  #to: number;
  #readTo: number;

  constructor(fs: FileSystem, name: string, from: number) {
    this.#fs = fs;
    this.#name = name;
    this.#from = from;
    this.#to = from;
    this.#readTo = from;
  }

  get readTo(): number {
    return this.#readTo;
  }

  /** Reads until the limits are reached (true) or the log has no more (false). */
  async fill({ bytes, records }: Pick<BatchLimits, 'bytes' | 'records'>): Promise<boolean> {
    const isFull = (): boolean => this.#lines.length >= records || this.#to - this.#from >= bytes;
    if (isFull()) return true;
    const { length } = await this.#fs.stat(this.#name);
    while (!isFull() && this.#readTo < length) {
      const range = { from: this.#readTo, to: Math.min(length, this.#readTo + READ_BYTES) };
      // A copy, because the pieces may be views of the file's cache.
      for await (const piece of this.#fs.read(this.#name, range)) this.#add(Buffer.from(piece));
    }
    return isFull();
  }

  /** The end of the largest batch within the limits; null if there is no result. */
  cut({ bytes, records }: Pick<BatchLimits, 'bytes' | 'records'>): number | null {
    let [count, size] = [0, 0];
    for (const { length } of this.#lines) {
      if (count === records || (count > 0 && size + length + 1 > bytes)) break;
      count += 1;
      size += length + 1;
    }
    return count === 0 ? null : this.#from + size;
  }

  /** The lines before the offset `to`. */
  async before(to: number): Promise<Buffer[]> {
    await this.fill({ bytes: to - this.#from, records: Number.POSITIVE_INFINITY });
    let [count, at] = [0, this.#from];
    while (at < to && count < this.#lines.length) at += this.#lines[count++].length + 1;
    assert(at === to, 'a batch ends with a line of the output log');
    return this.#lines.slice(0, count);
  }

  /** Forgets the `count` lines before the offset `to`. */
  drop(count: number, to: number): void {
    this.#lines = this.#lines.slice(count);
    this.#from = to;
  }

  #add(piece: Buffer): void {
    let start = 0;
    for (let end = piece.indexOf(LINE_FEED); end >= 0; end = piece.indexOf(LINE_FEED, start)) {
      const line = piece.subarray(start, end);
      const isWhole = this.#partial.length === 0;
      this.#lines.push(isWhole ? line : Buffer.concat([...this.#partial.splice(0), line]));
      start = end + 1;
      this.#to = this.#readTo + start;
    }
    if (start < piece.length) this.#partial.push(piece.subarray(start));
    this.#readTo += piece.length;
  }
}
