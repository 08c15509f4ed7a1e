/** The types of the Parquet columns that RainStorm writes, and which JSON values each can hold exactly. */
import type { ParquetWriter } from 'hyparquet-writer';
import { present } from '../../core/index.ts';
import { parseDate, parseTime, parseTimestamp } from './calendar.ts';

export type SchemaElement = ParquetWriter['schema'][number];

export interface ColumnType {
  readonly name: string;
  readonly element: Omit<SchemaElement, 'name'>;
  /** Whether `json` is of a kind that this type is inferred from. A declared type also parses strings. */
  isNatural(json: string): boolean;
  /** The physical value of `json`, which is not null; undefined if the type cannot hold it exactly. */
  convert(json: string): unknown;
}

/** A number as `digits * 10 ** -scale`, without leading or trailing zeros. */
export interface ExactNumber {
  readonly sign: '' | '-';
  readonly digits: string;
  readonly scale: number;
}

const NUMBER = /^"?(?:\+|(-))?(\d+)(?:\.(\d+))?(?:[eE]([+-]?\d{1,4}))?"?$/;
const DECIMAL_TYPE = /^decimal\((\d+), ?(\d+)\)$/;
const SHORT_INTEGER = /^-?\d{1,15}$/;
/** Every decimal number of at most 15 digits survives the trip through a double. */
const SHORT_NUMBER = /^-?[\d.]{1,15}$/;
const NOT_FINITE = /^(?:NaN|-?Infinity)$/;
const LOCAL_OR_UTC = /^"[\d-]{10}T[\d:.]+(?:Z|\+00:00)?"$/;

const isString = (json: string): boolean => json[0] === '"';
const isBare = (json: string): boolean => json[0] !== '"';

const TYPES: Readonly<Record<string, Omit<ColumnType, 'name'>>> = {
  null: {
    element: { type: 'INT32', logical_type: { type: 'NULL' } },
    isNatural: isBare,
    convert: () => undefined,
  },
  boolean: {
    element: { type: 'BOOLEAN' },
    isNatural: isBare,
    convert: (json) => (json === 'true' ? true : json === 'false' ? false : undefined),
  },
  int32: {
    element: { type: 'INT32' },
    isNatural: isBare,
    convert: (json) => {
      const value = signed(32, unscaled(json, 0, 10));
      return value === undefined ? undefined : Number(value);
    },
  },
  int64: {
    element: { type: 'INT64' },
    isNatural: isBare,
    convert: (json) =>
      SHORT_INTEGER.test(json) ? BigInt(json) : signed(64, unscaled(json, 0, 19)),
  },
  double: { element: { type: 'DOUBLE' }, isNatural: isBare, convert: toDouble },
  date: {
    element: { type: 'INT32', converted_type: 'DATE', logical_type: { type: 'DATE' } },
    isNatural: isString,
    convert: (json) => parseDate(json.slice(1, -1)) ?? undefined,
  },
  time: {
    element: {
      type: 'INT64',
      logical_type: { type: 'TIME', isAdjustedToUTC: false, unit: 'MICROS' },
    },
    isNatural: isString,
    convert: (json) => {
      const nanos = parseTime(json.slice(1, -1));
      return nanos === null || nanos % 1000 !== 0 ? undefined : BigInt(nanos / 1000);
    },
  },
  timestamp: timestamp(false, 'MICROS'),
  timestamptz: timestamp(true, 'MICROS'),
  timestamp_ns: timestamp(false, 'NANOS'),
  timestamptz_ns: timestamp(true, 'NANOS'),
  string: {
    element: { type: 'BYTE_ARRAY', converted_type: 'UTF8', logical_type: { type: 'STRING' } },
    isNatural: isString,
    convert: (json) => {
      const text = isString(json) ? textOf(json) : json;
      return text.isWellFormed() ? text : undefined;
    },
  },
  binary: {
    element: { type: 'BYTE_ARRAY' },
    isNatural: isString,
    convert: (json) => {
      const text = isString(json) ? textOf(json) : '?';
      const bytes = Buffer.from(text, 'base64');
      return bytes.toString('base64') === text ? bytes : undefined;
    },
  },
  json: {
    element: { type: 'BYTE_ARRAY', converted_type: 'JSON', logical_type: { type: 'JSON' } },
    isNatural: () => true,
    convert: (json) => json.replace(/\p{Surrogate}/gu, (half) => JSON.stringify(half).slice(1, -1)),
  },
};

/** @param name for which `isColumnType` holds, or `null` for a column without values */
export function columnType(name: string): ColumnType {
  if (Object.hasOwn(TYPES, name)) return { name, ...TYPES[name] };
  const [, precision, scale] = present(DECIMAL_TYPE.exec(name), `${name} is a type`).map(Number);
  const physical =
    precision <= 18
      ? ({ type: 'INT64' } as const)
      : ({ type: 'FIXED_LEN_BYTE_ARRAY', type_length: 16 } as const);
  const logical_type = { type: 'DECIMAL', precision, scale } as const;
  return {
    name,
    element: { ...physical, converted_type: 'DECIMAL', precision, scale, logical_type },
    isNatural: isBare,
    convert: (json) => unscaled(json, scale, precision),
  };
}

/** The value of a JSON number, or of a string that spells one; null for anything else. */
export function exactNumber(json: string): ExactNumber | null {
  const match = NUMBER.exec(json);
  if (match === null) return null;
  const [, minus, whole, fraction = '', exponent = '0'] = match;
  const all = whole + fraction;
  let [start, end] = [0, all.length];
  while (start < end && all[start] === '0') start++;
  while (end > start && all[end - 1] === '0') end--;
  if (start === end) return { sign: '', digits: '', scale: 0 };
  const scale = end - whole.length - Number(exponent);
  return { sign: minus === undefined ? '' : '-', digits: all.slice(start, end), scale };
}

/** The text of a JSON string. */
export function textOf(json: string): string {
  return json.includes('\\') ? (JSON.parse(json) as string) : json.slice(1, -1);
}

function unscaled(json: string, scale: number, precision: number): bigint | undefined {
  const number = exactNumber(json);
  if (number === null || number.scale > scale) return undefined;
  if (number.digits === '') return 0n;
  const zeros = scale - number.scale;
  if (number.digits.length + zeros > precision) return undefined;
  return BigInt(number.sign + number.digits + '0'.repeat(zeros));
}

function signed(bits: number, value: bigint | undefined): bigint | undefined {
  return value !== undefined && BigInt.asIntN(bits, value) === value ? value : undefined;
}

/** A double holds an integer that it equals, and any other number that it prints as. */
function toDouble(json: string): number | undefined {
  if (SHORT_NUMBER.test(json) || NOT_FINITE.test(json)) return Number(json);
  const text = isString(json) ? json.slice(1, -1) : json;
  const value = Number(text);
  if (!Number.isFinite(value)) return undefined;
  if (/^-?\d+$/.test(text)) return BigInt(value) === BigInt(text) ? value : undefined;
  if (String(value) === text) return value;
  const [given, printed] = [exactNumber(text), exactNumber(String(value))];
  return given?.digits === printed?.digits && given?.scale === printed?.scale ? value : undefined;
}

/** Other offsets than UTC would be lost, so only a declared type converts them. */
function timestamp(isAdjustedToUTC: boolean, unit: 'MICROS' | 'NANOS'): Omit<ColumnType, 'name'> {
  const step = unit === 'MICROS' ? 1000n : 1n;
  return {
    element: { type: 'INT64', logical_type: { type: 'TIMESTAMP', isAdjustedToUTC, unit } },
    isNatural: (json) => LOCAL_OR_UTC.test(json),
    convert: (json) => {
      const time = parseTimestamp(json.slice(1, -1));
      if (time === null || (time.offset !== null) !== isAdjustedToUTC) return undefined;
      return time.nanos % step === 0n ? signed(64, time.nanos / step) : undefined;
    },
  };
}
