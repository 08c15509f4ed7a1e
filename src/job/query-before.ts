/** Finds the steps and the query whose results reach a sink. */
import { inputsOf } from './job-graph.ts';
import type { JobSink } from './job-sinks.ts';
import type { StoredQuery } from './queries.ts';
import { type PartStep, type StagePart, stepsOfFile } from './stage-part.ts';

/** With `isDirect`, no step lies between the two. */
export function queryBefore(
  output: JobSink,
): { query: StoredQuery; isDirect: boolean } | undefined {
  const { queries } = output.spec;
  if (queries === undefined) return undefined;
  const file = partBefore(output)?.of;
  const steps = stepsBefore(output);
  const query = queries.find(({ of, step }) => of === file && step === steps.at(-1)?.name);
  return query && { query, isDirect: steps.length === 1 };
}

/** The steps of a Python file that lead to a sink, back to a source or up to and including a query. It follows the first input of each. */
export function stepsBefore(output: JobSink): PartStep[] {
  const { stages } = output.spec;
  const { protocol, name } = stages[output.stage - 1];
  const part = partBefore(output);
  if (part === undefined) return [];
  const steps = stepsOfFile(stages, part.of);
  const named = (wanted: string | undefined) => steps.find((step) => step.name === wanted);
  const own = part.outputs.find((each) => protocol !== 'none' || each.stages.includes(name));
  const found: PartStep[] = [];
  for (let step = named(own?.after); step !== undefined; step = named(step.inputs[0])) {
    found.push(step);
    if (step.kind === 'sql') break;
  }
  return found;
}

function partBefore({ spec, stage: writer }: JobSink): StagePart | undefined {
  const isPassedOn = spec.stages[writer - 1].protocol === 'none';
  const [maker] = isPassedOn ? inputsOf(spec.stages, writer) : [writer];
  return spec.stages[maker - 1]?.part;
}
