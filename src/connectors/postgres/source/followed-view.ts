/**
 * Looks up a view that a query follows. PostgreSQL replicates no views, so the job follows the
 * view's base tables and computes the view itself. This file gathers what it needs for that: the
 * definition in DuckDB's SQL, the column types, and a source for each base table.
 */
import { createHash } from 'node:crypto';
import { canonicalJson, type StoredView } from '../../../job/index.ts';
import { readSteadily, translateView, ViewRefusal } from '../../../views/index.ts';
import type { FoundView, ViewMethods } from '../../connector.ts';
import type { TableName } from '../client/address.ts';
import {
  databaseIdentity,
  describeTable,
  portableTypes,
  type TableDefinition,
} from '../client/catalog.ts';
import { Connection } from '../client/connection.ts';
import { columnMeanings } from './column-meanings.ts';
import type { SourceContext } from './source-options.ts';

/** `relkind` of a view and of a materialized view. */
const VIEW_KINDS = ['v', 'm'];

/**
 * Finds the columns of enums and of enum arrays. They keep their type, since text sorts
 * differently.
 */
const ENUM_COLUMNS = `SELECT attname AS name,
    format('%s.%I', e.typnamespace::regnamespace, e.typname) || CASE WHEN e.oid <> t.oid THEN '[]' ELSE '' END AS type
  FROM pg_attribute JOIN pg_type t ON t.oid = atttypid JOIN pg_type e ON e.oid IN (t.oid, t.typelem)
  WHERE attrelid = $1 AND attnum > 0 AND e.typtype = 'e'`;

export type ViewState =
  | ViewMethods['engine']
  /** The name does not exist, or belongs to a table. */
  | { readonly kind: 'missing' };

/**
 * Translates the view in a new session, because only a new one has the present settings of the
 * database, such as its time zone.
 */
export async function readView(context: SourceContext, name: TableName): Promise<ViewState> {
  const connection = await Connection.open(context);
  try {
    return await readSteadily<ViewState>(connection, name, async () => {
      const relation = await describeTable(connection, name);
      if (relation === null || !VIEW_KINDS.includes(relation.kind)) return { kind: 'missing' };
      return translated(context, connection, relation);
    });
  } catch (error) {
    if (!(error instanceof ViewRefusal)) throw error;
    const causes = new Set(error.problems.map(({ what }) => what));
    return { kind: 'refused', problem: error.message, reason: [...causes].join('; ') };
  } finally {
    connection.close();
  }
}

async function translated(
  context: SourceContext,
  connection: Connection,
  relation: TableDefinition,
): Promise<ViewState> {
  const inSql = (table: TableName): string =>
    `'${baseTable(context, table).name.replaceAll("'", "''")}'`;
  const { sql, digest, tables, columns, latitudes } = await translateView(
    connection,
    relation.oid,
    inSql,
  );
  if (tables.length === 0) {
    const problem = 'the view reads no table, so there are no changes to follow';
    return { kind: 'refused', problem, reason: 'it reads no table' };
  }
  const sqlTypes = await sqlTypesOf(connection, relation);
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
    database: await databaseIdentity(connection),
  };
  return { kind: 'found', view };
}

async function sqlTypesOf(
  connection: Connection,
  view: TableDefinition,
): Promise<Pick<StoredView['columns'][number], 'sqlType' | 'portableType'>[]> {
  const enums = await connection.query(ENUM_COLUMNS, [view.oid]);
  const portable = await portableTypes(connection, view);
  return portable.map(([name, portableType]) => {
    const sqlType = enums.find((column) => column.name === name)?.type ?? portableType;
    return { sqlType, portableType };
  });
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
