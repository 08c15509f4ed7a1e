/**
 * What replication needs of a node's files; implemented by `LocalFileSystem` and `OpenFile`.
 *
 * G1 A file's gate is checked (`admit`, which throws if this node may not write) in the same tick
 *    in which a client's entry is placed, that is, given its log index. So a node that has just
 *    stopped being primary places nothing. `copyIn` bypasses the gate.
 * G2 `placed` is called in the tick that places an entry, after it is applied to the file's state.
 *    Its bytes no longer change.
 * G3 For a file with a gate, everything that `FileSystem` exposes (length, bytes, entries, that a
 *    writer is open or fenced) lies below `committedIndex`. `StoredFile` exposes what is durable
 *    locally.
 */

import type { Payload } from '../../storage/index.ts';
import type { AppendRequest, FileState } from '../file-state.ts';

/** Connects a file to the replicas of its point. */
export interface ReplicaGate {
  /** Called before each client entry is placed. @throws NOT_PRIMARY, REPLICA_NOT_READY */
  admit(): void;
  /** Entry `index` was placed; it is not yet durable or replicated. */
  placed(index: number, payload: Payload): void;
  /** Entries below are at every replica, as far as is known; 0 where nothing is known. */
  readonly committedIndex: number;
  /** Resolves when all entries up to `index` are at every replica. @throws as `admit` */
  committed(index: number): Promise<void>;
}

/** An append by a writer that was opened before. */
export interface WriterAppend {
  readonly writer: string;
  readonly epoch: number;
  readonly seq: number;
  readonly parts: readonly Uint8Array[];
  /** See `WriterEntry`. */
  readonly crc?: number | undefined;
  readonly meta?: Uint8Array;
}

/** The file's length after an append, or a later one. */
export interface AppendOutcome {
  readonly length: number;
}

/** An entry of a file's log. */
export interface RawEntry {
  readonly index: number;
  /** A view that is never modified. */
  readonly payload: Uint8Array;
}

/** The checksum of the entries from the end of the previous block up to `to` (exclusive). */
export interface BlockSum {
  readonly to: number;
  readonly sum: number;
}

/** A file that is open. */
export interface StoredFile {
  readonly state: Readonly<Pick<FileState, 'name' | 'createdAt' | 'length' | 'writers'>>;
  /** The oldest entry that is kept. */
  readonly firstIndex: number;
  /** The index of the next entry; those below it are placed. */
  readonly nextIndex: number;
  /** Entries below are durable. */
  readonly durableIndex: number;
  /** Like `FileWriter.append`; decides and places the append synchronously. */
  append(request: AppendRequest, parts: readonly Uint8Array[], crc?: number): Promise<void>;
  /**
   * Places another replica's entries synchronously, starting at `index`, which must equal
   * `nextIndex`; resolves when they are durable.
   * @throws LOG_CORRUPT when the rules reject one; the fault that ended the log
   */
  copyIn(index: number, payloads: readonly Payload[]): Promise<void>;
  /** The durable entries from `from` on, each checked. @throws LOG_TRIMMED, LOG_CORRUPT */
  rawEntries(
    from: number,
    options?: { readonly signal?: AbortSignal | undefined },
  ): AsyncGenerator<RawEntry>;
  /** The durable bytes from `from` to `to`, or as many as exist, ignoring the gate. */
  bytes(from: number, to: number, signal?: AbortSignal): AsyncIterable<Uint8Array>;
  /** The state as of entry `firstIndex`, for `install`. */
  snapshotAt(firstIndex: number): Promise<Uint8Array>;
  /**
   * Checksums of the entries `from` to `to`, block by block. Also verifies their segment headers.
   * @throws LOG_TRIMMED, LOG_CORRUPT
   */
  sums(from: number, to: number, signal?: AbortSignal): AsyncIterable<BlockSum>;
  /** Resolves when all placed entries are durable. @throws the fault that ended the log */
  whenDurable(): Promise<void>;
  trim(beforeOffset: number): Promise<void>;
}

/** An incomplete copy of a file, which is ignored until `place` installs it. */
export interface StoredDraft {
  readonly nextIndex: number;
  /** See `StoredFile.copyIn`. */
  copyIn(index: number, payloads: readonly Payload[]): Promise<void>;
  /**
   * Waits for the copied entries to be durable, then replaces the file of that name. Once `signal`
   * has aborted, it cannot replace a file that a later inventory reports.
   */
  place(signal?: AbortSignal): Promise<StoredFile>;
  /** Does nothing after `place`. */
  discard(): Promise<void>;
}

/** A file in an inventory. */
export interface FileExtent {
  readonly name: string;
  readonly createdAt: number;
  readonly firstIndex: number;
  readonly nextIndex: number;
}

/** The files of a node. */
export interface StoredFiles {
  /**
   * The files of a point, after waiting for their placed entries to be durable. An unreadable file
   * is omitted: it is logged, stays on disk, and is replaced by one installed under its name.
   */
  inventory(point: number): Promise<readonly FileExtent[]>;
  /** True when the log of one of the point's files has failed; `inventory` reopens it. */
  hasFailed(point: number): boolean;
  /** The points that have a file here. */
  pointsWithFiles(): Promise<readonly number[]>;
  /** Removes every file of a point. */
  wipePoint(point: number): Promise<void>;
  /** Finds the points that an earlier process has retired. Call it once, before the next four. */
  loadRetired(): Promise<void>;
  /**
   * Like `wipePoint`, but keeps the files on disk until `discardRetired` (`retired-points.ts`).
   * False if the point is unchanged, because the disk has no room for its refill yet.
   */
  retirePoint(point: number): Promise<boolean>;
  isRetired(point: number): boolean;
  /** Opens the retired copy of a file for the duration of `read`. Null if there is none. @throws LOG_CORRUPT */
  readRetired<T>(name: string, read: (file: StoredFile) => Promise<T>): Promise<T | null>;
  discardRetired(point: number): Promise<void>;
  /**
   * Creates a file from `snapshot`, with a log that begins at `firstIndex`, replacing any existing
   * one. It is durable with its first entry, or at once if `firstIndex` is above 0.
   * @throws LOG_CORRUPT when `snapshot` is not a snapshot of a file named `name`
   */
  install(name: string, snapshot: Uint8Array, firstIndex: number): Promise<StoredFile>;
  /**
   * Starts a copy in a temporary directory, to replace the existing file when complete.
   * @throws as `install`
   */
  draft(name: string, snapshot: Uint8Array, firstIndex: number): Promise<StoredDraft>;
  /** @throws FILE_MISSING, LOG_CORRUPT */
  openFile(name: string): Promise<StoredFile>;
  /** Like `FileWriter.append`. @throws its faults, and FILE_MISSING */
  appendAs(name: string, append: WriterAppend): Promise<AppendOutcome>;
  /** Removes a file; nothing happens when there is none. */
  discard(name: string): Promise<void>;
  /** Sets the function that provides each file's gate from now on. */
  setGate(gateOf: ((file: StoredFile) => ReplicaGate) | null): void;
}
