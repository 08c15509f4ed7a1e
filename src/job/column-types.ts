/** The names of the column types that a Parquet sink can declare. */

export const COLUMN_TYPES = [
  'boolean',
  'int32',
  'int64',
  'double',
  'string',
  'binary',
  'json',
  'date',
  'time',
  'timestamp',
  'timestamptz',
  'timestamp_ns',
  'timestamptz_ns',
] as const;

export type ColumnTypeName = (typeof COLUMN_TYPES)[number];

/** `decimal(PRECISION,SCALE)`. */
export const DECIMAL_TYPE = /^decimal\(([1-9]\d?), ?(\d\d?)\)$/;
/** DuckDB, Spark and Arrow's 128-bit decimals share this limit. */
export const DECIMAL_DIGITS_MAX = 38;

export const COLUMN_TYPES_RULE = `one of ${COLUMN_TYPES.join(', ')}, or decimal(PRECISION,SCALE) with at most ${DECIMAL_DIGITS_MAX} digits`;

export function isColumnType(name: string): boolean {
  const decimal = DECIMAL_TYPE.exec(name);
  if (decimal === null) return COLUMN_TYPES.some((type) => type === name);
  return Number(decimal[2]) <= Number(decimal[1]) && Number(decimal[1]) <= DECIMAL_DIGITS_MAX;
}
