/**
 * Rows as columns, which a Python process reads without parsing each row.
 *
 *   columns = header-length: u32 | header | *( nulls | values )
 *   header  = JSON [ [name, kind, bytes of nulls, bytes of values], ... ]
 *
 * `nulls` is empty, or has a byte for each row, 1 for a null; its value is then a placeholder. Numbers are little
 * endian. A `text` value is valid UTF-8 without a LF, a `json` value is any JSON on one line, and a LF follows each.
 */
import { fault } from '../core/index.ts';
import { skipLines } from './skip-lines.ts';

/** The bytes of a value; 0 for a line. */
export const COLUMN_WIDTHS = {
  boolean: 1,
  int32: 4,
  uint32: 4,
  int64: 8,
  uint64: 8,
  float: 4,
  double: 8,
  text: 0,
  json: 0,
} as const;

export type ColumnKind = keyof typeof COLUMN_WIDTHS;

export interface Column {
  readonly name: string;
  readonly kind: ColumnKind;
  readonly nulls: Uint8Array;
  readonly values: Uint8Array;
}

type Header = [name: string, kind: ColumnKind, nulls: number, values: number][];

const LENGTH_BYTES = 4;

/** The encoded columns, in pieces. */
export function encodeColumns(columns: readonly Column[]): Uint8Array[] {
  const header: Header = columns.map((c) => [c.name, c.kind, c.nulls.length, c.values.length]);
  const head = Buffer.from(' '.repeat(LENGTH_BYTES) + JSON.stringify(header));
  head.writeUInt32LE(head.length - LENGTH_BYTES);
  return [head, ...columns.flatMap(({ nulls, values }) => [nulls, values])];
}

/** As views of `encoded`. @throws BLOCK_INVALID */
export function decodeColumns(encoded: Uint8Array): Column[] {
  const bytes = Buffer.from(encoded.buffer, encoded.byteOffset, encoded.length);
  try {
    let at = LENGTH_BYTES + bytes.readUInt32LE(0);
    const header: Header = JSON.parse(bytes.toString('utf8', LENGTH_BYTES, at));
    const next = (length: number): Uint8Array => {
      at += length;
      return bytes.subarray(at - length, at);
    };
    const columns = header.map(([name, kind, nulls, values]) => {
      return { name, kind, nulls: next(nulls), values: next(values) };
    });
    if (at !== bytes.length) throw new RangeError('the lengths do not add up');
    return columns;
  } catch (error) {
    throw fault('BLOCK_INVALID', { problem: 'its columns do not match their header' }, error);
  }
}

/** The rows from `skip` up to `until`, as views. */
export function sliceColumns(columns: readonly Column[], skip: number, until: number): Column[] {
  return columns.map(({ name, kind, nulls, values }) => {
    const after = (from: number, rows: number): number =>
      COLUMN_WIDTHS[kind] === 0
        ? skipLines(values, from, values.length, rows).end
        : from + rows * COLUMN_WIDTHS[kind];
    const start = after(0, skip);
    const wanted = values.subarray(start, after(start, until - skip));
    return { name, kind, nulls: nulls.subarray(skip, until), values: wanted };
  });
}

/** The same from encoded columns, in pieces. */
export function cutColumns(encoded: Uint8Array, skip: number, until: number): Uint8Array[] {
  return encodeColumns(sliceColumns(decodeColumns(encoded), skip, until));
}

/** The first `count` rows as JSON objects, each followed by a LF. */
export function columnsAsJson(columns: readonly Column[], count: number): Buffer {
  const members = columns.map((column) => {
    const [label, read] = [`${JSON.stringify(column.name)}:`, jsonReader(column)];
    return (row: number) => label + (column.nulls[row] === 1 ? 'null' : read(row));
  });
  const rows = Array.from({ length: count }, (_, row) => `{${members.map((of) => of(row))}}\n`);
  return Buffer.from(rows.join(''));
}

/** With a fraction or an exponent, so that Python reads a float. */
export function formatFloat(value: number): string {
  if (Object.is(value, -0)) return '-0.0';
  return Number.isInteger(value) && Math.abs(value) < 1e21 ? `${value}.0` : String(value);
}

function jsonReader({ kind, values }: Column): (row: number) => string {
  const bytes = Buffer.from(values.buffer, values.byteOffset, values.length);
  const lines = COLUMN_WIDTHS[kind] === 0 ? bytes.toString().split('\n') : [];
  const readers: Record<ColumnKind, (row: number) => string> = {
    boolean: (row) => String(bytes[row] === 1),
    int32: (row) => String(bytes.readInt32LE(4 * row)),
    uint32: (row) => String(bytes.readUInt32LE(4 * row)),
    int64: (row) => String(bytes.readBigInt64LE(8 * row)),
    uint64: (row) => String(bytes.readBigUInt64LE(8 * row)),
    float: (row) => formatFloat(bytes.readFloatLE(4 * row)),
    double: (row) => formatFloat(bytes.readDoubleLE(8 * row)),
    text: (row) => JSON.stringify(lines[row]),
    json: (row) => lines[row],
  };
  return readers[kind];
}
