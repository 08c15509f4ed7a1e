/**
 * The results at the head of a sink's output log that have not been delivered, read ahead in memory.
 * One reader follows the log throughout: a new one would scan a segment from its start for each batch.
 */
import type { BatchLimits } from '../../connectors/index.ts';
import { assert, fault } from '../../core/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';

const LINE_FEED = 10;

type Limits = Pick<BatchLimits, 'bytes' | 'records'>;

export class Undelivered {
  readonly #fs: FileSystem;
  readonly #name: string;
  readonly #stop = new AbortController();
  readonly #pieces: AsyncIterator<Uint8Array>;
  #reading: Promise<void> | null = null;
  /** Without their line feeds. */
  #lines: Buffer[] = [];
  /** The start of a line whose end has not been read. */
  #partial: Buffer[] = [];
  /** Offsets of the first line, of the end of the last one, and of what was read. */
  #from: number;
  #to: number;
  #readTo: number;

  constructor(fs: FileSystem, name: string, from: number, attempt: AbortSignal) {
    const signal = AbortSignal.any([attempt, this.#stop.signal]);
    this.#pieces = fs.tail(name, { from, signal })[Symbol.asyncIterator]();
    this.#fs = fs;
    this.#name = name;
    this.#from = from;
    this.#to = from;
    this.#readTo = from;
  }

  get readTo(): number {
    return this.#readTo;
  }

  isFull({ bytes, records }: Limits): boolean {
    return this.#lines.length >= records || this.#to - this.#from >= bytes;
  }

  /** Reads until the limits are reached or the log has no more. */
  async fill(limits: Limits): Promise<void> {
    if (this.isFull(limits)) return;
    const { length } = await this.#fs.stat(this.#name);
    while (!this.isFull(limits) && this.#readTo < length) await this.more();
  }

  /** Resolves when more of the log has been read, however long that takes. */
  more(): Promise<void> {
    this.#reading ??= this.#pieces.next().then(({ done, value }) => {
      if (done === true) throw fault('FILE_MISSING', { name: this.#name });
      this.#add(Buffer.from(value)); // a copy, because the piece may be a view of the file's cache
      this.#reading = null;
    });
    return this.#reading;
  }

  async close(): Promise<void> {
    this.#stop.abort();
    await this.#pieces.return?.();
  }

  /** The end of the largest batch within the limits; null if there is no result. */
  cut({ bytes, records }: Limits): number | null {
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
