/**
 * Reads an open HyDFS file, as raw log entries, as a range of bytes, or as decoded entries.
 *
 * A file is stored as a log in which each open and each append is an entry. A `Cursor` pairs the
 * index of an entry with its byte offset in the file. `entries` yields only committed entries, and
 * can follow the file as it grows. Followers get new entries from memory where possible. These are
 * the invariants O2 and O3 of `open-file.ts`.
 */
import { fault, isFault } from '../core/index.ts';
import type { SegmentedLog } from '../storage/index.ts';
import { type Cursor, entryOf, toEntry } from './file-entry.ts';
import { ANONYMOUS, type FileRequest, type FileState } from './file-state.ts';
import type { FileEntry } from './file-system.ts';
import { RecentEntries } from './recent-entries.ts';
import type { RawEntry } from './replication/stored-files.ts';
import type { SegmentOffsets } from './segment-offsets.ts';

interface ReadFile {
  readonly log: SegmentedLog;
  readonly state: FileState;
  readonly offsets: SegmentOffsets;
  /** The entries before this index are committed. */
  readonly committedIndex: () => number;
  /** Resolves when the entries that were replayed or copied from another store are committed. */
  readonly inherited: () => Promise<void>;
  /** True once entry `index` is committed; false if `signal` aborts or the log closes first. */
  readonly news: (index: number, signal: AbortSignal | undefined) => Promise<boolean>;
}

/** An end index for reading all that is durable in the log. */
const NO_END = (): number => Number.POSITIVE_INFINITY;

export class EntryReader {
  readonly #file: ReadFile;
  readonly #recent = new RecentEntries();
  #closed = false;

  constructor(file: ReadFile) {
    this.#file = file;
  }

  /** The undecoded entries from log index `from` on, for replication. */
  async *rawEntries(from: number, signal: AbortSignal | undefined): AsyncGenerator<RawEntry> {
    try {
      yield* this.#file.log.read(from, signal);
    } catch (error) {
      throw this.#readFailure(error);
    }
  }

  /** The file's contents from byte `from` up to, but not including, byte `to`. */
  async *bytes(from: number, to: number, signal?: AbortSignal): AsyncGenerator<Uint8Array> {
    try {
      const at = await this.#file.offsets.cursorBefore(from);
      for await (const { offset, data } of this.#readFromLog(at, signal, NO_END)) {
        const piece = data.subarray(Math.max(0, from - offset), Math.max(0, to - offset));
        if (piece.length > 0) yield piece;
        if (offset + data.length >= to) return;
      }
    } catch (error) {
      throw this.#readFailure(error);
    }
  }

  /** The committed opens and appends from byte `from` on; with `follow`, new ones too. */
  async *entries(
    from: number,
    options: { readonly follow: boolean; readonly signal: AbortSignal | undefined },
  ): AsyncGenerator<FileEntry> {
    const { follow, signal } = options;
    try {
      await this.#file.inherited();
      const at = await this.#file.offsets.cursorBefore(from);
      const entries = follow
        ? this.#follow(at, signal)
        : this.#readFromLog(at, signal, () => this.#file.committedIndex());
      for await (const entry of entries) {
        const overlaps = entry.offset + entry.data.length > from;
        // An entry without data overlaps nothing, but is wanted if it lies exactly at `from`.
        if (overlaps || entry.offset >= from) yield entry;
      }
    } catch (error) {
      if (!isFault(error, 'LOG_TRIMMED')) throw error;
      const { log, offsets, state } = this.#file;
      const trimmedTo = await offsets.offsetOf(log.firstIndex);
      throw fault('FILE_TRIMMED', { from, name: state.name, trimmedTo }, error);
    }
  }

  /** The durable entries from `at` to before index `end()`; advances `at`. */
  async *#readFromLog(
    at: Cursor,
    signal: AbortSignal | undefined,
    end: () => number,
  ): AsyncGenerator<FileEntry> {
    for await (const { index, payload } of this.#file.log.read(at.index, signal)) {
      if (index >= end()) return;
      this.#file.offsets.note(index, at.offset);
      const entry = toEntry(this.#file.state, { index, offset: at.offset, payload });
      at.index = index + 1;
      at.offset += entry?.data.length ?? 0;
      if (entry !== null) yield entry;
    }
  }

  /** Like `#readFromLog`, then new entries as they commit, from memory where possible (O3). */
  async *#follow(at: Cursor, signal: AbortSignal | undefined): AsyncGenerator<FileEntry> {
    const follower = this.#recent.join(at.index);
    const end = (): number => this.#file.committedIndex();
    const nextInMemory = (): FileEntry | null => this.#recent.get(at.index, end());
    try {
      while (!signal?.aborted) {
        const entry = nextInMemory();
        if (entry !== null) {
          at.index += 1;
          at.offset = entry.offset + entry.data.length;
          yield entry;
        } else if (at.index < end()) {
          for await (const stored of this.#readFromLog(at, signal, end)) {
            yield stored;
            if (nextInMemory() !== null) break;
          }
        } else {
          const hasMore = await this.#file.news(at.index, signal);
          if (!hasMore) return;
        }
        this.#recent.passed(follower, at.index);
      }
    } finally {
      this.#recent.leave(follower);
    }
  }

  /** Caches a new entry for followers; copies anonymous data, which the caller still owns. */
  remember(request: FileRequest, parts: readonly Uint8Array[], at: Cursor): void {
    if (!this.#recent.wanted) return;
    const canShare =
      parts.length === 1 && request.kind === 'append' && request.writer !== ANONYMOUS;
    const entry = entryOf(request, canShare ? parts[0] : Buffer.concat(parts), at);
    if (entry !== null) this.#recent.keep(entry);
  }

  /** Call this before the log is closed. */
  closing(): void {
    this.#closed = true;
  }

  /** Reports a disk error as LOG_CLOSED when the file was closed during the read. */
  #readFailure(error: unknown): unknown {
    if (!this.#closed || !isFault(error, 'DISK_FAILED')) return error;
    return fault('LOG_CLOSED', { path: this.#file.state.name }, error);
  }
}
