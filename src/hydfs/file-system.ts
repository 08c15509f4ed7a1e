/**
 * Append-only files as the rest of the program sees them, with one replica or many.
 *
 * H1 `create` succeeds once per name, until the file is removed. A retry with the token that
 *    created the file also succeeds.
 * H2 An append resolves when its data, and everything appended to the file before it, has the
 *    durability that the file system guarantees.
 * H3 Each sequence number of a writer takes effect once (see `file-state.ts`), across retries and
 *    restarts.
 * H4 Readers see only bytes for which H2 holds.
 * H5 A writer replaces a file by removing it with a new epoch, rewriting it with that epoch, and
 *    making an empty append. Readers wait meanwhile (`replacements.ts`), and an older epoch cannot
 *    remove the file.
 */

export interface FileInfo {
  readonly name: string;
  /** The ring point, 0..1023. */
  readonly fileId: number;
  /** Logical data bytes, counted from the file's beginning even when that was trimmed. */
  readonly length: number;
  /** Bytes below this offset were trimmed. */
  readonly trimmedTo: number;
  /** Milliseconds since 1970. */
  readonly createdAt: number;
  /** How many writers were ever opened. */
  readonly writers: number;
  /** The nodes that hold the file. */
  readonly replicas: readonly string[];
  /** In listings: why the file cannot be read. Its counts and times are then 0. */
  readonly damaged?: string;
}

/** A writer's epoch, and its last append's sequence number and metadata (initially 0 and empty). */
export interface WriterPosition {
  readonly epoch: number;
  readonly seq: number;
  readonly meta: Uint8Array;
}

export interface WriterEntry {
  /** One more than the writer's last. */
  readonly seq: number;
  /** The data in chunks. Ownership is transferred: never modify them, even once durable. */
  readonly parts: readonly Uint8Array[];
  /** The CRC-32 of `parts`, if known; it saves an in-process store from computing it. */
  readonly crc?: number | undefined;
  /** A few bytes of metadata, returned by `openWriter`. */
  readonly meta?: Uint8Array;
}

export interface FileWriter {
  readonly name: string;
  /** The writer's position when it was opened. */
  readonly position: WriterPosition;
  /**
   * Appends in call order. A sequence number at or below the last has no effect, and resolves when
   * the original append is durable.
   * @throws FENCED, WRITER_GAP, WRITER_NOT_OPEN, or the fault that ended the file's log
   */
  append(entry: WriterEntry): Promise<void>;
}

export interface FileEntry {
  readonly kind: 'append' | 'open';
  readonly index: number;
  /** The file's length before this entry. */
  readonly offset: number;
  /** Empty for appends without a writer. */
  readonly writer: string;
  readonly epoch: number;
  /** 0 for `open` and for appends without a writer. */
  readonly seq: number;
  readonly meta: Uint8Array;
  readonly data: Uint8Array;
}

/** One chunk, which the caller still owns, or an array of chunks whose ownership is transferred. */
export type AppendData = Uint8Array | readonly Uint8Array[];

/** `data` as chunks that will not be modified. */
export function givenPieces(data: AppendData): readonly Uint8Array[] {
  return data instanceof Uint8Array ? [data.slice()] : data;
}

export interface ReadRange {
  /** The first byte; default: the first that was not trimmed. */
  readonly from?: number;
  /** The byte after the last; default: the length when reading begins. */
  readonly to?: number;
  /** The bytes will not be read again, so a cluster's client does not cache them. */
  readonly isOnce?: boolean;
  readonly signal?: AbortSignal;
}

export interface WriterOptions {
  /** Creates the file if it does not exist. */
  readonly create?: boolean;
  /**
   * The required creation token, also used for a new file. It prevents writing to a file of the
   * same name that another client has created since.
   */
  readonly creation?: string;
}

/** The writer that will rewrite a removed file (H5). */
export interface Replacer {
  readonly writer: string;
  readonly epoch: number;
}

/** What is needed to write files and to read them, also from another process. */
export type WritableFiles = Pick<
  FileSystem,
  'create' | 'openWriter' | 'stat' | 'list' | 'remove' | 'read' | 'tail'
>;

export interface FileSystem {
  /**
   * Creates a file. `token` makes it idempotent: a retry with the same token returns the same file.
   * @throws FILE_EXISTS, INVALID_NAME
   */
  create(name: string, token?: string): Promise<FileInfo>;
  /**
   * Opens the writer at `epoch`, which fences its older epochs.
   * @throws FENCED when a newer epoch was opened, FILE_MISSING unless `create` is set, FILE_REMADE
   * when the file's token differs from `creation`
   */
  openWriter(
    name: string,
    writer: string,
    epoch: number,
    options?: WriterOptions,
  ): Promise<FileWriter>;
  /** Appends without a writer, so a retry appends again. Returns the file's new length. */
  append(name: string, data: AppendData): Promise<{ readonly length: number }>;
  /** @throws FILE_MISSING */
  stat(name: string): Promise<FileInfo>;
  /** The names that begin with `prefix`, sorted. */
  list(prefix?: string): Promise<readonly string[]>;
  /** `stat` of each file whose name begins with `prefix`, corrupt ones included, sorted by name. */
  statAll(prefix?: string): Promise<readonly FileInfo[]>;
  /** @throws FILE_MISSING; with a `replacer`, FENCED instead (H5) */
  remove(name: string, replacer?: Replacer): Promise<void>;
  /** The bytes of a range; ends early when `signal` aborts. @throws FILE_TRIMMED, FILE_MISSING */
  read(name: string, range?: ReadRange): AsyncIterable<Uint8Array>;
  /** The bytes from `from` on, and then new ones, until `signal` aborts or the file is removed. */
  tail(
    name: string,
    options: { readonly from?: number; readonly signal: AbortSignal },
  ): AsyncIterable<Uint8Array>;
  /** The opens and appends from the one that holds byte `fromOffset` on. @throws FILE_TRIMMED */
  entries(
    name: string,
    options?: { readonly fromOffset?: number; readonly signal?: AbortSignal },
  ): AsyncIterable<FileEntry>;
  /** A hint that bytes before `beforeOffset` are not needed; whole segments are freed. */
  trim(name: string, beforeOffset: number): Promise<void>;
  /** Waits for pending appends and closes everything. */
  close(): Promise<void>;
}
