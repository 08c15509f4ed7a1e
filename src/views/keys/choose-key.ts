/**
 * Chooses among the keys that can be proved. Each of them is correct, so this decides only the
 * cost: first how many tables the key covers, and then how few rows share one of its values.
 */
import type { Relation } from '../definition/definitions.ts';
import { assumptionsOf, Case, type Path } from './cases.ts';
import { Deduction } from './deduction.ts';
import type { Facts, TypeFacts } from './facts.ts';
import type { Change, Formula, Occurrence, Term } from './formula.ts';
import { isIndexed } from './indexes.ts';
import type { Proof, QueryLineage } from './level.ts';

export interface Candidate {
  readonly name: string;
  readonly type: TypeFacts;
  readonly term: Term;
}

/** A path, and the occurrence whose changed rows it starts from. */
export interface Route {
  readonly start: Occurrence;
  readonly path: Path;
}

export interface Key {
  readonly columns: readonly Candidate[];
  /** For each table of which all occurrences are covered. */
  readonly routes: ReadonlyMap<Relation, readonly Route[]>;
}

/** Further columns make the match with the changed keys dearer, and the pieces hardly smaller. */
const KEY_COLUMNS_MAX = 3;

/** How the server can get from a value of the key to the tables in the formula. */
export function fromKey(columns: readonly Candidate[], formula: Formula, facts: Facts): Deduction {
  const deduction = new Deduction(facts);
  deduction.startFromKey(columns.map(({ term }) => term));
  deduction.assume(assumptionsOf(formula));
  return deduction;
}

function routesOf(cases: readonly Case[], columns: readonly Candidate[]): Route[] | null {
  const routes = [];
  for (const found of cases) {
    const paths = found.pathsTo(columns.map(({ term }) => term));
    if (paths === null) return null;
    routes.push(...paths.map((path) => ({ start: found.change.occurrence, path })));
  }
  return routes;
}

/** For each route, whether it gives the key's last column one value, whatever row has changed. */
function constancies({ routes }: Key): boolean[] {
  return [...routes.values()].flat().map(({ path }) => path.at(-1)?.steps.length === 0);
}

/** Counts what a value of the key determines, and the tables that it leaves to be scanned. */
function measure(columns: readonly Candidate[], lineage: QueryLineage, proof: Proof) {
  const deduction = fromKey(columns, lineage.rows, proof.facts);
  function isDetermined(term: Term | null): boolean {
    const steps = (term && deduction.valueOf(term)?.steps) ?? [];
    return steps.length > 0 && steps.every(({ isUnique }) => isUnique);
  }
  const hasOneRow = (occurrence?: Occurrence): boolean =>
    [...(occurrence?.columns.values() ?? [])].every(isDetermined);
  const rows = deduction.lookups.filter((step) => step.isUnique && hasOneRow(step.occurrence));
  return {
    fineness: rows.length + [...proof.grouping].filter(isDetermined).length,
    scans: deduction.lookups.filter((step) => !isIndexed(step, proof)).length,
  };
}

/** @param changes those of the tables that can have a key query */
export function chooseKey(
  candidates: readonly Candidate[],
  changes: readonly Change[],
  lineage: QueryLineage,
  proof: Proof,
): Key | null {
  const cases = new Map<Relation, Case[]>();
  for (const change of changes) {
    const { table } = change.occurrence;
    cases.set(table, [...(cases.get(table) ?? []), new Case(change, proof.facts)]);
  }

  function rated(columns: readonly Candidate[]) {
    const routes = new Map<Relation, Route[]>();
    for (const [table, ofTable] of cases) {
      const found = routesOf(ofTable, columns);
      if (found !== null) routes.set(table, found);
    }
    const key = { columns, routes };
    return {
      ...key,
      hasConstant: constancies(key).includes(true),
      ...measure(columns, lineage, proof),
    };
  }

  const keys = candidates
    .map((column) => rated([column]))
    .filter((key) => constancies(key).includes(false));
  keys.sort(
    (left, right) =>
      right.routes.size - left.routes.size ||
      Number(left.hasConstant) - Number(right.hasConstant) ||
      right.fineness - left.fineness ||
      left.scans - right.scans,
  );
  let [best = null] = keys;
  if (best === null) return null;
  for (const other of keys.slice(1)) {
    const isFull = best.columns.length === KEY_COLUMNS_MAX;
    if (isFull || other.hasConstant || other.routes.size < best.routes.size) break;
    const wider = rated([...best.columns, ...other.columns]);
    if (wider.routes.size === best.routes.size && wider.fineness > best.fineness) best = wider;
  }
  return best;
}
