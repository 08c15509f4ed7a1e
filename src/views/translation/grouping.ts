/**
 * Translates the GROUP BY and HAVING of a PostgreSQL view into DuckDB's SQL.
 *
 * Keys and aggregates are computed in a *layer*, which is an inner SELECT. The expressions around them
 * then read its columns, so DuckDB need not recognize a grouped expression. In outline, the first query
 * becomes the second:
 *
 *     SELECT sum(n) + 1 FROM t GROUP BY k HAVING k > 0
 *     SELECT total + 1 FROM (SELECT k, sum(n) AS total FROM t GROUP BY k) WHERE k > 0
 */

import { present } from '../../core/index.ts';
import { type Item, TreeNode, walk } from '../definition/node-tree.ts';
import { aggregate, checkedKey } from './aggregate-calls.ts';
import { expression } from './expressions.ts';
import type { FromClause } from './from-clause.ts';
import { refuse } from './refusal.ts';
import { Layer, type Scope } from './scope.ts';
import { canonical } from './signatures/jsonb.ts';
import { targetOf } from './sorting.ts';
import { isOwnColumn, type Stage } from './stages.ts';
import { heldIn, type Value } from './values.ts';

/** Fields that PostgreSQL ignores when it compares expressions. */
const IGNORED = /^(?:location|varnosyn|varattnosyn|varnullingrels|\w+format|list_start|list_end)$/;
/** Indexed by `GroupingSetKind`. The first two kinds are plain lists of keys. */
const GROUPING_SETS = ['', '', 'ROLLUP', 'CUBE', 'GROUPING SETS'];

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

interface GroupKeys {
  /** The values to group by, under the numbers by which the query's clauses refer to them. */
  readonly keys: Map<number, Value>;
  /** The layer's column for each key, by the `shapeOf` its expression. */
  readonly byShape: Map<string, Value>;
}

/** Adds the keys of GROUP BY to `layer`. */
function groupKeys(query: TreeNode, scope: Scope, from: FromClause, layer: Layer): GroupKeys {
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
