/**
 * Gives a view's table the view's columns, and an index on its refresh key.
 *
 * Only a table that RainStorm has created, its *own*, is ever altered. A column of such a table
 * that has a default or is generated is the user's, and stays.
 */
import { createHash } from 'node:crypto';
import { OWN_TABLE_MARK } from '../definition/table-mark.ts';
import { releaseReaders } from '../readers/reader-views.ts';
import {
  type Catalog,
  quoteName,
  quoteRelation,
  quoteText,
  type RelationName,
} from '../session.ts';
import { type Column, declarationOf, readColumns } from './columns.ts';
import { ViewProblem } from './failures.ts';
import { keyIndexOf } from './key-filter.ts';
import type { PreparedView } from './prepared-view.ts';

const KEY_INDEX_PREFIX = 'rainstorm_key_';

export interface ResultTable extends RelationName {
  readonly oid: number;
  readonly isTable: boolean;
  readonly isOwn: boolean;
  /** A foreign key refers to it. */
  readonly isReferenced: boolean;
  /** The primary key comes first. An expression has the column null. */
  readonly indexes: readonly {
    readonly name: string;
    readonly isUnique: boolean;
    readonly columns: readonly (string | null)[];
  }[];
}

const TABLE = `SELECT json_build_object('oid', c.oid::bigint, 'isTable', relkind IN ('r', 'p'),
    'isOwn', obj_description(c.oid, 'pg_class') IS NOT DISTINCT FROM $2 AND pg_has_role(relowner, 'USAGE'),
    'isReferenced', EXISTS (SELECT FROM pg_constraint WHERE confrelid = c.oid),
    'indexes', ARRAY(
      SELECT json_build_object('name', i.relname, 'isUnique', indisunique OR indisexclusion, 'columns', ARRAY(
        SELECT attname FROM unnest(indkey[:indnkeyatts - 1]) AS number
        LEFT JOIN pg_attribute ON attrelid = c.oid AND attnum = number AND indisunique AND indpred IS NULL))
      FROM pg_index JOIN pg_class i ON i.oid = indexrelid WHERE indrelid = c.oid ORDER BY NOT indisprimary, i.oid)
  ) AS json FROM pg_class c WHERE c.oid = to_regclass($1)`;

export async function findTable(catalog: Catalog, name: RelationName): Promise<ResultTable | null> {
  const [row] = await catalog.queryCatalog(TABLE, [quoteRelation(name), OWN_TABLE_MARK]);
  return row === undefined ? null : { ...name, ...JSON.parse(row.json) };
}

/** Creates the table with the view's rows. A publication of all tables needs the replica identity. */
export async function createTable(
  catalog: Catalog,
  view: PreparedView,
  name: RelationName,
): Promise<void> {
  const table = quoteRelation(name);
  await catalog.query(
    `CREATE TABLE ${table} AS SELECT * FROM ${view.rows};
     ALTER TABLE ${table} REPLICA IDENTITY FULL;
     COMMENT ON TABLE ${table} IS ${quoteText(OWN_TABLE_MARK)}`,
  );
}

/** Why an existing table cannot hold the view's rows, with the remedy; null if it can. */
export async function tableProblem(
  catalog: Catalog,
  view: number,
  name: RelationName,
): Promise<string | null> {
  const table = await findTable(catalog, name);
  if (table === null) return null;
  return problemOf(table, await readColumns(catalog, table.oid), await readColumns(catalog, view));
}

/** Alters the table for the view's present columns, which may delete its rows. @throws ViewProblem */
export async function shapeTable(
  catalog: Catalog,
  view: PreparedView,
  table: ResultTable,
): Promise<void> {
  const stored = await readColumns(catalog, table.oid);
  const problem = problemOf(table, stored, view.columns);
  if (problem !== null) throw new ViewProblem(problem);
  const readers = await releaseReaders(catalog, {
    table,
    columns: view.columns.map(({ name }) => name),
    retyped: mismatches(stored, view.columns).retyped.map(({ name }) => name),
    lock: (reader) => catalog.query(`LOCK TABLE ${quoteRelation(reader)}`),
    failure: (message) => new ViewProblem(message),
  });
  if (table.isOwn) await alterColumns(catalog, view, table, stored);
  for (const statement of readers) await catalog.query(statement);
}

async function alterColumns(
  catalog: Catalog,
  view: PreparedView,
  table: ResultTable,
  stored: readonly Column[],
): Promise<void> {
  const isUsed = ({ name }: Column): boolean => view.columns.some((column) => column.name === name);
  const unused = stored.filter((column) => !isUsed(column) && !column.fillsItself);
  const { added, retyped } = mismatches(stored, view.columns);
  // Deleting the rows would cascade along a foreign key, so such a table keeps them and their keys.
  const isEmptied = retyped.length > 0 && !table.isReferenced;
  const actions = [
    ...unused.map(({ name }) => `DROP ${quoteName(name)}`),
    ...added.map(
      (column) => addition(column) + (column.isDomain ? ` DEFAULT ${nullOf(column)}` : ''),
    ),
    ...retyped.map((column) => {
      const isKept = !isEmptied && needsValues(table, stored, column.name);
      const value = isKept ? `${quoteName(column.name)}::${column.type}` : nullOf(column);
      return `${typeChange(column)} USING ${value}`;
    }),
  ];
  if (actions.length === 0) return;
  const name = quoteRelation(table);
  await catalog.query(`LOCK TABLE ${name}`);
  await dropKeyIndexes(catalog, table);
  if (isEmptied) await catalog.query(`DELETE FROM ${name}`);
  await catalog.query(`ALTER TABLE ${name} ${actions.join(', ')}`);
  for (const column of added.filter(({ isDomain }) => isDomain))
    await catalog.query(`ALTER TABLE ${name} ALTER ${quoteName(column.name)} DROP DEFAULT`);
}

/** Unlike a cast, an element that is missing from an array gives a null that no domain rejects. */
function nullOf({ type, isDomain }: Column): string {
  return isDomain ? `('{}'::${type}[])[1]` : 'NULL';
}

/** Whether the stored column cannot be null until the refresh fills it. */
function needsValues({ indexes }: ResultTable, stored: readonly Column[], name: string): boolean {
  const isKey = indexes.some(({ isUnique, columns }) => isUnique && columns.includes(name));
  return isKey || stored.some((column) => column.name === name && column.isNotNull);
}

/** Returns whether the table has the index that `KeyFilter` expects. */
export async function indexKey(
  catalog: Catalog,
  view: PreparedView,
  table: ResultTable,
): Promise<boolean> {
  const elements = keyIndexOf(view).join(', ');
  if (!table.isOwn || elements === '') return false;
  const digest = createHash('sha256').update(`${table.oid} ${elements}`).digest('hex');
  const index = KEY_INDEX_PREFIX + digest.slice(0, 12);
  if (table.indexes.some(({ name }) => name === index)) return true;
  const name = quoteRelation(table);
  await catalog.query(`CREATE INDEX ${index} ON ${name} (${elements}); ANALYZE ${name}`);
  await dropKeyIndexes(catalog, table);
  return true;
}

/**
 * The columns by which a changed row is updated in place. With a second unique index, two rows may
 * swap their values, which only deleting both allows. A foreign key rules that out.
 */
export function rowKeyOf({ columns }: PreparedView, table: ResultTable): Column[] {
  const unique = table.indexes.filter(({ isUnique }) => isUnique);
  if (unique.length > 1 && !table.isReferenced) return [];
  for (const index of unique) {
    const key = columns.filter(({ name }) => index.columns.includes(name));
    if (key.length === index.columns.length) return key;
  }
  return [];
}

async function dropKeyIndexes(catalog: Catalog, { schema, indexes }: ResultTable): Promise<void> {
  for (const { name } of indexes) {
    if (name.startsWith(KEY_INDEX_PREFIX))
      await catalog.query(`DROP INDEX ${quoteRelation({ schema, table: name })}`);
  }
}

function problemOf(
  table: ResultTable,
  stored: readonly Column[],
  wanted: readonly Column[],
): string | null {
  if (!table.isTable) return `${table.table} is not a table; choose another name`;
  const { added, retyped } = mismatches(stored, wanted);
  const actions = [...added.map(addition), ...retyped.map(typeChange)];
  if (table.isOwn || actions.length === 0) return null;
  const statement = `ALTER TABLE ${quoteRelation(table)} ${actions.join(', ')}`;
  return `the table needs the view's columns and types; run ${statement}`;
}

function mismatches(
  stored: readonly Column[],
  wanted: readonly Column[],
): Record<'added' | 'retyped', Column[]> {
  const declared = new Map(stored.map((column) => [column.name, declarationOf(column)]));
  const differing = wanted.filter((column) => declared.get(column.name) !== declarationOf(column));
  return {
    added: differing.filter(({ name }) => !declared.has(name)),
    retyped: differing.filter(({ name }) => declared.has(name)),
  };
}

function addition(column: Column): string {
  return `ADD ${quoteName(column.name)} ${declarationOf(column)}`;
}

function typeChange(column: Column): string {
  return `ALTER ${quoteName(column.name)} TYPE ${declarationOf(column)}`;
}
