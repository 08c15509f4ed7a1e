/** Keeps a bounded job from reading the last line of a file while that line is being written. */
import { open } from 'node:fs/promises';
import { type OpenFiles, sleep, system, systemClock } from '../../core/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import type { FileLocation } from '../../job/index.ts';
import { openInput } from '../open-input.ts';
import { HYDFS_INODE, type SourceIdentity, type SourceInput } from '../source-input.ts';

/** A file whose last line has no end is still being written when it grows within this time. */
const WRITING_MS = 1000;
/** How far from the end of a file its last line feed is searched for. */
const LINE_BYTES = 64 * 1024;
const LF = 10;

export class CompleteLines {
  readonly #fs: FileSystem;
  readonly #awaitsWriters: boolean;
  /** Listed once, when the first file needs it. */
  #openFiles: Promise<OpenFiles | null> | undefined;

  /** @param awaitsWriters a later run reads the rest, so a line also waits while a process has its file open for writing */
  constructor(fs: FileSystem, { awaitsWriters }: { readonly awaitsWriters: boolean }) {
    this.#fs = fs;
    this.#awaitsWriters = awaitsWriters;
  }

  /** How far the file is to be read: to its end, or to its last whole line if it is still being written. */
  async endOf(
    input: SourceInput,
    { size, modifiedMs, inode }: SourceIdentity,
    location: FileLocation,
  ): Promise<number> {
    if (inode === HYDFS_INODE || size === 0) return size;
    const isRecent = systemClock.wall() - modifiedMs <= WRITING_MS;
    if (!isRecent && !this.#awaitsWriters) return size;
    const from = Math.max(0, size - LINE_BYTES);
    const tail = new Uint8Array(size - from);
    const length = await input.read(tail, from);
    if (tail[length - 1] === LF) return size;
    const isBeingWritten =
      (this.#awaitsWriters && (await this.#hasWriter(location))) ||
      (isRecent && (await this.#grows(location, size)));
    return isBeingWritten ? from + tail.lastIndexOf(LF) + 1 : size;
  }

  async #hasWriter(location: FileLocation): Promise<boolean> {
    if (location.kind !== 'local') return false;
    this.#openFiles ??= system().openFiles();
    const files = await this.#openFiles;
    const file = await open(location.path);
    try {
      return (await files?.hasWriter(file.fd)) === true;
    } finally {
      await file.close();
    }
  }

  async #grows(location: FileLocation, size: number): Promise<boolean> {
    await sleep(systemClock, WRITING_MS);
    const again = await openInput(location, this.#fs);
    const now = await again.identity();
    await again.close();
    return now.size !== size;
  }
}
