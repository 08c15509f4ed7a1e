/**
 * The results at the head of a sink's output log that have not been delivered, read ahead in memory.
 * One reader follows the log throughout: a new one would scan a segment from its start for each batch.
 */
import { type BatchLimits, ResultBlock } from '../../connectors/index.ts';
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
  /** The log between `#from` and `#readTo`. The last line may be incomplete. */
  readonly #read: Buffer[] = [];
  /** The offset after each line feed in it. */
  #ends: number[] = [];
  #from: number;
  #readTo: number;

  constructor(fs: FileSystem, name: string, from: number, attempt: AbortSignal) {
    const signal = AbortSignal.any([attempt, this.#stop.signal]);
    this.#pieces = fs.tail(name, { from, signal })[Symbol.asyncIterator]();
    this.#fs = fs;
    this.#name = name;
    this.#from = from;
    this.#readTo = from;
  }

  get readTo(): number {
    return this.#readTo;
  }

  isFull({ bytes, records }: Limits): boolean {
    const to = this.#ends.at(-1) ?? this.#from;
    return this.#ends.length >= records || to - this.#from >= bytes;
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
    const count = Math.min(records, Math.max(1, this.#countUpTo(this.#from + bytes)));
    return this.#ends[count - 1] ?? null;
  }

  /** How many lines are before the offset `to`. */
  async countBefore(to: number): Promise<number> {
    await this.fill({ bytes: to - this.#from, records: Number.POSITIVE_INFINITY });
    const count = this.#countUpTo(to);
    assert(
      (this.#ends[count - 1] ?? this.#from) === to,
      'a batch ends with a line of the output log',
    );
    return count;
  }

  /** The lines before the offset `to`. */
  async before(to: number): Promise<ResultBlock> {
    const count = await this.countBefore(to);
    const [ends, from] = [this.#ends, this.#from];
    const starts = new Int32Array(count + 1);
    for (let i = 0; i < count; i++) starts[i + 1] = ends[i] - from;
    return new ResultBlock(Buffer.concat(this.#read, to - from), starts);
  }

  /** Forgets the `count` lines before the offset `to`. */
  drop(count: number, to: number): void {
    this.#ends = this.#ends.slice(count);
    let [left, whole] = [to - this.#from, 0];
    while (left > 0 && this.#read[whole].length <= left) left -= this.#read[whole++].length;
    this.#read.splice(0, whole);
    if (left > 0) this.#read[0] = this.#read[0].subarray(left);
    this.#from = to;
  }

  /** The number of lines that end at or before `offset`. */
  #countUpTo(offset: number): number {
    let [low, high] = [0, this.#ends.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.#ends[middle] <= offset) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  #add(piece: Buffer): void {
    const [ends, offset] = [this.#ends, this.#readTo];
    for (let at = piece.indexOf(LINE_FEED); at >= 0; at = piece.indexOf(LINE_FEED, at + 1)) {
      ends.push(offset + at + 1);
    }
    this.#read.push(piece);
    this.#readTo += piece.length;
  }
}
