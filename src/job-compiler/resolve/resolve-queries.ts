/**
 * Compiles the SQL queries of a job, and stores their plans in its spec.
 *
 * The compiler runs in the Python process of each script. It is sent the declared types and samples of the
 * sources (`query-facts.ts`). If it reports an `unknown` column, more of the input is searched and it
 * tries again.
 */
import { numbersOf, type SkippedFolders, type TableFindings } from '../../connectors/index.ts';
import { type Clock, fault } from '../../core/index.ts';
import {
  type CompiledQuery,
  declaresComma,
  type FieldTypes,
  isPipe,
  isQueryJob,
  isTable,
  type JobSpec,
  readWiderTypes,
  refusingViews,
  type SinkSpec,
  type StoredQuery,
  sinkSpecs,
  sinksByOutput,
  sinksOfOutput,
  withSinks,
} from '../../job/index.ts';
import { compileQueries } from '../../operator/index.ts';
import type { DescribedJob, InspectedStream } from '../streams/describe-job.ts';
import { hasQuery } from '../streams/limit-tasks.ts';
import { ViewDrawbacks } from '../streams/view-methods.ts';
import { type EditFacts, editFrame, withStoredDatabases, withStoredSources } from './edit-facts.ts';
import { wantsTasks } from './partition-queries.ts';
import { QueryFacts, type QueryInput, type QueryJoin } from './query-facts.ts';
import { withQueryTypes } from './query-sinks.ts';
import { continuedTextColumns, withTextColumns } from './text-columns.ts';

export interface CompileOptions {
  readonly clock: Clock;
  /** The queries of the job that this one continues. They keep their columns, and their plans unless edited. */
  readonly stored?: readonly StoredQuery[] | undefined;
  /** Those of the previous run, whose columns an empty source keeps. */
  readonly previous?: readonly StoredQuery[] | undefined;
  /** Access to the input. Without it, no source is read. */
  readonly sampled?: QueryInput;
  /** The same job after the check of its sinks, if the queries depend on the findings. */
  readonly checked?: JobSpec | undefined;
  readonly edit?: EditFacts | undefined;
  readonly checksState?: boolean | undefined;
}

interface CompiledJob {
  readonly spec: JobSpec;
  readonly skipped: SkippedFolders;
  readonly joins: readonly QueryJoin[];
}

/**
 * Adds the compiled queries to a job whose stages are planned. @throws GRAPH_UNSUPPORTED,
 * OPERATOR_START_FAILED
 */
export async function withQueries(
  planned: JobSpec,
  { written, spec: described, streams, commands, movableViews = [] }: DescribedJob,
  { clock, stored = [], previous = [], sampled, checked, edit, checksState }: CompileOptions,
): Promise<CompiledJob> {
  const skipped = new Map<number, readonly string[]>();
  const queries: StoredQuery[] = [];
  const joins: QueryJoin[] = [];
  let spec = planned;
  for (const [i, stream] of streams.entries()) {
    if (stream === null || !hasQuery(stream)) continue;
    const { name: script, tasks, processes } = written.stages[i];
    const kept = stored.filter((query) => query.of === script);
    const facts = await QueryFacts.of(spec, script, sampled);
    const digests = Object.fromEntries(kept.map(({ step, digest }) => [step, digest]));
    const wider = sampled && kept.length === 0 ? await readWiderTypes(sampled.fs, sampled.id) : [];
    // A resolved source also has '.' if its first rows merely show no decimal commas.
    const declaresPoint = (table: string): boolean =>
      described.sources[facts.sourceOf(table)]?.decimal === '.';
    const compile = (known = facts) => {
      const { sources, data } = known.frame(declaresPoint);
      const request = {
        sources: edit && sampled ? withStoredDatabases(sources, known, edit) : sources,
        stored: bindingsOf(stored, script),
        previous: bindingsOf(previous, script),
        digests,
        clocks: stream.clocks,
        fused: stream.fused,
        views: stream.views,
        wider,
        sinks: sinksByOutput(planned, script),
        ...(checked && tableFacts(checked, script)),
        ...(wantsTasks(written.stages[i], written) && { mayPartition: true }),
        ...(sampled?.isPreview && { isPreview: true }),
        ...(checksState && { checksState }),
        ...(edit && { edit: editFrame(edit, planned, script) }),
      };
      return compileQueries(commands[i], clock, request, data);
    };
    let answer = await compile();
    while (answer.unknown && (kept.length === 0 || edit) && (await facts.search(answer.unknown)))
      answer = await compile();
    if (answer.unknown && edit && !sampled && !spec.sources.some(({ file }) => isPipe(file))) {
      const resampled = await QueryFacts.of(withStoredSources(spec, edit), script, edit.input);
      answer = await compile(resampled);
      while (answer.unknown && (await resampled.search(answer.unknown)))
        answer = await compile(resampled);
    }
    if (answer.error !== undefined) {
      // The client then stores more of stdin, and submits the job again.
      const late = answer.unknown && facts.hasPipedJson && { lateField: answer.unknown };
      const parameters = { name: spec.name, problem: answer.error, ...late };
      throw refusingViews(fault('GRAPH_UNSUPPORTED', parameters), answer.refusedViews);
    }
    const { recomputedViews = {} } = answer;
    if (movableViews.some((path) => path in recomputedViews))
      throw new ViewDrawbacks(recomputedViews);
    for (const [name, folders] of Object.entries(answer.skippedFolders ?? {}))
      skipped.set(facts.sourceOf(name), folders);
    joins.push(...facts.joinsOf(answer));
    facts.nameFiles(answer.namedFiles, answer.namedLines);
    spec = withResultTypes(facts.spec, answer.resultTypes);
    const owner = { of: script, threads: Math.max(tasks, processes) };
    queries.push(
      ...answer.queries.map((query) => ({ ...asStored(query, kept, stream), ...owner })),
    );
  }
  if (queries.length > 0) spec = withTextColumns({ ...spec, queries }, described);
  return { spec, skipped, joins };
}

function bindingsOf(queries: readonly StoredQuery[], script: string): Record<string, string> {
  const own = queries.filter((query) => query.of === script);
  return Object.fromEntries(own.map(({ step, binding }) => [step, binding]));
}

function asStored(
  { upserts: found, viewPaths, textColumns: texts, ...query }: CompiledQuery,
  kept: readonly StoredQuery[],
  stream: InspectedStream,
): Omit<StoredQuery, 'of' | 'threads'> {
  // `upserts` affects how a topic's records are numbered, so a continued query keeps its first value.
  const before = kept.find(({ step }) => step === query.step);
  const upserts = before === undefined ? found : before.upserts;
  const views = viewPaths && stream.views?.filter(({ path }) => viewPaths.includes(path));
  const textColumns = continuedTextColumns(texts, before);
  return {
    ...query,
    ...(upserts && { upserts }),
    ...(textColumns && { textColumns }),
    ...(views && { views }),
  };
}

/** Whether the queries must be compiled again with what the check of the sinks has found. */
export function dependsOnTables(checked: JobSpec): boolean {
  if (sinkTypesOf(checked) !== undefined) return true;
  const hasNumbers = sinkSpecs(checked).some((sink) => numbersOf(sink).length > 0);
  const mayKeepText = checked.queries?.some((query) => query.infersJson ?? query.textColumns);
  if (hasNumbers && mayKeepText) return true;
  const hasNotNull = sinkSpecs(checked).some((sink) => notNullOf(sink).length > 0);
  return hasNotNull && (checked.queries ?? []).some(({ hasQuotedNulls }) => hasQuotedNulls);
}

type ColumnsByOutput = Record<string, string[]>;

/** The members of the `compile` frame that describe the tables which a script writes. */
function tableFacts(
  checked: JobSpec,
  script: string,
): { sinkTypes?: FieldTypes; notNull: ColumnsByOutput; sinkNumbers: ColumnsByOutput } {
  const sinkTypes = sinkTypesOf(checked);
  const byOutput = (columnsOf: (sink: SinkSpec) => string[]): ColumnsByOutput => {
    const entries = Object.keys(sinksByOutput(checked, script)).map((output) => {
      const sinks = sinksOfOutput(checked, script, output) ?? [];
      return [output, sinks.flatMap(({ sink }) => columnsOf(sink))];
    });
    return Object.fromEntries(entries);
  };
  return {
    ...(sinkTypes && { sinkTypes }),
    notNull: byOutput(notNullOf),
    sinkNumbers: byOutput(numbersOf),
  };
}

/** The key counts too, because a new table gets it as its primary key. */
function notNullOf({ connector, keyBy }: SinkSpec): string[] {
  const { notNull = [] } = (connector?.checked ?? {}) as TableFindings;
  return [...notNull.map(({ name }) => name), ...keyBy].map((name) => String(name).toLowerCase());
}

/** Whether the job is a single stateless query that loads one sink from sources other than tables. */
export function isLoad(spec: JobSpec): boolean {
  if (sinkSpecs(spec).length !== 1 || spec.queries?.length !== 1) return false;
  if (!spec.queries[0].plan?.operators.every(({ state }) => state === 'none')) return false;
  return !spec.sources.some(isTable);
}

/** The column types of the table that such a job loads. They are more reliable than those from samples. */
function sinkTypesOf(spec: JobSpec): FieldTypes | undefined {
  if (!isLoad(spec)) return undefined;
  const { sinkTypes, texts } = (sinkSpecs(spec)[0].connector?.checked ?? {}) as TableFindings;
  // A column that is a string anyway needs a declaration only to be exempt from decimal commas.
  if (texts === undefined || !spec.sources.some(declaresComma)) return sinkTypes;
  return { ...Object.fromEntries(texts.map((name) => [name, 'string'])), ...sinkTypes };
}

/** Removes the descriptions of results that only the checks of the sinks needed, so that they are not stored. */
export function withoutResultShapes(spec: JobSpec): JobSpec {
  const sinks = sinkSpecs(spec).map((sink) => {
    const { resultColumns, resultTypes, isOfNewVersion, resultView, neverNull, ...stored } = sink;
    return stored;
  });
  const queries = spec.queries?.map(({ hasQuotedNulls, infersJson, checkedTexts, ...query }) => {
    if (query.plan === null) return query;
    const { types, neverNull, notes, ...plan } = query.plan;
    const outputs = plan.outputs?.map(({ neverNull, ...output }) => output);
    return { ...query, plan: { ...plan, ...(outputs && { outputs }) } };
  });
  return withSinks({ ...spec, ...(queries && { queries }) }, sinks);
}

/** Gives Parquet sinks the types of the results, since a file without rows has nothing else to take them from. */
function withResultTypes(spec: JobSpec, sourceTypes: FieldTypes | undefined): JobSpec {
  const isQueryAlone =
    isQueryJob(spec) && spec.stages.every(({ part }) => part?.of === spec.stages[0].part?.of);
  if (sourceTypes === undefined || !isQueryAlone) return spec;
  const sinks = sinkSpecs(spec).map((sink) => withQueryTypes(sink, Object.entries(sourceTypes)));
  return withSinks(spec, sinks);
}
