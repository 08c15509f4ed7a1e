/** Finds out whether a view reads the current time, or only the date, which changes once a day. */
import type { Routine } from '../definition/definitions.ts';
import type { TreeNode } from '../definition/node-tree.ts';
import { readsClock } from './built-ins.ts';
import type { Facts } from './facts.ts';

export type ClockUse = 'none' | 'date' | 'time';

const DATE = 1082;
const RELATIVE_DAY = /(?<![a-z])(?:today|tomorrow|yesterday)(?![a-z])/i;
const NOW = /(?<![a-z])now(?![a-z])/i;
/** The `typcategory` of times, and of arrays, rows and ranges, which may hold times. */
const TIME_CATEGORIES = new Set(['D', 'A', 'C', 'R']);
/** Besides `current_timestamp`, these give the start of the transaction. */
const TRANSACTION_START = ['now()', 'transaction_timestamp()'];
const AGE_TODAY = ['age(timestamp)', 'age(timestamptz)'];

/** `nodes` and `routines` are all that the view runs. */
export function clockUseOf(
  nodes: readonly TreeNode[],
  routines: readonly Routine[],
  facts: Facts,
): ClockUse {
  const casts = nodes.filter((node) => signatureOf(node, facts) === 'date(timestamptz)');
  const castToDate = new Set(casts.flatMap((node) => node.nodes('args')));
  const uses = new Set([
    useOfWords(nodes, facts),
    ...nodes.map((node) => useOfNode(node, castToDate.has(node), facts)),
    ...routines.map(useOfRoutine),
  ]);
  if (uses.has('time')) return 'time';
  if (!uses.has('date')) return 'none';
  // A function with a time zone of its own reaches midnight at another time than the session.
  return routines.some(({ hasSettings }) => hasSettings) ? 'time' : 'date';
}

function signatureOf(node: TreeNode, { routines }: Facts): string {
  return node.tag === 'FUNCEXPR' ? (routines.get(node.number('funcid'))?.signature ?? '') : '';
}

function useOfNode(node: TreeNode, isCastToDate: boolean, facts: Facts): ClockUse {
  if (TRANSACTION_START.includes(signatureOf(node, facts))) return isCastToDate ? 'date' : 'time';
  if (node.tag !== 'SQLVALUEFUNCTION') return 'none';
  const type = node.number('type');
  if (facts.types.get(type)?.category !== 'D') return 'none';
  // With a precision, the time is rounded, and may reach midnight early.
  return type === DATE || (isCastToDate && node.number('typmod') < 0) ? 'date' : 'time';
}

function useOfRoutine(routine: Routine): ClockUse {
  // `useOfNode` judges each call of those.
  if (!readsClock(routine) || TRANSACTION_START.includes(routine.signature)) return 'none';
  return AGE_TODAY.includes(routine.signature) ? 'date' : 'time';
}

/** As in `'now'::text::date`, where the word may also reach the cast through other expressions. */
function useOfWords(nodes: readonly TreeNode[], { types }: Facts): ClockUse {
  const parsedTypes = nodes
    .filter(({ tag }) => tag === 'COERCEVIAIO')
    .map((node) => node.number('resulttype'))
    .filter((type) => TIME_CATEGORIES.has(types.get(type)?.category ?? ''));
  if (parsedTypes.length === 0) return 'none';
  const has = (word: RegExp): boolean =>
    nodes.some((node) => word.test(String(node.fields.get('constvalue'))));
  if (has(NOW)) return parsedTypes.every((type) => type === DATE) ? 'date' : 'time';
  return has(RELATIVE_DAY) ? 'date' : 'none';
}
