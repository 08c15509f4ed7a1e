/** The files of one node as a `FileSystem`: one copy of each, in a `FileStore`. */
import { bytesIn, type Clock, fault, isFault, reasonOf } from '../core/index.ts';
import { diskFault } from '../storage/index.ts';
import { damagedFile } from './damaged-file.ts';
import { overlap, requestOf } from './file-entry.ts';
import { placeOf } from './file-name.ts';
import { ANONYMOUS, fileCore } from './file-state.ts';
import { FileStore, type FileStoreOptions } from './file-store.ts';
import {
  type AppendData,
  type FileEntry,
  type FileInfo,
  type FileSystem,
  type FileWriter,
  givenPieces,
  type ReadRange,
  type Replacer,
  type WriterEntry,
  type WriterOptions,
} from './file-system.ts';
import { firstByte } from './first-byte.ts';
import type { OpenFile } from './open-file.ts';
import { type FileFacts, peekFile } from './peek-file.ts';
import { Replacements } from './replacements.ts';
import type { AppendOutcome, StoredFiles, WriterAppend } from './replication/stored-files.ts';

export interface LocalFileSystemOptions extends FileStoreOptions {
  readonly clock: Clock;
  /** The replicas that `stat` reports; default `local`. */
  readonly replicas?: readonly string[];
}

const NO_META = new Uint8Array(0);

export class LocalFileSystem extends FileStore implements FileSystem, StoredFiles {
  readonly #options: LocalFileSystemOptions;
  readonly #replacements: Replacements;

  /** Opens the file system in `root`, making it if needed, and finishes removals. */
  static async open(options: LocalFileSystemOptions): Promise<LocalFileSystem> {
    const files = new LocalFileSystem(options);
    await files.prepare();
    return files;
  }

  private constructor(options: LocalFileSystemOptions) {
    super(options);
    this.#options = options;
    this.#replacements = new Replacements(options.clock);
  }

  async create(name: string, token = ''): Promise<FileInfo> {
    const { file, isNew } = await this.#openOrCreate(name, token);
    if (isNew) return this.#infoOf(file);
    await file.inherited();
    if (token === '' || file.state.creation !== token) throw fault('FILE_EXISTS', { name });
    return this.#infoOf(file);
  }

  async openWriter(
    name: string,
    writer: string,
    epoch: number,
    { create = false, creation }: WriterOptions = {},
  ): Promise<FileWriter> {
    const file = create
      ? (await this.#openOrCreate(name, creation)).file
      : await this.openFile(name);
    if (!file.hasInherited) await file.inherited();
    if (creation !== undefined && file.state.creation !== creation) {
      throw fault('FILE_REMADE', { name, writer });
    }
    const position = await file.openWriter(writer, epoch);
    const append = async (entry: WriterEntry): Promise<void> => {
      await file.append(requestOf({ writer, epoch, ...entry }), entry.parts, entry.crc);
      this.#replacements.appended(name, writer, entry.parts);
    };
    return { name, position, append };
  }

  async appendAs(name: string, append: WriterAppend): Promise<AppendOutcome> {
    const file = await this.#committedFile(name);
    const appended = file.append(requestOf(append), append.parts, append.crc);
    const { length } = file.state;
    await appended;
    return { length };
  }

  async append(name: string, data: AppendData): Promise<{ readonly length: number }> {
    const file = await this.#committedFile(name);
    // the caller leaves a single chunk unchanged until it is durable; only replication needs a copy
    const parts = data instanceof Uint8Array && !file.gated ? [data] : givenPieces(data);
    const numbers = { writer: ANONYMOUS, epoch: 0, seq: 0, bytes: bytesIn(parts), meta: NO_META };
    const appended = file.append({ kind: 'append', ...numbers }, parts);
    const { length } = file.state;
    await appended;
    return { length };
  }

  stat(name: string): Promise<FileInfo> {
    const look = async (): Promise<FileInfo> => this.#infoOf(await this.#committedFile(name));
    return this.#replacements.outside(name, look);
  }

  async list(prefix = ''): Promise<readonly string[]> {
    const names = await this.readAll(async (dir, file) => {
      const name = file?.state.name ?? (await this.nameIn(dir));
      return name?.startsWith(prefix) ? name : null;
    });
    return names.sort();
  }

  async statAll(prefix = ''): Promise<readonly FileInfo[]> {
    const all = await this.readAll(async (dir, file) => {
      if (file !== null) return file.state.name.startsWith(prefix) ? this.#infoOf(file) : null;
      return this.#peeked(dir, prefix);
    });
    return all.sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  remove(name: string, replacer?: Replacer): Promise<void> {
    if (replacer === undefined) return this.removeFile(name);
    return this.discardIf(name, (state) =>
      this.#replacements.begin(name, replacer, state?.writers),
    );
  }

  override close(): Promise<void> {
    this.#replacements.close();
    return super.close();
  }

  async *read(name: string, range: ReadRange = {}): AsyncGenerator<Uint8Array> {
    const file = await this.#replacements.outside(name, () => this.#committedFile(name));
    const from = await this.#firstByte(file, range.from);
    const to = Math.min(range.to ?? file.length, file.length);
    if (from >= to) return;
    for await (const entry of file.entries(from, { follow: false, signal: range.signal })) {
      if (entry.offset >= to) return;
      const data = overlap(entry, from, to);
      if (data.length > 0) yield data;
      if (entry.offset + entry.data.length >= to) return;
    }
  }

  async *tail(
    name: string,
    options: { readonly from?: number; readonly signal: AbortSignal },
  ): AsyncGenerator<Uint8Array> {
    const file = await this.#committedFile(name);
    const from = await this.#firstByte(file, options.from);
    for await (const entry of file.entries(from, { follow: true, signal: options.signal })) {
      const data = overlap(entry, from, Number.POSITIVE_INFINITY);
      if (data.length > 0) yield data;
    }
  }

  async *entries(
    name: string,
    options: { readonly fromOffset?: number; readonly signal?: AbortSignal } = {},
  ): AsyncGenerator<FileEntry> {
    const file = await this.#committedFile(name);
    const from = await this.#firstByte(file, options.fromOffset);
    yield* file.entries(from, { follow: false, signal: options.signal });
  }

  async trim(name: string, beforeOffset: number): Promise<void> {
    const file = await this.#committedFile(name);
    await file.trim(Math.min(beforeOffset, file.length));
  }

  #openOrCreate(name: string, token = ''): Promise<{ file: OpenFile; isNew: boolean }> {
    const createdAt = Math.floor(this.#options.clock.wall());
    return this.openOrCreate(name, { token, createdAt });
  }

  /** The file `name`, once the entries that an earlier primary may have acknowledged are committed. */
  async #committedFile(name: string): Promise<OpenFile> {
    const file = await this.openFile(name);
    if (!file.hasInherited) await file.inherited();
    return file;
  }

  /** Lists a corrupt file as such, so that it does not fail the whole listing. */
  async #peeked(dir: string, prefix: string): Promise<FileInfo | null> {
    const { disk, core = fileCore } = this.#options;
    try {
      const found = await peekFile({ disk, core }, dir, prefix);
      return found === null ? null : this.#info(found.name, found);
    } catch (error) {
      if (!isFault(error, 'LOG_CORRUPT')) throw diskFault(error, 'reading', dir);
      const name = await this.nameIn(dir);
      if (!name?.startsWith(prefix)) return null;
      return damagedFile(name, reasonOf(error));
    }
  }

  async #infoOf(file: OpenFile): Promise<FileInfo> {
    const { name, createdAt, writers } = file.state;
    const trimmedTo = await file.trimmedTo();
    return this.#info(name, { length: file.length, trimmedTo, createdAt, writers: writers.size });
  }

  #info(name: string, { length, trimmedTo, createdAt, writers }: FileFacts): FileInfo {
    const { fileId } = placeOf(name);
    const { replicas = ['local'] } = this.#options;
    return { name, fileId, length, trimmedTo, createdAt, writers, replicas };
  }

  async #firstByte(file: OpenFile, from: number | undefined): Promise<number> {
    return firstByte({ name: file.state.name, trimmedTo: await file.trimmedTo() }, from);
  }
}
