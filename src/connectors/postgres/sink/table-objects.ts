/**
 * Reads the "objects" of a table and its partitions from the catalog: the triggers, rules, policies and
 * publications that can change, keep or hide a row that a sink writes. `object-problems.ts` judges them.
 */

import type { TableDefinition } from '../client/catalog.ts';
import { withCatalogPath } from '../client/catalog-query.ts';
import { type Connection, serverError } from '../client/connection.ts';

export type Command = 'INSERT' | 'UPDATE' | 'DELETE';

export interface Trigger {
  /** Both names are quoted. The table may be a partition. */
  readonly name: string;
  readonly table: string;
  /** It runs before each row is written, or in its place. */
  readonly isBeforeRow: boolean;
  readonly isForEachRow: boolean;
  /** The body of its function, or the function's name if that is written in C. */
  readonly source: string;
}

export interface Rule {
  readonly name: string;
  readonly table: string;
  readonly command: Command;
  /** It is not `DO INSTEAD NOTHING`. */
  readonly hasAction: boolean;
  /** It has `ENABLE ALWAYS`, by which the user accepts its effect. */
  readonly isAlways: boolean;
}

export interface Policy {
  readonly name: string;
  readonly command: Command | 'SELECT' | 'ALL';
  /** Without a permissive policy, a command finds no row. */
  readonly isPermissive: boolean;
}

/**
 * `ENABLE ALWAYS` makes a trigger or a rule fire even for PostgreSQL's own subscriptions. It declares that its effect on
 * replicated rows is wanted, so such triggers are left out.
 */
export interface TableObjects {
  /** The triggers and rules that fire in this session. */
  readonly triggers: readonly Trigger[];
  readonly rules: readonly Rule[];
  /** The policies that apply to this user; null if row-level security does not. */
  readonly policies: readonly Policy[] | null;
  /** A publication that makes UPDATE and DELETE fail, because the table has no replica identity. */
  readonly unidentified: { readonly table: string; readonly publication: string } | null;
  /** The names of the columns that the user may read. */
  readonly readable: readonly string[];
  /** The OIDs of the table and its partitions, and their `versionOf`. */
  readonly members: readonly number[];
  readonly version: number;
}

/** The objects of a table that the transaction has created. */
export const NO_OBJECTS: TableObjects = {
  triggers: [],
  rules: [],
  policies: null,
  unidentified: null,
  readable: [],
  members: [],
  version: 0,
};

/** The values of `tgenabled` and `ev_enabled`, other than `A`, that fire in this session. */
const ENABLED = `CASE current_setting('session_replication_role') WHEN 'replica' THEN 'R' ELSE 'O' END`;

// Bits of `tgtype`.
const FOR_EACH_ROW = 1;
const BEFORE_OR_INSTEAD = 2 + 64;
/** INSERT, DELETE or UPDATE. A sink never truncates a table that has triggers. */
const ON_ROW_CHANGE = 4 + 8 + 16;

/**
 * Whether the publication `p` has the table `u`. The view `pg_publication_tables` would wait for locks on other tables. Older
 * servers lack the catalog of published schemas, so its entries are found by their dependencies.
 */
const IS_PUBLISHED = `puballtables
  OR EXISTS (SELECT FROM pg_publication_rel WHERE prpubid = p.oid AND prrelid IN (u.oid, $1))
  OR EXISTS (SELECT FROM pg_depend of_schema JOIN pg_depend of_publication USING (classid, objid)
             WHERE classid = to_regclass('pg_catalog.pg_publication_namespace')
               AND of_schema.refobjid = u.relnamespace AND of_publication.refobjid = p.oid)`;

/** No server has this setting, so reading it fails. */
const CHANGED = 'rainstorm.table_has_new_triggers_or_policies';

/**
 * An expression for a number that changes with the triggers, rules and policies of an array of tables.
 * It is a sum, so the versions of several tables can be added and checked at once.
 */
function versionOf(tables: string): string {
  return `(SELECT coalesce(sum(version::bigint), 0) FROM unnest(${tables}) AS member, LATERAL (
    SELECT xmin::text FROM pg_trigger WHERE tgrelid = member AND NOT tgisinternal
    UNION ALL SELECT xmin::text FROM pg_rewrite WHERE ev_class = member
    UNION ALL SELECT xmin::text FROM pg_policy WHERE polrelid = member
    UNION ALL SELECT row_security_active(member)::int::text) AS versions (version))`;
}

/** Gives `TableObjects` as JSON for the table $1. `tree` is that table and its partitions. */
const OBJECTS = `WITH RECURSIVE tree (id) AS (
    SELECT $1::oid UNION
    SELECT inhrelid FROM tree JOIN pg_inherits ON inhparent = id JOIN pg_class c ON c.oid = inhrelid AND relispartition),
  unidentified AS (
    SELECT c.oid, relnamespace FROM tree JOIN pg_class c ON c.oid = id
    WHERE relkind = 'r' AND relpersistence = 'p' AND relreplident <> 'f' AND NOT EXISTS (
      SELECT FROM pg_index WHERE indrelid = c.oid AND indisvalid AND indimmediate
        AND CASE relreplident WHEN 'i' THEN indisreplident WHEN 'd' THEN indisprimary END))
  SELECT json_build_object(
    'triggers', ARRAY(
      SELECT DISTINCT ON (tgname) json_build_object(
        'name', quote_ident(tgname), 'table', tgrelid::regclass, 'source', prosrc,
        'isForEachRow', tgtype & ${FOR_EACH_ROW} <> 0,
        'isBeforeRow', tgtype & ${FOR_EACH_ROW} <> 0 AND tgtype & ${BEFORE_OR_INSTEAD} <> 0)
      FROM pg_trigger JOIN pg_proc p ON p.oid = tgfoid
      WHERE tgrelid = ANY (ARRAY(TABLE tree)) AND NOT tgisinternal AND tgtype & ${ON_ROW_CHANGE} <> 0
        AND tgenabled::text = ${ENABLED}
      ORDER BY tgname, tgrelid <> $1),
    'rules', ARRAY(
      SELECT json_build_object(
        'name', quote_ident(rulename), 'table', ev_class::regclass, 'isAlways', ev_enabled = 'A',
        'command', CASE ev_type WHEN '2' THEN 'UPDATE' WHEN '3' THEN 'INSERT' ELSE 'DELETE' END,
        'hasAction', pg_get_ruledef(oid) !~ 'NOTHING;$')
      FROM pg_rewrite WHERE ev_class = $1 AND ev_type <> '1' AND ev_enabled::text IN ('A', ${ENABLED})
      ORDER BY rulename),
    'policies', CASE WHEN row_security_active($1::oid) THEN ARRAY(
      SELECT json_build_object('name', quote_ident(polname), 'isPermissive', polpermissive, 'command',
        CASE polcmd WHEN 'r' THEN 'SELECT' WHEN 'a' THEN 'INSERT' WHEN 'w' THEN 'UPDATE' WHEN 'd' THEN 'DELETE' ELSE 'ALL' END)
      FROM pg_policy WHERE polrelid = $1 AND EXISTS (
        SELECT FROM unnest(polroles) AS role WHERE CASE role WHEN 0 THEN true ELSE pg_has_role(role, 'USAGE') END)
      ORDER BY polname) END,
    'unidentified', (
      SELECT json_build_object('table', u.oid::regclass, 'publication', quote_ident(pubname))
      FROM unidentified u, pg_publication p WHERE (pubupdate OR pubdelete) AND (${IS_PUBLISHED})
      ORDER BY u.oid, pubname LIMIT 1),
    'members', ARRAY(SELECT id::bigint FROM tree), 'version', ${versionOf('ARRAY(TABLE tree)')},
    'readable', ARRAY(
      SELECT attname FROM pg_attribute
      WHERE attrelid = $1 AND attnum > 0 AND NOT attisdropped AND has_column_privilege(attrelid, attnum, 'SELECT'))
  ) AS json`;

export async function readObjects(
  connection: Connection,
  { oid }: Pick<TableDefinition, 'oid'>,
): Promise<TableObjects> {
  const [{ json }] = await connection.queryCatalog(OBJECTS, [oid]);
  return JSON.parse(json);
}

/**
 * Commits, unless one of these tables no longer has the objects that the transaction has read. It may have waited for the
 * migration that added one, and then written rows without reading them back. Now its locks keep further migrations out.
 * @returns false if the transaction must be rolled back
 */
export async function commitIfUnchanged(
  connection: Connection,
  tables: readonly TableObjects[],
): Promise<boolean> {
  const members = tables.flatMap((table) => table.members);
  const version = tables.reduce((sum, table) => sum + table.version, 0);
  const isUnchanged = `${versionOf(`'{${members}}'::oid[]`)} = ${version}`;
  // An error skips the COMMIT, so the check needs no round trip of its own.
  const check = `SELECT CASE WHEN ${isUnchanged} THEN '' ELSE current_setting('${CHANGED}') END`;
  try {
    await connection.query(members.length > 0 ? `${withCatalogPath(check)}; COMMIT` : 'COMMIT');
    return true;
  } catch (error) {
    if (serverError(error)?.message.includes(CHANGED)) return false;
    throw error;
  }
}
