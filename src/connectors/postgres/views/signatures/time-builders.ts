/** Times and intervals that are made from numbers or parsed from text. */
import type { Interval } from '../datums.ts';
import { refuse } from '../refusal.ts';
import { bind, failIf, fill, literal } from '../values.ts';
import { type Call, constantText, each, type Rules } from './rule.ts';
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
const TOKEN = /YYYY|yyyy|MM|mm|DD|dd|HH24|hh24|MI|mi|SS|ss|"T"|./gs;
const COUNT_AND_UNIT = '(?i)-?\\d{1,6} (?:sec|second|min|minute|hour|day|week|mon|month|year)s?';
const MICROS_PER_DAY = 86_400_000_000n;
/** PostgreSQL counts from the year 2000, which matters to how it rounds. */
const EPOCH_SECONDS = 946_684_800;

/** PostgreSQL is lenient about widths and separators. Text that needs this leniency fails instead. */
function parseByPattern({ args: [text, pattern] }: Call): string {
  const keywords: string[] = [];
  let source = '';
  for (const token of constantText(pattern, 'the pattern of a date').match(TOKEN) ?? []) {
    const part = PARTS.find(({ keyword }) => keyword === token.toUpperCase());
    if (part !== undefined && !keywords.includes(part.keyword)) {
      keywords.push(part.keyword);
      source += `(${part.pattern})`;
    } else if (/^(?:[-/.: ]|"T")$/.test(token)) source += `[${token.replaceAll('"', '')}]`;
    else refuse(`${token} in the pattern of a date`);
  }
  const numbers = PARTS.map(({ keyword, otherwise }) => {
    const group = keywords.indexOf(keyword) + 1;
    if (group > 0) return `regexp_extract($1, ${literal(source)}, ${group})::INTEGER`;
    return otherwise ?? refuse('the pattern of a date without YYYY');
  });
  const isUnusual = `NOT regexp_full_match($1, ${literal(source)})`;
  const parsed = failIf(
    isUnusual,
    'a date does not have exactly the form of its pattern',
    `make_timestamp(${numbers.join(', ')})`,
  );
  return inCommonEra(fill(parsed, [text.sql]));
}

function makeTimestamp({ args }: Call): string {
  const isOutside =
    '$1 NOT BETWEEN 1 AND 9999 OR $4 NOT BETWEEN 0 AND 23 OR $5 NOT BETWEEN 0 AND 59 OR NOT ($6 >= 0 AND $6 < 60)';
  const time = 'to_microseconds(($4 * 60 + $5) * 60000000::BIGINT + ($6 * 1000000)::BIGINT)';
  const template = failIf(
    `(${isOutside}) AND $1::DOUBLE + $2 + $3 + $4 + $5 + $6 IS NOT NULL`,
    'a part of a time is out of range, or a year is outside 1 to 9999',
    `CASE WHEN $4 + $5 + $6 IS NOT NULL THEN make_date($1, $2, $3) + ${time} END`,
  );
  return fill(
    template,
    args.map(({ sql }) => sql),
  );
}

function binned({ args: [stride, time, origin] }: Call): string {
  const { months, days = 0, micros = 0n } = (stride.constant ?? {}) as Partial<Interval>;
  const width = BigInt(days) * MICROS_PER_DAY + micros;
  if (months !== 0 || width <= 0n)
    refuse('a stride of date_bin() that has months, or is not a positive constant');
  const hasZone = time.type.name === 'timestamptz';
  const operands = [time, origin].map(({ sql }) => inCommonEra(hasZone ? inZone(sql, 'UTC') : sql));
  const excess = `((epoch_us($1) - epoch_us($2)) % ${width} + ${width}) % ${width}`;
  const start = fill(`$1 - to_microseconds(${excess})`, operands);
  return hasZone ? inZone(start, 'UTC') : start;
}

/** The cast to `timestamp(places)` rounds away from the year 2000. */
function withPrecision({ args: [time, places] }: Call): string {
  const unit = 10 ** (6 - Number(places.constant));
  const hasZone = time.type.name === 'timestamptz';
  const rounded = bind([hasZone ? inZone(time.sql, 'UTC') : time.sql], (local) => {
    const micros = `(epoch_us(${local}) - ${EPOCH_SECONDS}000000)`;
    const kept = `sign(${micros}) * ((abs(${micros}) + ${Math.floor(unit / 2)}) // ${unit} * ${unit})`;
    return `CASE WHEN isinf(${local}) THEN ${local} ELSE make_timestamp(${kept} + ${EPOCH_SECONDS}000000) END`;
  });
  return hasZone ? inZone(rounded, 'UTC') : rounded;
}

function fromEpoch({ args: [seconds] }: Call): string {
  const micros = `((${seconds.sql} - ${EPOCH_SECONDS}) * 1000000)::BIGINT + ${EPOCH_SECONDS}000000`;
  return inZone(inCommonEra(`make_timestamp(${micros})`), 'UTC');
}

export const TIME_BUILDERS: Rules = {
  'to_date(text,text)': (call) => `${parseByPattern(call)}::DATE`,
  'to_timestamp(text,text)': (call) => inZone(parseByPattern(call), call.translation.timeZone()),
  'to_timestamp(float8)': fromEpoch,
  'make_timestamp(int4,int4,int4,int4,int4,float8)': makeTimestamp,
  'make_interval(int4,int4,int4,int4,int4,int4,float8)':
    'to_months($1 * 12 + $2) + to_days($3 * 7 + $4) + ' +
    'to_microseconds(($5::BIGINT * 60 + $6) * 60000000 + ($7 * 1000000)::BIGINT)',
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
