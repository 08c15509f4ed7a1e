/**
 * Translates PostgreSQL's array functions and set-returning functions into DuckDB's SQL.
 *
 * Only arrays with one dimension that starts at 1 are supported, and they are held as lists. Each
 * signature has a *rule*: a template in which `$1` and `$2` are the operands, or a function that
 * builds the SQL.
 */
import type { Interval } from '../datums.ts';
import { listOf, requireEquality, unify } from '../ordering.ts';
import { refuse } from '../refusal.ts';
import { bind, duckType, elementOf, failIf, fill, heldIn, mapList, type Value } from '../values.ts';
import { matchRows, splitByPattern } from './patterns.ts';
import { printed } from './printing.ts';
import { type Call, each, filled, overloads, type Rule, type Rules } from './rule.ts';
import { joined, SPLIT } from './text.ts';
import { inZone } from './times.ts';

/** `$2` is the dimension. An empty array has none, so its length is null. */
const LENGTH = 'CASE WHEN $2 = 1 THEN nullif(len($1), 0)::INTEGER END';

/** A rule that compares elements. It first converts the operands so that they are held alike. */
function comparing(template: string, { returnsArray = false } = {}): Rule {
  return ({ args, collation }) => {
    requireEquality(args[0], collation);
    const operands = unify(args);
    const sql = filled(template, { args: operands });
    return returnsArray ? heldIn(sql, operands[0]) : sql;
  };
}

/** `whole @> part`. It is false if `part` has a null element, which `list_count` does not count. */
function containment(whole: string, part: string): string {
  return `CASE WHEN $1 IS NOT NULL AND $2 IS NOT NULL THEN list_has_all(${whole}, ${part}) AND list_count(${part}) = len(${part}) END`;
}

/**
 * Joins two arrays, or an array and an element. A null array counts as empty, unless both are null.
 */
function concatenate({ args, type }: Call): Value {
  const lists = unify(args.map((value) => (value.type.element ? value : listOf([value], type))));
  const template = 'CASE WHEN $1 IS NOT NULL OR $2 IS NOT NULL THEN list_concat($1, $2) END';
  return heldIn(filled(template, { args: lists }), lists[0]);
}

export const ARRAYS: Rules = {
  'cardinality(anyarray)': 'len($1)::INTEGER',
  ...each(['array_length(anyarray,int4)', 'array_upper(anyarray,int4)'], LENGTH),
  'array_lower(anyarray,int4)': 'CASE WHEN $2 = 1 AND len($1) > 0 THEN 1 END',
  '@>(anyarray,anyarray)': comparing(containment('$1', '$2')),
  '<@(anyarray,anyarray)': comparing(containment('$2', '$1')),
  '&&(anyarray,anyarray)': comparing('list_has_any($1, $2)'),
  'array_position(anycompatiblearray,anycompatible)': comparing('list_position($1, $2)'),
  'array_remove(anycompatiblearray,anycompatible)': comparing(
    'list_filter($1, lambda __item: __item IS DISTINCT FROM $2)',
    { returnsArray: true },
  ),
  ...each(
    [
      '||(anycompatiblearray,anycompatiblearray)',
      '||(anycompatiblearray,anycompatible)',
      '||(anycompatible,anycompatiblearray)',
      'array_cat(anycompatiblearray,anycompatiblearray)',
      'array_append(anycompatiblearray,anycompatible)',
      'array_prepend(anycompatible,anycompatiblearray)',
    ],
    concatenate,
  ),
  'array_to_string(anyarray,text)': ({ args: [list, separator], translation }) =>
    joined(
      mapList(list.sql, (item) => printed(elementOf(item, list), translation)),
      separator.sql,
    ),
};

function integerSeries({ args, type }: Call): string {
  const [first, last, step = '1'] = args.map(({ sql }) => sql);
  const series = failIf(
    '$3 = 0 AND $1 IS NOT NULL AND $2 IS NOT NULL',
    'step size cannot equal zero',
    'generate_series($1, $2, $3)',
  );
  return `${fill(series, [first, last, step])}::${duckType(type)}`;
}

/**
 * `generate_series` of timestamps. Both systems add the step to the previous value. Days and months
 * are added in local time, and shorter steps in UTC.
 */
function timeSeries({ args: [first, last, step], translation }: Call): string {
  const { months = 0, days = 0, micros = 0n } = (step.constant ?? {}) as Partial<Interval>;
  const parts = [months, days, Number(micros)].filter((part) => part !== 0);
  if (parts.length !== 1)
    refuse('a step of generate_series() that is not a constant with one unit');
  if (first.type.name === 'timestamp')
    return `generate_series(${first.sql}, ${last.sql}, ${step.sql})`;
  const zone = micros === 0n ? translation.timeZone() : 'UTC';
  return bind([first.sql, last.sql], (start, end) => {
    const locals = `generate_series(${inZone(start, zone)}, ${inZone(end, zone)}, ${step.sql})`;
    // After a time that the zone skips or repeats, PostgreSQL would continue from another one. So
    // fail if the zone's offset has changed in the three hours before a value.
    const instant = inZone('$1', zone);
    const earlierLocal = inZone(`${instant} - INTERVAL 3 HOUR`, zone);
    const hasOffsetChanged = `${earlierLocal} + INTERVAL 3 HOUR <> $1`;
    const message = 'generate_series() has met a change of daylight saving time';
    const checked = zone.endsWith('UTC') ? instant : failIf(hasOffsetChanged, message, instant);
    return mapList(locals, (local) => fill(checked, [local]));
  });
}

/** The set-returning functions. Each rule gives the rows as a list, which the caller unnests. */
export const SETS: Rules = {
  'unnest(anyarray)': ({ args: [list] }) => heldIn(list.sql, list),
  ...each(
    overloads('generate_series', ['int4,int4', 'int4,int4,int4', 'int8,int8', 'int8,int8,int8']),
    integerSeries,
  ),
  ...each(
    ['timestamp', 'timestamptz'].map((type) => `generate_series(${type},${type},interval)`),
    timeSeries,
  ),
  'string_to_table(text,text)': SPLIT,
  ...each(['regexp_matches(text,text)', 'regexp_matches(text,text,text)'], matchRows),
  'generate_subscripts(anyarray,int4)':
    'CASE WHEN $2 = 1 THEN generate_series(1, len($1))::INTEGER[] END',
  'regexp_split_to_table(text,text)': splitByPattern,
};
