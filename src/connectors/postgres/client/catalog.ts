/** Reads the definition of a table from the system catalogs. */
import { present } from '../../../core/index.ts';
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
  /** Its primary key and unique constraints. */
  readonly uniqueKeys?: readonly {
    readonly isPrimary: boolean;
    readonly columns: readonly string[];
  }[];
  readonly columns: readonly TableColumn[];
}

/** Null if there is no such table or view. */
export async function describeTable(
  connection: Connection,
  name: TableName,
): Promise<TableDefinition | null> {
  const [found] = await connection.query(
    `SELECT json_build_object(
       'oid', c.oid::bigint, 'schema', n.nspname, 'table', c.relname, 'kind', c.relkind,
       'comment', obj_description(c.oid, 'pg_class'), 'hasRowSecurity', row_security_active(c.oid),
       'hasInsertRules', EXISTS (SELECT FROM pg_rewrite WHERE ev_class = c.oid AND ev_type = '3'),
       'hasChildren', c.relkind = 'r' AND c.relhassubclass,
       'uniqueKeys', ARRAY(
         SELECT json_build_object('isPrimary', contype = 'p', 'columns',
           ARRAY(SELECT attname FROM pg_attribute WHERE attrelid = c.oid AND attnum = ANY (conkey)))
         FROM pg_constraint WHERE conrelid = c.oid AND contype IN ('p', 'u')),
       'columns', ARRAY(
         SELECT json_build_object(
           'name', attname, 'type', atttypid::bigint, 'typeName', coalesce(base.typname, t.typname),
           'comment', col_description(c.oid, attnum),
           'sqlType', format_type(atttypid, atttypmod),
           'holdsEmpty', t.typcategory IN ('S', 'U', 'V', 'Z') AND coalesce(base.typname, t.typname) !~ '^(uuid|macaddr)'
             OR EXISTS (SELECT FROM pg_enum WHERE enumtypid IN (t.oid, t.typbasetype) AND enumlabel = ''),
           'isArray', t.typcategory = 'A', 'isGenerated', attgenerated <> '',
           'isElement', t.typcategory <> 'A' AND t.typarray <> 0 AND t.typdelim = ',',
           'arrayType', (SELECT format_type(a.oid, -1) FROM pg_type a WHERE a.oid = coalesce(base.oid, t.oid)
             AND a.typcategory = 'A' AND a.typtype = 'b' AND has_schema_privilege(a.typnamespace, 'USAGE')),
           'isAlwaysIdentity', attidentity = 'a', 'isNotNull', attnotnull OR t.typnotnull,
           'hasDefault', atthasdef OR attidentity <> '' OR t.typdefault IS NOT NULL)
         FROM pg_attribute JOIN pg_type t ON t.oid = atttypid
           LEFT JOIN pg_type base ON base.oid = t.typbasetype
         WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped ORDER BY attnum)
     ) AS json
     FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
     WHERE c.oid = to_regclass($1) AND c.relkind IN ('r', 'p', 'v', 'm', 'f')`,
    [quoteTable(name)],
  );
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
    WHERE attrelid = $1 AND attnum > 0 AND NOT attisdropped`;
  return resolveTypes(connection, columns, oid);
}

/**
 * Like `portableTypes`, for the columns of a replicated change, which may be older than the
 * catalog.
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

/**
 * Unwraps the domains and arrays around each column's type. `select` lists the columns, in the
 * shape of `resolved`, and takes `parameter` as $1.
 */
async function resolveTypes(
  connection: Connection,
  select: string,
  parameter: number | string,
): Promise<[string, string][]> {
  const columns = await connection.query(
    `WITH RECURSIVE resolved (number, name, type, modifier, is_array) AS (
       ${select}
       UNION ALL
       SELECT number, name, CASE typtype WHEN 'd' THEN typbasetype ELSE typelem END,
         greatest(modifier, typtypmod), is_array OR typtype <> 'd'
       FROM resolved JOIN pg_type ON oid = type WHERE typtype = 'd' OR typinput = 'array_in'::regproc)
     SELECT name, CASE WHEN typnamespace = 'pg_catalog'::regnamespace AND typname NOT LIKE 'reg%'
         THEN format_type(type, modifier) ELSE 'text' END || CASE WHEN is_array THEN '[]' ELSE '' END AS type
     FROM resolved JOIN pg_type ON oid = type WHERE typtype <> 'd' AND typinput <> 'array_in'::regproc
     ORDER BY number`,
    [parameter],
  );
  return columns.map(({ name, type }) => [name, type]);
}

/** Whether the SQL expression `condition` is true. */
export async function holds(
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
  const [{ identity }] = await connection.query(
    "SELECT extract(epoch FROM pg_postmaster_start_time()) || ' ' || current_database() AS identity",
  );
  return present(identity, 'the identity of a database');
}
