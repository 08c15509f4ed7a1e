/** The exact value of a field. Each function returns undefined for a field that has no such value; none rounds. */
import { bytesOfText } from '../../kernels/index.ts';
import { NOT_FINITE, PERIOD } from './forms.ts';
import { type Field, RowRejected } from './row.ts';

/** A number as `digits * 10 ** -scale`, without leading or trailing zeros. */
export interface ExactNumber {
  readonly sign: '' | '-';
  readonly digits: string;
  readonly scale: number;
}

/** A calendar interval. Its parts may have different signs. */
export interface Interval {
  readonly months: bigint;
  readonly days: bigint;
  readonly nanos: bigint;
}

const NUMBER = /^(?:\+|(-))?(\d+)(?:\.(\d+))?(?:[eE]([+-]?\d{1,4}))?$/;
const SHORT_INTEGER = /^-?\d{1,15}$/;
/** Every decimal number of at most 15 digits survives the trip through a double. */
const SHORT_NUMBER = /^-?[\d.]{1,15}$/;
const UNIT_DIGITS = { s: 9, ms: 6, us: 3, ns: 0 } as const;
const DURATION_DIGITS_MAX = 40;
const NANOS_PER_MINUTE = 60_000_000_000n;

/** The value of a JSON number, or of a string that spells one; null for any other text. */
export function exactNumber(text: string): ExactNumber | null {
  const match = NUMBER.exec(text);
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

/** The number times `10 ** scale`, if that is an integer of at most `precision` digits. */
export function unscaled(text: string, scale: number, precision: number): bigint | undefined {
  const number = exactNumber(text);
  if (number === null || number.scale > scale) return undefined;
  if (number.digits === '') return 0n;
  const zeros = scale - number.scale;
  if (number.digits.length + zeros > precision) return undefined;
  return BigInt(number.sign + number.digits + '0'.repeat(zeros));
}

export function integerOf(text: string): bigint | undefined {
  return SHORT_INTEGER.test(text) ? BigInt(text) : unscaled(text, 0, 20);
}

export function signed(bits: number, value: bigint | undefined): bigint | undefined {
  return value !== undefined && BigInt.asIntN(bits, value) === value ? value : undefined;
}

/** A double holds an integer that it equals, and any other number that it prints as. */
export function doubleOf({ kind, text }: Field): number | undefined {
  if (kind === 'number' && SHORT_NUMBER.test(text)) return Number(text);
  if (NOT_FINITE.test(text)) return Number(text);
  const value = Number(text);
  if (!Number.isFinite(value)) return undefined;
  if (/^-?\d+$/.test(text)) return BigInt(value) === BigInt(text) ? value : undefined;
  return isPrintedAs(text, String(value)) ? value : undefined;
}

/** A 32-bit float holds a double that it equals, and a number that it prints as with that many digits. */
export function floatOf(field: Field): number | undefined {
  const value = doubleOf(field);
  if (value === undefined || Number.isNaN(value) || Math.fround(value) === value) return value;
  const digits = exactNumber(field.text)?.digits.length ?? 0;
  const isShort = digits > 0 && digits <= 9;
  const float = Math.fround(value);
  return isShort && isPrintedAs(field.text, float.toPrecision(digits)) ? float : undefined;
}

function isPrintedAs(text: string, printed: string): boolean {
  if (text === printed) return true;
  const [a, b] = [exactNumber(text), exactNumber(printed)];
  return a !== null && a.digits === b?.digits && a.scale === b.scale;
}

/** For a column that stores bytes, which confirms a field's hint. */
export function bytesIn({ text, type, hint }: Field): Uint8Array | undefined {
  const binary = type ?? hint;
  if (binary?.kind !== 'binary') return undefined;
  if (binary.encoding === 'utf8') return bytesOfText(text);
  return binary.encoding === 'hex'
    ? Buffer.from(text.slice(2), 'hex')
    : Buffer.from(text, 'base64');
}

/** For a column that stores durations, which confirms a field's hint. A number without a type counts seconds. */
export function intervalOf({ kind, text, type, hint }: Field): Interval | undefined {
  const known = type ?? hint;
  if (kind === 'nested') {
    if (known?.kind !== 'interval') return undefined;
    const { months, days, milliseconds } = JSON.parse(text);
    return { months: BigInt(months), days: BigInt(days), nanos: BigInt(milliseconds) * 1_000_000n };
  }
  const period = PERIOD.exec(text);
  if (period === null) {
    const unit = known?.kind === 'duration' ? (known.unit ?? 's') : 's';
    const nanos = unscaled(text, UNIT_DIGITS[unit], DURATION_DIGITS_MAX);
    return nanos === undefined ? undefined : { months: 0n, days: 0n, nanos };
  }
  const sign = period[1] === undefined ? 1n : -1n;
  const [years, months, days, hours, minutes] = period
    .slice(2, 7)
    .map((n) => sign * BigInt(n ?? 0));
  const seconds = unscaled(period[7] ?? '0', 9, DURATION_DIGITS_MAX);
  if (seconds === undefined) return undefined;
  const nanos = (hours * 60n + minutes) * NANOS_PER_MINUTE + sign * seconds;
  return { months: years * 12n + months, days, nanos };
}

/** The length of an interval without months. A day has 24 hours. */
export function nanosOf(field: Field): bigint | undefined {
  const interval = intervalOf(field);
  if (interval?.months !== 0n) return undefined;
  return interval.days * 1440n * NANOS_PER_MINUTE + interval.nanos;
}

/** How CSV writes a missing value. It is null in any column that cannot hold empty text. */
export function isEmptyCell({ kind, text }: Field): boolean {
  return kind === 'string' && text === '';
}

/** The text of a field for a column that stores Unicode. @throws RowRejected */
export function unicodeOf({ text }: Field, name: string): string {
  if (text.isWellFormed()) return text;
  throw new RowRejected(
    `the field '${name}' is not valid UTF-8, or has a lone surrogate; write it as bytes to a binary column`,
  );
}

/** As Parquet and Avro store an interval: months, days and milliseconds, each an unsigned 32-bit integer. */
export function intervalBytes(field: Field): Buffer | undefined {
  const interval = intervalOf(field);
  if (interval === undefined || interval.nanos % 1_000_000n !== 0n) return undefined;
  const millis = interval.nanos / 1_000_000n;
  const days = field.kind === 'number' ? millis / 86_400_000n : 0n;
  const parts = [interval.months, interval.days + days, millis - days * 86_400_000n];
  if (parts.some((part) => BigInt.asUintN(32, part) !== part)) return undefined;
  const bytes = Buffer.alloc(12);
  for (const [i, part] of parts.entries()) bytes.writeUInt32LE(Number(part), 4 * i);
  return bytes;
}
