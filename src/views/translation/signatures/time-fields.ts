/**
 * Translates PostgreSQL's `extract`, which returns a numeric, and `date_part`, which returns a float, into DuckDB's SQL.
 *
 * DuckDB's fields are integers, so a field with a fraction is computed from microseconds. For example,
 * `extract(second FROM t)` becomes `date_part('microsecond', t)`, as a decimal, times 0.000001.
 */
import { fixedForm, formOf, numeric } from '../decimals.ts';
import { refuse } from '../refusal.ts';
import { bind, DIGITS_MAX, fill, type Value } from '../values.ts';
import { type Call, constantText, each, type Rules } from './rule.ts';
import {
  MICROS_PER_SECOND,
  SECOND_PLACES,
  SECONDS_PER_DAY,
  SECONDS_PER_MONTH,
  SECONDS_PER_YEAR,
} from './time-units.ts';
import { inCommonEra, intervalParts, inZone, localTime, rising } from './times.ts';

const DATE_FIELDS = 'century day decade dow doy isodow isoyear month quarter week year'.split(' ');
const CLOCK_FIELDS = ['hour', 'minute', 'second', 'millisecond', 'microsecond'];
/** The supported fields of each type, apart from `epoch`, which all have. */
const FIELDS: Readonly<Record<string, readonly string[]>> = {
  date: DATE_FIELDS,
  timestamp: [...DATE_FIELDS, ...CLOCK_FIELDS],
  timestamptz: [...DATE_FIELDS, ...CLOCK_FIELDS],
  time: CLOCK_FIELDS,
  interval: ['year', 'month', 'day', ...CLOCK_FIELDS],
};
const TYPES_WITH_DATE = ['date', 'timestamp', 'timestamptz'];
/** The decimal places of the fields that have a fraction. */
const PLACES: Readonly<Record<string, number>> = { second: SECOND_PLACES, millisecond: 3 };

/** Moves the decimal point of an integer to the left: 1500 with 3 places is 1.500. */
function decimal(integer: string, places: number): Value {
  const whole = `${integer}::DECIMAL(${DIGITS_MAX},0)`;
  if (places === 0) return numeric(whole, fixedForm(0));
  const factor = `0.${'0'.repeat(places - 1)}1`;
  return numeric(`(${whole} * ${factor})`, fixedForm(places));
}

/** The seconds in the months and days of an interval, as a sum without parentheses. */
function calendarSeconds(months: string, days: string): string {
  const ofYears = `${months} // 12 * ${SECONDS_PER_YEAR}`;
  const ofMonths = `${months} % 12 * ${SECONDS_PER_MONTH}`;
  return `${ofYears} + ${ofMonths} + ${days} * ${SECONDS_PER_DAY}`;
}

function intervalMicros(interval: string): string {
  const [months, days, micros] = intervalParts(interval);
  return `((${calendarSeconds(months, days)})::HUGEINT * ${MICROS_PER_SECOND} + ${micros})`;
}

/** The seconds since 1970, since midnight for a time of day, or in an interval. */
function epoch({ sql, type }: Value): Value {
  switch (type.name) {
    case 'date':
      return decimal(`((${inCommonEra(sql)} - DATE '1970-01-01') * ${SECONDS_PER_DAY})`, 0);
    case 'time':
      return decimal(`epoch_us(${sql})`, SECOND_PLACES);
    case 'interval':
      return decimal(bind([sql], intervalMicros), SECOND_PLACES);
    default: {
      const inUtc = type.name === 'timestamp' ? sql : inZone(sql, 'UTC');
      return decimal(`epoch_us(${inCommonEra(inUtc)})`, SECOND_PLACES);
    }
  }
}

function extract({ args: [fieldName, time], translation }: Call): Value {
  const written = constantText(fieldName, 'the field of extract()');
  const field = written.toLowerCase().replace(/s$/, ''); // `hours` means `hour`
  if (time.isClock && field !== 'year')
    refuse(`the ${field} of the current time, which does not only rise`);
  if (field === 'epoch') return epoch(time);
  if (!FIELDS[time.type.name].includes(field))
    refuse(`the field ${field} of the type ${time.type.name}`);
  const local = localTime(time, translation);
  const needsRangeCheck = !time.isClock && TYPES_WITH_DATE.includes(time.type.name);
  const checked = needsRangeCheck ? inCommonEra(local) : local;
  const hasFraction = Object.hasOwn(PLACES, field);
  if (hasFraction) return decimal(`date_part('microsecond', ${checked})`, PLACES[field]);
  return decimal(`date_part('${field}', ${checked})`, 0);
}

/** PostgreSQL adds up the parts of a field as floats. The same order is used here, since the last bit depends on it. */
function datePart(call: Call): string {
  const [fieldName, time] = call.args;
  const field = extract(call);
  if (formOf(field).scale === 0) return `${field.sql}::DOUBLE`;
  const isEpoch = String(fieldName.constant).toLowerCase() === 'epoch';
  if (!isEpoch) return secondsAsFloat(field);
  if (time.type.name === 'interval') return bind([time.sql], intervalAsFloat);
  return `((${field.sql} * ${MICROS_PER_SECOND})::BIGINT::DOUBLE / ${MICROS_PER_SECOND})`;
}

/** The field `second` or `millisecond`: the whole seconds plus their fraction, both in the field's unit. */
function secondsAsFloat(field: Value): string {
  const microsPerUnit = 10 ** formOf(field).scale;
  const unitsPerSecond = MICROS_PER_SECOND / microsPerUnit;
  const micros = `(${field.sql} * ${microsPerUnit})::BIGINT`;
  const whole = `$1 // ${MICROS_PER_SECOND} * ${unitsPerSecond}`;
  const fraction = `($1 % ${MICROS_PER_SECOND})::DOUBLE / ${microsPerUnit}`;
  return fill(`${whole} + ${fraction}`, [micros]);
}

/** The length of an interval in seconds. */
function intervalAsFloat(interval: string): string {
  const [months, days, micros] = intervalParts(interval);
  return `(${micros}::DOUBLE / ${MICROS_PER_SECOND} + ${calendarSeconds(months, days)})`;
}

export const TIME_FIELDS: Rules = {
  ...each(
    Object.keys(FIELDS).map((type) => `extract(text,${type})`),
    rising(extract),
  ),
  ...each(
    Object.keys(FIELDS).map((type) => `date_part(text,${type})`),
    rising(datePart),
  ),
};
