/** The tables that the cases of signatures read. Each has the combinations of some samples. */
import { literal } from '../../../../src/views/translation/values.ts';
import type { Comparer, Table } from './comparer.ts';
import { SAMPLES } from './samples.ts';
import type { Case } from './signature-cases.ts';

const ROWS_MAX = 500;
const GENERATED = 12;
const GROUPS = 24;

/** By id, the lines that the source would send. */
export type Inputs = ReadonlyMap<number, readonly string[]>;

/** The id in a line of input or of results. */
export function idOf(line: string): number {
  return Number(/\d+/.exec(line)?.[0]);
}

function samplesSql(name: string): string {
  const { sqlType, usual, extreme = [], generated } = SAMPLES[name];
  const listed = (values: readonly string[], isExtreme: boolean): string =>
    `SELECT unnest(ARRAY[${values.map(literal)}]::text[])::${sqlType}, ${isExtreme}`;
  const parts = [listed(usual, false), listed(extreme, true), 'SELECT NULL, false'];
  if (generated)
    parts.push(`SELECT (${generated})::${sqlType}, false FROM generate_series(1, ${GENERATED})`);
  return parts.join(' UNION ALL ');
}

export class SampleTables {
  readonly #comparer: Comparer;
  readonly #tables = new Set<string>();
  readonly #inputs = new Map<string, Inputs>();

  constructor(comparer: Comparer) {
    this.#comparer = comparer;
  }

  /** Each `id` is a row, or for an aggregate a group. Only the last groups have extreme values. */
  async nameFor({ kind, columns }: Case): Promise<string> {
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

  async inputs(table: Table): Promise<Inputs> {
    const key = JSON.stringify(table);
    const inputs = this.#inputs.get(key) ?? Map.groupBy(await this.#comparer.records(table), idOf);
    this.#inputs.set(key, inputs);
    return inputs;
  }
}
