/** Expands the directives of a case into its jobs: one for each query, kind of source and end of a sample. */

export interface Directive {
  readonly word: string;
  readonly value: string;
}

type Step =
  | { readonly kind: 'batch'; readonly table: string; readonly rows: string[] }
  | { readonly kind: 'edit'; readonly query: string; readonly refusal: string | null }
  | { readonly kind: 'restart' };

interface Table {
  readonly name: string;
  readonly source: string;
  /** The header, or null for JSON Lines. */
  readonly csv: string | null;
  readonly sample: string[];
}

interface Input {
  readonly tables: Table[];
  readonly steps: Step[];
}

/** One job of a case. */
export interface Run extends Input {
  readonly query: string;
  /** Whether the query is the text of a .sql file, which names its tables in quotes. */
  readonly isScript: boolean;
  readonly types: Record<string, string>;
}

/** A directive, and the table that was last named before it. */
interface Scoped extends Directive {
  readonly table: string;
}

const DEFAULT_TABLE = 'in';
const SOURCES = ['followed', 'bounded', 'pipe', 'lookup'];
const ABOUT_A_TABLE = ['source', 'csv', 'sample', 'anywhere', 'batch'];

export function runsOf(directives: Directive[]): Run[] {
  const queries = valuesOf(directives, 'query');
  if (queries.length === 0) throw new Error('the case has no query');
  const types = JSON.parse(onlyValueOf(directives, 'types') ?? '{}');
  const named = new Set(valuesOf(directives, 'table'));
  const isScript = named.size > 0;
  const scoped = [...withTables(directives, isScript ? null : DEFAULT_TABLE)];

  let inputs: Input[] = [{ tables: [], steps: [] }];
  for (const name of isScript ? named : [DEFAULT_TABLE]) {
    const variants = [...inputsOf(name, scoped)];
    inputs = inputs.flatMap((input) => variants.map((variant) => joined(input, variant)));
  }
  const later = { tables: [], steps: [...stepsOf(scoped)] };
  return queries.flatMap((query) =>
    inputs.map((input) => ({ query, isScript, types, ...joined(input, later) })),
  );
}

function* withTables(directives: Directive[], first: string | null): Generator<Scoped> {
  let table = first;
  for (const { word, value } of directives) {
    if (word === 'table') table = value;
    if (table === null && ABOUT_A_TABLE.includes(word)) {
      throw new Error(`${word} must come after table`);
    }
    yield { word, value, table: table ?? '' };
  }
}

/** The first input of a table, for each kind of source and each place at which the sample may end. */
function* inputsOf(name: string, directives: Scoped[]): Generator<Input> {
  const own = directives.filter(({ table }) => table === name);
  const csv = onlyValueOf(own, 'csv');
  const movable = valuesOf(own, 'anywhere');
  for (const source of (valuesOf(own, 'source').join(' ') || 'followed').split(' ')) {
    if (!SOURCES.includes(source)) throw new Error(`unknown source: ${source}`);
    for (let end = 0; end <= movable.length; end += 1) {
      const sample = [...valuesOf(own, 'sample'), ...movable.slice(0, end)].flatMap(rowsOf);
      const steps = movable.slice(end).map((text) => batchOf(name, text));
      yield { tables: [{ name, source, csv, sample }], steps };
    }
  }
}

function* stepsOf(directives: Scoped[]): Generator<Step> {
  for (const [index, { word, value, table }] of directives.entries()) {
    const next = directives.at(index + 1);
    const refusal = next?.word === 'refused' ? next.value : null;
    if (word === 'batch') yield batchOf(table, value);
    if (word === 'restart') yield { kind: 'restart' };
    if (word === 'edit') yield { kind: 'edit', query: value, refusal };
  }
}

function joined(first: Input, second: Input): Input {
  return { tables: [...first.tables, ...second.tables], steps: [...first.steps, ...second.steps] };
}

function valuesOf(directives: Directive[], wanted: string): string[] {
  return directives.filter(({ word }) => word === wanted).map(({ value }) => value);
}

function onlyValueOf(directives: Directive[], word: string): string | null {
  const [value = null, ...others] = valuesOf(directives, word);
  if (others.length > 0) throw new Error(`${word} is repeated`);
  return value;
}

function batchOf(table: string, text: string): Step {
  return { kind: 'batch', table, rows: rowsOf(text) };
}

function rowsOf(text: string): string[] {
  return text.split(' | ');
}
