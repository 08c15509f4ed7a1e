/**
 * The other form of a row block's data: a row group as its Parquet file stores it, which a query decodes itself.
 *
 *   stored-rows = header-length: u32 | header | file
 *   header      = JSON { skip, until, rows, types, constants, standsForLines? }
 *
 * `file` is a Parquet file with one row group, and only the columns that the query reads. The block has the rows from
 * `skip` up to `until`, so cutting it changes only the header. The header of `columns.ts` is an array instead.
 */
import { fault } from '../core/index.ts';
import { columnsAsJson, cutColumns, decodeColumns } from './columns.ts';

export interface StoredRowsHeader {
  readonly skip: number;
  readonly until: number;
  /** How many rows the file has. */
  readonly rows: number;
  /** The name and type of each column of the file. */
  readonly types: readonly (readonly [string, string])[];
  /** The fields that the file lacks, each with the JSON of its value in all rows. */
  readonly constants: readonly (readonly [string, string])[];
  /** The rows are from a plug-in, and a value that is read as text has the spelling of its lines. */
  readonly standsForLines?: true;
}

const LENGTH_BYTES = 4;
const OPEN_BRACE = 123;
const MAGIC = Buffer.from('PAR1');
/** The offset of the first column chunk in `file`. */
export const FIRST_CHUNK_AT = MAGIC.length;
/** Stands for a row where a diagnostic shows it. Dead letters get the decoded row. */
const UNDECODED_ROW = '"a row of a Parquet file"\n';

export function isStoredRows(data: Uint8Array): boolean {
  return data[LENGTH_BYTES] === OPEN_BRACE;
}

/** The encoded rows, in pieces. `footer` ends with its length. */
export function encodeStoredRows({
  header,
  chunks,
  footer,
}: {
  readonly header: StoredRowsHeader;
  readonly chunks: readonly { readonly bytes: Uint8Array }[];
  readonly footer: Uint8Array;
}): Uint8Array[] {
  return withHeader(header, [MAGIC, ...chunks.map(({ bytes }) => bytes), footer, MAGIC]);
}

/** The same for a plug-in's file of one row group. */
export function encodeStoredFile(
  file: Uint8Array,
  rows: number,
  types: StoredRowsHeader['types'],
): Uint8Array[] {
  return withHeader({ skip: 0, until: rows, rows, types, constants: [], standsForLines: true }, [
    file,
  ]);
}

function withHeader(header: StoredRowsHeader, file: readonly Uint8Array[]): Uint8Array[] {
  const head = Buffer.from(' '.repeat(LENGTH_BYTES) + JSON.stringify(header));
  head.writeUInt32LE(head.length - LENGTH_BYTES);
  return [head, ...file];
}

/** @throws BLOCK_INVALID */
export function decodeStoredRows(data: Uint8Array): { header: StoredRowsHeader; file: Uint8Array } {
  const bytes = Buffer.from(data.buffer, data.byteOffset, data.length);
  try {
    const end = LENGTH_BYTES + bytes.readUInt32LE(0);
    const header = JSON.parse(bytes.toString('utf8', LENGTH_BYTES, end));
    return { header, file: bytes.subarray(end) };
  } catch (error) {
    throw fault('BLOCK_INVALID', { problem: 'its header is not JSON' }, error);
  }
}

/** The rows from `skip` up to `until` of a row block's data in either form, in pieces. */
export function cutRows(data: Uint8Array, skip: number, until: number): Uint8Array[] {
  if (!isStoredRows(data)) return cutColumns(data, skip, until);
  const { header, file } = decodeStoredRows(data);
  const range = { skip: header.skip + skip, until: header.skip + until };
  return withHeader({ ...header, ...range }, [file]);
}

/** A line of JSON for each of the first `count` rows of a row block's data in either form. */
export function rowsAsJson(data: Uint8Array, count: number): Buffer {
  return isStoredRows(data)
    ? Buffer.from(UNDECODED_ROW.repeat(count))
    : columnsAsJson(decodeColumns(data), count);
}
