/** The state of one query or subquery while its lineage is worked out. */
import { present } from '../../core/index.ts';
import { type Item, TreeNode } from '../definition/node-tree.ts';
import type { Facts } from './facts.ts';
import type { Lineage, Occurrence, Term } from './formula.ts';
import type { Terms } from './terms.ts';

export interface QueryLineage extends Lineage {
  /** Null where nothing is known about a column. */
  readonly columns: readonly (Term | null)[];
}

/** What all levels of a view share. */
export interface Proof {
  readonly facts: Facts;
  readonly terms: Terms;
  readonly occurrences: Occurrence[];
  /** The terms by which rows are grouped or partitioned. */
  readonly grouping: Set<Term>;
  /** The clauses through which a changed row can affect any other, such as `a LIMIT`. */
  readonly barriers: Set<string>;
  /** It is passed in, because queries and their clauses contain each other. */
  lineageOf(query: TreeNode, outer: Level | null): QueryLineage;
}

export class Level {
  readonly proof: Proof;
  readonly query: TreeNode;
  /**
   * The terms of the used columns, by the numbers of their range table entry and of the column.
   * An outer join replaces those of its nullable side for everything that is evaluated after it.
   */
  readonly entries = new Map<number, Map<number, Term>>();
  readonly #outer: Level | null;
  readonly #used = new Map<number, Map<number, TreeNode>>();

  constructor(proof: Proof, query: TreeNode, outer: Level | null) {
    this.proof = proof;
    this.query = query;
    this.#outer = outer;
    this.#findUsed(query, -1);
  }

  above(levels: number): Level {
    return levels === 0 ? this : present(this.#outer, 'an outer query').above(levels - 1);
  }

  entry(index: number): TreeNode {
    return this.query.nodes('rtable')[index - 1];
  }

  /** Gives each used column of an entry its term, or else a variable about which nothing is known. */
  bind(index: number, termOf: (number: number, type: Term['type']) => Term | null): void {
    const { terms } = this.proof;
    const columns = new Map<number, Term>();
    for (const [number, node] of this.#used.get(index) ?? []) {
      const type = terms.typeOf(node);
      if (type !== null) columns.set(number, termOf(number, type) ?? terms.variable(type));
    }
    this.entries.set(index, columns);
  }

  /** @param compared the columns of the subquery in `x IN (...)` */
  term(item: Item, compared: QueryLineage['columns'] = []): Term | null {
    if (!(item instanceof TreeNode)) return null;
    return this.proof.terms.of(item, (node) => {
      if (node.tag === 'PARAM') return compared[node.number('paramid') - 1] ?? null;
      const { entries } = this.above(node.number('varlevelsup'));
      return entries.get(node.number('varno'))?.get(node.number('varattno')) ?? null;
    });
  }

  #findUsed(item: Item, depth: number): void {
    if (Array.isArray(item)) for (const child of item) this.#findUsed(child, depth);
    if (!(item instanceof TreeNode)) return;
    if (item.tag === 'VAR') {
      if (item.number('varlevelsup') !== depth || item.number('varattno') <= 0) return;
      const columns = this.#used.get(item.number('varno')) ?? new Map();
      this.#used.set(item.number('varno'), columns.set(item.number('varattno'), item));
      return;
    }
    for (const [name, child] of item.fields) {
      // A join lists all columns of both sides, but only those of USING are read through it.
      const read =
        name === 'joinaliasvars' ? item.list(name).slice(0, item.number('joinmergedcols')) : child;
      this.#findUsed(read, item.tag === 'QUERY' ? depth + 1 : depth);
    }
  }
}
