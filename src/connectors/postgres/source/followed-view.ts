/**
 * Looks up a view that a query follows. PostgreSQL replicates no views, so the job follows the
 * view's base tables and computes the view itself. This file gathers what it needs for that: the
 * definition in DuckDB's SQL, the column types, and a source for each base table.
 */
import { createHash } from 'node:crypto';
import { reasonOf } from '../../../core/index.ts';
import { canonicalJson } from '../../../job/index.ts';
import {
  findDefinition,
  MissingDefinition,
  type NamedView,
  readSteadily,
  translateView,
  ViewRefusal,
} from '../../../views/index.ts';
import { asRetryable } from '../../external/errors.ts';
import type { OpenOrders } from '../../pinned-rows.ts';
import type { FoundView } from '../../view-methods.ts';
import type { TableName } from '../client/address.ts';
import { databaseIdentity } from '../client/catalog.ts';
import type { Connection } from '../client/connection.ts';
import { borrow, giveBack } from '../client/shared-sessions.ts';
import { columnMeanings } from './column-meanings.ts';
import type { SourceContext } from './source-options.ts';
import { viewColumnTypes } from './view-column-types.ts';

const INNER_MATERIALIZED_VIEWS = `SELECT format('%s.%I', relnamespace::regnamespace, relname) AS name
  FROM pg_class WHERE oid = ANY ($1::oid[]) AND oid <> $2 AND relkind = 'm' ORDER BY 1`;

export type ViewState =
  | {
      readonly kind: 'found';
      readonly view: FoundView;
      readonly openOrders: OpenOrders;
      readonly drawback: string | null;
    }
  | { readonly kind: 'refused'; readonly problem: string; readonly reason: string }
  /** The name does not exist, or belongs to a table. */
  | { readonly kind: 'missing' };

/**
 * Translates the view in a new session or round, because only a new one has the present settings of the
 * database, such as its time zone.
 */
export async function readView(context: SourceContext, name: TableName): Promise<ViewState> {
  const connection = await borrow(context);
  try {
    return await readSteadily<ViewState>(connection, name, async () => {
      const relation = await findDefinition(connection, name);
      if (relation === null) return { kind: 'missing' };
      return translated(context, connection, relation);
    });
  } catch (error) {
    if (error instanceof MissingDefinition) return { kind: 'missing' };
    if (asRetryable(error) !== null || connection.isLost) throw error;
    if (!(error instanceof ViewRefusal)) {
      const reason = `its definition cannot be translated (${reasonOf(error)})`;
      return {
        kind: 'refused',
        problem: `cannot follow the view ${name.table}: ${reason}`,
        reason,
      };
    }
    const causes = new Set(error.problems.map(({ what }) => what));
    return { kind: 'refused', problem: error.message, reason: [...causes].join('; ') };
  } finally {
    giveBack(context, connection);
  }
}

async function translated(
  context: SourceContext,
  connection: Connection,
  relation: NamedView,
): Promise<ViewState> {
  const inSql = (table: TableName): string =>
    `'${baseTable(context, table).name.replaceAll("'", "''")}'`;
  const { sql, digest, tables, views, columns, latitudes, openOrders, paddedColumns } =
    await translateView(connection, relation.oid, inSql);
  if (tables.length === 0) {
    const problem = 'the view reads no table, so there are no changes to follow';
    return { kind: 'refused', problem, reason: 'it reads no table' };
  }
  const sqlTypes = await viewColumnTypes(connection, relation.oid);
  const inner = await connection.queryCatalog(INNER_MATERIALIZED_VIEWS, [views, relation.oid]);
  const view = {
    schema: relation.schema,
    name: relation.table,
    sql,
    // A table that is swapped for another of the same name leaves the definition as it was.
    digest: `${digest}/${tables.map(({ oid }) => oid)}`,
    latitudes,
    tables: tables.map((table) => baseTable(context, table)),
    columns: columns.map(({ name, fieldType }, i) => ({ name, type: fieldType, ...sqlTypes[i] })),
    meanings: await columnMeanings(connection, relation.oid),
    ...(inner.length > 0 && { innerMaterializedViews: inner.map(({ name }) => name) }),
    database: await databaseIdentity(connection),
  };
  const drawback =
    paddedColumns.length === 0
      ? null
      : `it would change the trailing zeros of ${paddedColumns.join(', ')}, whose numeric has no declared scale`;
  return { kind: 'found', view, openOrders, drawback };
}

/**
 * The source for a base table. The translated SQL refers to it by `name`, which is its URL without
 * the scheme, so it cannot clash with a source that the user's query names.
 *
 * The name ends with a hash of any connection options. Two views thus share a source only if their
 * options are equal, because only then are all their tables read at the same commit.
 */
export function baseTable(
  { url, options }: SourceContext,
  { schema, table }: TableName,
): FoundView['tables'][number] {
  const encoded = (name: string): string => encodeURIComponent(name).replaceAll('.', '%2E');
  const databaseUrl = url.slice(0, url.lastIndexOf('/'));
  const tableUrl = `${databaseUrl}/${encoded(schema)}.${encoded(table)}`;
  const { envelope: _, schema: __, ...connection } = options;
  const hash = createHash('sha256').update(canonicalJson(connection)).digest('hex').slice(0, 6);
  const suffix = Object.keys(connection).length > 0 ? `#${hash}` : '';
  const withoutScheme = tableUrl.slice(tableUrl.indexOf('://') + '://'.length);
  return { name: withoutScheme + suffix, table, url: tableUrl };
}
