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

export interface Indexes {
  readonly oid: number;
  /** The columns by which a change names its row. Empty if there are none, or no index has them. */
  readonly identity: readonly number[];
  /** The first column or expression of each index that can find any row by equality. */
  readonly leading: readonly { readonly column: number; readonly expressions: string | null }[];
}

export interface Facts {
  readonly version: number;
  readonly relations: ReadonlyMap<number, Relation>;
  readonly routines: ReadonlyMap<number, Routine>;
  readonly operators: ReadonlyMap<number, Operator>;
  readonly types: ReadonlyMap<number, TypeFacts>;
  readonly indexes: ReadonlyMap<number, Indexes>;
  /** The collations under which different strings can be equal. */
  readonly looseCollations: ReadonlySet<number>;
}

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

/** With REPLICA IDENTITY FULL, a change has all columns, so any unique index without nulls serves. */
const INDEXES = `SELECT json_build_object('oid', c.oid::bigint,
    'identity', coalesce((SELECT keys FROM pg_index, LATERAL (SELECT (indkey::int2[])[0:indnkeyatts - 1]) AS k (keys)
      WHERE indrelid = c.oid AND indisvalid AND CASE relreplident
        WHEN 'd' THEN indisprimary AND indimmediate WHEN 'i' THEN indisreplident
        WHEN 'f' THEN indisunique AND indpred IS NULL
          AND keys <@ ARRAY(SELECT attnum FROM pg_attribute WHERE attrelid = c.oid AND attnotnull) END
      ORDER BY indisprimary DESC, indexrelid LIMIT 1), '{}'),
    'leading', ARRAY(SELECT json_build_object('column', indkey[0], 'expressions', indexprs::text)
      FROM pg_index WHERE indrelid = c.oid AND indisvalid AND indpred IS NULL)) AS json
  FROM pg_class c WHERE c.oid = ANY ($1::oid[]) AND relkind IN ('r', 'p')`;

const LOOSE_COLLATIONS = 'SELECT oid FROM pg_collation WHERE NOT collisdeterministic';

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
  const { version } = await readSettings(catalog);
  const operators = new Map<number, Operator>();

  async function readOperators(oids: Iterable<number>): Promise<number[]> {
    const unread = [...oids].filter((oid) => !operators.has(oid));
    const rows = await rowsOf<Operator>(catalog, OPERATORS, unread);
    for (const operator of rows) operators.set(operator.oid, operator);
    return rows.map(({ routine }) => routine);
  }

  const { relations, routines, trees } = await readReachable(catalog, view, (found) =>
    readOperators(operatorsIn(found)),
  );
  const typeOids = oidsIn(trees, TYPE_FIELDS);
  for (const { columns } of relations.values()) for (const { type } of columns) typeOids.add(type);
  const types = await rowsOf<TypeFacts>(catalog, TYPES, typeOids);
  await readOperators(types.flatMap(({ equals }) => equals ?? []));
  const indexes = byOid(await rowsOf<Indexes>(catalog, INDEXES, relations.keys()));
  const collations = await catalog.query(LOOSE_COLLATIONS);
  const looseCollations = new Set(collations.map(({ oid }) => Number(oid)));
  return { version, relations, routines, operators, types: byOid(types), indexes, looseCollations };
}
