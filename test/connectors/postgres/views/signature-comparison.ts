/** Compares the view `tried`, which has a column for each of some cases, with PostgreSQL, errors included. */
import type { TranslatedView } from '../../../../src/views/translation/translate-view.ts';
import { type Comparer, differences, type Row } from './comparer.ts';
import { type Inputs, idOf } from './sample-tables.ts';
import type { Case } from './signature-cases.ts';

/** A quotient has all of PostgreSQL's digits from this size on. */
const EXACT_QUOTIENT_MIN = 0.0002;

/** The ids of the inputs to compare. PostgreSQL fails for the last kind only. */
export interface Choice {
  readonly usual: readonly number[];
  readonly extreme: readonly number[];
  readonly failing: readonly number[];
}

interface Comparison {
  readonly cases: readonly Case[];
  readonly view: TranslatedView;
  readonly inputs: Inputs;
  readonly choice: Choice;
}

export interface Verdict {
  readonly problems: readonly string[];
  /** Whether the translated view has failed for any input, rightly or not. */
  readonly hasErrors: boolean;
}

export async function compare(comparer: Comparer, comparison: Comparison): Promise<Verdict> {
  const { cases, view, inputs, choice } = comparison;
  const { usual, extreme, failing } = choice;
  const batches = [usual, [...failing, ...extreme]];
  const answer = await comparer.ask({
    action: 'evaluate',
    ...(await comparer.described(view)),
    batches: batches.map((batch) => batch.map((id) => [id, inputs.get(id)])),
    now: Date.now() * 1000,
  });
  if (answer.error !== undefined) return { problems: [answer.error], hasErrors: true };

  const { errors } = answer;
  const problems = answer.isWhole ? [`it is not incremental: ${answer.warnings}`] : [];
  for (const id of failing) {
    if (!(id in errors) && !isHugeAverage(comparison, id))
      problems.push(`only PostgreSQL fails for ${shown(inputs, id)}`);
  }
  for (const id of usual) {
    if (id in errors && !isStatedLimit(errors[id]))
      problems.push(`only we fail for ${shown(inputs, id)}: ${errors[id].slice(0, 200)}`);
  }
  const succeeding = [...usual, ...extreme].filter((id) => !(id in errors));
  if (succeeding.length === 0) problems.push('no row has a result');

  const expected = await comparer.expected(view, `tried WHERE id = ANY ('{${succeeding}}')`);
  const lines = answer.rows.filter((line) => succeeding.includes(idOf(line)));
  const actual = await comparer.actual(view, 'tried', lines);
  for (const index of cases.keys())
    problems.push(...wrongValues(comparison, index, { expected, actual }));
  return { problems: [...new Set(problems)], hasErrors: Object.keys(errors).length > 0 };
}

/** The differences in the column of one case. */
function wrongValues(
  { cases, view, inputs, choice }: Comparison,
  index: number,
  rows: { expected: Row[]; actual: Row[] },
): string[] {
  // The id comes before the results, and the place in a window after them.
  const isKept = (_: unknown, column: number): boolean =>
    column === 0 || column === index + 1 || column > cases.length;
  const narrow = { ...view, columns: view.columns.filter(isKept) };
  const expected = rows.expected.map((row) => row.filter(isKept));
  const actual = rows.actual.map((row) => row.filter(isKept));

  const { signature, columns } = cases[index];
  // The manual promises only 16 digits for a variance of values without a declared scale.
  const isUnscaledVariance = signature.startsWith('var') && columns[0] === 'numeric';
  const needsAllDigits = ([id, result]: Row): boolean =>
    !isUnscaledVariance &&
    !choice.extreme.includes(Number(id)) &&
    Math.abs(Number(result)) >= EXACT_QUOTIENT_MIN &&
    !view.latitudes.includes('float');
  const found = [
    differences(narrow, expected, actual),
    differences(narrow, expected.filter(needsAllDigits), actual.filter(needsAllDigits), true),
  ];
  const problems = [];
  for (const { missing, extra } of found) {
    for (const [id] of [...missing, ...extra]) {
      const [theirs, ours] = [missing, extra].map((side) =>
        JSON.stringify(side.filter((row) => row[0] === id).map((row) => row[1])),
      );
      problems.push(`${shown(inputs, Number(id))} gives ${ours}, and in PostgreSQL ${theirs}`);
    }
  }
  return problems;
}

function shown(inputs: Inputs, id: number): string {
  const operands = inputs.get(id)?.map((line) => line.replace(/^.*?"a1":/, '').slice(0, -1));
  return String(operands).slice(0, 200);
}

/** PostgreSQL's average also sums squares, which overflow. The reference page states that a job does not fail there. */
function isHugeAverage({ cases, inputs }: Comparison, id: number): boolean {
  const isHuge = (line: string): boolean => {
    const { a1 } = JSON.parse(line);
    return Number.isFinite(a1) && Math.abs(a1) > 1e150;
  };
  return cases[0].signature === 'avg(float8)' && inputs.get(id)?.some(isHuge) === true;
}

/** Usual operands can still have a result beyond the limits that the reference page states. */
function isStatedLimit(error: string): boolean {
  return /outside (?:the years )?1 to 9999/.test(error);
}
