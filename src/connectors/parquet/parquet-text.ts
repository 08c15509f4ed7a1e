/** A Parquet file as the text of a source: one line of JSON per row. Like compressed text, it only reads forwards. */
import { fault } from '../../core/index.ts';
import type { SourceInput } from '../source-input.ts';
import { type ParquetFile, type ParquetLines, readParquet } from './read-parquet.ts';

/** `PAR1`, and the first byte of a page header or footer. */
const SIGNATURE = 'PAR1\x15';
export const PARQUET_SIGNATURE_BYTES = SIGNATURE.length;
const NOTHING = new Uint8Array(0);

/** Whether a file that starts with `head` is Parquet. */
export function isParquet(head: Uint8Array): boolean {
  return Buffer.from(head.subarray(0, SIGNATURE.length)).toString('latin1') === SIGNATURE;
}

export async function isParquetInput(input: SourceInput): Promise<boolean> {
  const head = new Uint8Array(SIGNATURE.length);
  return isParquet(head.subarray(0, await input.read(head, 0)));
}

export class ParquetText {
  readonly #file: ParquetFile;
  #lines: AsyncGenerator<ParquetLines>;
  /** Text that was decoded and not read, and its offset. */
  #left: Uint8Array = NOTHING;
  #at = 0;
  #progress = 0;
  #end: number | null = null;
  /** A generator that has thrown would report a regular end the next time. */
  #failure: unknown = null;

  /** @param size null while the file may grow @throws PARQUET_NOT_SEEKABLE */
  constructor(input: Pick<SourceInput, 'name' | 'read'>, size: number | null) {
    if (size === null) throw fault('PARQUET_NOT_SEEKABLE', { source: input.name });
    this.#file = { name: input.name, size, read: (into, offset) => input.read(into, offset) };
    this.#lines = readParquet(this.#file);
  }

  async read(into: Uint8Array, offset: number): Promise<number> {
    if (this.#failure !== null) throw this.#failure;
    if (offset < this.#at) {
      this.#lines = readParquet(this.#file);
      this.#left = NOTHING;
      this.#at = 0;
    }
    for (;;) {
      this.#pass(Math.min(this.#left.length, offset - this.#at));
      if (this.#left.length > 0) break;
      if (!(await this.#decode())) return 0;
    }
    const taken = this.#left.subarray(0, into.length);
    into.set(taken);
    this.#pass(taken.length);
    return taken.length;
  }

  end(): number | null {
    return this.#end;
  }

  fileOffset(offset: number): number {
    const decoded = this.#at + this.#left.length;
    const share = decoded === 0 ? 0 : Math.min(1, offset / decoded);
    return offset === this.#end
      ? this.#file.size
      : Math.floor(this.#file.size * this.#progress * share);
  }

  close(): void {}

  #pass(count: number): void {
    this.#left = this.#left.subarray(count);
    this.#at += count;
  }

  async #decode(): Promise<boolean> {
    const next = await this.#lines.next().catch((error: unknown) => {
      this.#failure = error;
      throw error;
    });
    if (next.done === true) {
      this.#end = this.#at;
      return false;
    }
    this.#left = next.value.text;
    this.#progress = next.value.progress;
    return true;
  }
}
