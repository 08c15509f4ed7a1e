/** Writes the physical values of a Parquet column as JSON. The manual page has the table of types. */
import type { SchemaElement } from 'hyparquet';
import {
  appendJsonString,
  type ByteSink,
  bytesOf,
  skipSpace,
  skipValue,
} from '../../kernels/index.ts';
import { formatDate, formatTime, formatTimestamp, NANOS_PER_DAY } from './calendar.ts';
import { hyparquet } from './hyparquet.ts';

/** Appends one value that is not null. */
export type ValueWriter = (out: ByteSink, value: unknown) => void;

const NANOS = { MILLIS: 1_000_000n, MICROS: 1000n, NANOS: 1n } as const;
/** The Julian day of 1970-01-01. */
const JULIAN_EPOCH = 2_440_588n;

export function appendAscii(out: ByteSink, text: string): void {
  out.reserve(text.length);
  const { bytes, length } = out;
  for (let i = 0; i < text.length; i++) bytes[length + i] = text.charCodeAt(i);
  out.length += text.length;
}

export function valueWriter(element: SchemaElement): ValueWriter {
  const type = logicalTypeOf(element);
  switch (type?.type) {
    case 'STRING':
    case 'ENUM':
      return appendString;
    case 'JSON':
      return appendJson;
    case 'DECIMAL':
      return quoted((value: Unscaled) => formatDecimal(integerOf(value), type.scale));
    case 'DATE':
      return quoted(formatDate);
    case 'TIME':
      return quoted((value: number | bigint) =>
        formatTime(Number(value) * Number(NANOS[type.unit])),
      );
    case 'TIMESTAMP': {
      const zone = type.isAdjustedToUTC ? '+00:00' : '';
      return quoted((value: bigint) => formatTimestamp(value * NANOS[type.unit]) + zone);
    }
    case 'UUID':
      return quoted(formatUuid);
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
      return physicalWriter(element);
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

function physicalWriter({ type }: SchemaElement): ValueWriter {
  if (type === 'FLOAT' || type === 'DOUBLE') return bare(formatFloat);
  if (type === 'INT96') return quoted(formatInt96);
  if (type !== 'BYTE_ARRAY' && type !== 'FIXED_LEN_BYTE_ARRAY') return bare(String);
  return quoted((value: Uint8Array) => bytesOf(value).bytes.toString('base64'));
}

function bare<T>(format: (value: T) => string): ValueWriter {
  return (out, value) => appendAscii(out, format(value as T));
}

function quoted<T>(format: (value: T) => string): ValueWriter {
  return (out, value) => appendAscii(out, `"${format(value as T)}"`);
}

function appendString(out: ByteSink, value: unknown): void {
  const bytes = value as Uint8Array;
  appendJsonString(out, { bytes }, 0, bytes.length);
}

/** A value that is not valid JSON becomes a string. */
function appendJson(out: ByteSink, value: unknown): void {
  const text = bytesOf(value as Uint8Array).bytes;
  const end = skipValue(text, skipSpace(text, 0, text.length), text.length, 1);
  if (end < 0 || skipSpace(text, end, text.length) !== text.length) {
    appendString(out, value);
    return;
  }
  out.reserve(text.length);
  // Valid JSON has line breaks only between tokens.
  for (const byte of text) if (byte !== 10 && byte !== 13) out.bytes[out.length++] = byte;
}

/** With a fraction or an exponent, so that Python reads a float. */
function formatFloat(value: number): string {
  if (Object.is(value, -0)) return '-0.0';
  return Number.isInteger(value) && Math.abs(value) < 1e21 ? `${value}.0` : String(value);
}

type Unscaled = number | bigint | Uint8Array;

function integerOf(value: Unscaled): number | bigint {
  if (!(value instanceof Uint8Array)) return value;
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
