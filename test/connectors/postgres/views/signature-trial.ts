/**
 * Compares cases with PostgreSQL on the combinations of their samples.
 *
 * Compiling and opening a view costs far more than its rows do. So scalar cases for which PostgreSQL never fails become
 * columns of one view, if they have the same input and tolerance. Where that view fails for an extreme row, one column
 * hides the others, so each of its rules also gets a view of its own.
 */
import { ViewRefusal } from '../../../../src/views/translation/refusal.ts';
import { SCALARS } from '../../../../src/views/translation/signatures/accepted.ts';
import type { TranslatedView } from '../../../../src/views/translation/translate-view.ts';
import { scaled } from '../../../helpers/soak.ts';
import type { Comparer } from './comparer.ts';
import { type Inputs, SampleTables } from './sample-tables.ts';
import { SAMPLES } from './samples.ts';
import type { Case } from './signature-cases.ts';
import { type Choice, compare, type Verdict } from './signature-comparison.ts';
import { isSelected } from './signature-selection.ts';

const PROBLEMS_PER_VIEW_MAX = 4;

const SETUP = `
  CREATE TYPE mood AS ENUM ('sad', 'ok', 'it''s $1', 'happy');
  CREATE FUNCTION failures(ids int[]) RETURNS TABLE (id int, code text) LANGUAGE plpgsql AS $$ BEGIN
    PERFORM count(tried::text) FROM tried;
  EXCEPTION WHEN data_exception OR program_limit_exceeded OR feature_not_supported THEN
    FOREACH id IN ARRAY ids LOOP
      BEGIN
        PERFORM count(tried::text) FROM tried WHERE tried.id = failures.id;
      EXCEPTION WHEN data_exception OR program_limit_exceeded OR feature_not_supported THEN
        code := SQLSTATE;
        RETURN NEXT;
      END;
    END LOOP;
  END $$`;

/** A case with the translation of its own view. */
interface Prepared extends Case {
  readonly view: TranslatedView;
  readonly inputs: Inputs;
  readonly choice: Choice;
}

function inCollationC({ expression, columns }: Case): string {
  return expression.replace(/\ba(\d)\b/g, (column, number) =>
    /text|char/.test(SAMPLES[columns[number - 1]].sqlType) ? `(${column} COLLATE "C")` : column,
  );
}

/** The comparisons of two types have one rule for equality, and one for order. */
function ruleOf(signature: string): string {
  return signature.replace(/^<>\(/, '=(').replace(/^[<>]=?\(/, '<(');
}

export class SignatureTrial {
  readonly #comparer: Comparer;
  readonly #tables: SampleTables;
  readonly #report: (problem: string) => void;
  readonly #casesPerView = scaled(12, 1);
  readonly #rowsPerErrorCode = scaled(1, 12);
  /** Each row that fails takes a statement of its own, or a new view. Another seed chooses other rows. */
  readonly #extremeRowsMax = scaled(8, 24);
  /** The rules that have had a view of their own with extreme rows. */
  readonly #isolated = new Set<string>();

  constructor(comparer: Comparer, report: (problem: string) => void) {
    this.#comparer = comparer;
    this.#tables = new SampleTables(comparer);
    this.#report = report;
  }

  async run(cases: readonly Case[], seed: number): Promise<void> {
    await this.#comparer.query(`${SETUP}; SELECT setseed(1.0 / ${seed + 1})`);
    const sharing: Prepared[] = [];
    for (const tried of cases) {
      const prepared = await this.#prepare(tried);
      if (prepared === null || !scaled(isSelected(tried), true)) continue;
      const canShare = SCALARS.has(tried.signature) && prepared.choice.failing.length === 0;
      if (canShare) sharing.push(prepared);
      else await this.#compare([prepared], Promise.resolve(prepared.view));
    }
    const groups = Map.groupBy(sharing, ({ view }) =>
      JSON.stringify([view.tables, view.latitudes]),
    );
    for (const group of groups.values()) {
      while (group.length > 0) await this.#compareTogether(group.splice(0, this.#casesPerView));
    }
  }

  /** Null if the case is refused, which is a problem. */
  async #prepare(tried: Case): Promise<Prepared | null> {
    await this.#createView([tried]);
    this.#reportAll([tried], await this.#checkBinding(tried));
    try {
      const view = await this.#comparer.translate('tried');
      const inputs = await this.#tables.inputs(view.tables[0]);
      return { ...tried, view, inputs, choice: await this.#choose(inputs) };
    } catch (error) {
      if (!(error instanceof ViewRefusal)) throw new Error(tried.expression, { cause: error });
      // Outside the locale C, the remedy that the refusal names must work.
      if (error.message.includes('add COLLATE "C"') && !tried.expression.includes('COLLATE'))
        return this.#prepare({ ...tried, expression: inCollationC(tried) });
      this.#reportAll([tried], [`refused: ${error.problems[0].what}`]);
      return null;
    }
  }

  /** Only scalar cases can share a view. */
  async #createView(cases: readonly Case[]): Promise<void> {
    const [{ kind, expression }] = cases;
    const table = await this.#tables.nameFor(cases[0]);
    const results = cases.map((tried, index) => `${tried.expression} AS result${index}`);
    const order = /rank|cume_dist/.test(expression) ? 'a1' : 'place';
    const select = {
      scalar: `SELECT id, ${results} FROM ${table}`,
      aggregate: `SELECT id, ${results} FROM ${table} GROUP BY id`,
      window: `SELECT id, ${expression} OVER (PARTITION BY id ORDER BY ${order}) AS result, place FROM ${table}`,
    }[kind];
    await this.#comparer.query(`DROP VIEW IF EXISTS tried; CREATE VIEW tried AS ${select}`);
  }

  async #choose(inputs: Inputs): Promise<Choice> {
    const ids = [...inputs.keys()];
    const failures = await this.#comparer.query('SELECT * FROM failures($1)', [ids]);
    const failed = new Set(failures.map(({ id }) => Number(id)));
    const succeeding = ids.filter((id) => !failed.has(id));
    const byCode = [...Map.groupBy(failures, ({ code }) => code).values()];
    const chosenFailures = byCode.flatMap((rows) => rows.slice(0, this.#rowsPerErrorCode));
    const isExtreme = (id: number): boolean =>
      inputs.get(id)?.some((line) => line.includes('"is_extreme":true')) === true;
    return {
      usual: succeeding.filter((id) => !isExtreme(id)),
      extreme: succeeding.filter(isExtreme).slice(0, this.#extremeRowsMax),
      failing: chosenFailures.map(({ id }) => Number(id)),
    };
  }

  async #compareTogether(cases: readonly Prepared[]): Promise<void> {
    const { problems, hasErrors } = await this.#compare(cases);
    if (cases.length === 1) return;
    for (const tried of cases) {
      const isHidden = hasErrors && !this.#isolated.has(ruleOf(tried.signature));
      if (isHidden || problems.length > 0) await this.#compare([tried]);
    }
  }

  async #translate(cases: readonly Case[]): Promise<TranslatedView> {
    await this.#createView(cases);
    return this.#comparer.translate('tried');
  }

  /** @param translation given if the view of these cases still exists */
  async #compare(
    cases: readonly Prepared[],
    translation = this.#translate(cases),
  ): Promise<Verdict> {
    const [{ signature, inputs, choice }] = cases;
    const isAlone = cases.length === 1;
    if (isAlone && choice.extreme.length > 0) this.#isolated.add(ruleOf(signature));
    const verdict = await translation
      .then((view) => compare(this.#comparer, { cases, view, inputs, choice }))
      .catch((error) => ({ problems: [String(error)], hasErrors: true }));
    this.#reportAll(cases, verdict.problems);
    return verdict;
  }

  #reportAll(cases: readonly Case[], problems: readonly string[]): void {
    const names = cases.map(({ signature, expression }) => `${signature}: ${expression}`);
    for (const problem of problems.slice(0, PROBLEMS_PER_VIEW_MAX))
      this.#report(`${names.join('; ')} of ${cases[0].columns}: ${problem}`);
  }

  /** A case must not pass by calling another function of the same name. */
  async #checkBinding({ signature }: Case): Promise<string[]> {
    const [name, types] = signature.slice(0, -1).split('(');
    const quoted = (types ?? '')
      .split(',')
      .filter(Boolean)
      .map((type) => `"${type}"`);
    let pattern = "'COERCEVIAIO'";
    if (/^\w+\(/.test(signature))
      pattern = `'(funcid|fnoid) ' || '"${name}"(${quoted})'::regprocedure::oid || ' '`;
    else if (types !== undefined)
      pattern = `'opno ' || '${name}(${quoted.length === 1 ? 'NONE,' : ''}${quoted})'::regoperator::oid || ' '`;
    const found = await this.#comparer.query(
      `SELECT FROM pg_rewrite WHERE ev_class = 'tried'::regclass AND ev_action::text ~ (${pattern})`,
    );
    return found.length === 1 ? [] : ['the case does not use this signature'];
  }
}
