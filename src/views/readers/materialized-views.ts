/** Lists the materialized views of a database, under the names that their readers use. */
import { createHash } from 'node:crypto';
import { definitionOf } from '../definition/reader-mark.ts';
import type { Catalog, RelationName } from '../session.ts';

export interface MaterializedView extends RelationName {
  readonly oid: number;
  /** Set after a switch. */
  readonly reader: {
    readonly oid: number;
    /** The present name of the materialized view. */
    readonly definition: string;
  } | null;
  /** The OIDs of the relations that it reads, also through views. */
  readonly inputs: readonly number[];
}

const NAME_BYTES_MAX = 63;

/** The views of extensions are left out, since they are not the user's to replace. */
const VIEWS = `WITH readers AS MATERIALIZED (
    SELECT oid, relname, ${definitionOf('v.oid')} AS definition FROM pg_class v WHERE relkind = 'v')
  SELECT json_build_object('oid', c.oid::bigint, 'schema', nspname, 'table', coalesce(r.relname, c.relname),
    'reader', CASE WHEN r.oid IS NOT NULL THEN json_build_object('oid', r.oid::bigint, 'definition', c.relname) END,
    'inputs', ARRAY(WITH RECURSIVE used (id) AS (
        SELECT c.oid UNION
        SELECT coalesce(${definitionOf('refobjid')}, refobjid) FROM used JOIN pg_rewrite w ON ev_class = id
          JOIN pg_depend ON (classid, objid, refclassid) = (w.tableoid, w.oid, 'pg_class'::regclass))
      SELECT id::bigint FROM used WHERE id <> c.oid)) AS json
  FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace LEFT JOIN readers r ON definition = c.oid
  WHERE (relkind = 'm' OR r.oid IS NOT NULL)
    AND NOT EXISTS (SELECT FROM pg_depend WHERE (classid, objid, deptype) = (c.tableoid, c.oid, 'e'))
  ORDER BY nspname, coalesce(r.relname, c.relname)`;

export async function listMaterializedViews(catalog: Catalog): Promise<MaterializedView[]> {
  const rows = await catalog.queryCatalog(VIEWS);
  return rows.map(({ json }) => JSON.parse(json));
}

/** The table in which `rainstorm views` has a job keep the view. */
export function liveTableOf({ schema, table }: RelationName): RelationName {
  return { schema, table: fittingName(`live_${table}`) };
}

/** PostgreSQL would cut a long name, which could make two names equal, so it ends with a hash instead. */
export function fittingName(name: string): string {
  if (Buffer.byteLength(name) <= NAME_BYTES_MAX) return name;
  const suffix = `_${createHash('sha256').update(name).digest('hex').slice(0, 8)}`;
  const characters = [...name];
  while (Buffer.byteLength(characters.join('') + suffix) > NAME_BYTES_MAX) characters.pop();
  return characters.join('') + suffix;
}
