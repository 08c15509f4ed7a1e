/**
 * pyarrow and DuckDB take the schema of a folder from the file whose name sorts first, and cast the others to it. Parts
 * never change, so whenever the columns of a Parquet sink grow, it stores a part without rows that has the new
 * schema and sorts before all others.
 */
import type { JobWarning } from '../../job/index.ts';
import type { OutputColumn } from '../parquet/output-schema.ts';
import { PART_PREFIX } from './part-store.ts';

/** A sink, and what it calls a part. */
interface Named {
  readonly url: string;
  readonly noun: string;
}

/** Above the width of any schema. */
const WIDTH_LIMIT = 99_999;
/** A column only ever gets a type of a greater width. Every other type counts 3. */
const WIDTHS: Readonly<Record<string, number | undefined>> = {
  null: 1,
  int64: 2,
  timestamp: 4,
  string: 5,
  json: 6,
};
const NAMES_SHOWN = 5;

/** Whether parts with the `earlier` columns exist, and would not show readers the schema `now`. */
export function hasGrown(earlier: readonly OutputColumn[], now: readonly OutputColumn[]): boolean {
  return earlier.length > 0 && widthOf(now) > widthOf(earlier);
}

/** A hyphen sorts before the id of any job, and a wider schema gets a lower number. */
export function schemaPartName(columns: readonly OutputColumn[]): string {
  return `${PART_PREFIX}-schema-${String(WIDTH_LIMIT - widthOf(columns)).padStart(5, '0')}.parquet`;
}

/** No schema can give a column to parts that lack it, so the user has to know. Null if there is no new one. */
export function lateColumnsWarning(
  { url, noun, isParquet }: Named & { readonly isParquet: boolean },
  earlier: readonly string[],
  now: readonly string[],
): JobWarning | null {
  const known = new Set(earlier);
  const late = now.filter((name) => !known.has(name));
  if (earlier.length === 0 || late.length === 0) return null;
  const names = late.slice(0, NAMES_SHOWN).map((name) => `'${name}'`);
  const listed = `${names.join(', ')}${late.length > NAMES_SHOWN ? ', ...' : ''}`;
  const remedy = isParquet
    ? 'declare its type with --types (`types` in a job file)'
    : 'list all columns with --columns (`columns` in a job file)';
  const message = `the earlier ${noun}s in ${url} lack the new column ${listed}, so DuckDB needs union_by_name=true to read the folder; to give every ${noun} the column, ${remedy}`;
  return { topic: `late column ${url} ${late[0]}`, message };
}

/** Null unless a column that had values has become text or JSON. */
export function textColumnWarning(
  { url, noun }: Named,
  earlier: readonly OutputColumn[],
  now: readonly OutputColumn[],
): JobWarning | null {
  const types = new Map(earlier.map(({ name, type }) => [name, type]));
  const names: string[] = [];
  const changes: string[] = [];
  for (const { name, type } of now) {
    const before = types.get(name) ?? 'null';
    if (before === 'null' || before === type || (type !== 'string' && type !== 'json')) continue;
    names.push(name);
    changes.push(`'${name}' (${before} to ${type})`);
  }
  if (names.length === 0) return null;
  const message = `columns in ${url} have changed their type: ${changes.join(', ')}; the earlier ${noun}s keep the old one, so readers have to cast; for one type, declare it with --types, and load all input into another folder`;
  return { topic: `text column ${url} ${names[0]}`, message };
}

export function widthOf(columns: readonly OutputColumn[]): number {
  return columns.reduce((sum, { type }) => sum + (WIDTHS[type] ?? 3), 0);
}
