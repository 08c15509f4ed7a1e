/** Reads what the analysis of a view needs from the catalogs, so that the rest of it is pure. */
import {
  oidsIn,
  type Relation,
  type Routine,
  readReachable,
  readSettings,
  rowsOf,
  TYPE_FIELDS,
} from '../definition/definitions.ts';
import { type Item, walk } from '../definition/node-tree.ts';
import { LOCK_TIMEOUT } from '../definition/view-sql.ts';
import type { Catalog } from '../session.ts';

export interface Operator {
  readonly oid: number;
  readonly schema: string;
  readonly name: string;
  readonly routine: number;
  /** The B-tree operator families in which it means equality. */
  readonly families: readonly number[];
}

/** A domain is described by its base type. */
export interface TypeFacts {
  readonly oid: number;
  readonly base: number;
  readonly schema: string;
  readonly name: string;
  /** `typcategory` */
  readonly category: string;
  /** The equality by which DISTINCT compares it. */
  readonly equals: number | null;
}

/** What the slot reports about the old version of a changed row. */
export interface ReplicaIdentity {
  readonly isFull: boolean;
  /** With REPLICA IDENTITY FULL, those of a unique index, or else all that are NOT NULL. */
  readonly columns: readonly string[];
}

export interface Index {
  /** The numbers of its key columns, with 0 for each of its `expressions`. */
  readonly columns: readonly number[];
  readonly expressions: string | null;
  readonly isUnique: boolean;
  readonly isPartial: boolean;
}

export interface TableFacts {
  readonly oid: number;
  /** Those of the table and of its partitions or children, as far as they can hold rows. */
  readonly identities: readonly ReplicaIdentity[];
  readonly indexes: readonly Index[];
}

export interface CollationFacts {
  readonly oid: number;
  readonly sql: string;
  readonly isDeterministic: boolean;
}

export interface Facts {
  readonly version: number;
  readonly relations: ReadonlyMap<number, Relation>;
  readonly routines: ReadonlyMap<number, Routine>;
  readonly operators: ReadonlyMap<number, Operator>;
  readonly types: ReadonlyMap<number, TypeFacts>;
  readonly tables: ReadonlyMap<number, TableFacts>;
  /** The default, those of the view's columns and calls, and all nondeterministic ones. */
  readonly collations: ReadonlyMap<number, CollationFacts>;
  /** Whether the server stores constants as `decodeDatum` expects: little-endian, and in UTF-8. */
  readonly hasReadableConstants: boolean;
}

export const BOOLEAN = 16;
const DEFAULT_COLLATION = 100;

const OPERATORS = `SELECT json_build_object('oid', o.oid::bigint, 'schema', nspname, 'name', oprname,
    'routine', oprcode::oid::bigint,
    'families', ARRAY(SELECT amopfamily::bigint FROM pg_amop JOIN pg_am m ON m.oid = amopmethod
      WHERE amopopr = o.oid AND amname = 'btree' AND amopstrategy = 3)) AS json
  FROM pg_operator o JOIN pg_namespace n ON n.oid = oprnamespace WHERE o.oid = ANY ($1::oid[])`;

const TYPES = `WITH RECURSIVE found (type, base) AS (
    SELECT type, type FROM unnest($1::oid[]) AS type
    UNION SELECT type, typbasetype FROM found JOIN pg_type ON oid = base WHERE typtype = 'd')
  SELECT json_build_object('oid', type::bigint, 'base', base::bigint, 'schema', nspname, 'name', typname,
    'category', typcategory,
    'equals', (SELECT amopopr::bigint FROM pg_opclass JOIN pg_am m ON m.oid = opcmethod
        JOIN pg_amop ON (amopfamily, amoplefttype, amoprighttype) = (opcfamily, opcintype, opcintype)
      WHERE opcdefault AND amname = 'btree' AND amopstrategy = 3 AND opcintype = CASE
        WHEN typtype = 'e' THEN 'anyenum'::regtype WHEN base = 'varchar'::regtype THEN 'text'::regtype
        ELSE base END)) AS json
  FROM found JOIN pg_type t ON t.oid = base JOIN pg_namespace n ON n.oid = typnamespace WHERE typtype <> 'd'`;

const INDEX_KEYS = '(indkey::int2[])[0:indnkeyatts - 1]';
const NOT_NULL = `ARRAY(SELECT attnum FROM pg_attribute
  WHERE attrelid = c.oid AND attnum > 0 AND attnotnull AND attgenerated = '')`;
const IDENTITY = `coalesce(
  (SELECT ${INDEX_KEYS} FROM pg_index WHERE indrelid = c.oid AND indisvalid AND CASE relreplident
      WHEN 'd' THEN indisprimary AND indimmediate WHEN 'i' THEN indisreplident
      WHEN 'f' THEN indisunique AND indpred IS NULL AND ${INDEX_KEYS} <@ ${NOT_NULL} END
    ORDER BY indisprimary DESC, indexrelid LIMIT 1),
  CASE relreplident WHEN 'f' THEN ${NOT_NULL} END)`;
const TABLES = `WITH RECURSIVE family (root, member) AS (
    SELECT oid, oid FROM pg_class WHERE oid = ANY ($1::oid[]) AND relkind IN ('r', 'p')
    UNION SELECT root, inhrelid FROM family JOIN pg_inherits ON inhparent = member)
  SELECT json_build_object('oid', root::bigint,
    'identities', coalesce(json_agg(json_build_object('isFull', relreplident = 'f', 'columns', ARRAY(
        SELECT attname FROM pg_attribute WHERE attrelid = c.oid AND attnum = ANY (${IDENTITY}) ORDER BY attnum))
      ORDER BY relreplident = 'f', member) FILTER (WHERE relkind <> 'p' OR NOT relhassubclass), '[]'),
    'indexes', ARRAY(SELECT json_build_object('columns', ${INDEX_KEYS}, 'expressions', indexprs::text,
        'isUnique', indisunique, 'isPartial', indpred IS NOT NULL)
      FROM pg_index WHERE indrelid = root AND indisvalid ORDER BY indexrelid)) AS json
  FROM family JOIN pg_class c ON c.oid = member GROUP BY root`;

const COLLATIONS = `SELECT json_build_object('oid', c.oid::bigint, 'sql', format('%I.%I', nspname, collname),
    'isDeterministic', collisdeterministic) AS json
  FROM pg_collation c JOIN pg_namespace n ON n.oid = collnamespace
  WHERE c.oid = ANY ($1::oid[]) OR NOT collisdeterministic`;

/** Finds a row if the constant `true`, the default of an argument, begins with its lowest byte. */
const LITTLE_ENDIAN = `SELECT FROM pg_proc
  WHERE oid = 'pg_catalog.jsonb_set(jsonb,text[],jsonb,bool)'::regprocedure AND proargdefaults::text LIKE '%[ 1 0 %'`;

export function operatorsIn(trees: readonly Item[]): Set<number> {
  const oids = oidsIn(trees, ['opno', 'eqop', 'sortop']);
  for (const node of walk(trees)) {
    if (node.has('opnos')) for (const oid of node.numbers('opnos')) oids.add(oid);
  }
  return oids;
}

function byOid<Row extends { readonly oid: number }>(rows: readonly Row[]): Map<number, Row> {
  return new Map(rows.map((row) => [row.oid, row]));
}

export async function readFacts(catalog: Catalog, view: number): Promise<Facts> {
  const { version, encoding } = await readSettings(catalog);
  const operators = new Map<number, Operator>();

  async function readOperators(oids: Iterable<number>): Promise<number[]> {
    const unread = [...oids].filter((oid) => !operators.has(oid));
    const rows = await rowsOf<Operator>(catalog, OPERATORS, unread);
    for (const operator of rows) operators.set(operator.oid, operator);
    return rows.map(({ routine }) => routine);
  }

  const { relations, routines, trees } = await readReachable(catalog, view, {
    indirectCalls: (found) => readOperators(operatorsIn(found)),
    bindSettings: LOCK_TIMEOUT,
  });
  const typeOids = oidsIn(trees, TYPE_FIELDS).add(BOOLEAN);
  for (const { columns } of relations.values()) for (const { type } of columns) typeOids.add(type);
  const types = await rowsOf<TypeFacts>(catalog, TYPES, typeOids);
  await readOperators(types.flatMap(({ equals }) => equals ?? []));
  const collationOids = oidsIn(trees, ['inputcollid', 'varcollid']);
  return {
    version,
    relations,
    routines,
    operators,
    types: byOid(types),
    tables: byOid(await rowsOf<TableFacts>(catalog, TABLES, relations.keys())),
    collations: byOid(
      await rowsOf<CollationFacts>(catalog, COLLATIONS, [DEFAULT_COLLATION, ...collationOids]),
    ),
    hasReadableConstants:
      encoding === 'UTF8' && (await catalog.queryCatalog(LITTLE_ENDIAN)).length > 0,
  };
}
