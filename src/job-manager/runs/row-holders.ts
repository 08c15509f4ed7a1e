/**
 * Predicates about where a job keeps rows, from which `decide/` works out what an edit or a new run must
 * replace.
 *
 * A *step* is a Python function before or after a query, as in `source -> clean() -> query -> label() ->
 * table`. A query is *changing* if it may update or retract its results, as an aggregate does. Its `plan`
 * is null if it cannot be compiled until rows arrive.
 */
import type { TableFindings } from '../../connectors/index.ts';
import {
  isQueryJob,
  isTable,
  isUpsert,
  type JobSink,
  type JobSpec,
  ownsRows,
  type PartStep,
  queryBefore,
  readsNewFiles,
  type SinkSpec,
  type StoredQuery,
  sinkSpecs,
  sinksOf,
  stepsBefore,
  stepsOfFile,
  withSinks,
} from '../../job/index.ts';

/** Steps that pass on the records of their inputs, without any function that makes a row. */
const NEUTRAL_KINDS = ['sql', 'timed', 'union', 'late'];

/** The rule of the operator that holds the table of `lookup()`. */
const VERSIONED_TABLE = 'keeps the rows of its latest version';

type QueryPlan = NonNullable<StoredQuery['plan']>;

/** The operators whose results depend on earlier rows, apart from joins and their tables. */
export function accumulatingOperators({ operators }: QueryPlan): QueryPlan['operators'] {
  return operators
    .filter(({ name, state }) => state !== 'none' && name !== 'limit')
    .filter(({ name, rule }) => !name.endsWith('join') && rule !== VERSIONED_TABLE);
}

/** Whether anything but queries makes the job's results. An edited query is judged by its plan instead. */
export function hasSteps(spec: JobSpec): boolean {
  const plainKinds = [...NEUTRAL_KINDS, 'source', 'output', 'sink'];
  return (
    !isQueryJob(spec) &&
    spec.stages.some(
      ({ part }) => part?.details?.some(({ kind }) => !plainKinds.includes(kind)) ?? true,
    )
  );
}

/** The URLs or paths of the sinks that get the results of a changing query through steps. */
export function sinksAfterSteps(spec: JobSpec): string[] {
  return sinksOf({ id: '', spec })
    .filter((output) => output.sink.ofQuery && appliesChangedResults(output))
    .filter((output) => !stepsBefore(output)[0]?.overTable)
    .map(({ sink }) => sink.file);
}

/** The sinks that mirror a table, each with the steps before it, from the last to the first. */
export function mirrorsOf(spec: JobSpec): { output: JobSink; steps: PartStep[] }[] {
  return sinksOf({ id: '', spec })
    .filter(({ sink }) => sink.apply && !sink.ofQuery)
    .map((output) => ({ output, steps: stepsBefore(output) }))
    .filter(({ steps }) => !steps[0]?.overTable);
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

/** The names of the stateful queries whose input has passed through a step. */
export function queriesAfterSteps(spec: JobSpec): string[] {
  return (spec.queries ?? [])
    .filter((query) => keepsRows(query) && followsSteps(spec, query))
    .map(({ step }) => step);
}

/** Searches upstream from a query for a step that makes rows. An earlier stage of a job file counts as one. */
function followsSteps({ stages }: JobSpec, { of, step }: StoredQuery): boolean {
  const steps = stepsOfFile(stages, of);
  const inputs = stages.flatMap(({ part }) => (part?.of === of ? part.inputs : []));
  const upstream = new Set([step]); // the loop also visits the names that it adds
  for (const name of upstream) {
    if (inputs.some((input) => input.source === name && input.stages.length > 0)) return true;
    const found = steps.find((candidate) => candidate.name === name);
    if (found !== undefined && !found.overTable && !NEUTRAL_KINDS.includes(found.kind)) return true;
    for (const input of found?.inputs ?? []) upstream.add(input);
  }
  return false;
}

export function isChanging({ plan, mayChange }: StoredQuery): boolean {
  if (plan === null) return mayChange === true;
  return (plan.outputs ?? [plan]).some(({ appendOnly }) => !appendOnly);
}

/** Whether the query has state. One without a plan is assumed to. */
export function keepsRows(query: StoredQuery): boolean {
  if (query.plan === null || isChanging(query)) return true;
  return query.plan.operators.some(({ state }) => state !== 'none');
}

/** Like `keepsRows`, but a followed query without a plan is judged by its text, of which the compiler has set `mayChange`. */
export function dependsOnEarlierRows({ sources }: JobSpec, query: StoredQuery): boolean {
  const isJudgedByText = query.plan === null && sources.some(({ follow }) => follow);
  return isJudgedByText ? query.mayChange === true : keepsRows(query);
}

/** Whether a query writes the table directly, from a SQL file or from a Python file. */
export function isQueryTable(output: JobSink): boolean {
  const isOfQuery = isQueryJob(output.spec) || queryBefore(output)?.isDirect === true;
  return isOfQuery && isTable(output.sink);
}

/** Whether a query adds its rows to a table, and the user has not said that it should. */
export function addsToTable(output: JobSink): boolean {
  return isQueryTable(output) && !ownsRows(output.sink) && !isAppendedTo(output.sink);
}

/** Whether `--replace-rows` can reload a job with `again: new-files`. Every sink gets all files again, so each must be emptied. */
export function isReloadable(spec: JobSpec): boolean {
  return readsNewFiles(spec) && sinksOf({ id: '', spec }).every(isQueryTable);
}

/** For messages: the option that makes a job with `again: new-files` load all files afresh. */
export function reloadOption(spec: JobSpec, { connector }: SinkSpec): string {
  if (isReloadable(spec)) return '--replace-rows once, which first deletes all rows of the table';
  if (connector === undefined) return '--overwrite once, which replaces the output';
  return '--overwrite once, after emptying the output';
}

/** For messages: how a scheduled job reads all input again. @param missing describes the files that it would lack */
export function reloadAdvice(spec: JobSpec, missing: string | null): string {
  if (!readsNewFiles(spec))
    return "reset the group's offsets, empty the output, and pass --overwrite once";
  const pass = `pass ${reloadOption(spec, sinkSpecs(spec)[0])}`;
  return missing === null ? pass : `put its files back (${missing}), and ${pass}`;
}

/** Whether the user has said that each run adds its results to the earlier ones. */
export function isAppendedTo({ again }: SinkSpec): boolean {
  return again === 'append' || again === 'new-files';
}

/** Whether the job owns the sink's rows even without `--replace-rows`. */
export function maintainsRows(sink: SinkSpec): boolean {
  return ownsRows({ ...sink, replacesRows: undefined });
}

/**
 * Marks the keyed output files of queries as maintained, for a new version of an edited job. Like that of
 * a table, their log then shows when the version has caught up, even if it has no rows.
 */
export function withSwitchedFiles(spec: JobSpec): JobSpec {
  const unplanned = sinksWithoutPlan(spec).map(({ file }) => file);
  const sinks = sinksOf({ id: '', spec }).map(({ sink }) => {
    const isOfQuery = sink.ofQuery || unplanned.includes(sink.file);
    const isSnapshot = sink.connector === undefined && isUpsert(sink) && isOfQuery;
    return isSnapshot ? { ...sink, isMaintained: true } : sink;
  });
  return withSinks(spec, sinks);
}

/** What the connector found when it checked the sink, such as whether the table has rows. */
export function findingsOf({ connector }: SinkSpec): TableFindings {
  return connector?.checked ?? {};
}

export function withoutOptions(url: string): string {
  return url.split('?')[0];
}
