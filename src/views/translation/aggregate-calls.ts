/**
 * Translates one call of an aggregate in a PostgreSQL view into DuckDB's SQL.
 *
 * A *rule* (`signatures/aggregates.ts`) chooses which of DuckDB's aggregates to use. This file gives each
 * of them the DISTINCT, ORDER BY and FILTER of the original call, and adds it to a *layer*, which is an
 * inner SELECT. For example, `avg(DISTINCT n)` adds `sum(DISTINCT n)` and `count(DISTINCT n)`.
 */

import type { TreeNode } from '../definition/node-tree.ts';
import { callSite, routineOf } from './calls.ts';
import { nullOf } from './constants.ts';
import { expression } from './expressions.ts';
import { requireEquality } from './ordering.ts';
import { refuse } from './refusal.ts';
import { attempt, type Layer, type Scope } from './scope.ts';
import { AGGREGATES, WINDOW_FUNCTIONS } from './signatures/accepted.ts';
import { type AggregateCall, resultOf } from './signatures/rule.ts';
import { orderBy, type SortKey, sortKeyOf, targetOf } from './sorting.ts';
import { BIGINT, isCheap, type Value } from './values.ts';

/** The aggregates that list their values. */
const LISTING = ['array_agg', 'jsonb_agg', 'string_agg'];

/**
 * Returns a key of GROUP BY, DISTINCT or PARTITION BY, and records a problem if DuckDB would group
 * its values differently.
 */
export function checkedKey(value: Value, node: TreeNode, scope: Scope): Value {
  const check = (): void => requireEquality(value, scope.translation.collationOf(node));
  if (!value.isRefused) attempt(scope, check, () => undefined);
  return value;
}

interface Filter {
  /** The SQL of the FILTER clause; empty if the call has none. */
  readonly clause: string;
  /**
   * Makes an operand null for the rows that FILTER leaves out. DuckDB would compute it for those too,
   * where an operand such as `1 / n` may fail.
   */
  guard(sql: string): string;
}

export function filterOf(node: TreeNode, scope: Scope): Filter {
  if (!node.has('aggfilter')) return { clause: '', guard: (sql) => sql };
  const condition = expression(node.node('aggfilter'), scope).sql;
  return {
    clause: ` FILTER (WHERE ${condition})`,
    guard: (sql) => (sql === '*' || isCheap(sql) ? sql : `CASE WHEN ${condition} THEN ${sql} END`),
  };
}

/** Finds the rule for the function that `node` calls, and applies it. */
export function applyAggregate(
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
export function readsInOrder(scope: Scope, isOrdered: boolean): void {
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

/** Translates an aggregate of a grouped query, and returns an expression over the columns of `layer`. */
export function aggregate(node: TreeNode, scope: Scope, layer: Layer): Value {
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

  /** The order of the input. Only rules whose result depends on it ask for it. */
  function sorted(): SortKey[] {
    // PostgreSQL finds distinct values by sorting them.
    const clauses = node.nodes(isDistinct ? 'aggdistinct' : 'aggorder');
    readsInOrder(scope, clauses.length > 0);
    return clauses.map((clause) => {
      const target = targetOf(clause, targets);
      return sortKeyOf(clause, target.node('expr'), values[targets.indexOf(target)], scope);
    });
  }

  /** Adds one of DuckDB's aggregates to the layer, and returns its column. */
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

  const result = applyAggregate(node, scope, {
    args: [...direct, ...args],
    isDistinct,
    aggregate: call,
    sorted,
  });
  const isSorted = isDistinct || node.has('aggorder');
  if (isSorted || !LISTING.includes(routineOf(node, scope).name)) return result;
  const separator = String(args[1]?.constant ?? '');
  return { ...result, openOrder: { type: result.type.name, separator } };
}
