/** The operations that a client performs on one primary, in this process or another. */
import type { FileEntry, Replacer, WriterOptions, WriterPosition } from '../file-system.ts';
import type {
  CopyRange,
  MergeOutcome,
  PointListing,
  PrimaryInfo,
  WriterAppend,
} from '../replication/index.ts';

/** A file and the client's configuration version; a node with an older version refuses. */
export interface Asked {
  readonly name: string;
  readonly version: number;
}

export interface Removal extends Asked {
  readonly replacer?: Replacer;
}

export interface Opening extends Asked, WriterOptions {
  readonly writer: string;
  readonly epoch: number;
}

/** A rejected append: its index in the request, and the reason. */
export interface Refused {
  readonly at: number;
  readonly reason: unknown;
}

/** The outcome of a batch of appends. Those that were not refused are on every replica. */
export interface Appended {
  /** The length of the file after them, or a later one. */
  readonly length: number;
  readonly version: number;
  readonly refused: readonly Refused[];
}

export interface FileAccess {
  /** `token` makes the creation idempotent. */
  create(file: Asked, token: string, signal: AbortSignal): Promise<PrimaryInfo>;
  stat(file: Asked, signal: AbortSignal): Promise<PrimaryInfo>;
  remove(removal: Removal, signal: AbortSignal): Promise<void>;
  trim(file: Asked, beforeOffset: number, signal: AbortSignal): Promise<void>;
  merge(file: Asked, signal: AbortSignal): Promise<MergeOutcome>;
  open(opening: Opening, signal: AbortSignal): Promise<WriterPosition>;
  /**
   * Appends in the order given.
   * @throws a transient fault if any append hit one; the others may have taken effect
   */
  append(file: Asked, appends: readonly WriterAppend[], signal: AbortSignal): Promise<Appended>;
  read(
    file: Asked,
    range: { readonly from: number; readonly to: number },
    signal: AbortSignal,
  ): AsyncIterable<Uint8Array>;
  tail(file: Asked, from: number, signal: AbortSignal): AsyncIterable<Uint8Array>;
  entries(file: Asked, fromOffset: number, signal: AbortSignal): AsyncIterable<FileEntry>;
  listing(prefix: string, signal: AbortSignal): Promise<PointListing>;
  /** Like `PrimaryFiles.readCopy`; any replica can serve it. */
  copy(name: string, range: CopyRange): AsyncIterable<Uint8Array>;
}
