/**
 * Translates the PostgreSQL functions that build, parse or round times and intervals into DuckDB's SQL.
 *
 * For example, `to_date(text, 'YYYY-MM')` becomes a `make_timestamp` of the two numbers that a regular expression finds
 * in the text. In a template, `$1`, `$2` and so on stand for the operands.
 */
import type { Interval } from '../datums.ts';
import { refuse } from '../refusal.ts';
import { bind, failIf, fill, literal, type Value } from '../values.ts';
import { type Call, constantText, each, type Rules } from './rule.ts';
import {
  MICROS_PER_DAY,
  MICROS_PER_MINUTE,
  MICROS_PER_SECOND,
  SECOND_PLACES,
  YEAR_2000_MICROS,
  YEAR_2000_SECONDS,
} from './time-units.ts';
import { inCommonEra, inZone } from './times.ts';

/** The parts of a timestamp, in the order of `make_timestamp`: the pattern of each, and its value if it is left out. */
const PARTS = [
  { keyword: 'YYYY', pattern: '\\d{4}', otherwise: undefined },
  { keyword: 'MM', pattern: '\\d\\d', otherwise: '1' },
  { keyword: 'DD', pattern: '\\d\\d', otherwise: '1' },
  { keyword: 'HH24', pattern: '[01]\\d|2[0-3]', otherwise: '0' },
  { keyword: 'MI', pattern: '[0-5]\\d', otherwise: '0' },
  { keyword: 'SS', pattern: '[0-5]\\d', otherwise: '0' },
];
/** A keyword, the quoted T of ISO 8601, or any other character. */
const TOKEN = /YYYY|yyyy|MM|mm|DD|dd|HH24|hh24|MI|mi|SS|ss|"T"|./gs;
const SEPARATOR = /^(?:[-/.: ]|"T")$/;
/** The only text that may be cast to an interval, such as `3 days`. */
const COUNT_AND_UNIT = '(?i)-?\\d{1,6} (?:sec|second|min|minute|hour|day|week|mon|month|year)s?';

/** A regular expression for a pattern such as `YYYY-MM`, and the keyword of each of its groups. */
function compilePattern(pattern: string): { regex: string; keywords: string[] } {
  const keywords: string[] = [];
  let regex = '';
  for (const token of pattern.match(TOKEN) ?? []) {
    const part = PARTS.find(({ keyword }) => keyword === token.toUpperCase());
    if (part !== undefined && !keywords.includes(part.keyword)) {
      keywords.push(part.keyword);
      regex += `(${part.pattern})`;
    } else if (SEPARATOR.test(token)) {
      regex += `[${token.replaceAll('"', '')}]`;
    } else {
      refuse(`${token} in the pattern of a date`);
    }
  }
  return { regex, keywords };
}

/** PostgreSQL is lenient about widths and separators. Text that needs this leniency fails instead. */
function parseByPattern({ args: [text, pattern] }: Call): string {
  const { regex, keywords } = compilePattern(constantText(pattern, 'the pattern of a date'));
  if (!keywords.includes('YYYY')) refuse('the pattern of a date without YYYY');
  const numbers = PARTS.map(({ keyword, otherwise }) => {
    if (!keywords.includes(keyword)) return otherwise;
    const group = keywords.indexOf(keyword) + 1;
    return `regexp_extract($1, ${literal(regex)}, ${group})::INTEGER`;
  });
  const isUnusual = `NOT regexp_full_match($1, ${literal(regex)})`;
  const parsed = failIf(
    isUnusual,
    'a date does not have exactly the form of its pattern',
    `make_timestamp(${numbers.join(', ')})`,
  );
  return inCommonEra(fill(parsed, [text.sql]));
}

/** A condition that none of the numbers is null. It tests their sum, which is null if any term is. */
function noneIsNull(...numbers: string[]): string {
  return `${numbers.join(' + ')} IS NOT NULL`;
}

/** As in PostgreSQL, a null argument gives null, even if another argument is out of range. */
function makeTimestamp({ args }: Call): string {
  const [year, month, day, hour, minute, second] = ['$1', '$2', '$3', '$4', '$5', '$6'];
  const isOutOfRange = [
    `${year} NOT BETWEEN 1 AND 9999`,
    `${hour} NOT BETWEEN 0 AND 23`,
    `${minute} NOT BETWEEN 0 AND 59`,
    `NOT (${second} >= 0 AND ${second} < 60)`,
  ].join(' OR ');
  // The cast keeps the sum from overflowing.
  const hasAllParts = noneIsNull(`${year}::DOUBLE`, month, day, hour, minute, second);
  const minuteMicros = `(${hour} * 60 + ${minute}) * ${MICROS_PER_MINUTE}::BIGINT`;
  const time = `to_microseconds(${minuteMicros} + (${second} * ${MICROS_PER_SECOND})::BIGINT)`;
  // `make_date` fails for an invalid month or day, so it must not run if the time is null.
  const date = `make_date(${year}, ${month}, ${day})`;
  const template = failIf(
    `(${isOutOfRange}) AND ${hasAllParts}`,
    'a part of a time is out of range, or a year is outside 1 to 9999',
    `CASE WHEN ${noneIsNull(hour, minute, second)} THEN ${date} + ${time} END`,
  );
  const operands = args.map(({ sql }) => sql);
  return fill(template, operands);
}

function makeIntervalTemplate(): string {
  const [years, months, weeks, days] = ['$1', '$2', '$3', '$4'];
  const [hours, minutes, seconds] = ['$5', '$6', '$7'];
  const minuteMicros = `(${hours}::BIGINT * 60 + ${minutes}) * ${MICROS_PER_MINUTE}`;
  return [
    `to_months(${years} * 12 + ${months})`,
    `to_days(${weeks} * 7 + ${days})`,
    `to_microseconds(${minuteMicros} + (${seconds} * ${MICROS_PER_SECOND})::BIGINT)`,
  ].join(' + ');
}

/** The width of the bins of `date_bin`, in microseconds. */
function binWidth({ constant }: Value): bigint {
  const unsupported = 'a stride of date_bin() that has months, or is not a positive constant';
  if (constant === undefined || constant === null) refuse(unsupported);
  const { months, days, micros } = constant as Interval;
  if (months !== 0) refuse(unsupported);
  const width = BigInt(days) * MICROS_PER_DAY + micros;
  if (width <= 0n) refuse(unsupported);
  return width;
}

/** `date_bin`: rounds `time` down to a whole number of strides from `origin`. */
function binned({ args: [stride, time, origin] }: Call): string {
  const width = binWidth(stride);
  const hasZone = time.type.name === 'timestamptz';
  const operands = [time, origin].map(({ sql }) => inCommonEra(hasZone ? inZone(sql, 'UTC') : sql));
  // Before the origin, the first remainder is negative. Adding the width corrects that.
  const excess = `((epoch_us($1) - epoch_us($2)) % ${width} + ${width}) % ${width}`;
  const start = fill(`$1 - to_microseconds(${excess})`, operands);
  return hasZone ? inZone(start, 'UTC') : start;
}

/** The cast to `timestamp(places)` rounds halves away from the year 2000. */
function withPrecision({ args: [time, places] }: Call): string {
  const stepMicros = 10 ** (SECOND_PLACES - Number(places.constant));
  const halfStep = Math.floor(stepMicros / 2);
  const hasZone = time.type.name === 'timestamptz';
  const rounded = bind([hasZone ? inZone(time.sql, 'UTC') : time.sql], (local) => {
    const micros = `(epoch_us(${local}) - ${YEAR_2000_MICROS})`;
    const kept = `sign(${micros}) * ((abs(${micros}) + ${halfStep}) // ${stepMicros} * ${stepMicros})`;
    return `CASE WHEN isinf(${local}) THEN ${local} ELSE make_timestamp(${kept} + ${YEAR_2000_MICROS}) END`;
  });
  return hasZone ? inZone(rounded, 'UTC') : rounded;
}

/** `to_timestamp` of a Unix time. Like PostgreSQL, it shifts to the year 2000 before rounding to microseconds. */
function fromEpoch({ args: [seconds] }: Call): string {
  const since2000 = `(${seconds.sql} - ${YEAR_2000_SECONDS})`;
  const micros = `(${since2000} * ${MICROS_PER_SECOND})::BIGINT + ${YEAR_2000_MICROS}`;
  return inZone(inCommonEra(`make_timestamp(${micros})`), 'UTC');
}

export const TIME_BUILDERS: Rules = {
  'to_date(text,text)': (call) => `${parseByPattern(call)}::DATE`,
  'to_timestamp(text,text)': (call) => inZone(parseByPattern(call), call.translation.timeZone()),
  'to_timestamp(float8)': fromEpoch,
  'make_timestamp(int4,int4,int4,int4,int4,float8)': makeTimestamp,
  'make_interval(int4,int4,int4,int4,int4,int4,float8)': makeIntervalTemplate(),
  'text::interval': failIf(
    `NOT regexp_full_match($1, '${COUNT_AND_UNIT}')`,
    'invalid or unusual input syntax for type interval',
    '$1::INTERVAL',
  ),
  ...each(
    ['timestamp', 'timestamptz'].map((type) => `date_bin(interval,${type},${type})`),
    binned,
  ),
  ...each(['timestamp(timestamp,int4)', 'timestamptz(timestamptz,int4)'], withPrecision),
};
