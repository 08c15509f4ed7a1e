/** Tells a source which columns and types its queries need, so that it reads only those. */
import { sourceReaders } from './job-graph.ts';
import type { JobSpec } from './job-spec.ts';
import { queriesOf, type SourceTable } from './queries.ts';

/** The only columns of source number `source` that anything reads; undefined unless a single query reads it. */
export function projectionOf(spec: JobSpec, source: number): readonly string[] | undefined {
  const [stage, ...others] = sourceReaders(spec.stages, source);
  const part = spec.stages[stage - 1]?.part;
  const [input, ...more] = part?.inputs.filter(({ numbers }) => numbers.includes(source)) ?? [];
  if (input === undefined || others.length + more.length > 0) return undefined;
  const query = queriesOf(spec, { part }).find((each) =>
    Object.hasOwn(each.projections, input.source),
  );
  return query?.projections[input.source];
}

/** What the queries that read source number `source` expect of it together; null if they take its records as they are. */
export function sourceTableOf(spec: JobSpec, source: number): SourceTable | null {
  const tables = sourceReaders(spec.stages, source).flatMap((stage) => {
    const { part } = spec.stages[stage - 1];
    const inputs = part?.inputs.filter(({ numbers }) => numbers.includes(source)) ?? [];
    return queriesOf(spec, { part }).flatMap(({ sourceTables }) =>
      inputs.flatMap((input) => sourceTables?.[input.source] ?? []),
    );
  });
  if (tables.length === 0) return null;
  const columns = Object.assign({}, ...tables.map((table) => table.columns));
  return { ...tables[0], columns, isShared: tables.some(({ isShared }) => isShared) };
}

/** How a job uses the columns whose decimal separators matter, by name in lower case. `*` stands for all others. */
export type DecimalColumns = ReadonlyMap<string, 'any' | 'number'>;

export function decimalColumnsOf(spec: JobSpec, source: number): DecimalColumns {
  const tables = sourceReaders(spec.stages, source).flatMap((stage) => {
    const { part } = spec.stages[stage - 1];
    const inputs = part?.inputs.filter(({ numbers }) => numbers.includes(source)) ?? [];
    const all = queriesOf(spec, { part }).flatMap(({ decimalColumns = [] }) => decimalColumns);
    return all.filter((table) => inputs.some((input) => input.source === table.source));
  });
  const uses = new Map<string, 'any' | 'number'>();
  for (const [name, use] of tables.flatMap((table) => table.uses)) {
    if (uses.get(name) !== 'number') uses.set(name, use);
  }
  if (tables.length === 0) uses.set('*', 'any'); // user code may read any column
  return uses;
}
