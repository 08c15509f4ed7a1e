/** Whether an index serves a lookup, and which index would. */
import { nodesOf, parseNodeTree } from '../definition/node-tree.ts';
import { quoteRelation } from '../session.ts';
import type { Step } from './deduction.ts';
import type { Index } from './facts.ts';
import type { Occurrence, Term } from './formula.ts';
import type { Proof } from './level.ts';
import { termSql } from './terms.ts';

function leadingTerm(index: Index, { columns }: Occurrence, { terms }: Proof): Term | null {
  const [first] = index.columns;
  if (first !== 0 || index.expressions === null) return columns.get(first) ?? null;
  const [expression] = nodesOf(parseNodeTree(index.expressions));
  return terms.of(expression, (node) => columns.get(node.number('varattno')) ?? null);
}

/** A partial index does not count, since key queries leave filters out. */
export function isIndexed({ occurrence, by }: Step, proof: Proof): boolean {
  if (occurrence === undefined || by.length === 0) return true;
  const indexes = proof.facts.tables.get(occurrence.table.oid)?.indexes ?? [];
  return indexes.some((index) => {
    const leading = index.isPartial ? null : leadingTerm(index, occurrence, proof);
    return leading !== null && by.includes(leading);
  });
}

function isIndexable({ call }: Term): boolean {
  return call === undefined || (!call.isStable && call.args.every(isIndexable));
}

/** CREATE INDEX statements. No index helps a lookup by a term that depends on settings. */
export function missingIndexes(steps: readonly Step[], proof: Proof): string[] {
  const statements = new Set<string>();
  for (const step of steps) {
    const terms = step.by.filter(isIndexable).sort((left, right) => left.id - right.id);
    if (step.occurrence === undefined || terms.length === 0 || isIndexed(step, proof)) continue;
    const columns = terms.map((term) => (term.call ? `(${termSql(term)})` : termSql(term)));
    statements.add(
      `CREATE INDEX ON ${quoteRelation(step.occurrence.table)} (${columns.join(', ')})`,
    );
  }
  return [...statements];
}
