/** Reads the definition of a table from the system catalogs. */

import { present } from '../../../core/index.ts';
import type { Login } from '../../view-methods.ts';
import { quoteTable, type TableName } from './address.ts';
import type { Connection } from './connection.ts';

export interface TableColumn {
  readonly name: string;
  /** The OID of its type. */
  readonly type: number;
  /** The type's name; for a domain, that of its base type. Arrays start with an underscore. */
  readonly typeName: string;
  /** As `format_type` spells it, such as `numeric(9,2)`. */
  readonly sqlType: string;
  /** Such as ` COLLATE pg_catalog."C"`; empty if it has the collation of its type. */
  readonly collate?: string;
  /** The `=` of an extension's type as SQL, if it is outside the search path. */
  readonly equals?: string | null;
  readonly isArray: boolean;
  /** Its values can be the elements of an array, with commas between them. */
  readonly isElement?: boolean;
  /**
   * For an array: its type without a modifier or a domain, to which a cast truncates nothing. Null
   * if it cannot be named.
   */
  readonly arrayType?: string | null;
  /** False if the empty string is no value of its type. */
  readonly holdsEmpty: boolean;
  readonly hasDefault: boolean;
  readonly isNotNull?: boolean;
  readonly isGenerated: boolean;
  /** `GENERATED ALWAYS AS IDENTITY`: an insert can override its value, but an update cannot. */
  readonly isAlwaysIdentity: boolean;
  readonly comment: string | null;
}

export interface TableDefinition extends TableName {
  readonly oid: number;
  /** `relkind`: `r` is an ordinary table, `p` a partitioned one. */
  readonly kind: string;
  readonly comment: string | null;
  readonly hasRowSecurity: boolean;
  readonly hasInsertRules?: boolean;
  /** It has or once had inheritance children, other than partitions. */
  readonly hasChildren?: boolean;
  /** The name of the index that a sink has put in the place of its key (`long-keys.ts`). */
  readonly hashedKey?: string | null;
  /** Its primary key and unique constraints. */
  readonly uniqueKeys?: readonly {
    readonly isPrimary: boolean;
    readonly columns: readonly string[];
  }[];
  readonly columns: readonly TableColumn[];
}

export const HASHED_KEY_PREFIX = 'rainstorm_hashed_';

// The codes that the catalogs use, as SQL literals.
/** `pg_class.relkind` */
const RELATION = {
  table: "'r'",
  partitioned: "'p'",
  view: "'v'",
  materializedView: "'m'",
  foreignTable: "'f'",
};
/** `pg_constraint.contype` */
const CONSTRAINT = { primaryKey: "'p'", unique: "'u'" };
/** `pg_type.typtype`. Arrays count as base types. */
const TYPE = { base: "'b'", domain: "'d'" };
/** `pg_type.typcategory`, which a domain inherits. `other` has `bytea`, `json` and most types of extensions. */
const CATEGORY = { array: "'A'", string: "'S'", other: "'U'", bits: "'V'", internal: "'Z'" };
/** `pg_attribute.attidentity` */
const IDENTITY = { none: "''", always: "'a'" };
/** `pg_rewrite.ev_type` */
const ON_INSERT = "'3'";

/** System columns have negative numbers, and dropped columns stay in the catalog. */
const IS_USER_COLUMN = 'attnum > 0 AND NOT attisdropped';

// In the parts of `DESCRIBE_TABLE`, `c` is the table and `t` is the type of a column.
// `base` is that type without the domains around it.

/**
 * A domain may be defined over another domain. The innermost type has no `typbasetype`. The LIMIT only
 * lowers the planner's estimate, which could otherwise turn on JIT compilation for wide tables.
 */
const BASE_TYPE_OID = `
  WITH RECURSIVE layers (type, inner_type) AS (
    SELECT t.oid, t.typbasetype
    UNION ALL
    (SELECT inner_type, (SELECT typbasetype FROM pg_type WHERE oid = inner_type)
     FROM layers WHERE inner_type <> 0 LIMIT 1))
  SELECT type FROM layers WHERE inner_type = 0`;

/**
 * The built-in types of `CATEGORY.other` that have no empty value. Older servers read an empty `xid`
 * as 0. JSON is not listed, because a sink writes the empty string as `""`.
 */
const NEVER_EMPTY = `'uuid', 'macaddr', 'macaddr8', 'jsonpath', 'aclitem',
  'pg_lsn', 'tid', 'cid', 'xid', 'xid8', 'pg_snapshot', 'txid_snapshot'`;

const HOLDS_EMPTY = `
  t.typcategory IN (${CATEGORY.string}, ${CATEGORY.other}, ${CATEGORY.bits}, ${CATEGORY.internal})
    AND base.typname NOT IN (${NEVER_EMPTY})
  OR EXISTS (SELECT FROM pg_enum WHERE enumtypid = base.oid AND enumlabel = '')`;

const ARRAY_TYPE = `
  SELECT format_type(a.oid, -1) FROM pg_type a
  WHERE a.oid = base.oid
    AND a.typcategory = ${CATEGORY.array} AND a.typtype = ${TYPE.base}
    AND has_schema_privilege(a.typnamespace, 'USAGE')`;

export const COLLATE = `coalesce((
  SELECT format(' COLLATE %s.%I', collnamespace::regnamespace, collname) FROM pg_collation
  WHERE oid = attcollation AND oid <> t.typcollation), '')`;

const EQUALS = `
  SELECT format('OPERATOR(%s.=)', oprnamespace::regnamespace) FROM pg_operator
  WHERE (oprname, oprleft, oprright, oprnamespace) = ('=', base.oid, base.oid, base.typnamespace)
    AND NOT pg_operator_is_visible(oid) AND has_schema_privilege(oprnamespace, 'USAGE')`;

const HASHED_KEY = `
  SELECT min(i.relname::text) FROM pg_index JOIN pg_class i ON i.oid = indexrelid
  WHERE indrelid = c.oid AND strpos(i.relname, '${HASHED_KEY_PREFIX}') = 1`;

const COLUMNS = `
  SELECT json_build_object(
    'name', attname,
    'type', atttypid::bigint,
    'typeName', base.typname,
    'comment', col_description(c.oid, attnum),
    'sqlType', format_type(atttypid, atttypmod),
    'collate', ${COLLATE},
    'equals', (${EQUALS}),
    'holdsEmpty', ${HOLDS_EMPTY},
    'isArray', t.typcategory = ${CATEGORY.array},
    'isGenerated', attgenerated <> '',
    'isElement', t.typcategory <> ${CATEGORY.array} AND t.typarray <> 0 AND t.typdelim = ',',
    'arrayType', (${ARRAY_TYPE}),
    'isAlwaysIdentity', attidentity = ${IDENTITY.always},
    'isNotNull', attnotnull OR t.typnotnull,
    'hasDefault', atthasdef OR attidentity <> ${IDENTITY.none} OR t.typdefault IS NOT NULL)
  FROM pg_attribute
    JOIN pg_type t ON t.oid = atttypid
    JOIN LATERAL (${BASE_TYPE_OID}) innermost ON true
    JOIN pg_type base ON base.oid = innermost.type
  WHERE attrelid = c.oid AND ${IS_USER_COLUMN}
  ORDER BY attnum`;

const UNIQUE_KEYS = `
  SELECT json_build_object(
    'isPrimary', contype = ${CONSTRAINT.primaryKey},
    'columns', ARRAY(SELECT attname FROM pg_attribute WHERE attrelid = c.oid AND attnum = ANY (conkey)))
  FROM pg_constraint
  WHERE conrelid = c.oid AND contype IN (${CONSTRAINT.primaryKey}, ${CONSTRAINT.unique})`;

const DESCRIBE_TABLE = `SELECT json_build_object(
    'oid', c.oid::bigint,
    'schema', n.nspname,
    'table', c.relname,
    'kind', c.relkind,
    'comment', obj_description(c.oid, 'pg_class'),
    'hasRowSecurity', row_security_active(c.oid),
    'hasInsertRules', EXISTS (SELECT FROM pg_rewrite WHERE ev_class = c.oid AND ev_type = ${ON_INSERT}),
    'hasChildren', c.relkind = ${RELATION.table} AND c.relhassubclass,
    'hashedKey', (${HASHED_KEY}),
    'uniqueKeys', ARRAY(${UNIQUE_KEYS}),
    'columns', ARRAY(${COLUMNS})
  ) AS json
  FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
  WHERE c.oid = to_regclass($1) AND c.relkind IN (${Object.values(RELATION).join(', ')})`;

/** Null if there is no such table or view. */
export async function describeTable(
  connection: Connection,
  name: TableName,
): Promise<TableDefinition | null> {
  const [found] = await connection.queryCatalog(DESCRIBE_TABLE, [quoteTable(name)]);
  return found === undefined ? null : JSON.parse(found.json);
}

/**
 * The name of each column, with a type that a copy of the table can have in any database. Only
 * built-in types exist everywhere, so a domain becomes its base type, and any other user-defined
 * type becomes text.
 */
export function portableTypes(
  connection: Connection,
  { oid }: Pick<TableDefinition, 'oid'>,
): Promise<[string, string][]> {
  const columns = `SELECT attnum, attname, atttypid, atttypmod, false FROM pg_attribute
    WHERE attrelid = $1 AND ${IS_USER_COLUMN}`;
  return resolveTypes(connection, columns, oid);
}

/**
 * Like `portableTypes`, for the columns of a replicated change, which may be older than the
 * catalog. A column whose type has since been dropped is left out: that may have been a domain over
 * any type, so calling it text could report a conversion that never happened.
 */
export function portableTypesOf(
  connection: Connection,
  given: readonly { readonly name: string; readonly type: number; readonly modifier: number }[],
): Promise<[string, string][]> {
  const columns = `SELECT place, name, type, modifier, false
    FROM ROWS FROM (json_to_recordset($1) AS (name text, type oid, modifier int))
      WITH ORDINALITY AS given (name, type, modifier, place)`;
  return resolveTypes(connection, columns, JSON.stringify(given));
}

/** Only true arrays have this input function. Types such as `point` have an element type too. */
const ARRAY_INPUT = "'array_in'::regproc";

/** Goes from a domain to its base type, or from an array to its element type. A missing modifier is -1. */
const UNWRAP_ONCE = `
  SELECT number, name,
    CASE typtype WHEN ${TYPE.domain} THEN typbasetype ELSE typelem END,
    greatest(modifier, typtypmod),
    is_array OR typtype <> ${TYPE.domain}
  FROM resolved JOIN pg_type ON oid = type
  WHERE typtype = ${TYPE.domain} OR typinput = ${ARRAY_INPUT}`;

const IS_UNWRAPPED = `typtype <> ${TYPE.domain} AND typinput <> ${ARRAY_INPUT}`;

/** Types such as `regclass` are built in, but their values name objects of one database. */
const IS_PORTABLE = "typnamespace = 'pg_catalog'::regnamespace AND typname NOT LIKE 'reg%'";

/**
 * Unwraps the domains and arrays around each column's type, so that an array of a domain over
 * `varchar(2)` becomes `character varying(2)[]`.
 * @param select lists the columns in the shape of `resolved`, and takes `parameter` as $1
 */
async function resolveTypes(
  connection: Connection,
  select: string,
  parameter: number | string,
): Promise<[string, string][]> {
  const columns = await connection.queryCatalog(
    `WITH RECURSIVE resolved (number, name, type, modifier, is_array) AS (
       ${select} UNION ALL ${UNWRAP_ONCE})
     SELECT name,
       CASE WHEN ${IS_PORTABLE} THEN format_type(type, modifier) ELSE 'text' END
         || CASE WHEN is_array THEN '[]' ELSE '' END AS type
     FROM resolved JOIN pg_type ON oid = type
     WHERE ${IS_UNWRAPPED}
     ORDER BY number`,
    [parameter],
  );
  return columns.map(({ name, type }) => [name, type]);
}

/** Whether the SQL expression `condition`, which reads only the catalogs, is true. */
export async function holds(
  connection: Connection,
  condition: string,
  values: readonly unknown[] = [],
): Promise<boolean> {
  const [{ holds }] = await connection.queryCatalog(`SELECT ${condition} AS holds`, values);
  return holds === 't';
}

/** Like `holds`, for a condition on the user's tables, which may need the operators of their types. */
export async function rowsSatisfy(
  connection: Connection,
  condition: string,
  values: readonly unknown[] = [],
): Promise<boolean> {
  const [{ holds }] = await connection.query(`SELECT ${condition} AS holds`, values);
  return holds === 't';
}

/**
 * A string that identifies the database, whichever address or pooler leads to it. It changes when
 * the server restarts.
 */
export async function databaseIdentity(connection: Connection): Promise<string> {
  const [{ identity }] = await connection.queryCatalog(
    "SELECT extract(epoch FROM pg_postmaster_start_time()) || ' ' || current_database() AS identity",
  );
  return present(identity, 'the identity of a database');
}

export async function loginOf(connection: Connection): Promise<Login> {
  const [{ role }] = await connection.queryCatalog('SELECT current_user AS role');
  return { database: await databaseIdentity(connection), role };
}
