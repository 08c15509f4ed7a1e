/**
 * Finds everything on which the result of a view depends. An input is *hidden* if a replication
 * slot does not report its changes. Settings count as constant.
 */
import { present } from '../../core/index.ts';
import {
  CALL_FIELDS,
  oidsIn,
  type Relation,
  type Routine,
  TYPE_FIELDS,
  VERSION_MAX,
  VERSION_MIN,
} from '../definition/definitions.ts';
import { type Item, type TreeNode, walk } from '../definition/node-tree.ts';
import { relationsBelow } from '../definition/view-sql.ts';
import type { RelationName } from '../session.ts';
import { isPure, readsClock } from './built-ins.ts';
import { clockUseOf } from './clock-use.ts';
import { type Facts, operatorsIn } from './facts.ts';

export interface Inputs {
  readonly tables: readonly Relation[];
  /** The relations that the bodies of functions read. */
  readonly readByFunctions: ReadonlySet<Relation>;
  readonly hidden: readonly string[];
  readonly readsDate: boolean;
}

/** `FirstNormalObjectId` */
const FIRST_USER_OID = 16384;
/** `CMD_SELECT` */
const SELECT = 1;
/** Types whose values are printed and read by looking names up. */
const OBJECT_NAME = /^_?reg(?:class|collation|namespace|oper|operator|proc|procedure|role|type)$/;

export function nameOf({ schema, table }: RelationName): string {
  return `${schema}.${table}`;
}

function hiddenRelation(relation: Relation): string | null {
  if (relation.oid < FIRST_USER_OID) return `the system catalog ${nameOf(relation)}`;
  if (relation.kind === 'f') return `the foreign table ${nameOf(relation)}`;
  return relation.kind === 'S' ? `the sequence ${nameOf(relation)}` : null;
}

/** Whether the routine does nothing but run the queries in its `tree`. */
function isTransparent(routine: Routine): boolean {
  if (routine.isBuiltIn || routine.tree === null) return false;
  // Its names may resolve in another search path than the one in which we have bound them.
  if (routine.hasTextBody && (routine.hasSettings || routine.isSecurityDefiner)) return false;
  const queries = [...walk(routine.tree)].filter(({ tag }) => tag === 'QUERY');
  return queries.every((query) => query.number('commandType') === SELECT);
}

function hiddenRoutine(routine: Routine): string | null {
  if (routine.parts !== null || isPure(routine) || isTransparent(routine)) return null;
  return readsClock(routine) ? null : `the function ${routine.signature}`;
}

function hiddenNode(node: TreeNode, { types }: Facts): string | null {
  if (node.has('tablesample')) return 'TABLESAMPLE';
  if (node.tag === 'ROWMARKCLAUSE') return 'row locks';
  if (node.tag === 'VAR' && node.number('varattno') < 0) return 'a system column';
  const field = TYPE_FIELDS.find((name) => node.has(name));
  const type = field === undefined ? undefined : types.get(node.number(field));
  return type !== undefined && OBJECT_NAME.test(type.name) ? 'the system catalogs' : null;
}

/** What the view runs. It does not look into built-in views and functions. */
function reach(view: Relation, facts: Facts) {
  const trees = new Set<Item>([view.tree]);
  const relations = new Set<Relation>([view]);
  const routines = new Set<Routine>();

  function call(oid: number): void {
    const routine = present(facts.routines.get(oid), 'a function of a view');
    routines.add(routine);
    if (routine.isBuiltIn) return;
    trees.add(routine.defaults);
    if (isTransparent(routine)) trees.add(routine.tree);
    routine.parts?.forEach(call);
  }

  for (const tree of trees) {
    for (const oid of oidsIn([tree], ['relid'])) {
      const relation = present(facts.relations.get(oid), 'a relation of a view');
      relations.add(relation);
      if (oid >= FIRST_USER_OID) trees.add(relation.tree);
    }
    oidsIn([tree], CALL_FIELDS).forEach(call);
    for (const oid of operatorsIn([tree])) {
      call(present(facts.operators.get(oid), 'an operator of a view').routine);
    }
  }
  return { nodes: [...walk([...trees])], relations: [...relations], routines: [...routines] };
}

/** @param kept the inner views that the view's SQL reads by name, although they hold stored rows */
export function inputsOf(view: Relation, kept: Iterable<Relation>, facts: Facts): Inputs {
  const { nodes, relations, routines } = reach(view, facts);
  const below = (relation: Relation): Relation[] => relationsBelow(relation, facts.relations);
  const inBodies = oidsIn(
    routines.filter(isTransparent).map(({ tree }) => tree),
    ['relid'],
  );
  const readByFunctions = relations.filter(({ oid }) => inBodies.has(oid)).flatMap(below);
  const stored = [...readByFunctions, ...[...kept].flatMap(below)].filter(
    ({ kind }) => kind === 'm',
  );
  const isTested = facts.version >= VERSION_MIN && facts.version <= VERSION_MAX;
  const clockUse = clockUseOf(nodes, routines, facts);
  const hidden = new Set([
    isTested ? null : `inputs that we cannot list on PostgreSQL ${facts.version}`,
    clockUse === 'time' ? 'the current time' : null,
    ...relations.map(hiddenRelation),
    ...routines.map(hiddenRoutine),
    ...nodes.map((node) => hiddenNode(node, facts)),
    ...stored.map((relation) => `the stored rows of the materialized view ${nameOf(relation)}`),
  ]);
  return {
    tables: relations.filter(({ oid, kind }) => oid >= FIRST_USER_OID && ['r', 'p'].includes(kind)),
    readByFunctions: new Set(readByFunctions),
    hidden: [...hidden].filter((input) => input !== null),
    readsDate: clockUse === 'date',
  };
}
