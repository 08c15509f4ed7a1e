/** The lineage of the FROM and WHERE clauses of a query. `formula.ts` has the invariants. */
import { present } from '../../core/index.ts';
import type { Relation } from '../definition/definitions.ts';
import {
  CTE,
  FUNCTION,
  RELATION,
  SUBQUERY,
  TABLE_FUNCTION,
  VALUES,
} from '../definition/entry-kinds.ts';
import { nodesOf, type TreeNode } from '../definition/node-tree.ts';
import { equalities, subqueryChanges } from './conditions.ts';
import {
  all,
  any,
  type Formula,
  given,
  type Lineage,
  link,
  type Occurrence,
  TRUE,
  Unprovable,
} from './formula.ts';
import type { Level, QueryLineage } from './level.ts';

// The values of `JoinType`.
const LEFT = 1;
const FULL = 2;
const RIGHT = 3;

interface FromItem extends Lineage {
  /** The numbers of the range table entries in it. */
  readonly entries: readonly number[];
}

interface Side extends Lineage {
  /** Whether the join keeps its rows that have no partner. */
  readonly isKept: boolean;
  /** The join's columns have this side's values. */
  readonly copied: Formula;
  /** They are null instead. */
  readonly nulled: Formula;
}

function tableLineage(index: number, table: Relation, level: Level): Lineage {
  const { occurrences, terms } = level.proof;
  const alias = `t${occurrences.length}`;
  const isOnly = !level.entry(index).flag('inh');
  const occurrence: Occurrence = { kind: 'row', table, alias, isOnly, columns: new Map() };
  occurrences.push(occurrence);
  level.bind(index, (number, type) => {
    const column = present(
      table.columns.find((known) => known.number === number),
      'a column',
    );
    const term = terms.variable(type, { owner: occurrence, column: column.name });
    occurrence.columns.set(number, term);
    return term;
  });
  return { rows: occurrence, changes: [{ occurrence, formula: occurrence }] };
}

function withQueryLineage(entry: TreeNode, level: Level): QueryLineage {
  if (entry.flag('self_reference')) return { rows: TRUE, changes: [], columns: [] };
  const owner = level.above(entry.number('ctelevelsup'));
  const isRead = (cte: TreeNode): boolean => cte.text('ctename') === entry.text('ctename');
  const cte = present(owner.query.nodes('cteList').find(isRead), 'a WITH query');
  const lineage = level.proof.lineageOf(cte.node('ctequery'), owner);
  if (!cte.flag('cterecursive')) return lineage;
  // The changes explain the first iteration that differs. After it, any row may differ.
  level.proof.barriers.add('a recursive query');
  return { rows: TRUE, changes: lineage.changes, columns: [] };
}

function entryLineage(index: number, level: Level): Lineage {
  const { proof } = level;
  const entry = level.entry(index);
  const kind = entry.number('rtekind');

  function bound(lineage: QueryLineage): Lineage {
    level.bind(index, (number) => lineage.columns[number - 1] ?? null);
    return lineage;
  }

  if (kind === SUBQUERY) return bound(proof.lineageOf(entry.node('subquery'), level));
  if (kind === CTE) return bound(withQueryLineage(entry, level));
  if (kind === FUNCTION || kind === TABLE_FUNCTION || kind === VALUES) {
    return bound({ rows: TRUE, changes: subqueryChanges(entry, level), columns: [] });
  }
  if (kind !== RELATION) throw new Unprovable('it reads an unknown kind of table');
  const relation = present(proof.facts.relations.get(entry.number('relid')), 'a relation');
  if (relation.tree === null) return tableLineage(index, relation, level);
  return bound(proof.lineageOf(nodesOf(relation.tree)[0], null));
}

/** Gives the entries new columns, which an outer join may fill with nulls. */
function makeNullable(entries: readonly number[], level: Level): Pick<Side, 'copied' | 'nulled'> {
  const { terms } = level.proof;
  const copies = [];
  const nulls = [];
  for (const columns of entries.flatMap((index) => level.entries.get(index) ?? [])) {
    for (const [number, inner] of columns) {
      const outer = terms.variable(inner.type);
      columns.set(number, outer);
      copies.push(link('same', outer, inner));
      nulls.push(link('same', outer, terms.nullOf(inner.type)));
    }
  }
  return { copied: all(...copies), nulled: all(...nulls) };
}

/** The join's row for a row of `side` without a partner, if it keeps such rows. */
function unmatched(side: Side, other: Side): Formula[] {
  return side.isKept ? [all(side.copied, other.nulled)] : [];
}

/** The join's rows that come or go with a row of `side`. Its partner may have no other. */
function affectedBy(side: Side, other: Side, on: Formula): Formula {
  const own = other.isKept ? any(side.copied, side.nulled) : side.copied;
  return any(all(other.rows, on, other.copied, own), ...unmatched(side, other));
}

function joinRows(left: Side, right: Side, on: Formula): Formula {
  if (right.isKept && !left.isKept) return joinRows(right, left, on);
  const matched = all(right.rows, on, left.copied, right.copied);
  const withLeft = all(left.rows, any(matched, ...unmatched(left, right)));
  return any(withLeft, ...unmatched(right, left).map((row) => all(right.rows, row)));
}

function joinLineage(node: TreeNode, level: Level): FromItem {
  const first = itemLineage(node.node('larg'), level);
  const second = itemLineage(node.node('rarg'), level);
  const on = equalities(node.get('quals'), level);
  const onChanges = subqueryChanges(node.get('quals'), level, { isCondition: true });
  const kind = node.number('jointype');
  if (kind > RIGHT) throw new Unprovable('it has an unknown kind of join');
  const keepsLeft = kind === LEFT || kind === FULL;
  const keepsRight = kind === RIGHT || kind === FULL;
  const left = {
    ...first,
    isKept: keepsLeft,
    ...makeNullable(keepsRight ? first.entries : [], level),
  };
  const right = {
    ...second,
    isKept: keepsRight,
    ...makeNullable(keepsLeft ? second.entries : [], level),
  };
  const index = node.number('rtindex');
  level.bind(index, (number) => level.term(level.entry(index).list('joinaliasvars')[number - 1]));
  const ofPair = any(
    all(left.copied, right.copied),
    ...unmatched(left, right),
    ...unmatched(right, left),
  );
  return {
    entries: [...first.entries, ...second.entries, index],
    rows: joinRows(left, right, on),
    changes: [
      ...given(left.changes, affectedBy(left, right, on)),
      ...given(right.changes, affectedBy(right, left, on)),
      ...given(onChanges, left.rows, right.rows, on, ofPair),
    ],
  };
}

function itemLineage(node: TreeNode, level: Level): FromItem {
  if (node.tag === 'JOINEXPR') return joinLineage(node, level);
  const index = node.number('rtindex');
  return { ...entryLineage(index, level), entries: [index] };
}

export function fromLineage(level: Level): Lineage {
  const tree = level.query.node('jointree');
  const items = tree.nodes('fromlist').map((item) => itemLineage(item, level));
  const where = equalities(tree.get('quals'), level);
  const rows = all(...items.map((item) => item.rows), where);
  const changes = items.flatMap((item) => {
    const others = items.filter((other) => other !== item);
    return given(item.changes, ...others.map((other) => other.rows), where);
  });
  const whereChanges = subqueryChanges(tree.get('quals'), level, { isCondition: true });
  return { rows, changes: [...changes, ...given(whereChanges, rows)] };
}
