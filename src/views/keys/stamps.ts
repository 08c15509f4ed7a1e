/** Finds a view's *stamps*: columns such as `now() AS refreshed_at`, which only say when it was computed. */
import type { Relation } from '../definition/definitions.ts';
import { type TreeNode, walk } from '../definition/node-tree.ts';
import type { Facts } from './facts.ts';

const TIMESTAMP_TYPES = [1114, 1184];
const CLOCK = /^(?:now|(?:transaction|statement|clock)_timestamp)\(\)$/;
/** A cast, a precision or a time zone. */
const CONVERSION = /^(?:timestamp|timestamptz|timezone)\(/;

/** The names of those that the view's own SELECT computes. */
export function stampsOf(view: Relation, facts: Facts): string[] {
  const [query] = walk(view.tree);
  const entries = query.nodes('targetList').filter((entry) => !entry.flag('resjunk'));
  return view.columns
    .filter((_, place) => place in entries && isStamp(entries[place].node('expr'), facts))
    .map(({ name }) => name);
}

function isStamp(node: TreeNode, facts: Facts): boolean {
  if (node.tag === 'SQLVALUEFUNCTION') return TIMESTAMP_TYPES.includes(node.number('type'));
  if (node.tag !== 'FUNCEXPR') return false;
  const signature = facts.routines.get(node.number('funcid'))?.signature ?? '';
  if (!CONVERSION.test(signature)) return CLOCK.test(signature);
  const variable = node.nodes('args').filter(({ tag }) => tag !== 'CONST');
  return variable.length === 1 && isStamp(variable[0], facts);
}
