/**
 * GROUP BY, PARTITION BY and DISTINCT ON let a changed row affect the other rows of its partition,
 * and LIMIT all rows. Of the affected rows, we know only what the whole partition has in common.
 */
import type { TreeNode } from '../definition/node-tree.ts';
import { type Term, Unprovable } from './formula.ts';
import type { Level } from './level.ts';
import { isEqualityOf, isExact } from './value-types.ts';

export interface Partition {
  readonly terms: ReadonlySet<Term>;
  /** After a plain GROUP BY, any column outside an aggregate is grouped or depends on a grouped key. */
  readonly fixesColumns: boolean;
}

/** The `GroupingSetKind` of a list of expressions, and of `GROUPING SETS`. */
const SIMPLE_SET = 1;
const NESTED_SETS = 4;

function isAlwaysGrouped(set: TreeNode, reference: number): boolean {
  if (set.number('kind') === SIMPLE_SET) return set.numbers('content').includes(reference);
  if (set.number('kind') !== NESTED_SETS) return false;
  return set.nodes('content').every((inner) => isAlwaysGrouped(inner, reference));
}

function partitionBy(clauses: readonly TreeNode[], level: Level): Partition {
  const { facts, grouping } = level.proof;
  const terms = new Set<Term>();
  for (const clause of clauses) {
    const target = level.query
      .nodes('targetList')
      .find((entry) => entry.number('ressortgroupref') === clause.number('tleSortGroupRef'));
    const term = level.term(target?.node('expr') ?? null);
    if (term === null || term.type.equals === null) continue;
    if (!isEqualityOf(term.type, clause.number('eqop'), facts)) {
      throw new Unprovable('it groups rows by an equality of its own');
    }
    terms.add(term);
    grouping.add(term);
  }
  return { terms, fixesColumns: false };
}

/** Null if the query does not aggregate. With grouping sets, it has what they all group by. */
export function groupsOf(level: Level): Partition | null {
  const { query, proof } = level;
  const clauses = query.nodes('groupClause');
  const sets = query.nodes('groupingSets');
  if (sets.length > 0) {
    const isCommon = (clause: TreeNode): boolean =>
      sets.some((set) => isAlwaysGrouped(set, clause.number('tleSortGroupRef')));
    if (!clauses.some(isCommon)) proof.barriers.add('grouping sets without a common column');
    const common = partitionBy(clauses.filter(isCommon), level);
    // `x` and `x::bigint` are one term, but a set can have one and replace the other by null.
    const nulled = partitionBy(
      clauses.filter((clause) => !isCommon(clause)),
      level,
    ).terms;
    const usesNulled = (term: Term): boolean =>
      nulled.has(term) || (term.call?.args.some(usesNulled) ?? false);
    return { ...common, terms: new Set([...common.terms].filter((term) => !usesNulled(term))) };
  }
  if (clauses.length > 0) return { ...partitionBy(clauses, level), fixesColumns: true };
  if (!query.flag('hasAggs') && !query.has('havingQual')) return null;
  proof.barriers.add('an aggregate without GROUP BY');
  return partitionBy([], level);
}

/** The partitions of the steps that follow the grouping. */
export function laterPartitions(level: Level): Partition[] {
  const { query, proof } = level;
  const lists = query.nodes('windowClause').map((window) => window.nodes('partitionClause'));
  if (lists.some((list) => list.length === 0)) proof.barriers.add('a window without PARTITION BY');
  if (query.has('distinctClause')) lists.push(query.nodes('distinctClause'));
  if (query.has('limitCount') || query.has('limitOffset')) {
    proof.barriers.add(query.has('limitCount') ? 'a LIMIT' : 'an OFFSET');
    lists.push([]);
  }
  return lists.map((clauses) => partitionBy(clauses, level));
}

/** Whether all rows of a partition have the very same value, and not only equal ones. */
export function isFixedIn(partition: Partition, term: Term): boolean {
  if (term.isConstant) return true;
  if (!isExact(term.type)) return false;
  if (partition.terms.has(term)) return true;
  return term.call?.args.every((arg) => isFixedIn(partition, arg)) ?? partition.fixesColumns;
}
