/**
 * Deduces SQL for the terms of a formula, starting from one row or from the values of a key.
 * Values travel along links and through calls. Once nothing more follows, a table is looked up by
 * the values that are known of it, which gives its other columns.
 *
 * Invariant: in each solution of the assumed facts, the solution's rows satisfy all `steps` of a
 * value, and its `sql` over those rows is alike the term, or the same if it `isExact`.
 */
import type { Facts } from './facts.ts';
import type { Choice, Link, Occurrence, Term } from './formula.ts';
import { termSql } from './terms.ts';
import { equalsSql, isExact } from './value-types.ts';

/** A join with a table, or only conditions. */
export interface Step {
  readonly occurrence?: Occurrence;
  /** The terms by which it finds the table's rows. */
  readonly by: readonly Term[];
  /** Whether it finds at most one row. */
  readonly isUnique: boolean;
  readonly conditions: readonly string[];
}

export interface Value {
  readonly sql: string;
  /** Empty for a constant. */
  readonly steps: readonly Step[];
  readonly isExact: boolean;
  readonly isNotNull: boolean;
  /** The first choice on which it rests. Such a value is a hint to decide that choice, not a proof. */
  readonly choice: Choice | undefined;
}

export interface Assumption<Fact = Link | Occurrence> {
  readonly fact: Fact;
  /** The choice in one of whose parts it is stated. */
  readonly choice?: Choice | undefined;
}

function computed(sql: string, inputs: readonly Value[]): Value {
  const steps = [...new Set(inputs.flatMap((input) => input.steps))];
  const choice = inputs.find((input) => input.choice)?.choice;
  return { sql, steps, isExact: true, isNotNull: false, choice };
}

export class Deduction {
  /** The lookups, in their order. */
  readonly lookups: Step[] = [];
  readonly #facts: Facts;
  /** The first value of each term, which takes the fewest lookups. */
  readonly #values = new Map<Term, Value>();
  readonly #exactValues = new Map<Term, Value>();
  readonly #links = new Map<Term, Assumption<Link>[]>();
  readonly #unread = new Map<Occurrence, Choice | undefined>();
  readonly #read = new Set<Occurrence>();
  /** The values by which each table can be looked up. */
  readonly #handles = new Map<Occurrence, Map<Term, Value>>();
  readonly #pending: [Term, Value][] = [];

  constructor(facts: Facts) {
    this.#facts = facts;
  }

  valueOf(term: Term): Value | undefined {
    return term.isConstant ? computed(termSql(term), []) : this.#values.get(term);
  }

  startFromRow(occurrence: Occurrence): void {
    this.#readRow(occurrence, { occurrence, by: [], isUnique: true, conditions: [] }, []);
  }

  startFromKey(key: readonly Term[]): void {
    const steps = [{ by: [], isUnique: true, conditions: [] }];
    for (const [place, term] of key.entries()) {
      this.#learn(term, { ...computed(`k${place}`, []), steps, isNotNull: true });
    }
  }

  /** Adds facts, and deduces all that follows. */
  assume(assumptions: readonly Assumption[]): void {
    for (const { fact, choice } of assumptions) {
      if (fact.kind !== 'row') {
        for (const term of [fact.left, fact.right]) {
          const links = this.#links.get(term) ?? [];
          links.push({ fact, choice });
          this.#links.set(term, links);
        }
      } else if (!this.#read.has(fact) && !this.#unread.has(fact)) {
        this.#unread.set(fact, choice);
      }
    }
    this.#pending.push(...this.#values, ...this.#exactValues);
    this.#saturate();
    // Constants come last, since the nulls of an outer join would hide the paths through it.
    for (const term of this.#links.keys()) {
      if (term.isConstant) this.#pending.push([term, computed(termSql(term), [])]);
    }
    this.#saturate();
  }

  #saturate(): void {
    do {
      for (const [term, value] of this.#pending) {
        for (const link of this.#links.get(term) ?? []) this.#follow(link, term, value);
        for (const caller of term.callers) this.#evaluate(caller);
      }
      this.#pending.length = 0;
    } while (this.#lookUpNext());
  }

  #learn(term: Term, value: Value): void {
    const isKnown = (value.isExact ? this.#exactValues : this.#values).has(term);
    if (isKnown || term.isConstant) return;
    if (value.isExact) this.#exactValues.set(term, value);
    if (!this.#values.has(term)) this.#values.set(term, value);
    if (term.owner && value.isNotNull) {
      const handles = this.#handles.get(term.owner) ?? new Map();
      this.#handles.set(term.owner, handles.set(term, value));
    }
    this.#pending.push([term, value]);
  }

  #follow({ fact, choice }: Assumption<Link>, from: Term, value: Value): void {
    const to = fact.left === from ? fact.right : fact.left;
    const rejectsNull = fact.kind === 'equal' && !value.isNotNull;
    // A lookup by a constant would find the same rows after any change.
    if (this.#exactValues.has(to) || (rejectsNull && value.steps.length === 0)) return;
    // With `k = ANY (...) AND k IS NOT NULL`, PostgreSQL wrongly skips a default range partition.
    const check = { by: [], isUnique: true, conditions: [`num_nulls(${value.sql}) = 0`] };
    this.#learn(to, {
      sql: value.sql,
      steps: rejectsNull ? [...value.steps, check] : value.steps,
      isExact: value.isExact && (fact.kind === 'same' || isExact(to.type)),
      isNotNull: value.isNotNull || rejectsNull,
      choice: value.choice ?? choice,
    });
  }

  #evaluate(term: Term): void {
    if (term.call === undefined || this.#exactValues.has(term)) return;
    const args = term.call.args.map((arg) =>
      arg.isConstant ? this.valueOf(arg) : this.#exactValues.get(arg),
    );
    if (!args.every((arg) => arg !== undefined)) return;
    this.#learn(term, computed(term.call.sql(args.map(({ sql }) => sql)), args));
  }

  #uniqueKey({ table, columns }: Occurrence, known: ReadonlyMap<Term, Value>): Term[] | undefined {
    for (const index of this.#facts.tables.get(table.oid)?.indexes ?? []) {
      if (!index.isUnique || index.isPartial) continue;
      const key = index.columns.flatMap((number) => columns.get(number) ?? []);
      if (key.length === index.columns.length && key.every((term) => known.has(term))) return key;
    }
    return undefined;
  }

  /** Takes the table of which most is known, so that a join by (tenant, id) uses both columns. */
  #lookUpNext(): boolean {
    let best = null;
    for (const [occurrence, known] of this.#handles) {
      if (!this.#unread.has(occurrence)) continue;
      const key = this.#uniqueKey(occurrence, known);
      const rank = key ? Number.POSITIVE_INFINITY : known.size;
      if (best === null || rank > best.rank) best = { occurrence, known, key, rank };
    }
    if (best === null) return false;
    const { occurrence, known, key } = best;
    const used = new Map([...known].filter(([term]) => key?.includes(term) ?? true));
    const conditions = [...used].map(([term, { sql }]) =>
      [termSql(term, `${occurrence.alias}.`), equalsSql(term.type, this.#facts), sql].join(' '),
    );
    const step = { occurrence, by: [...used.keys()], isUnique: key !== undefined, conditions };
    this.lookups.push(step);
    this.#readRow(occurrence, step, [...used.values()]);
    return true;
  }

  #readRow(occurrence: Occurrence, step: Step, inputs: readonly Value[]): void {
    const row = { ...computed('', []), steps: [step], choice: this.#unread.get(occurrence) };
    const origin = computed('', [...inputs, row]);
    this.#unread.delete(occurrence);
    this.#read.add(occurrence);
    for (const term of occurrence.columns.values()) {
      this.#learn(term, { ...origin, sql: termSql(term, `${occurrence.alias}.`) });
    }
  }
}
