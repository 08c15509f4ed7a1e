/**
 * Reads everything that a view refers to from the catalogs, so that translating it needs no
 * connection.
 *
 * PostgreSQL stores a view's query as a tree (`node-tree.ts`) that names tables, functions,
 * operators, types and collations by OID. `readDefinitions` follows those references, also through
 * inner views and function bodies. Each query below returns one of the interfaces as JSON.
 */

import type { Catalog } from '../session.ts';
import { bindBody } from './function-bodies.ts';
import { type Item, parseNodeTree, walk } from './node-tree.ts';
import type { PgType } from './pg-type.ts';
import { definitionNameOf, definitionOf, matchingDefinitionOf } from './reader-mark.ts';
import { EXEMPT_ROLES } from './row-security.ts';

/** The major versions whose node trees have been tested. */
export const VERSION_MIN = 15;
export const VERSION_MAX = 18;

export interface RelationColumn {
  readonly number: number;
  readonly name: string;
  readonly type: number;
  readonly modifier: number;
  readonly sqlType: string;
}

export interface Relation {
  readonly oid: number;
  readonly schema: string;
  readonly table: string;
  /** `relkind`. A reader view counts as a materialized view (`reader-mark.ts`). */
  readonly kind: string;
  /** Inheritance children, other than partitions. */
  readonly hasChildren: boolean;
  /** The OIDs of the partitioned tables above it. */
  readonly ancestors: readonly number[];
  /** The roles that see all of its rows; null if it has no row-level security. */
  readonly exemptRoles: readonly string[] | null;
  /** The role with whose rights a view reads; null for `security_invoker`. */
  readonly runsAs: string | null;
  /** The OID of the view that `tree` comes from, which for a reader view is its definition. */
  readonly definedBy: number;
  /** Why a reader view cannot stand for its definition, and counts as a plain view of its table. */
  readonly readerProblem: 'missing' | 'columns' | null;
  readonly columns: readonly RelationColumn[];
  /** The query of a view. */
  readonly tree: Item;
}

export interface Routine {
  readonly oid: number;
  /** Such as `round(numeric,int4)`. It has a schema unless it is built in. */
  readonly signature: string;
  readonly schema: string;
  readonly name: string;
  readonly language: string;
  /** `provolatile` */
  readonly volatility: 'i' | 's' | 'v';
  /** The functions that an aggregate consists of; null for any other routine. */
  readonly parts: readonly number[] | null;
  /** Whether the names in its body are resolved at each call. */
  readonly hasTextBody: boolean;
  readonly isBuiltIn: boolean;
  readonly isStrict: boolean;
  readonly isSecurityDefiner: boolean;
  readonly owner: string;
  readonly hasSettings: boolean;
  /** `proargdefaults` */
  readonly defaults: Item;
  readonly argumentCount: number;
  /** The body of a function that is written in SQL, with all names resolved. */
  readonly tree: Item;
  /** Why the body of such a function could not be resolved. */
  readonly obstacle?: string;
}

export interface Collation {
  readonly name: string;
  /** `collprovider`: `c` is the C library, `i` ICU, and `b` built in. */
  readonly provider: string;
  /** The locale that sorts text. */
  readonly order: string;
  /** The locale that classifies characters, and changes their case. */
  readonly characters: string;
  readonly isDeterministic: boolean;
}

export interface Settings {
  readonly version: number;
  readonly user: string;
  readonly encoding: string;
  readonly timeZone: string;
  readonly dateStyle: string;
  readonly numberLocale: string;
}

export interface Definitions {
  readonly settings: Settings;
  readonly relations: Map<number, Relation>;
  readonly routines: Map<number, Routine>;
  /** The signature of each operator, such as `+(int4,int4)`. All these maps are keyed by OID. */
  readonly operators: Map<number, string>;
  readonly types: Map<number, PgType>;
  readonly collations: Map<number, Collation>;
}

/** `reset_val` is what a new session of this user has, whatever this one has set since. */
const SETTINGS = `SELECT json_build_object(
  'version', current_setting('server_version_num')::int / 10000, 'encoding', current_setting('server_encoding'),
  'timeZone', (SELECT reset_val FROM pg_settings WHERE name = 'TimeZone'),
  'numberLocale', current_setting('lc_numeric'), 'user', current_user,
  'dateStyle', (SELECT reset_val FROM pg_settings WHERE name = 'DateStyle')) AS json`;

/** Before PostgreSQL 16, the tree of a view refers to that view, so a reader view puts its own OID there. */
const RELATIONS = `SELECT json_build_object(
  'oid', c.oid::bigint, 'schema', nspname, 'table', relname, 'exemptRoles', ${EXEMPT_ROLES},
  'kind', CASE WHEN defined_by = c.oid THEN relkind ELSE 'm' END, 'definedBy', defined_by::bigint,
  'runsAs', (SELECT pg_get_userbyid(relowner) FROM pg_class v WHERE oid = defined_by AND NOT EXISTS (
    SELECT FROM pg_options_to_table(v.reloptions)
    WHERE CASE option_name WHEN 'security_invoker' THEN option_value::boolean END)),
  'readerProblem', CASE WHEN defined_by <> c.oid OR ${definitionNameOf('c.oid')} IS NULL THEN NULL
    WHEN ${definitionOf('c.oid')} IS NULL THEN 'missing' ELSE 'columns' END,
  'hasChildren', relkind = 'r' AND EXISTS (SELECT FROM pg_inherits WHERE inhparent = c.oid),
  'ancestors', ARRAY(SELECT relid::oid::bigint FROM pg_partition_ancestors(c.oid) WHERE relid <> c.oid),
  'columns', ARRAY(
    SELECT json_build_object('number', attnum, 'name', attname, 'type', atttypid::bigint, 'modifier', atttypmod,
      'sqlType', format_type(atttypid, atttypmod))
    FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped ORDER BY attnum),
  'tree', (SELECT replace(ev_action::text, format(' :relid %s ', defined_by), format(' :relid %s ', c.oid))
    FROM pg_rewrite WHERE ev_class = defined_by AND ev_type = '1')) AS json
  FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace,
    coalesce(${matchingDefinitionOf('c.oid')}, c.oid) AS defined_by
  WHERE c.oid = ANY ($1::oid[])`;

const ROUTINES = `SELECT json_build_object(
  'oid', p.oid::bigint, 'language', lanname, 'isBuiltIn', nspname = 'pg_catalog', 'isStrict', proisstrict,
  'signature', format('%s%s(%s)', nullif(nspname, 'pg_catalog') || '.', proname, array_to_string(ARRAY(
    SELECT typname FROM unnest(proargtypes) WITH ORDINALITY AS a (type, place) JOIN pg_type t ON t.oid = type
    ORDER BY place), ',')),
  'owner', pg_get_userbyid(proowner),
  'isSecurityDefiner', prosecdef, 'hasSettings', proconfig IS NOT NULL, 'argumentCount', pronargs,
  'schema', nspname, 'name', proname, 'volatility', provolatile, 'hasTextBody', body IS NULL,
  'parts', (SELECT array_remove(ARRAY[aggtransfn, aggfinalfn, aggcombinefn, aggmtransfn, aggminvtransfn,
    aggmfinalfn]::oid[]::bigint[], 0::bigint) FROM pg_aggregate WHERE aggfnoid = p.oid),
  'defaults', proargdefaults::text, 'tree', body) AS json
  FROM pg_proc p JOIN pg_namespace n ON n.oid = pronamespace JOIN pg_language l ON l.oid = prolang,
    jsonb_extract_path_text(to_jsonb(p), 'prosqlbody') AS body
  WHERE p.oid = ANY ($1::oid[])`;

const OPERATORS = `SELECT json_build_object('oid', o.oid::bigint,
  'signature', format('%s%s(%s)', nullif(nspname, 'pg_catalog') || '.', oprname, concat_ws(',', l.typname, r.typname))) AS json
  FROM pg_operator o JOIN pg_namespace n ON n.oid = oprnamespace
    LEFT JOIN pg_type l ON l.oid = oprleft JOIN pg_type r ON r.oid = oprright
  WHERE o.oid = ANY ($1::oid[])`;

/** Also finds the base type of each domain, and the element type of each array. */
const TYPES = `WITH RECURSIVE found (type) AS (
    SELECT unnest($1::oid[])
    UNION SELECT greatest(typbasetype, typelem) FROM found JOIN pg_type ON oid = type)
  SELECT json_build_object('oid', t.oid::bigint, 'base', typbasetype::bigint, 'modifier', typtypmod,
    'name', concat(nullif(nspname, 'pg_catalog') || '.', typname),
    'element', CASE WHEN typinput = 'array_in'::regproc THEN typelem::bigint ELSE 0 END,
    'labels', CASE WHEN typtype = 'e' THEN ARRAY(
      SELECT json_build_array(oid::bigint, enumlabel) FROM pg_enum WHERE enumtypid = t.oid ORDER BY enumsortorder) END) AS json
  FROM found JOIN pg_type t ON t.oid = type JOIN pg_namespace n ON n.oid = typnamespace`;

/**
 * Locales are read through JSON, because the names of their columns depend on the server's version.
 */
const COLLATIONS = `SELECT json_build_object('oid', o.oid::bigint, 'isDeterministic', collisdeterministic,
    'name', CASE WHEN collprovider = 'd' THEN coalesce(locale, datcollate::text) ELSE collname::text END,
    'provider', CASE WHEN collprovider = 'd' THEN coalesce(d ->> 'datlocprovider', 'c') ELSE collprovider::text END,
    'order', coalesce(locale, collcollate::text, datcollate::text),
    'characters', coalesce(locale, collctype::text, datctype::text)) AS json
  FROM (SELECT oid, collname, collprovider, collisdeterministic, to_jsonb(o) AS c,
          nullif(collcollate, '') AS collcollate, nullif(collctype, '') AS collctype
        FROM pg_collation o WHERE oid = ANY ($1::oid[])) o,
    pg_database b, to_jsonb(b) AS d,
    coalesce(c ->> 'colllocale', c ->> 'colliculocale',
      CASE WHEN collprovider = 'd' THEN coalesce(d ->> 'datlocale', d ->> 'daticulocale') END) AS locale
  WHERE datname = current_database()`;

/** The fields in which a node has the OID of the function that it calls. */
export const CALL_FIELDS = ['funcid', 'aggfnoid', 'winfnoid'];
/** The names of the fields in which a node has the OID of a collation. */
export const COLLATION_FIELD = /collid$|^collOid$/;
/** The fields in which the various nodes have the type of their result. */
export const TYPE_FIELDS = (
  'vartype consttype paramtype aggtype wintype funcresulttype opresulttype resulttype casetype typeId ' +
  'array_typeid coalescetype minmaxtype refrestype row_typeid type'
).split(' ');
/**
 * The types that the translator needs for values of its own: bool, int8, int4, text and numeric.
 */
const BASIC_TYPES = [16, 20, 23, 25, 1700];

interface TypeRow {
  readonly oid: number;
  readonly name: string;
  readonly base: number;
  readonly element: number;
  readonly modifier: number;
  readonly labels: [number, string][] | null;
}

/** Runs a query that takes an array of OIDs and returns the column `json`. */
export async function rowsOf<Row>(
  catalog: Catalog,
  sql: string,
  oids: Iterable<number>,
): Promise<Row[]> {
  const wanted = [...oids];
  const rows =
    wanted.length === 0 ? [] : await catalog.queryCatalog(sql, [`{${wanted.join(',')}}`]);
  return rows.map(({ json }) => JSON.parse(json));
}

export function oidsIn(trees: readonly Item[], fields: readonly string[]): Set<number> {
  const oids = new Set<number>();
  for (const node of walk(trees)) {
    for (const field of fields) if (node.has(field)) oids.add(node.number(field));
  }
  oids.delete(0);
  return oids;
}

function parsed(text: Item): Item {
  return typeof text === 'string' ? parseNodeTree(text) : null;
}

export async function readSettings(catalog: Catalog): Promise<Settings> {
  const [{ json }] = await catalog.queryCatalog(SETTINGS);
  return JSON.parse(json);
}

async function readRoutines(
  catalog: Catalog,
  oids: readonly number[],
  settings?: string,
): Promise<Routine[]> {
  const routines = [];
  for (const row of await rowsOf<Routine>(catalog, ROUTINES, oids)) {
    const routine = { ...row, tree: parsed(row.tree), defaults: parsed(row.defaults) };
    const isUnbound = row.language === 'sql' && row.tree === null && !row.isBuiltIn;
    routines.push(
      isUnbound ? { ...routine, ...(await bindBody(catalog, row.oid, settings)) } : routine,
    );
  }
  return routines;
}

async function readTypes(catalog: Catalog, oids: Iterable<number>): Promise<Map<number, PgType>> {
  const rows = await rowsOf<TypeRow>(catalog, TYPES, oids);
  const byOid = new Map(rows.map((row) => [row.oid, row]));

  function resolved({ name, base, element, modifier, labels }: TypeRow): PgType {
    const baseRow = byOid.get(base);
    const elementRow = byOid.get(element);
    if (baseRow !== undefined) return { ...resolved(baseRow), ...(modifier >= 0 && { modifier }) };
    if (elementRow !== undefined) return { name, element: resolved(elementRow) };
    return labels === null ? { name } : { name, labels: new Map(labels) };
  }

  return new Map(rows.map((row) => [row.oid, resolved(row)]));
}

interface ReachOptions {
  /** Finds further functions to read, such as those behind operators. */
  readonly indirectCalls?: (trees: readonly Item[]) => Promise<number[]>;
  /** SET LOCAL statements for binding the bodies of functions, which locks their tables. */
  readonly bindSettings?: string;
}

/** Reads the view, and then each relation and function that the trees so far refer to. */
export async function readReachable(
  catalog: Catalog,
  view: number,
  { indirectCalls, bindSettings }: ReachOptions = {},
) {
  const relations = new Map<number, Relation>();
  const routines = new Map<number, Routine>();
  const trees: Item[] = [];
  let newRelations = [view];
  let newRoutines: number[] = [];
  while (newRelations.length + newRoutines.length > 0) {
    const found: Item[] = [];
    const called = new Set<number>();
    for (const row of await rowsOf<Relation>(catalog, RELATIONS, newRelations)) {
      const tree = parsed(row.tree);
      relations.set(row.oid, { ...row, tree });
      found.push(tree);
    }
    for (const routine of await readRoutines(catalog, newRoutines, bindSettings)) {
      routines.set(routine.oid, routine);
      found.push(routine.tree, routine.defaults);
      if (!routine.isBuiltIn) for (const part of routine.parts ?? []) called.add(part);
    }
    trees.push(...found);
    newRelations = [...oidsIn(found, ['relid'])].filter((oid) => !relations.has(oid));
    for (const oid of oidsIn(found, CALL_FIELDS)) called.add(oid);
    for (const oid of (await indirectCalls?.(found)) ?? []) called.add(oid);
    newRoutines = [...called].filter((oid) => !routines.has(oid));
  }
  return { relations, routines, trees };
}

export async function readDefinitions(
  catalog: Catalog,
  view: number,
  settings: Settings,
): Promise<Definitions> {
  const { relations, routines, trees } = await readReachable(catalog, view);
  const typeOids = new Set([...BASIC_TYPES, ...oidsIn(trees, TYPE_FIELDS)]);
  for (const { columns } of relations.values()) for (const { type } of columns) typeOids.add(type);
  const operatorOids = oidsIn(trees, ['opno', 'sortop']);
  const collationOids = new Set<number>();
  for (const node of walk(trees)) {
    // Row comparisons and set operations have lists of OIDs, with one for each column.
    const listed = (field: string): number[] => (node.has(field) ? node.numbers(field) : []);
    for (const oid of listed('opnos')) operatorOids.add(oid);
    for (const oid of listed('inputcollids')) collationOids.add(oid);
    for (const oid of listed('colCollations')) collationOids.add(oid);
    for (const oid of listed('colTypes')) typeOids.add(oid);
    const names = [...node.fields.keys()].filter((name) => COLLATION_FIELD.test(name));
    for (const name of names) collationOids.add(node.number(name));
  }
  type WithOid<Row> = Row & { readonly oid: number };
  const operators = await rowsOf<WithOid<{ signature: string }>>(catalog, OPERATORS, operatorOids);
  const collations = await rowsOf<WithOid<Collation>>(catalog, COLLATIONS, collationOids);
  return {
    settings,
    relations,
    routines,
    operators: new Map(operators.map(({ oid, signature }) => [oid, signature])),
    types: await readTypes(catalog, typeOids),
    collations: new Map(collations.map((collation) => [collation.oid, collation])),
  };
}
