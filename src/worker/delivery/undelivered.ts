/**
 * The results at the head of a sink's output log that have not been delivered, read ahead in memory.
 * One reader follows the log throughout: a new one would scan a segment from its start for each batch.
 */
import { type BatchLimits, type LogPosition, ResultReader } from '../../connectors/index.ts';
import { fault } from '../../core/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import type { LogFormat } from '../../job/index.ts';

type Limits = Pick<BatchLimits, 'bytes' | 'records'>;

export class Undelivered extends ResultReader {
  readonly #fs: FileSystem;
  readonly #name: string;
  readonly #stop = new AbortController();
  readonly #pieces: AsyncIterator<Uint8Array>;
  #reading: Promise<void> | null = null;

  constructor(
    fs: FileSystem,
    { name, format }: { readonly name: string; readonly format: LogFormat },
    from: LogPosition,
    attempt: AbortSignal,
  ) {
    super(format, from);
    const signal = AbortSignal.any([attempt, this.#stop.signal]);
    this.#pieces = fs.tail(name, { from: from.offset, signal })[Symbol.asyncIterator]();
    this.#fs = fs;
    this.#name = name;
  }

  /** Reads until the limits are reached or the log has no more. */
  async fill(limits: Limits): Promise<void> {
    if (this.isFull(limits)) return;
    const { length } = await this.#fs.stat(this.#name);
    while (!this.isFull(limits) && this.readTo < length) await this.more();
  }

  /** Reads up to an offset that the log has reached. */
  async reach(to: number): Promise<void> {
    while (this.readTo < to) await this.more();
  }

  /** Resolves when more of the log has been read, however long that takes. */
  more(): Promise<void> {
    this.#reading ??= this.#pieces.next().then(({ done, value }) => {
      if (done === true) throw fault('FILE_MISSING', { name: this.#name });
      this.add(Buffer.from(value)); // a copy, because the piece may be a view of the file's cache
      this.#reading = null;
    });
    return this.#reading;
  }

  async close(): Promise<void> {
    this.#stop.abort();
    await this.#pieces.return?.();
  }
}
