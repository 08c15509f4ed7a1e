/**
 * Translates the subqueries in a view's expressions, which PostgreSQL calls sublinks, and
 * comparisons with ANY or ALL into DuckDB's SQL: `EXISTS (SELECT ...)`, `x IN (SELECT ...)`,
 * `ARRAY(SELECT ...)` and `x = ANY (tags)`.
 */

import { type TreeNode, walk } from '../definition/node-tree.ts';
import { applyOperator, callSite, isPlainSelect, listCall, signatureOf } from './calls.ts';
import { nullOf } from './constants.ts';
import { requireEquality, unify } from './ordering.ts';
import { refuse } from './refusal.ts';
import type { Scope } from './scope.ts';
import { BOOLEAN, bind, duckType, elementOf, heldIn, mapList, type Value } from './values.ts';

// The values of PostgreSQL's `SubLinkType`.
const EXISTS = 0;
const ALL = 1;
const ANY = 2;
const ROW_COMPARE = 3;
const SCALAR = 4;
const ARRAY = 6;

/** The signature of `=` or `<>` between values of one type, such as `=(int4,int4)`. */
const SAME_TYPES = /^(=|<>)\((\w+),\2\)$/;

type Translate = (node: TreeNode, scope: Scope) => Value;

export function sublink(node: TreeNode, scope: Scope, expression: Translate): Value {
  const { translation } = scope;
  const kind = node.number('subLinkType');
  const query = node.node('subselect');
  if (kind === ROW_COMPARE) refuse('a comparison of a row with a subquery');
  if (kind === ARRAY) return arrayOf(query, scope);
  const isQuantified = kind === ANY || kind === ALL;
  if (isQuantified && isSetCall(query) && fitsLambda(node.node('testexpr'))) {
    const inner = { ...scope, outer: scope, computed: undefined };
    const list = listCall(query.nodes('targetList')[0].node('expr'), inner, expression);
    if (list !== undefined) return listComparison(node, list, scope, expression);
  }
  const rows = translation.query(query, scope);
  if (kind === EXISTS) return { sql: `(EXISTS (${rows.sql}))`, type: BOOLEAN };
  if (kind === SCALAR) return heldIn(`(${rows.sql})`, rows.columns[0]);
  if (!isQuantified) refuse('this kind of subquery');

  const alias = translation.alias();
  const subqueryColumns = rows.columns.map((column, place) =>
    heldIn(`${alias}.c${place + 1}`, column),
  );
  const test = expression(node.node('testexpr'), { ...scope, subqueryColumns });
  if (test.comparison?.hasClock) refuse('the current time beside ANY, ALL or IN with a subquery');
  return quantifiedOverRows(test, { sql: rows.sql, alias }, kind === ANY);
}

/** ANY or ALL of `test`, which reads the rows of a subquery by their alias. */
function quantifiedOverRows(
  test: Value,
  rows: { readonly sql: string; readonly alias: string },
  isAny: boolean,
): Value {
  const { alias } = rows;
  const from = `FROM (${rows.sql}) AS ${alias}`;
  // DuckDB's own ANY and ALL need a plain comparison whose left side does not read the subquery.
  if (test.comparison && !test.comparison.left.includes(`${alias}.`)) {
    const { left, operator, right } = test.comparison;
    const quantifier = isAny ? 'ANY' : 'ALL';
    return { sql: `(${left} ${operator} ${quantifier} (SELECT ${right} ${from}))`, type: BOOLEAN };
  }
  // One true row decides ANY, and one false row decides ALL. Otherwise a null makes the result
  // null.
  const decisive = isAny ? test.sql : `NOT ${test.sql}`;
  const sql =
    `CASE WHEN EXISTS (SELECT 1 ${from} WHERE ${decisive}) THEN ${isAny} ` +
    `WHEN NOT EXISTS (SELECT 1 ${from} WHERE ${test.sql} IS NULL) THEN ${!isAny} END`;
  return { sql, type: BOOLEAN };
}

/** `SELECT unnest(...)` and the like, without any clause. */
function isSetCall(query: TreeNode): boolean {
  const [target, ...others] = query.nodes('targetList');
  if (others.length > 0 || !isPlainSelect(query)) return false;
  const [call, ...inside] = walk(target.node('expr'));
  const returnsSet = (node: TreeNode): boolean =>
    node.tag === 'FUNCEXPR' && node.flag('funcretset');
  return returnsSet(call) && !inside.some(returnsSet);
}

/** A lambda cannot contain a subquery, or read a column of an outer query. */
function fitsLambda(test: TreeNode): boolean {
  const isOuter = (node: TreeNode): boolean => node.tag === 'VAR' && node.number('varlevelsup') > 0;
  return ![...walk(test)].some((node) => node.tag === 'SUBLINK' || isOuter(node));
}

/**
 * Translates `x IN (SELECT unnest(list))` as a lambda over the list. DuckDB would compute a
 * subquery even for the rows that CASE or AND has ruled out.
 */
function listComparison(node: TreeNode, list: Value, scope: Scope, expression: Translate): Value {
  if (list.isRefused) return { ...nullOf(BOOLEAN), isRefused: true };
  const test = (item: string): string =>
    expression(node.node('testexpr'), { ...scope, subqueryColumns: [elementOf(item, list)] }).sql;
  // A null array has no rows.
  return quantified(`coalesce(${mapList(list.sql, test)}, [])`, node.number('subLinkType') === ANY);
}

/** ANY or ALL of a list of truth values. */
function quantified(results: string, isAny: boolean): Value {
  const sql = bind([results], (all) => {
    const isComplete = `len(list_filter(${all}, lambda __result: __result IS NULL)) = 0`;
    return `CASE WHEN list_contains(${all}, ${isAny}) THEN ${isAny} WHEN ${isComplete} THEN ${!isAny} END`;
  });
  return { sql, type: BOOLEAN };
}

/** `ARRAY(SELECT ...)`, in the order of that query. */
function arrayOf(query: TreeNode, scope: Scope): Value {
  const { translation } = scope;
  const { sql, columns, order } = translation.query(query, scope, { keepsOrder: true });
  const [item] = columns;
  if (item.type.element) refuse('an array with several dimensions');
  translation.latitudes.add('order');
  const type = { name: `_${item.type.name}`, element: item.type };
  const orderBy = order ? ` ORDER BY ${order}` : '';
  const list = `(SELECT list(c1${orderBy}) FROM (${sql}) AS ${translation.alias()})`;
  return heldIn(`coalesce(${list}, []::${duckType(type, item.form)})`, { ...item, type });
}

/** `x = ANY (array)`, which is also how PostgreSQL stores `x IN (a, b)`. */
export function arrayComparison(
  node: TreeNode,
  scope: Scope,
  [left, list]: readonly Value[],
): Value {
  if (left.isRefused || list.isRefused) return { ...nullOf(BOOLEAN), isRefused: true };
  const signature = signatureOf(node, scope);
  const site = callSite(node, scope);
  const isAny = node.flag('useOr');
  const compare = (ours: Value, theirs: Value): string =>
    applyOperator(signature, [ours, theirs], site).sql;
  const { elements } = list;
  if (elements !== undefined && elements.length > 0) {
    // `= ANY` is IN, and `<> ALL` is NOT IN.
    const operator = SAME_TYPES.exec(signature)?.[1];
    const isMembership = operator === (isAny ? '=' : '<>');
    if (!isMembership || left.type.name === 'jsonb') {
      const parts = elements.map((element) => compare(left, element));
      return { sql: `(${parts.join(isAny ? ' OR ' : ' AND ')})`, type: BOOLEAN };
    }
    requireEquality(left, site.collation);
    const [tested, ...members] = unify([left, ...elements]).map(({ sql }) => sql);
    return { sql: `(${tested} ${isAny ? 'IN' : 'NOT IN'} (${members.join(', ')}))`, type: BOOLEAN };
  }
  const results = bind([left.sql, list.sql], (ours, items) =>
    mapList(items, (item) => compare(heldIn(ours, left), elementOf(item, list))),
  );
  return quantified(results, isAny);
}
