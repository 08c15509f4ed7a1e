/**
 * Reads the rows of a Parquet file, as columns or as JSON Lines. hyparquet decodes the footer and the pages; its
 * conversion to JavaScript values is not used, because it rounds decimals and timestamps.
 *
 * Memory holds the wanted columns of one compressed row group, and one page of each, however many rows a group has.
 */
import type { ColumnChunk, FileMetaData } from 'hyparquet';
import { fault, isFault, reasonOf, spareBytes } from '../../core/index.ts';
import { type FieldTypes, formatType, parseType } from '../../job/index.ts';
import { ByteSink, bytesOf } from '../../kernels/index.ts';
import type { Column } from '../../tuples/index.ts';
import type { SourceInput } from '../source-input.ts';
import type { ColumnBuilder } from './column-builder.ts';
import type { ColumnCursor } from './column-cursor.ts';
import type { DeletedRows } from './deleted-rows.ts';
import { withFieldNames } from './field-names.ts';
import { hyparquet } from './hyparquet.ts';
import { appendAscii } from './json-values.ts';
import { objectWriter, VariantColumn } from './row-writer.ts';
import { type FieldChoice, type SourceField, sourceFields } from './source-fields.ts';
import {
  canPassOn,
  GROUP_ROWS_MIN,
  type StoredChunk,
  type StoredGroup,
  storedGroup,
} from './stored-groups.ts';
import { leavesOf } from './wider-types.ts';
import { writerMetadata } from './writer-metadata.ts';

const FOOTER_BYTES_MAX = 256 * 1024 * 1024;
const ROW_GROUP_BYTES_MAX = 2 * 1024 * 1024 * 1024;
/** The length of the footer, and `PAR1`. */
const TRAILER_BYTES = 8;
/** Rows that are added to the columns between two looks at their size. */
const STRIDE_ROWS = 2048;
/** Rows that are decoded and dropped without yielding to the event loop, in bytes. */
const SKIP_BYTES = 1024 * 1024;

type Allocate = (length: number) => Buffer;

export interface ParquetFile extends Pick<SourceInput, 'name' | 'read'> {
  readonly size: number;
}

/** @param size null while the file may grow @throws PARQUET_NOT_SEEKABLE */
export function parquetFile(
  input: Pick<SourceInput, 'name' | 'read'>,
  size: number | null,
): ParquetFile {
  if (size === null) throw fault('PARQUET_NOT_SEEKABLE', { source: input.name });
  return { name: input.name, size, read: (into, offset) => input.read(into, offset) };
}

/** One read returns at least one row, and stops soon after it has `bytes`. */
export interface ReadLimits {
  readonly rows: number;
  readonly bytes: number;
}

/** Every method throws PARQUET_UNREADABLE, PARQUET_VARIANT, and what reading throws. */
export class ParquetRows {
  readonly total: number;
  /** The number of the next row. */
  row = 0;
  readonly #file: ParquetFile;
  readonly #metadata: FileMetaData;
  readonly #fields: readonly SourceField[];
  readonly #cursors: readonly ColumnCursor[];
  readonly #writeRow: (out: ByteSink) => void;
  #builders: readonly ColumnBuilder[] | null = null;
  /** The next row group, and its first row. */
  #group = 0;
  #groupAt = 0;

  private constructor(file: ParquetFile, metadata: FileMetaData, choice: FieldChoice) {
    this.#file = file;
    this.#metadata = metadata;
    this.#fields = sourceFields(metadata, choice, file.name);
    this.#cursors = this.#fields.flatMap(({ cursors }) => cursors);
    this.#writeRow = objectWriter(this.#fields);
    this.total = metadata.row_groups.reduce((sum, _, group) => sum + this.#rowsIn(group), 0);
  }

  static async open(file: ParquetFile, choice: FieldChoice = {}): Promise<ParquetRows> {
    const stored = await readMetadata(file);
    return decoding(file, () => {
      const metadata = choice.fieldNames ? withFieldNames(stored, choice.fieldNames) : stored;
      return new ParquetRows(file, metadata, choice);
    });
  }

  /** Of the fields that the file itself has. One that is nested too deeply to be named is any JSON. */
  get types(): FieldTypes {
    const types = this.#fields.flatMap(({ name, type }) =>
      type === null ? [] : [[name, parseType(formatType(type)) ? formatType(type) : 'json']],
    );
    return Object.fromEntries(types);
  }

  /** The same for all fields of the file, whichever are read. */
  get ownTypes(): FieldTypes {
    return new ParquetRows(this.#file, this.#metadata, {}).types;
  }

  /** By field, the time zone that the writer has recorded. */
  get zones(): Record<string, string> {
    return Object.fromEntries(
      this.#fields.flatMap(({ name, zone }) => (zone ? [[name, zone]] : [])),
    );
  }

  /** The integer columns that a later object of the same sink may turn into doubles. */
  get widening(): readonly string[] {
    return writerMetadata(this.#metadata).widening;
  }

  get largeIntegers(): ReadonlyMap<string, readonly string[]> {
    return writerMetadata(this.#metadata).largeIntegers;
  }

  /** By field, the paths of its JSON that is stored as text. */
  get jsonAsText(): ReadonlyMap<string, readonly string[]> {
    const paths = new Map<string, string[]>();
    for (const { name, path } of writerMetadata(this.#metadata).jsonAsText)
      paths.set(name, [...(paths.get(name) ?? []), path]);
    return paths;
  }

  /** Whether a text column or member has a value that passes `test`. Call this before reading rows. */
  async hasString(
    leaf: { readonly name: string; readonly path: string },
    test: (text: Buffer) => boolean,
  ): Promise<boolean> {
    const field = this.#fields.find(({ name }) => name === leaf.name);
    if (!field?.type) return false;
    const index = leavesOf(field.type).findIndex(
      ([path, { kind }]) => path === leaf.path && kind === 'string',
    );
    if (index < 0) return false;
    const cursor = field.cursors[index];
    for (const { columns } of this.#metadata.row_groups) {
      const chunk = columns.at(cursor.number);
      if (chunk === undefined) throw unreadable(this.#file, 'a row group lacks columns');
      if (chunk.meta_data?.num_values === (chunk.meta_data?.statistics?.null_count ?? 0n)) continue;
      const [{ bytes, about }] = await readChunks(this.#file, [chunk]);
      const isFound = decoding(this.#file, () => {
        cursor.start(bytes, about);
        return cursor.some((value) => test(bytesOf(value as Uint8Array).bytes));
      });
      if (isFound) return true;
    }
    return false;
  }

  /** Moves forward to `row`. Row groups before it are not read. */
  async skipTo(row: number): Promise<void> {
    const wanted = Math.min(row, this.total);
    while (this.row < wanted) {
      if (this.row === this.#groupAt && this.row + this.#rowsIn(this.#group) <= wanted) {
        this.#groupAt += this.#rowsIn(this.#group++);
        this.row = this.#groupAt;
      } else {
        await this.columns({ rows: wanted - this.row, bytes: SKIP_BYTES });
        await new Promise((resolve) => setImmediate(resolve));
      }
    }
  }

  /** The next rows as JSON objects, each followed by a LF. The `deleted` ones count as read, but are left out. */
  async lines({ rows, bytes }: ReadLimits, deleted?: DeletedRows): Promise<Uint8Array> {
    const out = new ByteSink(Math.min(2 * bytes, this.#file.size + 1024));
    await this.#read(rows, (most) => {
      let count = 0;
      for (; count < most && out.length < bytes; count++) {
        const start = out.length;
        this.#writeRow(out);
        appendAscii(out, '\n');
        if (deleted?.has(this.row + count)) out.length = start;
      }
      return count;
    });
    return out.bytes.subarray(0, out.length);
  }

  /** The next rows, in memory that the next call reuses. */
  async columns({ rows, bytes }: ReadLimits): Promise<Column[]> {
    this.#builders ??= this.#fields.map(({ builder }) => builder());
    const [builders, first] = [this.#builders, this.row];
    await this.#read(rows, (most) => {
      const [done, size] = [this.row - first, builders.reduce((sum, each) => sum + each.size, 0)];
      // The rows so far suggest how many more fit. The first ones may be much shorter than the rest.
      const fitting = done === 0 ? 1 : Math.floor(((bytes - size) * done) / Math.max(1, size));
      const count = Math.max(0, Math.min(most, fitting, 8 * done + 1, STRIDE_ROWS));
      if (count > 0) for (const builder of builders) builder.add(count);
      return count;
    });
    return builders.map((builder, i) => ({ name: this.#fields[i].name, ...builder.finish() }));
  }

  /**
   * The next row group as `stored-groups.ts` passes it on, if it starts here and has at most `most` rows. Its chunks
   * may be given to `spareBytes`.
   */
  async stored(most: number): Promise<StoredGroup | null> {
    if (this.row !== this.#groupAt) return null;
    const rows = this.#rowsIn(this.#group);
    const { columns } = this.#metadata.row_groups[this.#group];
    if (rows > most || !canPassOn(this.#fields, columns, rows)) return null;
    const chunks = await this.#readChunks((length) => bytesOf(spareBytes.take(length)).bytes);
    const group = decoding(this.#file, () => storedGroup(this.#fields, chunks, rows));
    if (group === null) return null;
    this.#group += 1;
    this.row = this.#groupAt += rows;
    return group;
  }

  /** How many rows precede the next large row group after the next row, but at most `most`. */
  rowsBeforeLargeGroup(most: number): number {
    const { length } = this.#metadata.row_groups;
    let rows = this.#groupAt - this.row;
    for (let group = this.#group; group < length && rows < most; group++) {
      if (rows > 0 && this.#rowsIn(group) >= GROUP_ROWS_MIN) break;
      rows += this.#rowsIn(group);
    }
    return Math.min(rows, most);
  }

  /** Calls `take` with how many rows it may read, until it has read `rows` or returns 0. */
  async #read(rows: number, take: (most: number) => number): Promise<void> {
    const end = Math.min(this.row + rows, this.total);
    for (let count = 1; count > 0 && this.row < end;) {
      while (this.row === this.#groupAt) await this.#startGroup();
      count = decoding(this.#file, () => take(Math.min(end, this.#groupAt) - this.row));
      this.row += count;
      if (this.row === this.#groupAt && this.#cursors.some(({ definition }) => definition >= 0)) {
        throw unreadable(this.#file, 'a column has more values than its row group has rows');
      }
    }
  }

  async #startGroup(): Promise<void> {
    const rows = this.#rowsIn(this.#group);
    if (rows > 0) {
      for (const [i, { bytes, about }] of (await this.#readChunks()).entries()) {
        decoding(this.#file, () => this.#cursors[i].start(bytes, about));
      }
      for (const field of this.#fields) field.start?.(this.row);
    }
    this.#group += 1;
    this.#groupAt += rows;
  }

  /** The wanted columns of the next row group. */
  #readChunks(allocate?: Allocate): Promise<StoredChunk[]> {
    const { row_groups, schema } = this.#metadata;
    const { columns } = row_groups[this.#group];
    const leaves = schema.slice(1).filter(({ num_children }) => !num_children);
    if (columns.length !== leaves.length) throw unreadable(this.#file, 'a row group lacks columns');
    const wanted = this.#cursors.map(({ number }) => columns[number]);
    return readChunks(this.#file, wanted, allocate);
  }

  #rowsIn(group: number): number {
    return Math.max(0, Number(this.#metadata.row_groups[group].num_rows) || 0);
  }
}

async function readMetadata(file: ParquetFile): Promise<FileMetaData> {
  const trailer = await readRange(file, file.size - TRAILER_BYTES, TRAILER_BYTES);
  if (trailer.toString('latin1', 4) !== 'PAR1') {
    throw unreadable(file, 'it has no footer, so it is truncated or still being written');
  }
  const length = trailer.readUInt32LE(0) + TRAILER_BYTES;
  if (length > FOOTER_BYTES_MAX) throw unreadable(file, 'its footer exceeds 256 MiB');
  const footer = await readRange(file, file.size - length, length);
  return decoding(file, () => hyparquet().parquetMetadata(footer, { geoparquet: false }));
}

async function readChunks(
  file: ParquetFile,
  chunks: readonly ColumnChunk[],
  allocate?: Allocate,
): Promise<StoredChunk[]> {
  const bytes = chunks.reduce((sum, c) => sum + Number(c.meta_data?.total_compressed_size), 0);
  if (bytes > ROW_GROUP_BYTES_MAX) throw unreadable(file, 'a row group exceeds 2 GiB');
  const read: StoredChunk[] = [];
  for (const { meta_data: chunk, file_path, crypto_metadata } of chunks) {
    if (chunk === undefined || crypto_metadata) throw unreadable(file, 'it is encrypted');
    if (file_path) throw unreadable(file, `its rows are in another file, ${file_path}`);
    // Some writers store 0 where there is no dictionary.
    const start = Math.min(
      Number(chunk.dictionary_page_offset || chunk.data_page_offset),
      Number(chunk.data_page_offset),
    );
    const stored = await readRange(file, start, Number(chunk.total_compressed_size), allocate);
    read.push({ about: chunk, start, bytes: stored });
  }
  return read;
}

async function readRange(
  file: ParquetFile,
  start: number,
  length: number,
  allocate: Allocate = Buffer.allocUnsafeSlow,
): Promise<Buffer> {
  const isInside = start >= 0 && length >= 0 && start + length <= file.size;
  if (!isInside) throw unreadable(file, 'it is truncated or corrupt');
  const bytes = allocate(length);
  for (let at = 0; at < length;) {
    const got = await file.read(bytes.subarray(at), start + at);
    if (got === 0) throw fault('SOURCE_CHANGED', { source: file.name, how: 'it shrank' });
    at += got;
  }
  return bytes;
}

/** Reports an error of the decoder as a fault of the file. */
function decoding<T>(file: ParquetFile, decode: () => T): T {
  try {
    return decode();
  } catch (error) {
    if (error instanceof VariantColumn) {
      throw fault('PARQUET_VARIANT', { source: file.name, column: error.message });
    }
    throw isFault(error) ? error : unreadable(file, reasonOf(error), error);
  }
}

function unreadable({ name }: ParquetFile, reason: string, cause?: unknown): Error {
  return fault('PARQUET_UNREADABLE', { source: name, reason }, cause);
}
