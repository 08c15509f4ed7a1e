/** ORDER BY, in a query, a window or an aggregate. */
import { present } from '../../core/index.ts';
import type { TreeNode } from '../definition/node-tree.ts';
import { orderKey } from './ordering.ts';
import { refuse } from './refusal.ts';
import { attempt, type Scope } from './scope.ts';
import type { Value } from './values.ts';

export interface SortKey {
  readonly sql: string;
  /** Such as `DESC NULLS FIRST`. */
  readonly direction: string;
}

/** The entry of a target list that a SORTGROUPCLAUSE refers to. */
export function targetOf(clause: TreeNode, targets: readonly TreeNode[]): TreeNode {
  const reference = clause.number('tleSortGroupRef');
  return present(
    targets.find((target) => target.number('ressortgroupref') === reference),
    'a sorted column',
  );
}

export function sortKeyOf(clause: TreeNode, node: TreeNode, value: Value, scope: Scope): SortKey {
  const translate = (): SortKey => {
    const { translation } = scope;
    const sql = value.isRefused ? value.sql : orderKey(value, translation.collationOf(node));
    const operator = translation.definitions.operators.get(clause.number('sortop')) ?? '';
    const direction =
      { '<(': 'ASC', '>(': 'DESC' }[operator.slice(0, 2)] ?? refuse(`ORDER BY with ${operator}`);
    return {
      sql,
      direction: `${direction} NULLS ${clause.flag('nulls_first') ? 'FIRST' : 'LAST'}`,
    };
  };
  return attempt(scope, translate, () => ({ sql: 'NULL', direction: '' }));
}

export function orderBy(keys: readonly SortKey[]): string {
  return keys.map(({ sql, direction }) => `${sql} ${direction}`).join(', ');
}
