/** Finds the queries and tables that hold rows which a job's Python steps have made. */
import {
  isUpsert,
  type JobSink,
  type JobSpec,
  queryBefore,
  type SinkSpec,
  type StoredQuery,
  sinksOf,
  stepsOfFile,
} from '../../job/index.ts';

/** Steps that pass on the records of their inputs, without any function that makes a row. */
const NEUTRAL_KINDS = ['sql', 'timed', 'union', 'late'];

export function sinksAfterSteps(spec: JobSpec): string[] {
  return sinksOf({ id: '', spec })
    .filter((output) => output.sink.ofQuery && appliesChangedResults(output))
    .map(({ sink }) => sink.file);
}

/** The keyed sinks that take the results of a query whose plan is known only once rows arrive. */
export function sinksWithoutPlan(spec: JobSpec): SinkSpec[] {
  return sinksOf({ id: '', spec }).flatMap((output) => {
    const found = queryBefore(output);
    return found?.isDirect && found.query.plan === null && isUpsert(output.sink) ? output.sink : [];
  });
}

/** The query that feeds the sink, if it may update or retract those results. */
export function changingQueryOf(output: JobSink): StoredQuery | undefined {
  const { query } = queryBefore(output) ?? {};
  const own = query?.plan?.outputs?.find(({ name }) => name === output.name);
  return query && isChanging(query) && !own?.appendOnly ? query : undefined;
}

/** Whether steps lie between a changing query and the sink. */
function appliesChangedResults(output: JobSink): boolean {
  const found = queryBefore(output);
  return found !== undefined && !found.isDirect && isChanging(found.query);
}

export function queriesAfterSteps(spec: JobSpec): string[] {
  return (spec.queries ?? [])
    .filter((query) => keepsRows(query) && followsSteps(spec, query))
    .map(({ step }) => step);
}

/** An earlier stage of a job file counts as a step. */
function followsSteps({ stages }: JobSpec, { of, step }: StoredQuery): boolean {
  const steps = stepsOfFile(stages, of);
  const inputs = stages.flatMap(({ part }) => (part?.of === of ? part.inputs : []));
  const upstream = new Set([step]);
  for (const name of upstream) {
    if (inputs.some((input) => input.source === name && input.stages.length > 0)) return true;
    const found = steps.find((each) => each.name === name);
    if (found !== undefined && !NEUTRAL_KINDS.includes(found.kind)) return true;
    for (const input of found?.inputs ?? []) upstream.add(input);
  }
  return false;
}

function isChanging({ plan, mayChange }: StoredQuery): boolean {
  if (plan === null) return mayChange === true;
  return (plan.outputs ?? [plan]).some(({ appendOnly }) => !appendOnly);
}

export function keepsRows(query: StoredQuery): boolean {
  return isChanging(query) || (query.plan?.operators.some(({ state }) => state !== 'none') ?? true);
}
