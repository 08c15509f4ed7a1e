/** A window over the text of a source: what was read and not yet turned into records. */
import { unsetBytes } from '../../core/index.ts';
import { LINE_BYTES_MAX } from '../../tuples/index.ts';
import type { SourceText } from './source-text.ts';

export const READ_BYTES = 512 * 1024;
/** A line of the greatest length, and its ending. */
const LINE_BYTES = LINE_BYTES_MAX + 2;

export class TextBuffer {
  readonly #source: Pick<SourceText, 'read'>;
  #readBytes: number;
  #memory: Uint8Array;
  #start = 0;
  #length = 0;
  /** offset in the source of the first byte of `bytes` */
  #offset: number;

  constructor(source: Pick<SourceText, 'read'>, offset: number, readBytes = READ_BYTES) {
    this.#source = source;
    this.#readBytes = readBytes;
    this.#memory = unsetBytes(readBytes);
    this.#offset = offset;
  }

  /** What is buffered; valid until the next `fill`. */
  get bytes(): Uint8Array {
    return this.#memory.subarray(this.#start, this.#start + this.#length);
  }

  get drained(): boolean {
    return this.#length === 0;
  }

  /** Offset in the source of the first buffered byte. */
  get start(): number {
    return this.#offset;
  }

  /** Offset in the source behind the last buffered byte. */
  get end(): number {
    return this.#offset + this.#length;
  }

  /** Changes how much `fill` reads, and frees memory that is far more than that needs. */
  readAtATime(bytes: number): void {
    this.#readBytes = bytes;
    const needed = Math.max(bytes, this.#length);
    if (this.#memory.length <= 2 * needed) return;
    const memory = unsetBytes(needed);
    memory.set(this.bytes);
    this.#memory = memory;
    this.#start = 0;
  }

  /** The first `count` bytes are done with. */
  consume(count: number): void {
    this.#start += count;
    this.#length -= count;
    this.#offset += count;
  }

  /** Drops what is buffered, and continues at `offset`. */
  skipTo(offset: number): void {
    this.#start = 0;
    this.#length = 0;
    this.#offset = offset;
  }

  /**
   * Reads on, up to `limit` (null: to the end of the source). False when there was nothing more to
   * read, now, or no room.
   */
  async fill(limit: number | null): Promise<boolean> {
    const most = this.#readBytes;
    // beside the beginning of a record there is room for nearly as much
    const more = this.#length <= most / 2 ? most - this.#length : most;
    const left = limit === null ? more : Math.min(more, limit - this.end);
    if (left <= 0 || this.#length + left > LINE_BYTES + most) return false;
    this.#makeRoom(left);
    const from = this.#start + this.#length;
    const got = await this.#source.read(this.#memory.subarray(from, from + left), this.end);
    this.#length += got;
    return got > 0;
  }

  /** Who was given `bytes` is done with them (see there), so what is left of them moves to the front. */
  #makeRoom(more: number): void {
    if (this.#start + this.#length + more <= this.#memory.length) return;
    if (this.#length + more <= this.#memory.length) {
      this.#memory.copyWithin(0, this.#start, this.#start + this.#length);
    } else {
      const memory = unsetBytes(Math.max(this.#readBytes * 2, this.#length * 2 + more));
      memory.set(this.bytes);
      this.#memory = memory;
    }
    this.#start = 0;
  }
}
