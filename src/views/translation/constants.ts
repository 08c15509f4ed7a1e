/**
 * Writes the constants of a PostgreSQL view in DuckDB's SQL. It takes the values that `datums.ts`
 * has decoded, in which dates count days and timestamps count microseconds from the year 2000. So
 * the date 31 becomes `'2000-02-01'::DATE`.
 */

import type { PgType } from '../definition/pg-type.ts';
import { type Datum, type Interval, type Jsonb, jsonbText } from './datums.ts';
import { fixedForm, SCALE_MAX, TEXT_FORM, TEXT_PLACES } from './decimals.ts';
import { listOf } from './ordering.ts';
import { refuse } from './refusal.ts';
import { DIGITS_MAX, duckType, isNumeric, literal, type Value } from './values.ts';

const MICROS_PER_DAY = 86_400_000_000n;
const EPOCH_MS = Date.UTC(2000, 0, 1);
/** PostgreSQL stores infinity as the largest or smallest integer. */
const INFINITIES: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  date: { '2147483647': 'infinity', '-2147483648': '-infinity' },
  timestamp: { '9223372036854775807': 'infinity', '-9223372036854775808': '-infinity' },
};

export function nullOf(type: PgType): Value {
  const form = isNumeric(type) ? fixedForm(0) : undefined;
  return { sql: `NULL::${duckType(type, form)}`, type, form, constant: null };
}

export function constantOf(datum: Datum, type: PgType): Value {
  if (datum === null) return nullOf(type);
  const { element } = type;
  if (element !== undefined) {
    const items = (datum as Datum[]).map((item) => constantOf(item, element));
    return { ...listOf(items, type), constant: datum };
  }
  if (type.name === 'numeric') return numericConstant(String(datum));
  const text = literal(spelled(datum, type));
  const held = duckType(type);
  const isPlainInteger = type.name === 'int4' && /^\d+$/.test(String(datum));
  // The cast also keeps a number from meaning a position in GROUP BY or ORDER BY.
  const sql = `${isPlainInteger ? datum : text}::${held}`;
  const width = type.name === 'bpchar' ? [...String(datum)].length : undefined;
  return { sql, type, constant: datum, width };
}

/** A DECIMAL if the number fits into one, and otherwise text, as `decimals.ts` describes. */
function numericConstant(text: string): Value {
  const type = { name: 'numeric' };
  const [whole, fraction = ''] = text.split('.');
  const fits = fraction.length <= SCALE_MAX && whole.length + fraction.length < DIGITS_MAX;
  const hasDigits = /\d/.test(text); // NaN and Infinity have none
  if (fits && hasDigits) {
    const form = fixedForm(fraction.length);
    return { sql: `'${text}'::${duckType(type, form)}`, type, form, constant: text };
  }
  const places = fraction.replace(/0+$/, '').padEnd(TEXT_PLACES, '0');
  const spelling = hasDigits ? `${whole}.${places}` : text;
  return { sql: `'${spelling}'::VARCHAR`, type, form: TEXT_FORM, constant: text };
}

export function intervalText({ months, days, micros }: Interval): string {
  const parts = [`${months} months`, `${days} days`, `${micros} microseconds`];
  return parts.filter((part) => !part.startsWith('0 ')).join(' ') || '0 days';
}

/** The text that DuckDB casts to this value. */
export function spelled(datum: Datum, { name }: PgType): string {
  if (name === 'jsonb') return jsonbText(datum as Jsonb);
  if (name === 'interval') {
    const interval = datum as Interval;
    if (Math.abs(interval.months) >= 2 ** 31 - 1) refuse('an infinite interval');
    return intervalText(interval);
  }
  const text = String(datum);
  if (name === 'bpchar') return text.replace(/ +$/, '');
  if (name === 'bytea') return text.replace(/../g, '\\x$&'); // `\x` before each pair of hex digits
  if (name === 'time') return clockText(BigInt(text));
  if (name === 'date') return INFINITIES.date[text] ?? dateText(Number(text));
  if (!name.startsWith('timestamp')) return text;
  return INFINITIES.timestamp[text] ?? timestampText(BigInt(text), name === 'timestamptz');
}

function dateText(days: number): string {
  const date = new Date(EPOCH_MS + days * 86_400_000);
  const year = date.getUTCFullYear();
  if (!(year >= 1 && year <= 9999)) refuse('a constant date outside the years 1 to 9999');
  return date.toISOString().slice(0, 10);
}

function clockText(micros: bigint): string {
  const seconds = micros / 1_000_000n;
  const parts = [seconds / 3600n, (seconds / 60n) % 60n, seconds % 60n];
  const fraction = String(micros % 1_000_000n).padStart(6, '0');
  return `${parts.map((part) => String(part).padStart(2, '0')).join(':')}.${fraction}`;
}

function timestampText(micros: bigint, hasZone: boolean): string {
  // Before the year 2000, the first remainder is negative.
  const ofDay = ((micros % MICROS_PER_DAY) + MICROS_PER_DAY) % MICROS_PER_DAY;
  const days = Number((micros - ofDay) / MICROS_PER_DAY);
  return `${dateText(days)} ${clockText(ofDay)}${hasZone ? '+00' : ''}`;
}
