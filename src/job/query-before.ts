/** Finds the query whose results reach a sink. */
import { inputsOf } from './job-graph.ts';
import type { JobSink } from './job-sinks.ts';
import type { StoredQuery } from './queries.ts';
import { stepsOfFile } from './stage-part.ts';

/** With `isDirect`, no step lies between the two. */
export function queryBefore({
  spec,
  stage: writer,
}: JobSink): { query: StoredQuery; isDirect: boolean } | undefined {
  const { protocol, name } = spec.stages[writer - 1];
  const [maker] = protocol === 'none' ? inputsOf(spec.stages, writer) : [writer];
  const part = spec.stages[maker - 1]?.part;
  if (part === undefined || spec.queries === undefined) return undefined;
  const steps = stepsOfFile(spec.stages, part.of);
  const named = (wanted: string | undefined) => steps.find((step) => step.name === wanted);
  const output = part.outputs.find(({ stages }) => protocol !== 'none' || stages.includes(name));
  const last = named(output?.after);
  let first = last;
  while (first !== undefined && first.kind !== 'sql') first = named(first.inputs[0]);
  const query = spec.queries.find(({ of, step }) => of === part.of && step === first?.name);
  return query && { query, isDirect: first === last };
}
