/**
 * Dates, times and intervals. Each step through local time names its zone, so nothing depends on the job's.
 * A function of the current time stays in the forms that `sql/compile/clock_calls.py` knows to rise.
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
const CLOCK_UNITS = ['second', 'minute', 'hour'];
const SEASONS = [Date.UTC(2026, 0, 1), Date.UTC(2026, 6, 1)];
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

/** The systems number and print other years differently, and take infinity apart differently. */
export function inCommonEra(sql: string): string {
  const isOutside = "$1 < DATE '0001-01-01' OR $1 >= DATE '10000-01-01'";
  return fill(failIf(isOutside, 'a date is infinite, or outside the years 1 to 9999', '$1'), [sql]);
}

/** DuckDB has earlier and later dates than PostgreSQL. */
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

/** A rule that may get the current time, if its other arguments are constants. */
export function rising(rule: Rule, isMidnight?: (call: Call) => boolean): Rule {
  return (call) => {
    const result = resultOf(rule, call);
    const clock = call.args.find((value) => value.isClock);
    if (clock === undefined) return result;
    if (call.args.some((value) => value !== clock && (value.constant ?? null) === null))
      refuse(CLOCK_AS_VALUE);
    return { ...result, isClock: true, isMidnight: isMidnight?.(call) ?? false };
  };
}

function isMidnight(value: Value): boolean {
  return value.type.name === 'date' || value.isMidnight === true;
}

/** `time + length` or `time - length`. PostgreSQL adds months and days in local time, and converts back after each. */
function shift(operator: string, call: Call): string {
  const [time, length] = call.args;
  const known = length.constant as Interval | null | undefined;
  if (time.isClock && known?.months && !isMidnight(time)) refuse(MONTHS_FROM_NOW);
  if (time.type.name !== 'timestamptz')
    return inRange(`(${time.sql} ${operator} ${length.sql})`, call);
  const step = (sql: string, by: string, zone: string): string =>
    inZone(`(${inZone(sql, zone)} ${operator} ${by})`, zone);
  if (known) {
    const only = (part: Partial<Interval>): string =>
      `'${intervalText({ months: 0, days: 0, micros: 0n, ...part })}'::INTERVAL`;
    let { sql } = time;
    if (known.months !== 0)
      sql = step(sql, only({ months: known.months }), call.translation.timeZone());
    if (known.days !== 0) sql = step(sql, only({ days: known.days }), call.translation.timeZone());
    return known.micros === 0n ? sql : `(${sql} ${operator} ${only({ micros: known.micros })})`;
  }
  const zone = call.translation.timeZone();
  const localStep = (unit: string): string =>
    `CASE WHEN $2 = 0 THEN $1 ELSE ${step('$1', `to_${unit}($2::INTEGER)`, zone)} END`;
  return bind([time.sql, length.sql], (start, interval) => {
    const [months, days, micros] = intervalParts(interval);
    const moved = fill(localStep('days'), [fill(localStep('months'), [start, months]), days]);
    return inZone(
      inRange(`(${inZone(moved, 'UTC')} ${operator} to_microseconds(${micros}))`, call),
      'UTC',
    );
  });
}

function unitOf(value: Value): string {
  const unit = constantText(value, 'the unit of date_trunc()').toLowerCase().replace(/s$/, '');
  return [...DAY_UNITS, ...CLOCK_UNITS].includes(unit)
    ? unit
    : refuse(`the unit ${unit} of date_trunc()`);
}

/** Whether the zone's hours now begin with those of UTC, in winter and in summer. */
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
  if (DAY_UNITS.includes(unit) || /UTC$/.test(zone))
    return inZone(truncated(inZone(time.sql, zone)), zone);
  if (time.isClock && (unit !== 'hour' || hasWholeHours(zone)))
    return inZone(truncated(inZone(time.sql, 'UTC')), 'UTC');
  // Within a day PostgreSQL keeps the offset, which tells the two passes through a repeated hour apart.
  if (time.isClock) refuse(`date_trunc('${unit}') of the current time in the zone ${zone}`);
  const local = inZone('$1', zone);
  return fill(`CASE WHEN isinf($1) THEN $1 ELSE $1 - (${local} - ${truncated(local)}) END`, [
    time.sql,
  ]);
}

function atTimeZone({ args: [zone, time] }: Call): string {
  return inZone(time.sql, checkedZone(constantText(zone, 'a time zone')));
}

function between(template: string): string {
  const isInfinite = '(isinf($1) AND $2 IS NOT NULL) OR (isinf($2) AND $1 IS NOT NULL)';
  return failIf(isInfinite, 'cannot subtract infinite dates', template);
}

const keepsMidnight = ({ args }: Call): boolean =>
  args.some((value) => value.isClock && isMidnight(value));
/** Midnight in another zone is none in the database's. */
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

/** `interval_mul` and `interval_div` in PostgreSQL's `timestamp.c`: the fraction of each unit spills into the next. */
export function scaleInterval(interval: string, operator: string, factor: string): string {
  const toMicros = (sql: string): string => `((${sql}) * 1000000)::BIGINT::DOUBLE / 1000000`;
  return bind([interval, factor], (length, by) => {
    const checked =
      operator === '/'
        ? `(${failIf(`${by} = 0 AND ${length} IS NOT NULL`, 'division by zero', by)})`
        : by;
    const scaled = intervalParts(length).map((part) => `(${part}::DOUBLE ${operator} ${checked})`);
    return bind(scaled, (months, days, micros) =>
      bind(
        [months, days, micros, toMicros(`(${months} - trunc(${months})) * 30`)],
        (wholeMonths, allDays, allMicros, spilled) => {
          const seconds = toMicros(
            `(${allDays} - trunc(${allDays}) + ${spilled} - trunc(${spilled})) * 86400`,
          );
          return fill(
            'to_months(trunc($1)::INTEGER) + to_days((trunc($2) + trunc($4) + trunc($5 / 86400))::INTEGER) + ' +
              'to_microseconds(($3 + ($5 - trunc($5 / 86400) * 86400) * 1000000)::BIGINT)',
            [wholeMonths, allDays, allMicros, spilled, seconds],
          );
        },
      ),
    );
  });
}
