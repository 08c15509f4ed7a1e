/**
 * Files that only grow, as the rest of the program sees them; one replica or many look the same.
 *
 * H1 `create` succeeds once per name, until the file is removed; a repeat with the token that made the
 *    file is the same creation, and succeeds again.
 * H2 A promise of an append resolves when the data is as safe as the file system promises, and then
 *    so is everything appended to that file before.
 * H3 A writer's numbers take effect once (see `file-state.ts`), whatever is repeated, and across
 *    restarts.
 * H4 Readers see bytes for which H2 holds, and no others.
 * H5 A writer replaces a file by removing it with a new epoch, writing it again with that epoch, and
 *    appending nothing. Readers wait meanwhile (`replacements.ts`), and an older epoch removes nothing.
 */

export interface FileInfo {
  readonly name: string;
  /** The ring point, 0..1023. */
  readonly fileId: number;
  /** Logical data bytes, counted from the file's beginning even when that was trimmed. */
  readonly length: number;
  /** Bytes below are gone. */
  readonly trimmedTo: number;
  /** Milliseconds since 1970. */
  readonly createdAt: number;
  /** How many writers were ever opened. */
  readonly writers: number;
  /** The nodes that hold the file. */
  readonly replicas: readonly string[];
  /** In lists: why the file cannot be read. Its numbers are 0 then. */
  readonly damaged?: string;
}

/** Where a writer stands: its epoch and the number and meta of its last append (0 and empty before). */
export interface WriterPosition {
  readonly epoch: number;
  readonly seq: number;
  readonly meta: Uint8Array;
}

export interface WriterEntry {
  /** One more than the writer's last. */
  readonly seq: number;
  /** The data in pieces, given away: nobody changes them any more, also when it is durable. */
  readonly parts: readonly Uint8Array[];
  /** The CRC-32 of `parts`, if the writer knows it. A store in this process then need not read them for it. */
  readonly crc?: number | undefined;
  /** A few bytes about the append, given back by `openWriter`. */
  readonly meta?: Uint8Array;
}

export interface FileWriter {
  readonly name: string;
  /** Where the writer stood when it was opened. */
  readonly position: WriterPosition;
  /**
   * Appends; the order of calls is the order in the file. A number at or below the last one has no
   * effect and resolves when its original is durable.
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

/** One piece, which stays the caller's, or several in a row, which are given away as a writer's are. */
export type AppendData = Uint8Array | readonly Uint8Array[];

/** `data` in pieces that nobody changes any more. */
export function givenPieces(data: AppendData): readonly Uint8Array[] {
  return data instanceof Uint8Array ? [data.slice()] : data;
}

export interface ReadRange {
  /** The first byte; default: the first that was not trimmed. */
  readonly from?: number;
  /** The byte after the last; default: the length when reading begins. */
  readonly to?: number;
  readonly signal?: AbortSignal;
}

export interface WriterOptions {
  /** Makes the file when there is none. */
  readonly create?: boolean;
  /**
   * Only the file that was made with this token will do, and a new one is made with it: a file of the
   * same name that somebody else has made since is not written to.
   */
  readonly creation?: string;
}

/** The writer that will write a removed file again (H5). */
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
   * Makes a file. `token` names this creation: whoever asks again with it is told what was made.
   * @throws FILE_EXISTS, INVALID_NAME
   */
  create(name: string, token?: string): Promise<FileInfo>;
  /**
   * Makes `epoch` the writer's, after which its older epochs are fenced.
   * @throws FENCED when a newer epoch was opened, FILE_MISSING unless `create` is set, FILE_REMADE
   * when the file there is not the one of `creation`
   */
  openWriter(
    name: string,
    writer: string,
    epoch: number,
    options?: WriterOptions,
  ): Promise<FileWriter>;
  /** Appends without a writer: a repeat appends again. Gives the file's length after it. */
  append(name: string, data: AppendData): Promise<{ readonly length: number }>;
  /** @throws FILE_MISSING */
  stat(name: string): Promise<FileInfo>;
  /** The names that begin with `prefix`, sorted. */
  list(prefix?: string): Promise<readonly string[]>;
  /** What `stat` tells of each file whose name begins with `prefix`, by name; the damaged ones too. */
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
  /** Waits for what was appended and closes everything. */
  close(): Promise<void>;
}
