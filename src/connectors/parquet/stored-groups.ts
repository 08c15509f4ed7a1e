/**
 * Passes a large row group to a query without decoding it (`tuples/stored-rows.ts`). Only the types that DuckDB reads
 * exactly as `json-values.ts` does may go this way.
 */
import type { ColumnChunk, ColumnMetaData, ConvertedType, SchemaElement } from 'hyparquet';
import { present } from '../../core/index.ts';
import { formatType } from '../../job/index.ts';
import { FIRST_CHUNK_AT, type StoredRowsHeader } from '../../tuples/index.ts';
import { checkPages } from './column-cursor.ts';
import { hyparquet } from './hyparquet.ts';
import { logicalTypeOf } from './json-values.ts';
import type { SourceField } from './source-fields.ts';

/** Decoding a smaller group costs less than a file of its own in DuckDB. */
export const GROUP_ROWS_MIN = 16 * 1024;
/** These bound a block, and what a query makes of it at once. */
const GROUP_ROWS_MAX = 2 * 1024 * 1024;
const STORED_BYTES_MAX = 15 * 1024 * 1024;
const DECOMPRESSED_BYTES_MAX = 128 * 1024 * 1024;
const TYPES = /^(boolean|u?int\d+|float|double|string|date|timestamp(tz|_ns)?|decimal\(\d+,\d+\))$/;
const CODECS = ['UNCOMPRESSED', 'SNAPPY', 'GZIP', 'ZSTD', 'LZ4_RAW'];
const GZIP_FLAGS_AT = 3;

export interface StoredChunk {
  readonly about: ColumnMetaData;
  /** Its offset in the file. */
  readonly start: number;
  readonly bytes: Uint8Array;
}

/** The parts from which `encodeStoredRows` makes the data of a row block. */
export interface StoredGroup {
  readonly header: StoredRowsHeader;
  readonly chunks: readonly StoredChunk[];
  readonly footer: Uint8Array;
}

/** Whether a query can decode these fields of a group itself. */
export function canPassOn(
  fields: readonly SourceField[],
  chunks: readonly ColumnChunk[],
  rows: number,
): boolean {
  const stored = fields.filter(({ constant }) => constant === undefined);
  if (rows < GROUP_ROWS_MIN || rows > GROUP_ROWS_MAX || stored.length === 0) return false;
  if (!stored.every(isPlain)) return false;
  const used = stored.map(({ cursors }) => chunks[cursors[0].number]?.meta_data);
  const sum = (key: 'total_compressed_size' | 'total_uncompressed_size'): number =>
    used.reduce((total, chunk) => total + Number(chunk?.[key]), 0);
  return (
    stored.every((field, i) => fitsMicroseconds(field, used[i])) &&
    used.every((chunk) => chunk && isReadable(chunk) && Number(chunk.num_values) === rows) &&
    sum('total_compressed_size') <= STORED_BYTES_MAX &&
    sum('total_uncompressed_size') <= DECOMPRESSED_BYTES_MAX
  );
}

/** DuckDB splits only the bytes of numbers into streams, and not those of a wide decimal. */
function isReadable({ codec, type, encodings }: ColumnMetaData): boolean {
  const isSplit = encodings.includes('BYTE_STREAM_SPLIT');
  return CODECS.includes(codec) && !(isSplit && type === 'FIXED_LEN_BYTE_ARRAY');
}

/** DuckDB does not skip the optional fields of a gzip header, such as a file name. */
function hasGzipFlags(page: Uint8Array): boolean {
  return page.length > GZIP_FLAGS_AT && page[GZIP_FLAGS_AT] !== 0;
}

function isPlain({ name, type, flat }: SourceField): boolean {
  if (flat?.name !== name || type === null || name.toLowerCase() === 'file_row_number')
    return false;
  const isFixed = flat.type === 'FIXED_LEN_BYTE_ARRAY' || flat.type === 'INT96';
  if (type.kind === 'decimal') return TYPES.test(formatType(type)) && (flat.precision ?? 99) <= 38;
  if (type.kind === 'string') return !isFixed && logicalTypeOf(flat)?.type === 'STRING';
  return !isFixed && TYPES.test(formatType(type));
}

/** DuckDB fails on a whole group if one of its milliseconds overflows. The range of a `Date` is a little narrower. */
function fitsMicroseconds({ flat }: SourceField, chunk: ColumnMetaData | undefined): boolean {
  const logical = flat && logicalTypeOf(flat);
  if (logical?.type !== 'TIMESTAMP' || logical.unit !== 'MILLIS') return true;
  const { min, max, min_value = min, max_value = max } = chunk?.statistics ?? {};
  return [min_value, max_value].every((end) => end instanceof Date && !Number.isNaN(end.getTime()));
}

/**
 * Checks the pages of a group. Null if only the engine can decode one.
 * @param chunks those of the stored fields, in their order
 */
export function storedGroup(
  fields: readonly SourceField[],
  chunks: readonly StoredChunk[],
  rows: number,
): StoredGroup | null {
  const stored = fields.filter(({ constant }) => constant === undefined);
  const elements = stored.map(({ flat }) => present(flat, 'a stored field is flat'));
  for (const { about, bytes } of chunks) {
    const pages = checkPages(bytes, rows);
    if (about.codec === 'GZIP' && pages.some(hasGzipFlags)) return null;
  }
  const header = {
    skip: 0,
    until: rows,
    rows,
    types: stored.map(
      ({ name, type }) => [name, formatType(present(type, 'it has a type'))] as const,
    ),
    constants: fields.flatMap(({ name, constant }) =>
      constant ? [[name, constant] as const] : [],
    ),
  };
  return { header, chunks, footer: footer(elements, chunks, rows) };
}

/** Without statistics, which may be wrong and would make DuckDB skip rows. */
function footer(
  elements: readonly SchemaElement[],
  chunks: readonly StoredChunk[],
  rows: number,
): Uint8Array {
  let end = FIRST_CHUNK_AT;
  const columns = chunks.map(({ about, start, bytes }): ColumnChunk => {
    const { type, encodings, path_in_schema, codec, num_values, data_page_offset } = about;
    const first = BigInt(end);
    end += bytes.length;
    const hasDictionary = Number(data_page_offset) > start;
    const meta_data = {
      ...{ type, encodings, path_in_schema, codec, num_values },
      total_uncompressed_size: about.total_uncompressed_size,
      total_compressed_size: BigInt(bytes.length),
      data_page_offset: first + data_page_offset - BigInt(start),
      ...(hasDictionary && { dictionary_page_offset: first }),
    };
    return { file_offset: first, meta_data };
  });
  const schema = elements.map(annotated);
  const { ByteWriter, writeMetadata } = hyparquet();
  const writer = new ByteWriter();
  const metadata = {
    version: 1,
    schema: [{ name: 'schema', num_children: schema.length }, ...schema],
    num_rows: BigInt(rows),
    row_groups: [{ columns, total_byte_size: BigInt(end), num_rows: BigInt(rows) }],
    metadata_length: 0,
  };
  // The writer has the types of an older version of the reader.
  writeMetadata(writer, metadata as Parameters<typeof writeMetadata>[1]);
  return writer.getBytes();
}

/** With the type that the engine takes it for. DuckDB cannot read the writer's logical type for integers. */
function annotated(element: SchemaElement): SchemaElement {
  const [{ logical_type: _, ...plain }, logical] = [element, logicalTypeOf(element)];
  if (logical === undefined) return plain;
  if (logical.type !== 'INTEGER') return { ...plain, logical_type: logical };
  const name = `${logical.isSigned ? 'INT' : 'UINT'}_${logical.bitWidth}`;
  return { ...plain, converted_type: name as ConvertedType };
}
