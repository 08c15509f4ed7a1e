/** How each type that is no container is stored in Parquet, and which values it can hold exactly. */
import type { ParquetWriter } from 'hyparquet-writer';
import { type DataType, DECIMAL_DIGITS_MAX } from '../../job/index.ts';
import { hasForm, UUID } from '../types/forms.ts';
import { type Field, jsonOf } from '../types/row.ts';
import {
  bytesIn,
  doubleOf,
  floatOf,
  integerOf,
  intervalBytes,
  nanosOf,
  signed,
  unscaled,
} from '../types/values.ts';
import {
  inUsualEra,
  NANOS_PER_DAY,
  parseDate,
  parseTime,
  parseTimestamp,
  type Timestamp,
} from './calendar.ts';

export type SchemaElement = ParquetWriter['schema'][number];

interface Scalar {
  readonly element: Omit<SchemaElement, 'name'>;
  /** Whether the value is of a kind that this type is inferred from. A declared type also parses strings. */
  isNatural(field: Field): boolean;
  convert(field: Field): unknown;
}

const LOCAL_OR_UTC = /^[\d-]{10}T[\d:.]+(?:Z|\+00:00)?$/;
const UNIT_NANOS = { s: 1_000_000_000n, ms: 1_000_000n, us: 1000n, ns: 1n } as const;

const isString = ({ kind }: Field): boolean => kind === 'string';
const isPeriod = ({ type, hint }: Field): boolean =>
  /^(?:duration|interval)$/.test((type ?? hint)?.kind ?? '');
const isNumber = ({ kind, type }: Field): boolean =>
  kind === 'number' ||
  type?.kind === 'decimal' ||
  type?.kind === 'double' ||
  type?.kind === 'float';

const JSON_TEXT: Scalar = {
  element: { type: 'BYTE_ARRAY', converted_type: 'JSON', logical_type: { type: 'JSON' } },
  isNatural: () => true,
  convert: (field) =>
    jsonOf(field).replace(/\p{Surrogate}/gu, (half) => JSON.stringify(half).slice(1, -1)),
};

const SCALARS: Partial<Record<DataType['kind'], Scalar>> = {
  null: {
    element: { type: 'INT32', logical_type: { type: 'NULL' } },
    isNatural: () => false,
    convert: () => undefined,
  },
  boolean: {
    element: { type: 'BOOLEAN' },
    isNatural: ({ kind, type }) => kind === 'boolean' || type?.kind === 'boolean',
    convert: ({ text }) => (/^(?:true|false|0|1)$/i.test(text) ? /^[t1]/i.test(text) : undefined),
  },
  int8: smallInteger(8),
  int16: smallInteger(16),
  int32: smallInteger(32),
  int64: number({ type: 'INT64' }, ({ text }) => signed(64, integerOf(text))),
  uint64: number({ type: 'INT64', converted_type: 'UINT_64' }, ({ text }) => {
    const value = integerOf(text);
    return value !== undefined && BigInt.asUintN(64, value) === value ? value : undefined;
  }),
  float: number({ type: 'FLOAT' }, floatOf),
  double: number({ type: 'DOUBLE' }, doubleOf),
  date: {
    element: { type: 'INT32', converted_type: 'DATE', logical_type: { type: 'DATE' } },
    isNatural: isString,
    convert: ({ text, type }) =>
      parseDate(text) ?? (type?.kind === 'date' ? distantDays(text) : undefined),
  },
  time: time('MICROS'),
  time_ns: time('NANOS'),
  timestamp: timestamp(false, 'MICROS'),
  timestamp_ns: timestamp(false, 'NANOS'),
  timestamptz: timestamp(true, 'MICROS'),
  timestamptz_ns: timestamp(true, 'NANOS'),
  interval: {
    element: { type: 'FIXED_LEN_BYTE_ARRAY', type_length: 12, converted_type: 'INTERVAL' },
    isNatural: isPeriod,
    convert: intervalBytes,
  },
  uuid: {
    element: { type: 'FIXED_LEN_BYTE_ARRAY', type_length: 16, logical_type: { type: 'UUID' } },
    isNatural: isString,
    convert: ({ text }) =>
      UUID.test(text) ? Buffer.from(text.replaceAll('-', ''), 'hex') : undefined,
  },
  string: {
    element: { type: 'BYTE_ARRAY', converted_type: 'UTF8', logical_type: { type: 'STRING' } },
    isNatural: isString,
    convert: ({ text }) => (text.isWellFormed() ? text : undefined),
  },
};

export function scalarOf(type: DataType): Scalar {
  if (type.kind === 'decimal')
    return decimal(type.precision ?? DECIMAL_DIGITS_MAX, type.scale ?? 0);
  if (type.kind === 'duration') return duration(type);
  if (type.kind !== 'binary') return SCALARS[type.kind] ?? JSON_TEXT;
  return {
    element: { type: 'BYTE_ARRAY' },
    isNatural: (field) => (field.type ?? field.hint)?.kind === 'binary',
    convert: (field) =>
      bytesIn(field) ?? (hasForm(field, type) ? bytesIn({ ...field, type }) : undefined),
  };
}

function number(element: Scalar['element'], convert: Scalar['convert']): Scalar {
  return { element, isNatural: isNumber, convert };
}

/** Integers have only the older kind of annotation, because the library writes an invalid footer for the newer one. */
function smallInteger(bitWidth: number): Scalar {
  const converted_type = bitWidth === 8 ? 'INT_8' : 'INT_16';
  return number({ type: 'INT32', ...(bitWidth < 32 && { converted_type }) }, ({ text }) => {
    const value = signed(bitWidth, integerOf(text));
    return value === undefined ? undefined : Number(value);
  });
}

function decimal(precision: number, scale: number): Scalar {
  const type_length = precision <= DECIMAL_DIGITS_MAX ? 16 : 32;
  const stored =
    precision <= 18
      ? ({ type: 'INT64' } as const)
      : ({ type: 'FIXED_LEN_BYTE_ARRAY', type_length } as const);
  const logical_type = { type: 'DECIMAL', precision, scale } as const;
  return number(
    { ...stored, converted_type: 'DECIMAL', precision, scale, logical_type },
    ({ text }) => unscaled(text, scale, precision),
  );
}

function time(unit: 'MICROS' | 'NANOS'): Scalar {
  const step = unit === 'MICROS' ? 1000 : 1;
  return {
    element: { type: 'INT64', logical_type: { type: 'TIME', isAdjustedToUTC: false, unit } },
    isNatural: isString,
    convert: ({ text }) => {
      const nanos = parseTime(text);
      return nanos === null || nanos % step !== 0 ? undefined : BigInt(nanos / step);
    },
  };
}

/** Parquet stores no offset, so a plain string with another one than UTC stays a string. */
function timestamp(isAdjustedToUTC: boolean, unit: 'MICROS' | 'NANOS'): Scalar {
  const step = unit === 'MICROS' ? 1000n : 1n;
  return {
    element: {
      type: 'INT64',
      logical_type: { type: 'TIMESTAMP', isAdjustedToUTC, unit },
      // The format requires this for older readers, even of a local timestamp.
      ...(unit === 'MICROS' && { converted_type: 'TIMESTAMP_MICROS' }),
    },
    isNatural: ({ text, type }) => type?.kind.startsWith('timestamp') || LOCAL_OR_UTC.test(text),
    convert: ({ text, type }) => {
      const isTyped = type?.kind.startsWith('timestamp');
      if (isTyped && text.endsWith('infinity')) return infinity(text, 64n);
      const time = parseTimestamp(text) ?? (isTyped ? distantTime(text) : null);
      if (time === null || (time.offset !== null) !== isAdjustedToUTC) return undefined;
      return time.nanos % step === 0n ? signed(64, time.nanos / step) : undefined;
    },
  };
}

/** As DuckDB stores it: the largest integer, or its negative. */
function infinity(text: string, bits: bigint): bigint {
  return (text[0] === '-' ? -1n : 1n) * (2n ** (bits - 1n) - 1n);
}

function distantDays(text: string): number | undefined {
  if (text.endsWith('infinity')) return Number(infinity(text, 32n));
  const moved = inUsualEra(text);
  const days = parseDate(moved.text);
  return days !== null && Math.abs(days + moved.days) < 2 ** 31 ? days + moved.days : undefined;
}

function distantTime(text: string): Timestamp | null {
  const moved = inUsualEra(text);
  const time = parseTimestamp(moved.text.replace(/\+00$/, 'Z'));
  return time && { ...time, nanos: time.nanos + BigInt(moved.days) * NANOS_PER_DAY };
}

/** Parquet has no such type. Arrow stores a count, and names the unit in its own schema (`arrow-schema.ts`). */
function duration(type: DataType & { kind: 'duration' }): Scalar {
  const step = UNIT_NANOS[type.unit ?? 'us'];
  return {
    element: { type: 'INT64' },
    isNatural: isPeriod,
    convert: (field) => {
      const nanos = nanosOf(isPeriod(field) ? field : { ...field, type });
      return nanos !== undefined && nanos % step === 0n ? signed(64, nanos / step) : undefined;
    },
  };
}
