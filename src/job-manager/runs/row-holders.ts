/** Which queries and sinks of a job hold rows, and who has made those. */
import type { TableFindings } from '../../connectors/index.ts';
import {
  isQueryJob,
  isUpsert,
  type JobSink,
  type JobSpec,
  namesTable,
  ownsRows,
  queryBefore,
  readsNewFiles,
  type SinkSpec,
  type StoredQuery,
  sinksOf,
  stepsOfFile,
  withSinks,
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

/** Whether a query writes the table directly, from a SQL file or from a Python file. */
export function isQueryTable(output: JobSink): boolean {
  const isOfQuery = isQueryJob(output.spec) || queryBefore(output)?.isDirect === true;
  return isOfQuery && namesTable(output.sink.file);
}

/** Whether a query adds its rows to a table, and the user has not said that it should. */
export function addsToTable(output: JobSink): boolean {
  return isQueryTable(output) && !ownsRows(output.sink) && !isAppendedTo(output.sink);
}

/** Whether `--replace-rows` can reload a job with `again: new-files`. Every sink gets all files again, so each must be emptied. */
export function isReloadable(spec: JobSpec): boolean {
  return readsNewFiles(spec) && sinksOf({ id: '', spec }).every(isQueryTable);
}

/** Whether the user has said that each run adds its results to the earlier ones. */
export function isAppendedTo({ again }: SinkSpec): boolean {
  return again === 'append' || again === 'new-files';
}

/** Whether the job owns the sink's rows even without `--replace-rows`. */
export function maintainsRows(sink: SinkSpec): boolean {
  return ownsRows({ ...sink, replacesRows: undefined });
}

/** `spec` of a new version. A keyed file is marked like a table, so that its log shows the first flush even if that has no rows. */
export function withSwitchedFiles(spec: JobSpec): JobSpec {
  const unplanned = sinksWithoutPlan(spec).map(({ file }) => file);
  const sinks = sinksOf({ id: '', spec }).map(({ sink }) => {
    const isOfQuery = sink.ofQuery || unplanned.includes(sink.file);
    const isSnapshot = sink.connector === undefined && isUpsert(sink) && isOfQuery;
    return isSnapshot ? { ...sink, isMaintained: true } : sink;
  });
  return withSinks(spec, sinks);
}

export function findingsOf({ connector }: SinkSpec): TableFindings {
  return connector?.checked ?? {};
}

export function withoutOptions(url: string): string {
  return url.split('?')[0];
}
