/** Compares one `Case` with PostgreSQL on each combination of its samples, errors included. */
import { ViewRefusal } from '../../../../src/connectors/postgres/views/refusal.ts';
import type { TranslatedView } from '../../../../src/connectors/postgres/views/translate-view.ts';
import { literal } from '../../../../src/connectors/postgres/views/values.ts';
import { type Comparer, differences } from './comparer.ts';
import { SAMPLES } from './samples.ts';
import type { Case } from './signature-cases.ts';

const ROWS_MAX = 500;
/** Of the rows that may fail. Another seed chooses others. */
const RISKY_ROWS_MAX = 24;
const GENERATED = 12;
const GROUPS = 24;
/** A quotient has all of PostgreSQL's digits from this size on. */
const EXACT_QUOTIENT_MIN = 0.0002;

const SETUP = `
  CREATE TYPE mood AS ENUM ('sad', 'ok', 'it''s $1', 'happy');
  CREATE FUNCTION failures(ids int[]) RETURNS TABLE (id int) LANGUAGE plpgsql AS $$ BEGIN
    FOREACH id IN ARRAY ids LOOP
      BEGIN
        PERFORM count(tried::text) FROM tried WHERE tried.id = failures.id;
      EXCEPTION WHEN data_exception OR program_limit_exceeded OR feature_not_supported THEN RETURN NEXT;
      END;
    END LOOP;
  END $$`;

function samplesSql(name: string): string {
  const { sqlType, usual, extreme = [], generated } = SAMPLES[name];
  const listed = (values: readonly string[], isExtreme: boolean): string =>
    `SELECT unnest(ARRAY[${values.map(literal)}]::text[])::${sqlType}, ${isExtreme}`;
  const parts = [listed(usual, false), listed(extreme, true), 'SELECT NULL, false'];
  if (generated)
    parts.push(`SELECT (${generated})::${sqlType}, false FROM generate_series(1, ${GENERATED})`);
  return parts.join(' UNION ALL ');
}

function inCollationC({ expression, columns }: Case): string {
  return expression.replace(/\ba(\d)\b/g, (column, number) =>
    /text|char/.test(SAMPLES[columns[number - 1]].sqlType) ? `(${column} COLLATE "C")` : column,
  );
}

export class SignatureTrial {
  readonly #comparer: Comparer;
  readonly #tables = new Set<string>();

  static async prepare(comparer: Comparer, seed: number): Promise<SignatureTrial> {
    await comparer.query(`${SETUP}; SELECT setseed(1.0 / ${seed + 1})`);
    return new SignatureTrial(comparer);
  }

  private constructor(comparer: Comparer) {
    this.#comparer = comparer;
  }

  /** Each `id` is a row, or for an aggregate a group. Only the last groups have extreme values. */
  async #table({ kind, columns }: Case): Promise<string> {
    const name = `"${[kind === 'scalar' ? 'rows' : 'groups', ...columns].join(' ')}"`;
    if (this.#tables.has(name)) return name;
    this.#tables.add(name);
    const from = columns.map(
      (samples, place) => `(${samplesSql(samples)}) s${place} (value, is_extreme)`,
    );
    const values = columns.map(
      (samples, place) => `s${place}.value::${SAMPLES[samples].sqlType} AS a${place + 1}`,
    );
    const isExtreme = columns.map((_, place) => `s${place}.is_extreme`).join(' OR ');
    const copies = kind === 'scalar' ? '' : ', generate_series(1, 3)';
    const group = `CASE WHEN is_extreme THEN ${GROUPS} + place % 5 ELSE (sqrt(random()) * ${GROUPS + 3})::int END`;
    await this.#comparer.query(
      `CREATE TABLE ${name} AS SELECT ${kind === 'scalar' ? 'place' : group} AS id, * FROM (
         SELECT row_number() OVER ()::int AS place, * FROM (
           SELECT ${isExtreme} AS is_extreme, ${values} FROM ${from}${copies} ORDER BY random() LIMIT ${ROWS_MAX}) chosen) numbered;
       CREATE INDEX ON ${name} (id)`,
    );
    return name;
  }

  /** What is wrong; empty if nothing is. */
  async run(tried: Case): Promise<string[]> {
    const { kind, expression } = tried;
    const table = await this.#table(tried);
    const order = /rank|cume_dist/.test(expression) ? 'a1' : 'place';
    const select = {
      scalar: `SELECT id, ${expression} AS result FROM ${table}`,
      aggregate: `SELECT id, ${expression} AS result FROM ${table} GROUP BY id`,
      window: `SELECT id, ${expression} OVER (PARTITION BY id ORDER BY ${order}) AS result, place FROM ${table}`,
    }[kind];
    await this.#comparer.query(`DROP VIEW IF EXISTS tried; CREATE VIEW tried AS ${select}`);
    try {
      const problems = [
        ...(await this.#checkBinding(tried)),
        ...(await this.#compare(tried, table, await this.#comparer.translate('tried'))),
      ];
      return problems
        .slice(0, 4)
        .map((problem) => `${tried.signature}: ${expression} of ${tried.columns}: ${problem}`);
    } catch (error) {
      if (!(error instanceof ViewRefusal)) throw error;
      // Outside the locale C, the remedy that the refusal names must work.
      if (error.message.includes('add COLLATE "C"') && !expression.includes('COLLATE'))
        return this.run({ ...tried, expression: inCollationC(tried) });
      return [`${tried.signature}: ${expression}: refused: ${error.problems[0].what}`];
    }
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

  async #compare(tried: Case, table: string, view: TranslatedView): Promise<string[]> {
    const comparer = this.#comparer;
    const inputs = Map.groupBy(await comparer.records(view.tables[0]), (line) =>
      Number(/\d+/.exec(line)?.[0]),
    );
    const failing = new Set(
      (await comparer.rows('SELECT * FROM failures($1)', [[...inputs.keys()]])).map(Number),
    );
    const isExtreme = (id: number): boolean =>
      inputs.get(id)?.some((line) => line.includes('"is_extreme":true')) === true;
    // The engine finds each row that fails by trying halves of its batch, which is slow.
    const ids = [...inputs.keys()];
    const extreme = ids.filter((id) => isExtreme(id) && !failing.has(id));
    const risky = [
      ...[...failing].slice(0, RISKY_ROWS_MAX / 2),
      ...extreme.slice(0, RISKY_ROWS_MAX),
    ];
    const usual = ids.filter((id) => !isExtreme(id) && !failing.has(id));
    const batches = [usual, risky].map((batch) => batch.map((id) => [id, inputs.get(id)]));
    const asked = [...usual, ...risky];
    const answer = await comparer.ask({
      action: 'evaluate',
      ...(await comparer.described(view)),
      batches,
      now: Date.now() * 1000,
    });
    if (answer.error !== undefined) return [answer.error];
    const shown = (id: number): string =>
      `${inputs.get(id)?.map((line) => line.replace(/^.*?"a1":/, '').slice(0, -1))}`.slice(0, 200);
    const problems = answer.isWhole ? [`it is not incremental: ${answer.warnings}`] : [];
    const succeeding = asked.filter((id) => !failing.has(id) && !(id in answer.errors));
    for (const id of asked) {
      const error = answer.errors[id];
      if (failing.has(id) && error === undefined)
        problems.push(`only PostgreSQL fails for ${shown(id)}`);
      if (!failing.has(id) && error !== undefined && !isExtreme(id) && !isStatedLimit(error))
        problems.push(`only we fail for ${shown(id)}: ${error.slice(0, 200)}`);
    }
    if (succeeding.length === 0) problems.push(`no row of ${table} has a result`);

    const expected = await comparer.expected(view, `tried WHERE id = ANY ('{${succeeding}}')`);
    const lines = answer.rows.filter((line) => succeeding.includes(Number(/\d+/.exec(line)?.[0])));
    const actual = await comparer.actual(view, 'tried', lines);
    // The manual promises only 16 digits for a variance of values without a declared scale.
    const isUnscaledVariance = tried.signature.startsWith('var') && tried.columns[0] === 'numeric';
    const needsAllDigits = ([id, result]: (string | null)[]): boolean =>
      !isUnscaledVariance &&
      !isExtreme(Number(id)) &&
      Math.abs(Number(result)) >= EXACT_QUOTIENT_MIN &&
      !view.latitudes.includes('float');
    const found = [
      differences(view, expected, actual),
      differences(view, expected.filter(needsAllDigits), actual.filter(needsAllDigits), true),
    ];
    for (const { missing, extra } of found) {
      for (const [id] of [...missing, ...extra]) {
        const [theirs, ours] = [missing, extra].map((rows) =>
          JSON.stringify(rows.filter((row) => row[0] === id).map((row) => row[1])),
        );
        problems.push(`${shown(Number(id))} gives ${ours}, and in PostgreSQL ${theirs}`);
      }
    }
    return [...new Set(problems)];
  }
}

/** Usual operands can still have a result beyond the limits that the reference page states. */
function isStatedLimit(error: string): boolean {
  return /outside (?:the years )?1 to 9999/.test(error);
}
