/** Arrays with one dimension that begins at 1, which are lists, and the functions that return sets. */
import type { Interval } from '../datums.ts';
import { listOf, requireEquality, unify } from '../ordering.ts';
import { refuse } from '../refusal.ts';
import { bind, duckType, elementOf, failIf, fill, heldIn, mapList, type Value } from '../values.ts';
import { matchRows, splitByPattern } from './patterns.ts';
import { printed } from './printing.ts';
import { type Call, each, type Rule, type Rules } from './rule.ts';
import { joined, SPLIT } from './text.ts';
import { inZone } from './times.ts';

const LENGTH = 'CASE WHEN $2 = 1 THEN nullif(len($1), 0)::INTEGER END';

/** A template over operands in one form, whose elements it compares. */
function comparing(template: string, keepsForm = false): Rule {
  return ({ args, collation }) => {
    requireEquality(args[0], collation);
    const operands = unify(args);
    const sql = fill(
      template,
      operands.map((value) => value.sql),
    );
    return keepsForm ? heldIn(sql, operands[0]) : sql;
  };
}

/** A null element is in no array. */
function containment(whole: string, part: string): string {
  return `CASE WHEN $1 IS NOT NULL AND $2 IS NOT NULL THEN list_has_all(${whole}, ${part}) AND list_count(${part}) = len(${part}) END`;
}

/** Of arrays and single elements. A null array counts as empty, unless both are null. */
function concatenate({ args, type }: Call): Value {
  const lists = unify(args.map((value) => (value.type.element ? value : listOf([value], type))));
  const template = 'CASE WHEN $1 IS NOT NULL OR $2 IS NOT NULL THEN list_concat($1, $2) END';
  return heldIn(
    fill(
      template,
      lists.map(({ sql }) => sql),
    ),
    lists[0],
  );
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
    true,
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

/** Both systems add the step to the previous value. Days and months are steps in local time. */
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
    // After a time that the zone skips or repeats, PostgreSQL would go on from another one.
    const isMoved = `${inZone(`${inZone('$1', zone)} - INTERVAL 3 HOUR`, zone)} + INTERVAL 3 HOUR <> $1`;
    const message = 'generate_series() has met a change of daylight saving time';
    const instant = /UTC$/.test(zone)
      ? inZone('$1', zone)
      : failIf(isMoved, message, inZone('$1', zone));
    return mapList(locals, (local) => fill(instant, [local]));
  });
}

/** Each gives the list of its rows. */
export const SETS: Rules = {
  'unnest(anyarray)': ({ args: [list] }) => heldIn(list.sql, list),
  ...each(
    ['int4,int4', 'int4,int4,int4', 'int8,int8', 'int8,int8,int8'].map(
      (types) => `generate_series(${types})`,
    ),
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
