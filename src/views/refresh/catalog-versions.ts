/**
 * Notices migrations, which PostgreSQL does not report. A *version* is a string that changes when
 * certain rows of the catalog do. It sums their `xmin`, the transaction that last wrote each.
 */

import { distributedTables, HAS_CITUS } from '../definition/distributed-tables.ts';
import { definitionOf } from '../definition/reader-mark.ts';
import { type Catalog, quoteRelation, quoteText, type RelationName } from '../session.ts';

/** What a view is known to depend on. */
export interface Dependencies {
  readonly view: RelationName;
  readonly table: RelationName;
  readonly relations: readonly number[];
  readonly routines: readonly number[];
  readonly readsDate: boolean;
}

export interface ViewVersion {
  /** Of the view and all that it reads, such as the date. A TRUNCATE changes it, but a REFRESH does not. */
  readonly definition: string;
  /** Of the result table. */
  readonly table: string;
}

export interface DatabaseVersion {
  /** Also of the set of distributed tables. */
  readonly settings: string;
  readonly publication: string;
}

function versionOf(...rowSets: readonly string[]): string {
  const sums = rowSets.map((rows) => `(SELECT sum(xmin::text::bigint) FROM ${rows})`);
  return `ROW(${sums.join(', ')})::text`;
}

/** Unlike `to_regclass`, it looks the name up in the transaction's snapshot. */
function oidOf(name: string): string {
  return `(SELECT c.oid FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
    WHERE nspname = (parse_ident(${name}))[1]::name AND relname = (parse_ident(${name}))[2]::name)`;
}

/** The composite types in the members' columns, also within arrays, domains and each other. */
const ROW_TYPES = `WITH RECURSIVE used (type) AS (
    SELECT atttypid FROM pg_attribute WHERE attrelid = ANY (members) AND atttypid >= 16384
    UNION SELECT unnest((SELECT ARRAY[typelem, typbasetype]
      || ARRAY(SELECT atttypid FROM pg_attribute WHERE attrelid = typrelid) FROM pg_type WHERE oid = type)) FROM used)
  SELECT (SELECT typrelid FROM pg_type WHERE oid = type) FROM used`;

const DEFINITION = versionOf(
  "pg_class WHERE oid = ANY (members) AND relkind <> 'm'",
  'pg_attribute WHERE attrelid = ANY (members) AND attnum > 0',
  'pg_rewrite WHERE ev_class = ANY (members)',
  'pg_index WHERE indrelid = ANY (members)',
  'pg_inherits WHERE inhparent = ANY (members)',
  'pg_proc WHERE oid = ANY (routines)',
  'pg_enum',
  'pg_namespace WHERE oid = ANY (ARRAY(SELECT relnamespace FROM pg_class WHERE oid = ANY (members)))',
  'pg_ts_config_map WHERE mapcfg >= 16384',
  `pg_attribute WHERE attrelid = ANY (ARRAY(${ROW_TYPES}))`,
);

const TABLE = versionOf(
  'pg_class WHERE oid = result',
  'pg_attribute WHERE attrelid = result AND attnum > 0',
  'pg_index WHERE indrelid = result',
);

const viewVersionsSql = (items: string): string => `WITH watched AS MATERIALIZED (
    SELECT place, routines, CASE WHEN reads_date THEN current_date END AS today,
      ${oidOf('view_name')} AS view, ${oidOf('table_name')} AS result,
      ARRAY(WITH RECURSIVE tree (id) AS (
        SELECT unnest(relations) UNION SELECT inhrelid FROM pg_inherits JOIN tree ON inhparent = id)
        TABLE tree) AS members
    FROM unnest(${items}::jsonb[]) WITH ORDINALITY AS given (item, place),
      jsonb_to_record(item) AS (view_name text, table_name text, relations oid[], routines oid[], reads_date bool))
  SELECT concat(view, today, ${DEFINITION}, ARRAY(SELECT ${definitionOf('id')} FROM unnest(view || members) AS id)) AS definition,
    ${TABLE} AS table FROM watched ORDER BY place`;

const OF_PUBLICATION = '(SELECT oid FROM pg_publication WHERE pubname = $1)';
const DATABASE_VERSION = `SELECT
  current_setting('TimeZone') || ${versionOf(
    'pg_db_role_setting WHERE setdatabase IN (0, (SELECT oid FROM pg_database WHERE datname = current_database()))',
  )} AS settings,
  ${versionOf(
    `pg_publication WHERE oid = ${OF_PUBLICATION}`,
    `pg_publication_rel WHERE prpubid = ${OF_PUBLICATION}`,
    // These rows stand for TABLES IN SCHEMA, whose own catalog older servers lack.
    `pg_depend WHERE refclassid = 'pg_publication'::regclass AND refobjid = ${OF_PUBLICATION}`,
  )} AS publication, ${HAS_CITUS} AS has_citus`;

export function readViewVersions(
  catalog: Catalog,
  views: readonly Dependencies[],
): Promise<ViewVersion[]> {
  const items = views.map(({ view, table, relations, routines, readsDate }) =>
    JSON.stringify({
      view_name: quoteRelation(view),
      table_name: quoteRelation(table),
      relations,
      routines,
      reads_date: readsDate,
    }),
  );
  return catalog.queryCatalog<ViewVersion>(viewVersionsSql(`ARRAY[${items.map(quoteText)}]`));
}

export async function readDatabaseVersion(
  catalog: Catalog,
  publication: string,
): Promise<DatabaseVersion> {
  const [version] = await catalog.queryCatalog(DATABASE_VERSION, [publication]);
  const distributed = version.has_citus === 't' ? await distributedTables(catalog) : [];
  return { settings: `${version.settings}${distributed}`, publication: version.publication };
}
