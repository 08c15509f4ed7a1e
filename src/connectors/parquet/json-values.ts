/** Writes the physical values of a Parquet column as JSON. The manual page has the table of types. */
import type { SchemaElement } from 'hyparquet';
import { type DataType, parseType, type ScalarKind } from '../../job/index.ts';
import {
  appendJsonString,
  type ByteSink,
  bytesOf,
  skipSpace,
  skipValue,
} from '../../kernels/index.ts';
import { formatFloat } from '../../tuples/index.ts';
import { formatDate, formatTime, formatTimestamp, NANOS_PER_DAY } from './calendar.ts';
import { hyparquet } from './hyparquet.ts';

/** Appends one value that is not null. */
export type ValueWriter = (out: ByteSink, value: unknown) => void;

const NANOS = { MILLIS: 1_000_000n, MICROS: 1000n, NANOS: 1n } as const;
/** The Julian day of 1970-01-01. */
const JULIAN_EPOCH = 2_440_588n;
/** By the bits of a signed integer that holds the values. */
const INTEGERS: Readonly<Record<number, ScalarKind>> = {
  8: 'int8',
  16: 'int16',
  32: 'int32',
  64: 'int64',
  128: 'uint64',
};
/** By logical or physical type. */
const KINDS: Readonly<Record<string, ScalarKind | undefined>> = {
  STRING: 'string',
  ENUM: 'string',
  JSON: 'json',
  DATE: 'date',
  UUID: 'uuid',
  NULL: 'null',
  FLOAT16: 'float',
  INTERVAL: 'interval',
  BOOLEAN: 'boolean',
  INT32: 'int32',
  INT64: 'int64',
  INT96: 'timestamp_ns',
  FLOAT: 'float',
  DOUBLE: 'double',
};

export function appendAscii(out: ByteSink, text: string): void {
  out.reserve(text.length);
  const { bytes, length } = out;
  for (let i = 0; i < text.length; i++) bytes[length + i] = text.charCodeAt(i);
  out.length += text.length;
}

export function valueWriter(element: SchemaElement): ValueWriter {
  const format = textFormat(element);
  if (format !== null) return (out, value) => appendAscii(out, `"${format(value)}"`);
  const type = logicalTypeOf(element);
  switch (type?.type) {
    case 'STRING':
    case 'ENUM':
      return appendString;
    case 'JSON':
      return appendJson;
    case 'FLOAT16':
      return bare((value: Uint8Array) =>
        formatFloat(hyparquet().parseFloat16(value) ?? Number.NaN),
      );
    case 'INTERVAL':
      return bare(formatInterval);
    case 'INTEGER':
      if (type.isSigned) return bare(String);
      return element.type === 'INT64'
        ? bare((value: bigint) => String(BigInt.asUintN(64, value)))
        : bare((value: number) => String(value >>> 0));
    default:
      if (element.type === 'BOOLEAN') return bare((value) => (value ? 'true' : 'false'));
      return bare(element.type === 'FLOAT' || element.type === 'DOUBLE' ? formatFloat : String);
  }
}

/** For values that are not strings but become ones, what formats them as ASCII; otherwise null. */
export function textFormat(element: SchemaElement): ((value: unknown) => string) | null {
  const of = <T>(format: (value: T) => string) => format as (value: unknown) => string;
  const type = logicalTypeOf(element);
  switch (type?.type) {
    case 'STRING':
    case 'ENUM':
    case 'JSON':
    case 'FLOAT16':
    case 'INTERVAL':
      return null;
    case 'DECIMAL':
      return of((value: Unscaled) => formatDecimal(integerOf(value), type.scale));
    case 'DATE':
      return of(formatDate);
    case 'TIME':
      return of((value: number | bigint) => formatTime(Number(value) * Number(NANOS[type.unit])));
    case 'TIMESTAMP': {
      const zone = type.isAdjustedToUTC ? '+00:00' : '';
      return of((value: bigint) => formatTimestamp(value * NANOS[type.unit]) + zone);
    }
    case 'UUID':
      return of(formatUuid);
    default:
      if (element.type === 'INT96') return of(formatInt96);
      return element.type?.endsWith('BYTE_ARRAY') ? of(formatBase64) : null;
  }
}

/** The type of what `valueWriter` writes. */
export function valueType(element: SchemaElement): DataType {
  const type = logicalTypeOf(element);
  switch (type?.type) {
    case 'DECIMAL': {
      const exact = parseType(`decimal(${type.precision},${type.scale})`);
      return exact ?? { kind: 'decimal', precision: null, scale: null };
    }
    case 'TIME':
      return { kind: type.unit === 'NANOS' ? 'time_ns' : 'time' };
    case 'TIMESTAMP':
      return {
        kind: `timestamp${type.isAdjustedToUTC ? 'tz' : ''}${type.unit === 'NANOS' ? '_ns' : ''}`,
      };
    case 'INTEGER':
      return { kind: INTEGERS[type.isSigned ? type.bitWidth : 2 * type.bitWidth] ?? 'integer' };
    default: {
      const kind = KINDS[type?.type ?? ''] ?? KINDS[element.type ?? ''];
      return kind === undefined ? { kind: 'binary', encoding: 'base64' } : { kind };
    }
  }
}

/** Older writers annotate a column only with a converted type. */
export function logicalTypeOf(element: SchemaElement): SchemaElement['logical_type'] {
  const { logical_type, converted_type: old, precision = 0, scale = 0 } = element;
  if (logical_type?.type !== undefined || old === undefined) return logical_type;
  if (old === 'UTF8') return { type: 'STRING' };
  if (old === 'DECIMAL') return { type: old, precision, scale };
  if (old === 'MAP' || old === 'MAP_KEY_VALUE') return { type: 'MAP' };
  if (old === 'LIST' || old === 'ENUM' || old === 'JSON' || old === 'DATE' || old === 'INTERVAL') {
    return { type: old };
  }
  const [kind, size] = old.split('_');
  if (kind === 'TIME' || kind === 'TIMESTAMP') {
    return { type: kind, isAdjustedToUTC: true, unit: size === 'MILLIS' ? size : 'MICROS' };
  }
  if (kind !== 'INT' && kind !== 'UINT') return undefined;
  return { type: 'INTEGER', bitWidth: Number(size), isSigned: kind === 'INT' };
}

function bare<T>(format: (value: T) => string): ValueWriter {
  return (out, value) => appendAscii(out, format(value as T));
}

function appendString(out: ByteSink, value: unknown): void {
  const bytes = value as Uint8Array;
  appendJsonString(out, { bytes }, 0, bytes.length);
}

export function isValidJson(text: Buffer): boolean {
  const end = skipValue(text, skipSpace(text, 0, text.length), text.length, 1);
  return end >= 0 && skipSpace(text, end, text.length) === text.length;
}

/** A value that is not valid JSON becomes a string. */
function appendJson(out: ByteSink, value: unknown): void {
  const text = bytesOf(value as Uint8Array).bytes;
  if (!isValidJson(text)) {
    appendString(out, value);
    return;
  }
  out.reserve(text.length);
  // Valid JSON has line breaks only between tokens.
  for (const byte of text) if (byte !== 10 && byte !== 13) out.bytes[out.length++] = byte;
}

function formatBase64(value: Uint8Array): string {
  return bytesOf(value).bytes.toString('base64');
}

type Unscaled = number | bigint | Uint8Array;

function integerOf(value: Unscaled): number | bigint {
  if (!(value instanceof Uint8Array)) return value;
  let small = (value[0] << 24) >> 24;
  for (let i = 1; i < value.length; i++) small = 256 * small + value[i];
  if (Math.abs(small) < 2 ** 52) return small;
  return BigInt.asIntN(8 * value.length, BigInt(`0x0${bytesOf(value).bytes.toString('hex')}`));
}

function formatDecimal(unscaled: number | bigint, scale: number): string {
  if (scale === 0) return String(unscaled);
  const digits = String(unscaled < 0 ? -unscaled : unscaled).padStart(scale + 1, '0');
  return `${unscaled < 0 ? '-' : ''}${digits.slice(0, -scale)}.${digits.slice(-scale)}`;
}

function formatInt96(value: bigint): string {
  return formatTimestamp(
    ((value >> 64n) - JULIAN_EPOCH) * NANOS_PER_DAY + BigInt.asIntN(64, value),
  );
}

function formatUuid(value: Uint8Array): string {
  const hex = bytesOf(value).bytes.toString('hex');
  return hex.replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
}

function formatInterval(value: Uint8Array): string {
  const { view } = bytesOf(value);
  const [months, days, milliseconds] = [0, 4, 8].map((at) => view.getUint32(at, true));
  return JSON.stringify({ months, days, milliseconds });
}
