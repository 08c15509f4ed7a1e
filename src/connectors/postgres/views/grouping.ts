/**
 * Translates the GROUP BY, aggregates and window functions of a PostgreSQL view into DuckDB's SQL.
 *
 * They are computed in a *layer*, which is an inner SELECT. The expressions around them then read
 * its columns, so DuckDB need not recognize a grouped expression. In outline, the first query
 * becomes the second:
 *
 *     SELECT sum(n) + 1 FROM t GROUP BY k HAVING k > 0
 *     SELECT total + 1 FROM (SELECT k, sum(n) AS total FROM t GROUP BY k) WHERE k > 0
 */
import { present } from '../../../core/index.ts';
import { callSite, routineOf } from './calls.ts';
import { nullOf } from './constants.ts';
import { expression } from './expressions.ts';
import type { FromClause } from './from-clause.ts';
import { type Item, TreeNode, walk } from './node-tree.ts';
import { requireEquality } from './ordering.ts';
import { refuse } from './refusal.ts';
import { attempt, Layer, type Scope } from './scope.ts';
import { AGGREGATES, WINDOW_FUNCTIONS } from './signatures/accepted.ts';
import { canonical } from './signatures/jsonb.ts';
import { type AggregateCall, resultOf } from './signatures/rule.ts';
import { inZone } from './signatures/times.ts';
import { orderBy, type SortKey, sortKeyOf, targetOf } from './sorting.ts';
import { BIGINT, heldIn, isCheap, type Value } from './values.ts';
import { frameSql, hasRowsFrame } from './window-frames.ts';

/** What follows a layer: the rest of a SELECT from FROM on, and the scope of its expressions. */
export interface Stage {
  readonly scope: Scope;
  /** Call it after all expressions have been translated. */
  from(): string;
}

/** Fields that PostgreSQL ignores when it compares expressions. */
const IGNORED = /^(?:location|varnosyn|varattnosyn|varnullingrels|\w+format|list_start|list_end)$/;
/** Indexed by `GroupingSetKind`. The first two kinds are plain lists of keys. */
const GROUPING_SETS = ['', '', 'ROLLUP', 'CUBE', 'GROUPING SETS'];

/** A column of this query, and not of an outer one. */
function isOwnColumn(node: TreeNode): boolean {
  return node.tag === 'VAR' && node.number('varlevelsup') === 0;
}

/**
 * A string that is equal for equal expressions, so that a key of GROUP BY is recognized elsewhere.
 */
function shapeOf(item: Item, from: FromClause): string {
  if (Array.isArray(item)) return `(${item.map((child) => shapeOf(child, from)).join(' ')})`;
  if (!(item instanceof TreeNode)) return JSON.stringify(item);
  if (item.tag === 'QUERY')
    return JSON.stringify([...walk(item)].map((node) => shallowShape(node)));
  const definition = isOwnColumn(item) ? from.definitionOf(item) : undefined;
  if (definition !== undefined) return shapeOf(definition, from);
  const fields = [...item.fields].filter(([name]) => !IGNORED.test(name));
  return `{${item.tag} ${fields.map(([, child]) => shapeOf(child, from)).join(' ')}}`;
}

/** The node's own fields, with 0 in place of each child. */
function shallowShape(node: TreeNode): unknown[] {
  const fields = [...node.fields].filter(([name]) => !IGNORED.test(name));
  return [
    node.tag,
    ...fields.map(([, child]) => (child instanceof TreeNode || Array.isArray(child) ? 0 : child)),
  ];
}

/**
 * Returns a key of GROUP BY, DISTINCT or PARTITION BY, and records a problem if DuckDB would group
 * its values differently.
 */
export function checkedKey(value: Value, node: TreeNode, scope: Scope): Value {
  const check = (): void => requireEquality(value, scope.translation.collationOf(node));
  if (!value.isRefused) attempt(scope, check, () => undefined);
  return value;
}

/**
 * Adds the keys of GROUP BY to `layer`. `keys` has what to group by, under the numbers by which the
 * query refers to them. `byShape` has the columns from which later expressions read them.
 */
function groupKeys(query: TreeNode, scope: Scope, from: FromClause, layer: Layer) {
  const keyScope = { ...scope, clause: 'GROUP BY' };
  const keys = new Map<number, Value>();
  const byShape = new Map<string, Value>();
  for (const clause of query.nodes('groupClause')) {
    const node = targetOf(clause, query.nodes('targetList')).node('expr');
    const key = expression(node, keyScope);
    if (key.type.name === 'jsonb' && !query.has('groupingSets')) {
      // Equal values may be spelled differently, as 1.5 and 1.50 are. PostgreSQL shows any one of
      // them.
      keys.set(clause.number('tleSortGroupRef'), heldIn(`${canonical(key.sql)}::VARCHAR`, key));
      byShape.set(shapeOf(node, from), heldIn(layer.add(`min(${key.sql}::VARCHAR)::JSON`), key));
      continue;
    }
    keys.set(clause.number('tleSortGroupRef'), checkedKey(key, node, keyScope));
    byShape.set(shapeOf(node, from), layer.pass(key));
  }
  return { keys, byShape };
}

/** The stage after GROUP BY and HAVING. */
export function grouped(query: TreeNode, rows: Stage, from: FromClause): Stage {
  const layer = new Layer(rows.scope.translation.alias());
  const { keys, byShape } = groupKeys(query, rows.scope, from, layer);
  const keyList = (references: readonly number[]): string =>
    references.map((reference) => present(keys.get(reference), 'a key of GROUP BY').sql).join(', ');

  /**
   * The layer's column for an aggregate or a key. Undefined for a node that is translated as usual.
   */
  function computed(node: TreeNode, { clause }: Scope): Value | undefined {
    const rowScope = { ...rows.scope, clause };
    if (node.tag === 'AGGREF' && node.number('agglevelsup') === 0)
      return aggregate(node, rowScope, layer);
    if (node.tag === 'GROUPINGFUNC' && node.number('agglevelsup') === 0) {
      const sql = layer.add(`grouping(${keyList(node.numbers('refs'))})::INTEGER`);
      return { sql, type: { name: 'int4' } };
    }
    // A constant needs no column, unless a grouping set may turn it into null.
    if (node.tag === 'CONST' && !query.has('groupingSets')) return undefined;
    const key = byShape.get(shapeOf(node, from));
    if (key !== undefined) return key;
    const isUngroupedColumn = isOwnColumn(node) && !from.definitionOf(node);
    if (!isUngroupedColumn) return undefined;
    // PostgreSQL allows such a column only if its table's primary key is grouped, so it has one
    // value per group. Grouping by it too would hide that the primary key identifies the group.
    const column = expression(node, rowScope);
    return heldIn(layer.add(`min(${column.sql})`), column);
  }

  function groupingSet(set: TreeNode): string {
    const name = GROUPING_SETS[set.number('kind')];
    if (name === '') return `(${keyList(set.numbers('content'))})`;
    return `${name} (${set.nodes('content').map(groupingSet).join(', ')})`;
  }

  if (query.flag('groupDistinct')) refuse('GROUP BY DISTINCT');
  const sets = query.nodes('groupingSets').map(groupingSet).join(', ');
  const scope = { ...rows.scope, computed };
  const having =
    query.has('havingQual') && expression(query.node('havingQual'), { ...scope, clause: 'HAVING' });
  // Without an aggregate, DuckDB would not make one group of all rows.
  if (keys.size === 0) layer.add('count(*)');
  const hasGroups = keys.size > 0 || query.nodes('groupingSets').length > 0;
  const groupBy = hasGroups ? ` GROUP BY ${sets || keyList([...keys.keys()])}` : '';
  const where = having ? ` WHERE ${having.sql}` : '';
  return { scope, from: () => `FROM ${layer.subquery(rows.from() + groupBy)}${where}` };
}

interface Filter {
  readonly clause: string;
  /**
   * DuckDB computes an operand also for the rows that FILTER leaves out, where it may fail, as `1 /
   * n` does.
   */
  guard(sql: string): string;
}

function filterOf(node: TreeNode, scope: Scope): Filter {
  if (!node.has('aggfilter')) return { clause: '', guard: (sql) => sql };
  const condition = expression(node.node('aggfilter'), scope).sql;
  return {
    clause: ` FILTER (WHERE ${condition})`,
    guard: (sql) => (sql === '*' || isCheap(sql) ? sql : `CASE WHEN ${condition} THEN ${sql} END`),
  };
}

function applyAggregate(
  node: TreeNode,
  scope: Scope,
  call: Pick<AggregateCall, 'args' | 'isDistinct' | 'isWindow' | 'aggregate' | 'sorted'>,
): Value {
  const { signature } = routineOf(node, scope);
  const rule =
    AGGREGATES.get(signature) ??
    WINDOW_FUNCTIONS.get(signature) ??
    refuse(`the aggregate ${signature}`);
  const { type, collation } = callSite(node, scope);
  if (call.args.some((value) => value.isRefused)) return { ...nullOf(type), isRefused: true };
  const { translation } = scope;
  return resultOf(rule, { ...call, type, collation, translation });
}

/** Notes that a call depends on the order of its input. */
function readsInOrder(scope: Scope, isOrdered: boolean): void {
  scope.translation.latitudes.add('order');
  if (!isOrdered && scope.readsSortedRows)
    refuse('a call that takes its order from a subquery; give it an ORDER BY of its own');
}

/**
 * `count(DISTINCT (a, b))`. Such a row is never null, and its null fields count as equal, as in a
 * struct.
 */
function countOfRows(node: TreeNode, scope: Scope, layer: Layer): Value {
  const fields = node.nodes('args')[0].node('expr').nodes('args');
  if (fields.length === 0) refuse('a row without fields');
  const members = fields.map(
    (field, place) => `p${place} := ${checkedKey(expression(field, scope), field, scope).sql}`,
  );
  const filter = filterOf(node, scope);
  const distinct = node.has('aggdistinct') ? 'DISTINCT ' : '';
  const row = filter.guard(`struct_pack(${members.join(', ')})`);
  const sql = layer.add(`count(${distinct}${row})${filter.clause}`);
  return { sql, type: BIGINT };
}

function aggregate(node: TreeNode, scope: Scope, layer: Layer): Value {
  const targets = node.nodes('args');
  const isCount = routineOf(node, scope).signature === 'count(any)';
  if (isCount && targets[0].node('expr').tag === 'ROWEXPR') return countOfRows(node, scope, layer);
  const values = targets.map((target) => expression(target.node('expr'), scope));
  // A junk target is only a key of the aggregate's ORDER BY.
  const args = values.filter((_, place) => !targets[place].flag('resjunk'));
  const isDistinct = node.has('aggdistinct');
  if (isDistinct)
    for (const [place, value] of args.entries())
      checkedKey(value, targets[place].node('expr'), scope);
  // A direct argument is not aggregated, such as the 0.5 of percentile_cont(0.5).
  const direct = node.nodes('aggdirectargs').map((child) => expression(child, scope));
  const filter = filterOf(node, scope);

  function sorted(): SortKey[] {
    // PostgreSQL finds distinct values by sorting them.
    const clauses = node.nodes(isDistinct ? 'aggdistinct' : 'aggorder');
    readsInOrder(scope, clauses.length > 0);
    return clauses.map((clause) => {
      const target = targetOf(clause, targets);
      return sortKeyOf(clause, target.node('expr'), values[targets.indexOf(target)], scope);
    });
  }

  function call(name: string, operands: readonly string[], order: readonly SortKey[] = []): string {
    // A key without a direction has been refused already.
    const sortsByOtherValue = order[0]?.direction && order[0].sql !== operands[0];
    if (isDistinct && sortsByOtherValue)
      refuse(`DISTINCT in this aggregate of the type ${args[0].type.name}`);
    const keys = isDistinct ? order.slice(0, 1) : order;
    const guardedKeys = keys.map((key) => ({ ...key, sql: filter.guard(key.sql) }));
    const ordered = keys.length === 0 ? '' : ` ORDER BY ${orderBy(guardedKeys)}`;
    const distinct = isDistinct ? 'DISTINCT ' : '';
    const guardedOperands = operands.map(filter.guard).join(', ');
    return layer.add(`${name}(${distinct}${guardedOperands}${ordered})${filter.clause}`);
  }

  return applyAggregate(node, scope, {
    args: [...direct, ...args],
    isDistinct,
    aggregate: call,
    sorted,
  });
}

/**
 * Adds a layer after `before`. It computes the nodes for which `compute` returns a value, and
 * passes on every column that later expressions read.
 */
export function layered(
  before: Stage,
  compute: (node: TreeNode, scope: Scope, layer: Layer) => Value | undefined,
): Stage & { readonly layer: Layer } {
  const layer = new Layer(before.scope.translation.alias());

  function computed(node: TreeNode, { clause, tested, subqueryColumns }: Scope): Value | undefined {
    const earlier = { ...before.scope, clause, tested, subqueryColumns };
    const own = compute(node, earlier, layer);
    if (own !== undefined) return own;
    const value = isOwnColumn(node) ? expression(node, earlier) : earlier.computed?.(node, earlier);
    return value && layer.pass(value);
  }

  return {
    layer,
    scope: { ...before.scope, computed },
    from: () => `FROM ${layer.subquery(before.from())}`,
  };
}

/** The stage after the window functions. */
export function windowed(query: TreeNode, before: Stage): Stage {
  // DuckDB refuses a key that may call error(), so the keys are computed first.
  const keyed = layered(before, () => undefined);
  return layered(keyed, (node, scope, layer) => {
    if (node.tag !== 'WINDOWFUNC') return undefined;
    const clauses = query.nodes('windowClause');
    const window = present(
      clauses.find((known) => known.number('winref') === node.number('winref')),
      'a window',
    );
    const keyScope = { ...before.scope, clause: scope.clause };
    const written = windowSql(window, query.nodes('targetList'), keyScope, keyed.layer);
    const filter = filterOf(node, scope);
    const over = `${filter.clause} OVER (${written})`;
    const sorted = (): SortKey[] => {
      readsInOrder(scope, window.has('orderClause'));
      return [];
    };
    if (hasRowsFrame(window)) scope.translation.latitudes.add('order');
    return applyAggregate(node, scope, {
      args: node.nodes('args').map((child) => expression(child, scope)),
      isDistinct: false,
      isWindow: true,
      aggregate: (name, operands) =>
        layer.add(`${name}(${operands.map(filter.guard).join(', ')})${over}`),
      sorted,
    });
  });
}

/** The text inside `OVER (...)`. Its keys are added to `layer`. */
function windowSql(
  window: TreeNode,
  targets: readonly TreeNode[],
  scope: Scope,
  layer: Layer,
): string {
  const nodeOf = (clause: TreeNode): TreeNode => targetOf(clause, targets).node('expr');
  const partition = window.nodes('partitionClause').map(nodeOf);
  const keys = partition.map((node) =>
    layer.add(checkedKey(expression(node, scope), node, scope).sql),
  );
  const clauses = window.nodes('orderClause');
  const sorted = clauses.map((clause) => expression(nodeOf(clause), scope));
  const order = clauses.map((clause, place) => {
    const key = sortKeyOf(clause, nodeOf(clause), sorted[place], scope);
    // DuckDB would add an offset to an instant in the job's zone.
    const hasOffset = window.has('startOffset') || window.has('endOffset');
    const isShifted = hasOffset && sorted[place].type.name === 'timestamptz';
    return { ...key, sql: layer.add(isShifted ? inZone(key.sql, 'UTC') : key.sql) };
  });
  const parts = [
    keys.length > 0 && `PARTITION BY ${keys.join(', ')}`,
    order.length > 0 && `ORDER BY ${orderBy(order)}`,
    frameSql(window, sorted[0], scope),
  ];
  return parts.filter(Boolean).join(' ');
}
