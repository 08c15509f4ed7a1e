/**
 * Translates the window functions of a PostgreSQL view into DuckDB's SQL.
 *
 * They take two *layers*, or inner SELECTs: one for the keys of the windows, and one for the functions.
 * In outline, the first query becomes the second:
 *
 *     SELECT rank() OVER (ORDER BY a / b) + 1 FROM t
 *     SELECT r + 1 FROM (SELECT rank() OVER (ORDER BY k) AS r FROM (SELECT a / b AS k FROM t))
 */
import { present } from '../../core/index.ts';
import type { TreeNode } from '../definition/node-tree.ts';
import { applyAggregate, checkedKey, filterOf, readsInOrder } from './aggregate-calls.ts';
import { expression } from './expressions.ts';
import type { Layer, Scope } from './scope.ts';
import { inZone } from './signatures/times.ts';
import { orderBy, type SortKey, sortKeyOf, targetOf } from './sorting.ts';
import { layered, type Stage } from './stages.ts';
import { frameSql, hasRowsFrame } from './window-frames.ts';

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
    const definition = windowSql(window, query.nodes('targetList'), keyScope, keyed.layer);
    const filter = filterOf(node, scope);
    const over = `${filter.clause} OVER (${definition})`;
    const sorted = (): SortKey[] => {
      readsInOrder(scope, window.has('orderClause'));
      return []; // the window sorts the rows, so the call needs no ORDER BY of its own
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
  const sortValues = clauses.map((clause) => expression(nodeOf(clause), scope));
  const order = clauses.map((clause, place) => {
    const key = sortKeyOf(clause, nodeOf(clause), sortValues[place], scope);
    // DuckDB would add an offset to an instant in the job's zone.
    const hasOffset = window.has('startOffset') || window.has('endOffset');
    const isShifted = hasOffset && sortValues[place].type.name === 'timestamptz';
    return { ...key, sql: layer.add(isShifted ? inZone(key.sql, 'UTC') : key.sql) };
  });
  const parts = [
    keys.length > 0 && `PARTITION BY ${keys.join(', ')}`,
    order.length > 0 && `ORDER BY ${orderBy(order)}`,
    frameSql(window, sortValues[0], scope),
  ];
  return parts.filter(Boolean).join(' ');
}
