/** Reads the definition of a view that a query follows, and names the sources of its base tables. */
import { createHash } from 'node:crypto';
import { canonicalJson, type StoredView } from '../../../job/index.ts';
import type { FoundView } from '../../connector.ts';
import { failed } from '../../external/errors.ts';
import { parseAddress, type TableName } from '../client/address.ts';
import {
  databaseIdentity,
  describeTable,
  portableTypes,
  type TableDefinition,
} from '../client/catalog.ts';
import { Connection } from '../client/connection.ts';
import { ViewRefusal } from '../views/refusal.ts';
import { translateView } from '../views/translate-view.ts';
import { columnMeanings } from './column-meanings.ts';
import type { SourceContext } from './source-options.ts';

/** `relkind` of a view and of a materialized view. */
const VIEW_KINDS = ['v', 'm'];

/** Enums and arrays of them, whose order a column of text would lose. */
const ENUM_COLUMNS = `SELECT attname AS name,
    format('%s.%I', e.typnamespace::regnamespace, e.typname) || CASE WHEN e.oid <> t.oid THEN '[]' ELSE '' END AS type
  FROM pg_attribute JOIN pg_type t ON t.oid = atttypid JOIN pg_type e ON e.oid IN (t.oid, t.typelem)
  WHERE attrelid = $1 AND attnum > 0 AND e.typtype = 'e'`;

export type ViewState =
  | { readonly kind: 'found'; readonly view: FoundView }
  | { readonly kind: 'refused'; readonly problem: string }
  /** Nothing has the name, or a table has. */
  | { readonly kind: 'missing' };

/** The view that the URL of a source names; null for a table. @throws CONNECTOR_FAILED */
export async function findView(context: SourceContext): Promise<FoundView | null> {
  const state = await readView(context, parseAddress(context));
  if (state.kind === 'refused') throw failed(context, state.problem);
  return state.kind === 'found' ? state.view : null;
}

/** It uses a new session, since only that has the present settings of the database, such as its time zone. */
export async function readView(context: SourceContext, name: TableName): Promise<ViewState> {
  const connection = await Connection.open(context);
  try {
    const relation = await describeTable(connection, name);
    if (relation === null || !VIEW_KINDS.includes(relation.kind)) return { kind: 'missing' };
    return await translated(context, connection, relation);
  } catch (error) {
    if (error instanceof ViewRefusal) return { kind: 'refused', problem: error.message };
    throw error;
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
    return { kind: 'refused', problem: `${problem}; read it without \`follow\`` };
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
 * Its name has no scheme, so it differs from that of any source which the query names itself. Views share a table only
 * if they have the same connection options, because only then are all their tables read at the same commit.
 */
function baseTable(
  { url, options }: SourceContext,
  { schema, table }: TableName,
): FoundView['tables'][number] {
  const encoded = (name: string): string => encodeURIComponent(name).replaceAll('.', '%2E');
  const own = `${url.slice(0, url.lastIndexOf('/'))}/${encoded(schema)}.${encoded(table)}`;
  const { envelope: _, schema: __, ...connection } = options;
  const hash = createHash('sha256').update(canonicalJson(connection)).digest('hex').slice(0, 6);
  const suffix = Object.keys(connection).length > 0 ? `#${hash}` : '';
  return { name: own.slice(own.indexOf('://') + 3) + suffix, table, url: own };
}
