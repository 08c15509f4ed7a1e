/**
 * Makes DuckDB compare and sort the values of a view as PostgreSQL does, or refuses the view. For
 * example, an enum is held as text, so it is sorted by its position in the list of its labels.
 */

import type { Collation } from '../definition/definitions.ts';
import type { PgType } from '../definition/pg-type.ts';
import { requireCodePointOrder, requireExactEquality } from './collations.ts';
import { commonForm, formOf, inForm, sortKey } from './decimals.ts';
import { refuse } from './refusal.ts';
import {
  bind,
  duckType,
  elementOf,
  failIf,
  isNumeric,
  literal,
  mapList,
  type Value,
} from './values.ts';

const TEXTS = new Set(['text', 'varchar', 'bpchar', 'unknown']);
/** DuckDB compares these as PostgreSQL does. */
const NATIVE = new Set(
  'bool bytea date float4 float8 int2 int4 int8 interval time timestamp timestamptz uuid'.split(
    ' ',
  ),
);

/**
 * Converts values of one type, such as the branches of a CASE, so that all are held alike. Numerics
 * get a common scale, and a `char(n)` keeps its width only if all have the same.
 */
export function unify(values: readonly Value[]): Value[] {
  const isRefused = values.some((value) => value.isRefused);
  const widths = new Set(
    values.filter(({ constant }) => constant !== null).map(({ width }) => width),
  );
  const width = widths.size === 1 ? [...widths][0] : undefined;
  if (!values.every(({ type }) => isNumeric(type)))
    return values.map((value) => ({ ...value, width, isRefused }));
  const form = commonForm(values);
  return values.map((value) => ({ ...inForm(value, form), isRefused }));
}

/** An array of these items. `type` is the type of the array. */
export function listOf(items: readonly Value[], type: PgType): Value {
  const unified = unify(items);
  const form = isNumeric(type) ? commonForm(items) : undefined;
  const sql = `[${unified.map((item) => item.sql).join(', ')}]::${duckType(type, form)}`;
  return { sql, type, form, width: unified[0]?.width, elements: items };
}

/** Checks that DuckDB finds two such values equal exactly if PostgreSQL does. */
export function requireEquality({ type }: Value, collation: Collation | undefined): void {
  const { name, labels } = type.element ?? type;
  if (TEXTS.has(name)) requireExactEquality(collation);
  else if (!NATIVE.has(name) && name !== 'numeric' && labels === undefined)
    refuse(`grouping or comparing values of the type ${type.name}`);
}

export function labelList(labels: ReadonlyMap<number, string>): string {
  return `[${[...labels.values()].map(literal).join(', ')}]::VARCHAR[]`;
}

/** An expression that DuckDB sorts in the order in which PostgreSQL sorts the value. */
export function orderKey(value: Value, collation: Collation | undefined): string {
  const { sql, type } = value;
  if (type.element) return mapList(sql, (item) => orderKey(elementOf(item, value), collation));
  if (type.labels) return labelPosition(sql, type.name, type.labels);
  if (type.name === 'numeric') return formOf(value).isText ? sortKey(sql) : sql;
  if (TEXTS.has(type.name)) requireCodePointOrder(collation);
  else if (!NATIVE.has(type.name)) refuse(`the order of the type ${type.name}`);
  return sql;
}

function labelPosition(sql: string, name: string, labels: ReadonlyMap<number, string>): string {
  const message = `the enum ${name} has a label that it lacked when the view was read`;
  return bind([sql], (label) => {
    const position = `list_position(${labelList(labels)}, ${label})`;
    return failIf(`${label} IS NOT NULL AND ${position} IS NULL`, message, position);
  });
}

/**
 * The least or greatest value in PostgreSQL's order. `choose` writes the call, such as `min(...)`.
 */
export function extreme(
  values: readonly Value[],
  collation: Collation | undefined,
  choose: (operands: string[]) => string,
): string {
  const keys = values.map((value) => orderKey(value, collation));
  if (keys.every((key, place) => key === values[place].sql)) return choose(keys);
  // Structs compare by their first field, so choose among pairs of sort key and value.
  const pairs = values.map(
    ({ sql }, place) =>
      `CASE WHEN ${sql} IS NOT NULL THEN struct_pack(k := ${keys[place]}, v := ${sql}) END`,
  );
  return `struct_extract(${choose(pairs)}, 'v')`;
}
