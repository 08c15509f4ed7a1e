/**
 * A view's query is translated in *stages*, such as its tables, its groups and its windows. A stage may
 * wrap the previous one in a *layer*: an inner SELECT that gains a column whenever a later expression
 * needs one. That is why its SQL can be written only at the end.
 */

import type { TreeNode } from '../definition/node-tree.ts';
import { expression } from './expressions.ts';
import { Layer, type Scope } from './scope.ts';
import type { Value } from './values.ts';

/** What follows a layer: the rest of a SELECT from FROM on, and the scope of its expressions. */
export interface Stage {
  readonly scope: Scope;
  /** Call it after all expressions have been translated. */
  from(): string;
}

/** A column of this query, and not of an outer one. */
export function isOwnColumn(node: TreeNode): boolean {
  return node.tag === 'VAR' && node.number('varlevelsup') === 0;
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
