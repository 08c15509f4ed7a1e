import { sourceReaders } from './job-graph.ts';
import type { JobSpec } from './job-spec.ts';
import { queriesOf } from './queries.ts';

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
