/**
 * The bytes of a file that other processes append to. If its content is replaced in place (`cp
 * app.log app.log.1; > app.log`), new content is never mistaken for old, however long it is.
 *
 * G1  After each read, the file must still have the bytes seen earlier at its start and just before
 *     the read. Otherwise the read may be of new content, and is discarded. The file's size and
 *     mtime are validated in the same way.
 */
import { type FileHandle, open } from 'node:fs/promises';
import { fault, reasonOf } from '../../core/index.ts';
import type { SourceIdentity, SourceInput } from '../source-input.ts';
import { isAbsent } from './log-folder.ts';

/** Bytes compared at the start of the file and just before the latest read. */
const WINDOW_BYTES = 1024;

/** The file's content was replaced while it was being read. */
export class ContentReplaced extends Error {}

/** A file was renamed, or truncated, between finding it and comparing it with what was read. */
export class RotatedMeanwhile extends Error {}

export class GrowingFile implements SourceInput {
  readonly name: string;
  readonly #handle: FileHandle;
  #head: Uint8Array = new Uint8Array(0);
  #tail: Uint8Array = new Uint8Array(0);
  /** The offset after the last byte read. */
  #end = 0;
  /** The last read did not fill its buffer. */
  #isAtEnd = false;
  /** The largest size that the content which is being read was seen to have. */
  #seenSize = 0;

  private constructor(name: string, handle: FileHandle) {
    this.name = name;
    this.#handle = handle;
  }

  /**
   * @param inode the inode expected at `path`; any if omitted
   * @throws RotatedMeanwhile, SOURCE_UNREADABLE, or the system error if the file is missing
   */
  static async open(path: string, inode?: number): Promise<GrowingFile> {
    const handle = await open(path, 'r').catch((error: unknown) => {
      if (isAbsent(error)) throw error;
      throw fault('SOURCE_UNREADABLE', { source: path, reason: reasonOf(error) }, error);
    });
    const file = new GrowingFile(path, handle);
    if (inode === undefined || (await file.identity()).inode === inode) return file;
    await file.close();
    throw new RotatedMeanwhile();
  }

  async identity(): Promise<SourceIdentity> {
    const { size, mtimeMs, ino } = await this.#handle.stat();
    return { size, modifiedMs: mtimeMs, inode: ino };
  }

  get descriptor(): number {
    return this.#handle.fd;
  }

  /** Whether the file still has a name, in any folder. */
  async isLinked(): Promise<boolean> {
    return (await this.#handle.stat()).nlink > 0;
  }

  /** Size and time of the content that was read. @throws ContentReplaced */
  async identityOfRead(): Promise<SourceIdentity> {
    const identity = await this.identity();
    await this.#checkContent();
    this.#seenSize = Math.max(this.#seenSize, identity.size);
    return identity;
  }

  /** The present size, even if the content was replaced. The next read reports that. */
  async size(): Promise<number> {
    const { size } = await this.identityOfRead().catch((error: unknown) => {
      if (!(error instanceof ContentReplaced)) throw error;
      return this.identity();
    });
    return size;
  }

  /** The content has been seen to extend beyond the last byte read. */
  get hadUnreadBytes(): boolean {
    return this.#seenSize > this.#end;
  }

  /** @throws ContentReplaced */
  async read(into: Uint8Array, offset: number): Promise<number> {
    if (offset > this.#end) await this.#jumpTo(offset);
    const got = await this.#readAt(into, offset);
    this.#isAtEnd = got < into.length;
    if (got === 0) return 0;
    if (this.#isAtEnd) await this.#checkContent();
    else await this.identityOfRead(); // also notes how much is left
    this.#remember(into.subarray(0, got), offset);
    return got;
  }

  /** Whether the last read ended at `offset`, and the file did too. */
  endedAt(offset: number): boolean {
    return this.#isAtEnd && this.#end === offset;
  }

  close(): Promise<void> {
    return this.#handle.close();
  }

  async #readAt(into: Uint8Array, offset: number): Promise<number> {
    return (await this.#handle.read(into, 0, into.length, offset)).bytesRead;
  }

  /** Verifies that the file still has the head and tail read earlier (G1). */
  async #checkContent(): Promise<void> {
    const tailAt = this.#end - this.#tail.length;
    const isWhole = this.#end <= WINDOW_BYTES; // both windows are the same bytes
    const same = await Promise.all([
      this.#has(this.#tail, tailAt),
      isWhole || this.#has(this.#head, 0),
    ]);
    if (!same.every(Boolean)) throw new ContentReplaced();
  }

  async #has(expected: Uint8Array, offset: number): Promise<boolean> {
    if (expected.length === 0) return true;
    const found = new Uint8Array(expected.length);
    const got = await this.#readAt(found, offset);
    return got === found.length && Buffer.compare(found, expected) === 0;
  }

  /** Loads the head and tail windows for an offset that was reached by seeking. */
  async #jumpTo(offset: number): Promise<void> {
    const from = Math.max(0, offset - WINDOW_BYTES);
    this.#head = await this.#copyOf(0, Math.min(offset, WINDOW_BYTES));
    this.#tail = await this.#copyOf(from, offset - from);
    this.#end = from + this.#tail.length;
  }

  async #copyOf(offset: number, length: number): Promise<Uint8Array> {
    const bytes = new Uint8Array(length);
    return bytes.subarray(0, await this.#readAt(bytes, offset));
  }

  /** Updates the windows. Bytes that are re-read, as by a restarted decoder, change nothing. */
  #remember(read: Uint8Array, offset: number): void {
    const end = offset + read.length;
    if (read.length === 0 || end <= this.#end) return;
    const fresh = read.subarray(this.#end - offset);
    const missing = WINDOW_BYTES - this.#head.length;
    if (missing > 0) this.#head = Buffer.concat([this.#head, fresh.subarray(0, missing)]);
    this.#tail = Buffer.concat([this.#tail, fresh.subarray(-WINDOW_BYTES)]).subarray(-WINDOW_BYTES);
    this.#end = end;
  }
}
