/** Reads what the refresh needs to know about a view, and checks that the user may compute it. */
import { present } from '../../core/index.ts';
import { findDefinition } from '../definition/reader-mark.ts';
import type { KeyColumn, ViewAnalysis } from '../keys/analysis.ts';
import { analyzeView } from '../keys/analyze-view.ts';
import { type Catalog, quoteName, quoteText, type RelationName } from '../session.ts';
import { type Column, readColumns } from './columns.ts';
import { ViewProblem } from './failures.ts';

/** Below this estimate, the planner scans a table even if it has a suitable index. */
const SMALL_COST = 10_000;

const DEFAULT_PARTITIONS = `SELECT partdefid FROM pg_partitioned_table, pg_partition_ancestors(partrelid)
  WHERE partdefid <> 0 AND relid = ANY ($1::oid[])`;

export interface PreparedView {
  readonly analysis: ViewAnalysis;
  readonly columns: readonly Column[];
  readonly key: readonly (KeyColumn & { readonly column: Column })[];
  /** Its rows as an item of FROM, under the alias `r`. */
  readonly rows: string;
  /** The statement that must precede its SQL in a transaction. */
  readonly searchPath: string;
  /** The planner's estimate for all rows. */
  readonly estimatedCost: number;
  /** The planner expects one key to cost at least half of that. */
  readonly isKeyCostly: boolean;
  readonly readsDefaultPartition: boolean;
}

/** The OID of the view that this name stands for now. @throws ViewProblem */
export async function findView(catalog: Catalog, name: RelationName): Promise<number> {
  const found = await findDefinition(catalog, name);
  if (found === null) throw new ViewProblem('the view has been dropped or renamed');
  return found.oid;
}

/** The session must not be in a transaction. @throws ViewProblem, and the server's errors */
export async function prepareView(catalog: Catalog, oid: number): Promise<PreparedView> {
  const analysis = await analyzeView(catalog, oid);
  if (analysis.restriction !== null)
    throw new ViewProblem(`${analysis.restriction}; give the view an owner who sees all rows`);
  const columns = await readColumns(catalog, oid);
  if (columns.length === 0) throw new ViewProblem('the view has no columns');
  const key = analysis.key.map((part) => {
    const column = columns.find(({ name }) => name === part.name);
    return { ...part, column: present(column, 'a key is among the columns of its view') };
  });
  const rows = `(${analysis.sql}\n) AS r (${nameList(columns)})`;
  const searchPath = searchPathWith(analysis.operatorSchemas);
  const settings = `SET LOCAL lock_timeout = '500ms'; SET LOCAL row_security = off; SET LOCAL jit = off; ${searchPath};`;
  const costWhere = (condition: string): Promise<number> =>
    estimateCost(catalog, { settings, sql: `SELECT * FROM ${rows} WHERE ${condition}` });

  const estimatedCost = await costWhere('true');
  // The planner treats a subquery as a value that it does not know.
  const oneKey = key.map(
    ({ name, equals, type }) => `r.${quoteName(name)} ${equals} (SELECT NULL::${type})`,
  );
  const isWorthAsking = key.length > 0 && estimatedCost > SMALL_COST;
  const isKeyCostly = isWorthAsking && (await costWhere(oneKey.join(' AND '))) > estimatedCost / 2;
  const defaults = await catalog.queryCatalog(DEFAULT_PARTITIONS, [
    analysis.tables.map((table) => table.oid),
  ]);
  const readsDefaultPartition = defaults.length > 0;
  return {
    analysis,
    columns,
    key,
    rows,
    searchPath,
    estimatedCost,
    isKeyCostly,
    readsDefaultPartition,
  };
}

/** The planner's total cost. A query has either `settings` before it or `values`. */
export async function estimateCost(
  catalog: Catalog,
  query: { readonly sql: string; readonly settings?: string; readonly values?: readonly unknown[] },
): Promise<number> {
  const { sql, settings = '', values } = query;
  const [row] = await catalog.query(`${settings} EXPLAIN (FORMAT JSON) ${sql}`, values);
  return JSON.parse(row['QUERY PLAN'])[0].Plan['Total Cost'];
}

export function nameList(columns: readonly { readonly name: string }[]): string {
  return columns.map(({ name }) => quoteName(name)).join(', ');
}

function searchPathWith(schemas: readonly string[]): string {
  // pg_catalog comes first unless the path names it.
  const added = schemas.filter((schema) => schema !== 'pg_catalog');
  const parts = [
    "nullif(pg_catalog.current_setting('search_path'), '')",
    ...added.map((schema) => quoteText(quoteName(schema))),
  ];
  return `SELECT pg_catalog.set_config('search_path', pg_catalog.concat_ws(', ', ${parts.join(', ')}), true)`;
}
