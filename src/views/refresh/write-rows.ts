/** The statements of one refresh, within a transaction that has the cycle's snapshot. */
import { present } from '../../core/index.ts';
import { type Catalog, quoteRelation, type RelationName } from '../session.ts';
import type { Column } from './columns.ts';
import { type Comparison, differencesSql } from './differences.ts';
import { Conflict, ViewProblem } from './failures.ts';
import { FilterForms } from './filter-forms.ts';
import { KeyFilter } from './key-filter.ts';
import type { PreparedView } from './prepared-view.ts';
import { createTable, findTable, indexKey, rowKeyOf, shapeTable } from './result-table.ts';

/** The layout of the table as a whole refresh has read it, for the refreshes by key after it. */
export interface TableLayout {
  readonly table: string;
  readonly rowKey: readonly Column[];
  readonly hasKeyIndex: boolean;
  readonly forms: FilterForms;
}

/**
 * After TRUNCATE or a rewriting ALTER TABLE, an older snapshot finds the table empty. This finds
 * such a table among all that the transaction has read, also through functions: `pg_class` has the
 * file that the snapshot expects, and `pg_relation_filenode` the present one.
 */
const REWRITTEN = `SELECT relation::regclass AS name FROM pg_locks
  WHERE pid = pg_backend_pid() AND relation >= 16384 AND pg_relation_filenode(relation)
    <> coalesce((SELECT relfilenode FROM pg_class WHERE oid = relation), 0)`;

/** @throws ViewProblem, Conflict */
export async function writeAllKeys(
  catalog: Catalog,
  view: PreparedView,
  name: RelationName,
): Promise<{ readonly written: number; readonly layout: TableLayout }> {
  const table = quoteRelation(name);
  const before = await findTable(catalog, name);
  if (before === null) await createTable(catalog, view, name);
  else await shapeTable(catalog, view, before);
  const shaped = present(await findTable(catalog, name), 'the result table exists');
  const rowKey = rowKeyOf(view, shaped);
  const viewRows = `SELECT * FROM ${view.rows}`;
  const comparison = {
    table,
    columns: view.columns,
    rowKey,
    viewRows,
    restrict: (select: string) => select,
  };
  const written =
    before === null ? await countRows(catalog, table) : await write(catalog, comparison, []);
  const hasKeyIndex = await indexKey(catalog, view, shaped);
  const [rewritten] = await catalog.queryCatalog(REWRITTEN);
  if (rewritten !== undefined)
    throw new Conflict(`${rewritten.name} was rewritten during the refresh`);
  return { written, layout: { table, rowKey, hasKeyIndex, forms: new FilterForms() } };
}

/** Returns the number of written rows. @throws ViewProblem */
export async function writeKeys(
  catalog: Catalog,
  view: PreparedView,
  layout: TableLayout,
  keys: ReadonlySet<string>,
): Promise<number> {
  const filter = new KeyFilter(view, keys);
  const form = await layout.forms.choose(catalog, filter, keys.size);
  const restrict = (select: string): string => filter.ofTable(select, layout);
  const comparison = { ...layout, columns: view.columns, viewRows: filter.ofView(form), restrict };
  return write(catalog, comparison, filter.values);
}

async function write(
  catalog: Catalog,
  comparison: Comparison,
  values: readonly unknown[],
): Promise<number> {
  const [{ due, written }] = await catalog.query(differencesSql(comparison), values);
  if (written === due) return Number(written);
  throw new ViewProblem(
    `a trigger has let only ${written} of ${due} changes into the table; disable it`,
  );
}

async function countRows(catalog: Catalog, table: string): Promise<number> {
  const [{ count }] = await catalog.query(`SELECT count(*) FROM ${table}`);
  return Number(count);
}
