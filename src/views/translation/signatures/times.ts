/**
 * Translates PostgreSQL's operators, casts and basic functions of dates, times and intervals into
 * DuckDB's SQL. Each signature has a *rule*: a template in which `$1` and `$2` are the operands, or
 * a function that builds the SQL.
 *
 * `fill` puts operands into a template. `bind` gives them names, so that SQL computes each only once.
 *
 * An *instant* is a `timestamptz`. Each conversion to local time names its zone, so nothing depends
 * on the job's own.
 *
 * A *clock* value is derived from `now()`. It must *rise*, that is, never decrease as time passes,
 * and be written in a form that `sql/compile/clock_calls.py` recognizes as rising.
 */
import { intervalText } from '../constants.ts';
import type { Interval } from '../datums.ts';
import { refuse } from '../refusal.ts';
import { checkedZone, type Translation } from '../scope.ts';
import { bind, failIf, fill, literal, type Value } from '../values.ts';
import {
  type Call,
  CLOCK_AS_VALUE,
  constantText,
  each,
  filled,
  type Rule,
  type Rules,
  resultOf,
} from './rule.ts';

const DAY_UNITS = ['day', 'week', 'month', 'quarter', 'year'];
const SUBDAY_UNITS = ['second', 'minute', 'hour'];
/** An instant in winter and one in summer. */
const SEASONS = [Date.UTC(2026, 0, 1), Date.UTC(2026, 6, 1)];
/** About 1,000 years in each unit. Even all three cannot lead from the year 1 to before 4714 BC. */
const MILLENNIUM = { months: 12_000, days: 365_000, micros: 365_000 * 86_400e6 };
const MONTHS_FROM_NOW =
  "months added to the current time, which goes backwards at the end of a month; start from current_date, or write '30 days'";

/** From an instant to local time, or the other way. */
export function inZone(sql: string, zone: string): string {
  return `timezone(${literal(zone)}, ${sql})`;
}

export function asInstant(value: Value, translation: Translation): Value {
  if (value.type.name === 'timestamptz') return value;
  const local = value.type.name === 'date' ? `${value.sql}::TIMESTAMP` : value.sql;
  return { ...value, sql: inZone(local, translation.timeZone()), type: { name: 'timestamptz' } };
}

export function localTime({ sql, type }: Value, translation: Translation): string {
  return type.name === 'timestamptz' ? inZone(sql, translation.timeZone()) : sql;
}

/**
 * Fails for a date outside the years 1 to 9999. The two systems number and print other years
 * differently, and disagree on the fields of infinity.
 */
export function inCommonEra(sql: string): string {
  const isOutside = "$1 < DATE '0001-01-01' OR $1 >= DATE '10000-01-01'";
  return fill(failIf(isOutside, 'a date is infinite, or outside the years 1 to 9999', '$1'), [sql]);
}

/** Fails for a result outside PostgreSQL's range of dates, since DuckDB's is wider. */
function inRange(sql: string, { args, type }: Call): string {
  if (args.some((value) => value.isClock)) return sql;
  const end = type.name === 'date' ? " OR $1 > DATE '5874897-12-31'" : '';
  const isOutside = `isfinite($1) AND ($1 < DATE '4714-11-24 (BC)'${end})`;
  return fill(failIf(isOutside, `${type.name} out of range`, '$1'), [sql]);
}

/** The months, days and microseconds of an interval, as BIGINTs. */
export function intervalParts(sql: string): [string, string, string] {
  const part = (name: string): string => `date_part('${name}', ${sql})`;
  const micros = `((${part('hour')} * 60 + ${part('minute')}) * 60000000 + ${part('microseconds')})`;
  return [`(${part('year')} * 12 + ${part('month')})`, part('day'), micros];
}

/**
 * Lets a rule take a clock value, if its other arguments are constants. The result is one too.
 * @param givesMidnight whether that result is always the start of a day
 */
export function rising(rule: Rule, givesMidnight?: (call: Call) => boolean): Rule {
  return (call) => {
    const result = resultOf(rule, call);
    const clock = call.args.find((value) => value.isClock);
    if (clock === undefined) return result;
    const isConstant = ({ constant }: Value) => constant !== undefined && constant !== null;
    if (!call.args.every((value) => value === clock || isConstant(value))) refuse(CLOCK_AS_VALUE);
    return { ...result, isClock: true, isMidnight: givesMidnight?.(call) ?? false };
  };
}

function isMidnight(value: Value): boolean {
  return value.type.name === 'date' || value.isMidnight === true;
}

/**
 * `time + length` or `time - length`. PostgreSQL adds months and days in local time, and converts
 * back after each.
 */
function shift(operator: string, call: Call): string {
  const [time, length] = call.args;
  const known = length.constant as Interval | null | undefined;
  if (time.isClock && known?.months && !isMidnight(time)) refuse(MONTHS_FROM_NOW);
  if (time.type.name !== 'timestamptz')
    return inRange(`(${time.sql} ${operator} ${length.sql})`, call);
  return known ? shiftByConstant(operator, known, call) : shiftByVariable(operator, call);
}

function shiftLocally(instant: string, operator: string, interval: string, zone: string): string {
  return inZone(`(${inZone(instant, zone)} ${operator} ${interval})`, zone);
}

/** Whether some part of the interval moves a time back by more than 1,000 years. */
function goesFarBack(operator: string, interval: Interval): boolean {
  const sign = operator === '-' ? 1 : -1;
  const units = ['months', 'days', 'micros'] as const;
  return units.some((unit) => sign * Number(interval[unit]) > MILLENNIUM[unit]);
}

/**
 * Shifts an instant by only those parts of the interval that are not zero. PostgreSQL checks the
 * range after each part. That costs time for every row, so ordinary intervals are not checked.
 */
function shiftByConstant(operator: string, interval: Interval, call: Call): string {
  const { months, days, micros } = interval;
  const { translation } = call;
  const [time] = call.args;
  const needsCheck = !time.isClock && goesFarBack(operator, interval);
  const checked = (instant: string): string =>
    needsCheck ? inZone(inRange(inZone(instant, 'UTC'), call), 'UTC') : instant;
  const only = (part: Partial<Interval>): string =>
    `'${intervalText({ months: 0, days: 0, micros: 0n, ...part })}'::INTERVAL`;
  let { sql } = time;
  if (months !== 0)
    sql = checked(shiftLocally(sql, operator, only({ months }), translation.timeZone()));
  if (days !== 0)
    sql = checked(shiftLocally(sql, operator, only({ days }), translation.timeZone()));
  return micros === 0n ? sql : checked(`(${sql} ${operator} ${only({ micros })})`);
}

function shiftByVariable(operator: string, call: Call): string {
  const [time, length] = call.args;
  const zone = call.translation.timeZone();
  const localStep = (unit: string): string => {
    const shifted = shiftLocally('$1', operator, `to_${unit}($2::INTEGER)`, zone);
    return `CASE WHEN $2 = 0 THEN $1 ELSE ${shifted} END`;
  };
  return bind([time.sql, length.sql], (start, interval) => {
    const [months, days, micros] = intervalParts(interval);
    const afterMonths = fill(localStep('months'), [start, months]);
    const afterDays = fill(localStep('days'), [afterMonths, days]);
    const inUtc = `(${inZone(afterDays, 'UTC')} ${operator} to_microseconds(${micros}))`;
    return inZone(inRange(inUtc, call), 'UTC');
  });
}

function unitOf(value: Value): string {
  const unit = constantText(value, 'the unit of date_trunc()').toLowerCase().replace(/s$/, '');
  return [...DAY_UNITS, ...SUBDAY_UNITS].includes(unit)
    ? unit
    : refuse(`the unit ${unit} of date_trunc()`);
}

/** Whether the zone's offset from UTC is a whole number of hours, in winter and in summer. */
function hasWholeHours(timeZone: string): boolean {
  const minutes = new Intl.DateTimeFormat('en', { timeZone, minute: 'numeric' });
  return SEASONS.every((instant) => Number(minutes.format(instant)) === 0);
}

function truncate({ args: [unitName, time, zoneName], translation }: Call): string {
  const unit = unitOf(unitName);
  const truncated = (sql: string): string => `date_trunc('${unit}', ${sql})`;
  if (time.type.name === 'timestamp') return truncated(time.sql);
  const zone = zoneName
    ? checkedZone(constantText(zoneName, 'a time zone'))
    : translation.timeZone();
  const truncatedIn = (name: string): string => inZone(truncated(inZone(time.sql, name)), name);
  // For a day or more, PostgreSQL also converts back from local time. In UTC, which repeats no hour,
  // that is right for every unit.
  if (DAY_UNITS.includes(unit) || zone.endsWith('UTC')) return truncatedIn(zone);
  if (time.isClock) {
    // The subtraction below would not be recognized as rising. Truncating in UTC is, and gives the
    // same instant unless the zone's hours begin at other times than UTC's, as in India.
    if (unit === 'hour' && !hasWholeHours(zone))
      refuse(`date_trunc('${unit}') of the current time in the zone ${zone}`);
    return truncatedIn('UTC');
  }
  // Within a day PostgreSQL keeps the offset, which tells the two passes through a repeated hour
  // apart. So subtract the excess instead of converting back from local time.
  const local = inZone('$1', zone);
  const excess = `${local} - ${truncated(local)}`;
  return fill(`CASE WHEN isinf($1) THEN $1 ELSE $1 - (${excess}) END`, [time.sql]);
}

function atTimeZone({ args: [zone, time] }: Call): string {
  return inZone(time.sql, checkedZone(constantText(zone, 'a time zone')));
}

/** The difference of two times, which fails if either is infinite. */
function between(template: string): string {
  const isInfinite = '(isinf($1) AND $2 IS NOT NULL) OR (isinf($2) AND $1 IS NOT NULL)';
  return failIf(isInfinite, 'cannot subtract infinite dates', template);
}

const keepsMidnight = ({ args }: Call): boolean =>
  args.some((value) => value.isClock && isMidnight(value));
/**
 * Whether `date_trunc` gives midnight in the database's zone. A third argument names another zone.
 */
const startsDay = ({ args }: Call): boolean =>
  args.length === 2 && DAY_UNITS.includes(unitOf(args[0]));
const toInstant = rising(
  ({ args, translation }) => asInstant(args[0], translation).sql,
  keepsMidnight,
);
const TIME_TYPES = ['date', 'timestamp', 'timestamptz'];

export const TIMES: Rules = {
  ...each(['now()', 'transaction_timestamp()', 'statement_timestamp()'], ({ type }) => ({
    sql: 'now()',
    type,
    isClock: true,
  })),
  'timestamp(date)': rising('$1::TIMESTAMP', keepsMidnight),
  'date(timestamp)': rising('$1::DATE'),
  'time(timestamp)': 'CASE WHEN isfinite($1) THEN $1::TIME END',
  'timestamptz(date)': toInstant,
  'timestamptz(timestamp)': toInstant,
  'timestamp(timestamptz)': rising(
    ({ args, translation }) => localTime(args[0], translation),
    keepsMidnight,
  ),
  'date(timestamptz)': rising(
    ({ args, translation }) => `${localTime(args[0], translation)}::DATE`,
  ),
  'time(timestamptz)': ({ args, translation }) =>
    fill('CASE WHEN isfinite($1) THEN $1::TIME END', [localTime(args[0], translation)]),
  ...each(['timezone(text,timestamp)', 'timezone(text,timestamptz)'], rising(atTimeZone)),
  ...each(
    [
      'date_trunc(text,timestamp)',
      'date_trunc(text,timestamptz)',
      'date_trunc(text,timestamptz,text)',
    ],
    rising(truncate, startsDay),
  ),

  ...each(
    ['+(date,int4)', '+(int4,date)'],
    rising((call) => inRange(filled('$1 + $2', call), call)),
  ),
  '-(date,int4)': rising((call) => inRange(filled('$1 - $2', call), call)),
  '+(date,time)': '$1 + $2',
  ...each(
    TIME_TYPES.map((type) => `+(${type},interval)`),
    rising((call) => shift('+', call)),
  ),
  ...each(
    TIME_TYPES.map((type) => `-(${type},interval)`),
    rising((call) => shift('-', call)),
  ),
  ...each(
    TIME_TYPES.map((type) => `+(interval,${type})`),
    rising((call) => shift('+', { ...call, args: call.args.toReversed() })),
  ),
  '-(date,date)': between('($1 - $2)::INTEGER'),
  '-(timestamp,timestamp)': between('$1 - $2'),
  '-(timestamptz,timestamptz)': between(`${inZone('$1', 'UTC')} - ${inZone('$2', 'UTC')}`),
  '-(time,time)': 'to_microseconds(epoch_us($1) - epoch_us($2))',
  'age(timestamp,timestamp)': between('age($1, $2)'),
  'age(timestamptz,timestamptz)': ({ args, translation }) =>
    fill(
      between('age($1, $2)'),
      args.map((value) => localTime(value, translation)),
    ),
  'make_date(int4,int4,int4)': failIf(
    '$1 NOT BETWEEN 1 AND 9999 AND $2 + $3 IS NOT NULL',
    'a year is outside 1 to 9999',
    'make_date($1, $2, $3)',
  ),
  'isfinite(date)': 'isfinite($1)',
  'isfinite(timestamp)': 'isfinite($1)',
  'isfinite(timestamptz)': 'isfinite($1)',

  '+(interval,interval)': '$1 + $2',
  '-(interval,interval)': '$1 - $2',
  '-(interval)': '- $1',
  '*(interval,float8)': ({ args }) => scaleInterval(args[0].sql, '*', args[1].sql),
  '*(float8,interval)': ({ args }) => scaleInterval(args[1].sql, '*', args[0].sql),
  '/(interval,float8)': ({ args }) => scaleInterval(args[0].sql, '/', args[1].sql),
};

/**
 * `interval_mul` and `interval_div` in PostgreSQL's `timestamp.c`: the fraction of each unit spills
 * into the next. For example, '1 month' * 0.25 is 7.5 days, which is '7 days 12 hours'.
 */
export function scaleInterval(interval: string, operator: string, factor: string): string {
  return bind([interval, factor], (length, by) => {
    const nonZero = failIf(`${by} = 0 AND ${length} IS NOT NULL`, 'division by zero', by);
    const checked = operator === '/' ? `(${nonZero})` : by;
    const scaled = intervalParts(length).map((part) => `(${part}::DOUBLE ${operator} ${checked})`);
    return bind(scaled, spillMonths);
  });
}

/** Turns the fraction of the months into days, at 30 days a month, and builds the interval. */
function spillMonths(months: string, days: string, micros: string): string {
  const spilledDays = toSixPlaces(`(${months} - trunc(${months})) * 30`);
  return bind([months, days, micros, spilledDays], spillDays);
}

/** Turns the fractions of both numbers of days into seconds, and builds the interval. */
function spillDays(months: string, days: string, micros: string, spilledDays: string): string {
  const dayFractions = `${days} - trunc(${days}) + ${spilledDays} - trunc(${spilledDays})`;
  const spilledSeconds = toSixPlaces(`(${dayFractions}) * 86400`);
  return fill(sumOfPartsTemplate(), [months, days, micros, spilledDays, spilledSeconds]);
}

/** Adds up the whole months, the whole days and the remaining time. */
function sumOfPartsTemplate(): string {
  const [months, days, micros, spilledDays, spilledSeconds] = ['$1', '$2', '$3', '$4', '$5'];
  // The two fractions of a day may add up to another whole day.
  const extraDay = `trunc(${spilledSeconds} / 86400)`;
  return [
    `to_months(trunc(${months})::INTEGER)`,
    `to_days((trunc(${days}) + trunc(${spilledDays}) + ${extraDay})::INTEGER)`,
    `to_microseconds((${micros} + (${spilledSeconds} - ${extraDay} * 86400) * 1000000)::BIGINT)`,
  ].join(' + ');
}

function toSixPlaces(float: string): string {
  return `((${float}) * 1000000)::BIGINT::DOUBLE / 1000000`;
}
