/** What follows from a condition being true, and what can change the subqueries in an expression. */
import { type Item, TreeNode } from '../definition/node-tree.ts';
import { all, any, type Change, type Formula, given, link, TRUE, Unprovable } from './formula.ts';
import type { Level, QueryLineage } from './level.ts';
import { areInterchangeable, isEqualityOf, widensTo } from './value-types.ts';

/** The `SubLinkType` of IN and ANY. */
const ANY_SUBQUERY = 2;

function isAndOr(node: TreeNode): boolean {
  return node.tag === 'BOOLEXPR' && node.text('boolop') !== 'not';
}

/** The equalities between columns that hold where the condition is true. Filters are left out. */
export function equalities(
  condition: Item,
  level: Level,
  compared?: QueryLineage['columns'],
): Formula {
  if (!(condition instanceof TreeNode)) return TRUE;
  if (isAndOr(condition)) {
    const parts = condition.nodes('args').map((arg) => equalities(arg, level, compared));
    return condition.text('boolop') === 'and' ? all(...parts) : any(...parts);
  }
  const { terms, facts } = level.proof;
  if (condition.tag !== 'OPEXPR' || !terms.isDeterministic(condition.number('inputcollid')))
    return TRUE;
  const [left, right] = condition.nodes('args').map((arg) => level.term(arg, compared));
  if (!left || !right || left.isConstant || right.isConstant) return TRUE;
  if (!isEqualityOf(left.type, condition.number('opno'), facts)) return TRUE;
  if (widensTo(left.type, right.type)) return link('equal', terms.cast(left, right.type), right);
  if (widensTo(right.type, left.type)) return link('equal', left, terms.cast(right, left.type));
  return areInterchangeable(left.type, right.type) ? link('equal', left, right) : TRUE;
}

interface Context {
  /** Only whether the expression is true matters, so null is as good as false. */
  readonly isCondition?: boolean;
  /** What holds for the rows on which the arguments of aggregates are evaluated. */
  readonly aggregated?: Formula | undefined;
}

/** The changes of the subqueries in `item`. Their correlations tie them to the rows of `level`. */
export function subqueryChanges(item: Item, level: Level, context: Context = {}): Change[] {
  if (Array.isArray(item)) return item.flatMap((child) => subqueryChanges(child, level, context));
  if (!(item instanceof TreeNode)) return [];
  if (isAndOr(item)) return subqueryChanges(item.list('args'), level, context);
  if (item.tag === 'QUERY') throw new Unprovable('it has an unknown kind of subquery');
  const { isCondition, aggregated = TRUE } = context;
  if (item.tag === 'SUBLINK') {
    const { changes, columns } = level.proof.lineageOf(item.node('subselect'), level);
    const test = item.get('testexpr');
    // A row that does not match can still turn `x IN (...)` from false to null.
    const needsMatch = isCondition && item.number('subLinkType') === ANY_SUBQUERY;
    const match = needsMatch ? equalities(test, level, columns) : TRUE;
    return [...given(changes, match), ...subqueryChanges(test, level, { aggregated })];
  }
  const changes = subqueryChanges([...item.fields.values()], level, { aggregated });
  if (item.tag !== 'AGGREF' || changes.length === 0) return changes;
  if (item.number('agglevelsup') === 0) return given(changes, aggregated);
  throw new Unprovable('it has a subquery in an aggregate of an outer query');
}
