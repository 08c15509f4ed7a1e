/**
 * Avro's logical types as JSON strings, without loss: decimals with all their digits, and dates and times in
 * ISO 8601 (https://avro.apache.org/docs/current/specification/#logical-types).
 */
import { BadData } from './bad-data.ts';
import { parseTime } from './options.ts';

/** The attributes of a schema that has a logical type. */
export interface LogicalSchema {
  readonly logicalType: string;
  readonly type: unknown;
  readonly precision?: number;
  readonly scale?: number;
  readonly size?: number;
}

type Underlying = number | bigint | Buffer;

export interface LogicalType {
  format(value: Underlying): string;
  /** @throws BadData */
  parse(text: string): Underlying;
}

const DAY_MS = 86_400_000;
const DIGITS: Readonly<Record<string, number>> = { millis: 3, micros: 6, nanos: 9 };
const DECIMAL = /^(-?)(\d+)(?:\.(\d+))?(?:e([+-]?\d{1,4}))?$/i;

/** Null for any other logical type, which the specification says to ignore. */
export function logicalTypeOf(schema: LogicalSchema): LogicalType | null {
  const { logicalType, type } = schema;
  if (logicalType === 'decimal' && (type === 'bytes' || type === 'fixed')) return decimal(schema);
  if (logicalType === 'date' && type === 'int') return date;
  if (logicalType === 'time-millis' && type === 'int') return timeOfDay(3);
  if (logicalType === 'time-micros' && type === 'long') return timeOfDay(6);
  const [, local, unit] = /^(local-)?timestamp-(millis|micros|nanos)$/.exec(logicalType) ?? [];
  return unit !== undefined && type === 'long'
    ? timestamp(DIGITS[unit], local ? '' : '+00:00')
    : null;
}

const date: LogicalType = {
  format: (days) => new Date(Number(days) * DAY_MS).toISOString().replace(/T.*/, ''),
  parse(text) {
    const ms = parseTime(text);
    if (ms === null || ms % DAY_MS !== 0) throw new BadData('expected a date such as 2026-01-31');
    return ms / DAY_MS;
  },
};

/** A count of 10^-`digits` seconds since 1970. */
function timestamp(digits: number, zone: string): LogicalType {
  const perSecond = 10n ** BigInt(digits);
  return {
    format(value) {
      const fraction = (((value as bigint) % perSecond) + perSecond) % perSecond;
      const seconds = ((value as bigint) - fraction) / perSecond;
      const whole = new Date(Number(seconds) * 1000).toISOString().slice(0, -5);
      return `${whole}.${String(fraction).padStart(digits, '0')}${zone}`;
    },
    parse(text) {
      const ms = parseTime(text.replace(/\.\d+/, ''));
      if (ms === null) throw new BadData('expected a time such as 2026-01-31T12:00:00Z');
      const fraction = (/\.(\d+)/.exec(text)?.[1] ?? '').padEnd(digits, '0').slice(0, digits);
      return BigInt(ms / 1000) * perSecond + BigInt(fraction);
    },
  };
}

function timeOfDay(digits: number): LogicalType {
  const { format, parse } = timestamp(digits, '');
  return {
    format: (value) => format(BigInt(value as number | bigint)).replace(/.*T/, ''),
    parse(text) {
      if (!/^[\d:.]+$/.test(text)) throw new BadData('expected a time of day such as 12:00:00');
      const value = parse(`1970-01-01T${text}`);
      return digits === 3 ? Number(value) : value;
    },
  };
}

/** The bytes are the unscaled number in big-endian two's complement. */
function decimal({ precision = 0, scale = 0, size }: LogicalSchema): LogicalType {
  return {
    format(value) {
      const bytes = value as Buffer;
      const unscaled = BigInt.asIntN(8 * bytes.length, BigInt(`0x0${bytes.toString('hex')}`));
      const digits = String(unscaled < 0n ? -unscaled : unscaled).padStart(scale + 1, '0');
      const number = scale === 0 ? digits : `${digits.slice(0, -scale)}.${digits.slice(-scale)}`;
      return unscaled < 0n ? `-${number}` : number;
    },
    parse(text) {
      const [, sign, whole, fraction = '', exponent = '0'] = DECIMAL.exec(text) ?? [];
      if (whole === undefined) throw new BadData('expected a decimal number');
      const shift = scale + Number(exponent) - fraction.length;
      const [digits, factor] = [BigInt(whole + fraction), 10n ** BigInt(Math.abs(shift))];
      const magnitude = shift < 0 ? digits / factor : digits * factor;
      if ((shift < 0 && digits % factor !== 0n) || String(magnitude).length > precision) {
        throw new BadData(`${text} does not fit decimal(${precision},${scale})`);
      }
      const length = size ?? Math.floor(magnitude.toString(2).length / 8) + 1;
      const bits = BigInt.asUintN(8 * length, sign === '-' ? -magnitude : magnitude);
      return Buffer.from(bits.toString(16).padStart(2 * length, '0'), 'hex');
    },
  };
}
