/** The lineage of a query, from that of its input. `formula.ts` has the invariants. */
import { GROUP } from '../definition/entry-kinds.ts';
import type { TreeNode } from '../definition/node-tree.ts';
import { subqueryChanges } from './conditions.ts';
import type { Facts } from './facts.ts';
import {
  all,
  any,
  type Change,
  type Formula,
  given,
  type Lineage,
  link,
  type Term,
  TRUE,
  Unprovable,
} from './formula.ts';
import { fromLineage } from './from-lineage.ts';
import { Level, type Proof, type QueryLineage } from './level.ts';
import { groupsOf, isFixedIn, laterPartitions, type Partition } from './partitions.ts';
import { Terms } from './terms.ts';
import { areInterchangeable } from './value-types.ts';

/** Inner views are expanded at each mention, so their number can grow exponentially. */
const QUERIES_MAX = 400;
/** The fields of a query whose subqueries belong to its input. */
const INPUT_FIELDS = ['cteList', 'rtable', 'jointree'];

/** Each row of UNION, INTERSECT or EXCEPT depends only on the rows of its branches that are like it. */
function setLineage(node: TreeNode, level: Level): QueryLineage {
  const { facts, terms } = level.proof;
  if (node.tag === 'RANGETBLREF') {
    return level.proof.lineageOf(level.entry(node.number('rtindex')).node('subquery'), level);
  }
  const collations = node.numbers('colCollations');
  const columns = node.numbers('colTypes').map((oid, place) => {
    const type = facts.types.get(oid);
    return type && terms.isDeterministic(collations[place]) ? terms.variable(type) : null;
  });
  const branches = [node.node('larg'), node.node('rarg')].map((arg) => {
    const branch = setLineage(arg, level);
    const links = columns.map((column, place) => {
      const term = branch.columns[place];
      return column && term && areInterchangeable(column.type, term.type)
        ? link('alike', column, term)
        : TRUE;
    });
    return { rows: all(branch.rows, ...links), changes: given(branch.changes, ...links) };
  });
  const changes = branches.flatMap((branch) => branch.changes);
  return { rows: any(...branches.map((branch) => branch.rows)), changes, columns };
}

function inputLineage(level: Level): Lineage {
  if (!level.query.has('setOperations')) return fromLineage(level);
  let node = level.query.node('setOperations');
  const lineage = setLineage(node, level);
  // The select list names the result's columns as those of the first branch.
  while (node.has('larg')) node = node.node('larg');
  level.bind(node.number('rtindex'), (number) => lineage.columns[number - 1]);
  return lineage;
}

/** Returns the changes of the subqueries in the grouped expressions. */
function bindGroupEntry(level: Level): Change[] {
  const index =
    level.query.nodes('rtable').findIndex((entry) => entry.number('rtekind') === GROUP) + 1;
  if (index === 0) return [];
  const expressions = level.entry(index).list('groupexprs');
  level.bind(index, (number) => level.term(expressions[number - 1]));
  return subqueryChanges(expressions, level);
}

/** Each result row is computed from one input row, but a change also affects its partitions. */
function project(
  input: QueryLineage,
  partitions: readonly Partition[],
  terms: Terms,
): QueryLineage {
  const ofRows: Formula[] = [];
  const ofChanges: Formula[] = [];
  const columns = input.columns.map((term) => {
    if (term === null) return null;
    const varying = partitions.filter((partition) => !isFixedIn(partition, term));
    if (varying.length === 0) return term;
    const column = terms.variable(term.type);
    ofRows.push(link('same', column, term));
    if (varying.every((partition) => partition.terms.has(term))) {
      ofChanges.push(link('alike', column, term));
    }
    return column;
  });
  return { rows: all(input.rows, ...ofRows), changes: given(input.changes, ...ofChanges), columns };
}

function queryLineage(level: Level): QueryLineage {
  const { query, proof } = level;
  const input = inputLineage(level);
  const changes = [...input.changes, ...given(bindGroupEntry(level), input.rows)];
  const groups = groupsOf(level);
  const partitions = [...(groups ? [groups] : []), ...laterPartitions(level)];
  const clauses = [...query.fields].flatMap(([name, item]) =>
    INPUT_FIELDS.includes(name) ? [] : [item],
  );
  const targets = query.nodes('targetList').filter((target) => !target.flag('resjunk'));
  const columns = targets.map((target) => level.term(target.node('expr')));
  if (groups === null || groups.fixesColumns) {
    changes.push(...given(subqueryChanges(clauses, level), input.rows));
    return project({ rows: input.rows, changes, columns }, partitions, proof.terms);
  }
  // A grand total needs no input row, and grouping sets replace their other columns by nulls.
  const rows = groups.terms.size === 0 ? TRUE : input.rows;
  const hasSets = query.has('groupingSets');
  if (hasSets) level.entries.clear();
  changes.push(...subqueryChanges(clauses, level, { aggregated: input.rows }));
  const isKept = (term: Term): boolean => groups.terms.has(term) || (term.isConstant && !hasSets);
  const kept = columns.map((term) => (term !== null && isKept(term) ? term : null));
  return project({ rows, changes, columns: kept }, partitions, proof.terms);
}

export function newProof(facts: Facts): Proof {
  let queries = 0;
  const proof: Proof = {
    facts,
    terms: new Terms(facts),
    occurrences: [],
    grouping: new Set(),
    barriers: new Set(),
    lineageOf(query, outer) {
      queries += 1;
      if (queries > QUERIES_MAX) throw new Unprovable(`it has more than ${QUERIES_MAX} subqueries`);
      return queryLineage(new Level(proof, query, outer));
    },
  };
  return proof;
}
