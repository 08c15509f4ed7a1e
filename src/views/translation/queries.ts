/**
 * Translates one query of a PostgreSQL view, a QUERY node of its stored tree, into a SELECT for
 * DuckDB whose columns are named c1, c2 and so on.
 *
 * The SELECT is built in *stages*, each of which reads the previous one as a subquery: FROM and
 * WHERE, grouping, windows, and set-returning functions. A set operation such as UNION is a single
 * stage. `result-rows.ts` then adds the columns, DISTINCT, ORDER BY and LIMIT.
 */

import { nodesOf, type TreeNode, walk } from '../definition/node-tree.ts';
import { implicitCast, listCall } from './calls.ts';
import { nullOf } from './constants.ts';
import { inForm, TEXT_FORM } from './decimals.ts';
import { expression } from './expressions.ts';
import { columnsOf, FromClause, selectList } from './from-clause.ts';
import { grouped } from './grouping.ts';
import { requireEquality, unify } from './ordering.ts';
import { refuse } from './refusal.ts';
import { finished } from './result-rows.ts';
import { attempt, type QueryOptions, type Rows, type Scope } from './scope.ts';
import { layered, type Stage } from './stages.ts';
import { elementOf, type Value } from './values.ts';
import { windowed } from './windows.ts';

/** Indexed by `SetOperation`. */
const SET_OPERATIONS = ['', 'UNION', 'INTERSECT', 'EXCEPT'];
const SELECT_COMMAND = 1;

export function translateQuery(query: TreeNode, outer: Scope, options: QueryOptions = {}): Rows {
  const { translation, owner, expanding, parameters } = outer;
  const ctes = new Map<string, Rows>();
  const from = new FromClause(query);
  const scope: Scope = {
    translation,
    owner,
    expanding,
    parameters,
    outer,
    ctes,
    clause: '',
    variable: (node, inner) => from.variable(node, inner),
    readsSortedRows: readsSortedRows(query, outer),
  };
  const translate = (): Rows => {
    if (query.number('commandType') !== SELECT_COMMAND) refuse('a statement that changes data');
    if (query.has('rowMarks')) refuse('FOR UPDATE or FOR SHARE');
    const prefix = withClause(query, scope, ctes);
    const stage = query.has('setOperations')
      ? setStage(query, scope)
      : selectStage(query, scope, from);
    const rows = finished(query, stage, options);
    return { ...rows, sql: prefix + rows.sql };
  };
  // A refused query still needs columns, so that the rest of the view can be checked.
  const refused = (): Rows => {
    const types = query
      .nodes('targetList')
      .map((target) => translation.typeOf(target.node('expr')));
    return { sql: '', columns: types.map((type) => ({ ...nullOf(type), isRefused: true })) };
  };
  return attempt(scope, translate, refused);
}

/** Whether PostgreSQL may read rows in the order of a subquery, a WITH query or a view. */
function readsSortedRows(query: TreeNode, outer: Scope): boolean {
  const { relations } = outer.translation.definitions;
  const isSorted = (inner: TreeNode): boolean =>
    inner.has('sortClause') || readsSortedRows(inner, outer);
  const hasSortedCte = [...walk(query.list('cteList'))].some((node) => node.has('sortClause'));
  return query.nodes('rtable').some((entry) => {
    if (entry.has('subquery')) return isSorted(entry.node('subquery'));
    if (entry.has('ctename')) return hasSortedCte || outer.readsSortedRows === true;
    // Before PostgreSQL 16, a view also lists itself here, outside its FROM clause.
    if (!entry.has('relid') || !entry.flag('inFromCl')) return false;
    const view = relations.get(entry.number('relid'));
    return nodesOf(view?.tree ?? null).some((inner) => inner.has('sortClause'));
  });
}

/** Translates the WITH queries that are used, and adds each to `ctes`. */
function withClause(query: TreeNode, scope: Scope, ctes: Map<string, Rows>): string {
  const { translation } = scope;
  const definitions: string[] = [];
  for (const cte of query.nodes('cteList')) {
    if (cte.number('cterefcount') === 0) continue;
    if (cte.has('search_clause') || cte.has('cycle_clause')) refuse('SEARCH or CYCLE');
    // PostgreSQL stops such a recursion when it has enough rows, and a job would run out of memory.
    if (cte.flag('cterecursive') && query.has('limitCount') && !query.has('sortClause'))
      refuse('WITH RECURSIVE under a LIMIT without ORDER BY; end the recursion with a condition');
    const name = cte.text('ctename');
    const alias = translation.alias();
    const declare = (columns: readonly Value[]): unknown => ctes.set(name, { sql: alias, columns });
    const body = cte.node('ctequery');
    const rows = cte.flag('cterecursive')
      ? recursion(body, scope, declare)
      : translateQuery(body, scope);
    declare(rows.columns);
    definitions.push(`${alias} AS (${rows.sql})`);
  }
  if (definitions.length === 0) return '';
  const isRecursive = query.nodes('cteList').some((cte) => cte.flag('cterecursive'));
  return `WITH ${isRecursive ? 'RECURSIVE ' : ''}${definitions.join(', ')} `;
}

/**
 * The UNION of a recursive WITH query. `declare` makes the columns of its first side known to the
 * second. The scale of a numeric may grow in each round, so numerics are held as text.
 */
function recursion(
  query: TreeNode,
  outer: Scope,
  declare: (columns: readonly Value[]) => void,
): Rows {
  if (query.has('cteList')) refuse('WITH inside a recursive query');
  outer.translation.isRecursive = true;
  const scope = { ...outer, outer, ctes: new Map() };
  const operation = query.node('setOperations');

  function side(name: string): Rows {
    const { sql, columns } = setOperand(operation.node(name), query, scope);
    const alias = scope.translation.alias();
    const types = operation.numbers('colTypes').map((oid) => scope.translation.type(oid));
    const held = columnsOf(alias, columns).map((given, place) => {
      const column = implicitCast(given, types[place], scope);
      return column.form ? inForm(column, TEXT_FORM) : { ...column, width: undefined };
    });
    return { sql: `SELECT ${selectList(held)} FROM (${sql}) AS ${alias}`, columns: held };
  }

  const first = side('larg');
  declare(first.columns);
  checkSetKeys(operation, first.columns, scope);
  const operator = operation.flag('all') ? 'UNION ALL' : 'UNION';
  return { ...first, sql: `${first.sql} ${operator} ${side('rarg').sql}` };
}

/** Every set operation but UNION ALL compares rows, which DuckDB must do as PostgreSQL does. */
function checkSetKeys(
  operation: TreeNode,
  columns: readonly Value[],
  { translation }: Scope,
): void {
  if (!operation.has('groupClauses')) return;
  for (const [place, oid] of operation.numbers('colCollations').entries()) {
    requireEquality(columns[place], translation.definitions.collations.get(oid));
  }
}

/** A node in the tree of set operations: a subquery, or an operation on two further nodes. */
function setOperand(node: TreeNode, query: TreeNode, scope: Scope): Rows {
  const { translation } = scope;
  if (node.tag === 'RANGETBLREF') {
    const entry = query.nodes('rtable')[node.number('rtindex') - 1];
    return translateQuery(entry.node('subquery'), scope);
  }
  const sides = [
    setOperand(node.node('larg'), query, scope),
    setOperand(node.node('rarg'), query, scope),
  ];
  const aliases = sides.map(() => translation.alias());
  const given = sides.map(({ columns }, side) => columnsOf(aliases[side], columns));
  // For each column, its left and right value, converted to the common type.
  const pairs = node.numbers('colTypes').map((oid, place) => {
    const type = translation.type(oid);
    return unify(given.map((columns) => implicitCast(columns[place], type, scope)));
  });
  const columns = pairs.map(([left]) => left);
  checkSetKeys(node, columns, scope);
  const selects = sides.map(
    ({ sql }, side) =>
      `(SELECT ${selectList(pairs.map((pair) => pair[side]))} FROM (${sql}) AS ${aliases[side]})`,
  );
  const operator = `${SET_OPERATIONS[node.number('op')]}${node.flag('all') ? ' ALL' : ''}`;
  return { sql: selects.join(` ${operator} `), columns };
}

/**
 * The columns of the result refer to the leftmost query, but stand for those of the whole
 * operation.
 */
function setStage(query: TreeNode, scope: Scope): Stage {
  const { sql, columns } = setOperand(query.node('setOperations'), query, scope);
  const alias = scope.translation.alias();
  const variable = (node: TreeNode): Value =>
    columnsOf(alias, columns)[node.number('varattno') - 1];
  return { scope: { ...scope, variable }, from: () => `FROM (${sql}) AS ${alias}` };
}

function selectStage(query: TreeNode, scope: Scope, from: FromClause): Stage {
  const sql = from.sql(scope);
  let stage: Stage = { scope, from: () => sql };
  const isGrouped =
    query.flag('hasAggs') ||
    ['groupClause', 'groupingSets', 'havingQual'].some((name) => query.has(name));
  if (isGrouped) stage = grouped(query, stage, from);
  if (query.flag('hasWindowFuncs')) stage = windowed(query, stage);
  if (!query.flag('hasTargetSRFs')) return stage;
  if (query.flag('hasDistinctOn')) refuse('a set-returning function beside DISTINCT ON');
  return layered(stage, (node, earlier, layer) => {
    const returnsSet = node.tag === 'FUNCEXPR' && node.flag('funcretset');
    if (!returnsSet) return undefined;
    const isComputedEarlier = earlier.computed?.(node, earlier) !== undefined;
    if (isComputedEarlier) return undefined;
    const list = listCall(node, earlier, expression);
    if (list?.fields) refuse('a function that returns records, outside FROM');
    return list && elementOf(layer.add(`unnest(${list.sql})`), list);
  });
}
