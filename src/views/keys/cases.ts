/**
 * Finds the paths from a changed row to a key. A formula has a choice for each outer join, UNION
 * and OR, and so exponentially many cases. A choice is split into its parts only if a path to the
 * key runs through it. All others are left out.
 */
import { type Assumption, Deduction, type Value } from './deduction.ts';
import type { Facts } from './facts.ts';
import type { Change, Choice, Formula, Term } from './formula.ts';

/** The value of each column of the key in one case. */
export type Path = readonly Value[];

/** The most cases that are tried for one change and one key. */
const CASES_MAX = 100;

/** The facts in a formula, in which each `decided` choice stands for one of its parts. */
export function assumptionsOf(
  formula: Formula,
  decided?: ReadonlyMap<Choice, Formula>,
): Assumption[] {
  const assumptions: Assumption[] = [];

  function visit(part: Formula, choice: Choice | undefined): void {
    if (part.kind === 'all') {
      for (const inner of part.parts) visit(inner, choice);
    } else if (part.kind === 'any') {
      const chosen = decided?.get(part);
      if (chosen) visit(chosen, choice);
      else for (const inner of part.parts) visit(inner, choice ?? part);
    } else {
      assumptions.push({ fact: part, choice });
    }
  }

  visit(formula, undefined);
  return assumptions;
}

/** Whether the facts say that a null is equal to something, as after an unmatched outer join. */
function isContradictory(assumptions: readonly Assumption[]): boolean {
  const links = assumptions.map(({ fact }) => fact).filter((fact) => fact.kind !== 'row');
  const nulls = new Set(links.map(({ right }) => right).filter(({ call }) => call?.isNull));
  for (const term of nulls) {
    for (const caller of term.callers) if (caller.call?.isStrict) nulls.add(caller);
    for (const { kind, left, right } of links) {
      if (left !== term && right !== term) continue;
      if (kind === 'equal') return true;
      nulls.add(left).add(right);
    }
  }
  return false;
}

/** The solutions of a change in which some choices are decided. It serves all keys that are tried. */
export class Case {
  readonly change: Change;
  readonly #facts: Facts;
  readonly #decided: ReadonlyMap<Choice, Formula>;
  /** Null if the case has no solution. */
  readonly #deduction: Deduction | null = null;
  readonly #splits = new Map<Choice, Case[]>();

  constructor(change: Change, facts: Facts, decided: ReadonlyMap<Choice, Formula> = new Map()) {
    this.change = change;
    this.#facts = facts;
    this.#decided = decided;
    const assumptions = assumptionsOf(change.formula, decided);
    const certain = assumptions.filter(({ choice }) => choice === undefined);
    if (isContradictory(certain)) return;
    this.#deduction = new Deduction(facts);
    this.#deduction.startFromRow(change.occurrence);
    this.#deduction.assume(certain);
    this.#deduction.assume(assumptions.filter(({ choice }) => choice !== undefined));
  }

  /** Together, the paths give the key of each solution. Null if no such paths are found. */
  pathsTo(key: readonly Term[]): Path[] | null {
    const paths = [];
    const open: Case[] = [this];
    let tried = 0;
    for (let next = open.shift(); next !== undefined; next = open.shift()) {
      const deduction = next.#deduction;
      if (deduction === null) continue;
      tried += 1;
      const path = key.flatMap((term) => deduction.valueOf(term) ?? []);
      if (path.length < key.length || tried > CASES_MAX) return null;
      const choice = path.find((value) => value.choice)?.choice;
      if (choice === undefined) paths.push(path);
      else open.unshift(...next.#split(choice));
    }
    return paths;
  }

  #split(choice: Choice): Case[] {
    const caseOf = (part: Formula): Case =>
      new Case(this.change, this.#facts, new Map(this.#decided).set(choice, part));
    const cases = this.#splits.get(choice) ?? choice.parts.map(caseOf);
    this.#splits.set(choice, cases);
    return cases;
  }
}
