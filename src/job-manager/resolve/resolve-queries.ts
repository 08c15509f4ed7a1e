/** Has the SQL queries of a job compiled, from what its sources declare or begin with. */
import type { TableFindings } from '../../connectors/index.ts';
import { type Clock, fault } from '../../core/index.ts';
import {
  type FieldTypes,
  isPipe,
  isQueryJob,
  isUpsert,
  type JobSpec,
  NO_FIELD,
  namesTable,
  type QueryResults,
  readWiderTypes,
  type SinkSpec,
  type SourceSpec,
  SQL_VERSION,
  type StoredQuery,
  sinkSpecs,
  sinksByOutput,
  viewsOf,
  withSinks,
} from '../../job/index.ts';
import { compileQueries } from '../../operator/index.ts';
import { hasOnlyUnreadAccents, textKindOf } from '../../records/index.ts';
import { unsupported } from '../streams/connect-streams.ts';
import type { DescribedJob } from '../streams/describe-job.ts';
import { hasQuery } from '../streams/limit-tasks.ts';
import { readingSources, type SourceReader } from '../streams/source-readers.ts';
import { checkArchivedQuery, refusesChanges } from './check-archive.ts';
import { QueryFacts, type QueryInput } from './query-facts.ts';
import { SourceSample } from './source-sample.ts';

/** It has a character for every byte. */
const FALLBACK_ENCODING = 'windows-1252';

interface Readers {
  readonly spec: JobSpec;
  readonly readers: readonly SourceReader[];
}

/** A source that a query names is taken for CSV. Those that hold JSON or Parquet give it JSON Lines instead, and logs their lines. */
export async function withDetectedFormats(
  job: QueryInput & Readers,
  streams: DescribedJob['streams'],
): Promise<Readers & { readonly notes: readonly string[] }> {
  const sources = [...job.spec.sources];
  const readers = [...job.readers];
  const notes: string[] = [];
  for (const [i, source] of job.spec.sources.entries()) {
    const reading = readingSources(job.spec, streams, i);
    if (!reading.some(({ options }) => options.detect)) continue;
    const queried = reading.flatMap(({ queriedColumns = [] }) => queriedColumns);
    const kind = await SourceSample.with(job, i, async (sample) => {
      if ((await sample.parquetFields()) !== null) return 'json';
      if (source.isLog) return 'log';
      const { text, isAll } = await sample.text((await sample.encoding()) ?? 'utf-8');
      return textKindOf(sample.name, Buffer.from(text).toString(), isAll, queried);
    });
    // A job file may declare the format of a source that its query does not name.
    const isDeclared = source.delimiter !== 'auto' || source.header !== 'auto';
    const name = isPipe(source.file) ? 'stdin' : source.file;
    if (kind.endsWith('csv') && !isDeclared && (await ignoresEncoding(job, i, queried))) {
      sources[i] = { ...source, encoding: FALLBACK_ENCODING };
      notes.push(
        `warning: the encoding of ${name} is unknown, and the query reads no accents in its first rows; it is read as ${FALLBACK_ENCODING}, unless you set csv(..., encoding := ...)`,
      );
    }
    if (kind === 'doubtful csv' && !isDeclared) {
      notes.push(
        `warning: the first line of ${name} is read as a header, but may be a message; csv(..., header := true) confirms that, and lines(...) reads every line as a row`,
      );
    }
    if (kind === 'csv' || kind === 'doubtful csv' || (kind === 'log' && isDeclared)) continue;
    const { readAs: _, queriedAs, ...rest } = source;
    const own = kind === 'log' ? { isLog: true } : queriedAs && { queriedAs };
    sources[i] = { ...rest, format: 'lines', ...own };
    readers[i] = { ...readers[i], table: null, readsJson: kind === 'json' };
  }
  return { spec: { ...job.spec, sources }, readers, notes };
}

/** Whether a table's encoding is unknown, and does not matter to its query. Each file of a folder may have its own. */
async function ignoresEncoding(
  job: QueryInput & Readers,
  index: number,
  queried: readonly string[],
): Promise<boolean> {
  if (job.spec.sources[index].pattern === true) return false;
  return SourceSample.with(job, index, async (sample) => {
    if ((await sample.encoding()) !== null) return false;
    const { text, isAll } = await sample.text(FALLBACK_ENCODING);
    return hasOnlyUnreadAccents(Buffer.from(text).toString(), isAll, queried);
  });
}

/** For `update --from-now`. The job's `sources` are sampled again if a query names a field that is unknown so far. */
export interface EditFacts {
  /** The views and outputs whose state is dropped. */
  readonly dropped: readonly string[];
  readonly sources: readonly SourceSpec[];
  readonly input: QueryInput;
}

export interface CompileOptions {
  readonly clock: Clock;
  /** Those of the job that this one continues. They keep their columns, and their plans unless edited. */
  readonly stored?: readonly StoredQuery[] | undefined;
  /** Without it, no source is read. */
  readonly sampled?: QueryInput;
  readonly sinkTypes?: FieldTypes | undefined;
  readonly edit?: EditFacts | undefined;
}

/** `spec`, whose streams are planned, with its queries. @throws GRAPH_UNSUPPORTED, OPERATOR_START_FAILED */
export async function withQueries(
  planned: JobSpec,
  { written, streams, commands }: DescribedJob,
  { clock, stored = [], sampled, sinkTypes, edit }: CompileOptions,
): Promise<JobSpec> {
  const queries: StoredQuery[] = [];
  let spec = planned;
  for (const [i, stream] of streams.entries()) {
    if (stream === null || !hasQuery(stream)) continue;
    // An update describes the job as it was written, without the format of the stored one.
    if (spec.dataFormat === undefined && stored.length === 0)
      throw unsupported(spec, 'SQL needs a newer release; upgrade the client and all nodes first');
    const { name: of, tasks, processes } = written.stages[i];
    const kept = stored.filter((query) => query.of === of);
    const facts = await QueryFacts.of(spec, of, sampled);
    const bindings = Object.fromEntries(kept.map(({ step, binding }) => [step, binding]));
    const digests = Object.fromEntries(kept.map(({ step, digest }) => [step, digest]));
    const wider = sampled && kept.length === 0 ? await readWiderTypes(sampled.fs, sampled.id) : [];
    const compile = (known = facts) => {
      const { sources, data } = known.frame();
      const request = {
        sources,
        stored: bindings,
        digests,
        clocks: stream.clocks,
        fused: stream.fused,
        views: stream.views,
        wider,
        sinks: sinksByOutput(planned, of),
        ...(sinkTypes && { sinkTypes }),
        ...(sampled?.isPreview && { isPreview: true }),
        ...(edit && { edit: { dropped: edit.dropped } }),
      };
      return compileQueries(commands[i], clock, request, data);
    };
    let answer = await compile();
    while (answer.unknown && kept.length === 0 && (await facts.search(answer.unknown)))
      answer = await compile();
    if (answer.unknown && edit && !edit.sources.some(({ file }) => isPipe(file))) {
      const resampled = await QueryFacts.of({ ...spec, sources: edit.sources }, of, edit.input);
      answer = await compile(resampled);
      while (answer.unknown && (await resampled.search(answer.unknown)))
        answer = await compile(resampled);
    }
    if (answer.error !== undefined) {
      // The client then stores more of stdin, and submits the job again.
      const late = answer.unknown && facts.hasPipedJson && { lateField: answer.unknown };
      throw fault('GRAPH_UNSUPPORTED', { name: spec.name, problem: answer.error, ...late });
    }
    facts.nameFiles(answer.namedFiles);
    spec = withResultTypes(facts.spec, answer.resultTypes);
    for (const { upserts: found, viewPaths, ...query } of answer.queries) {
      // It changes the numbers of a topic's records, so a job keeps what it began with.
      const { upserts } = kept.find(({ step }) => step === query.step) ?? { upserts: found };
      const threads = Math.max(tasks, processes);
      const views = viewPaths && stream.views?.filter(({ path }) => viewPaths.includes(path));
      queries.push({ ...query, ...(upserts && { upserts }), ...(views && { views }), of, threads });
    }
  }
  return queries.length === 0 ? spec : { ...spec, queries, sqlVersion: SQL_VERSION };
}

/** What the check of a job's only sink has found, if a query may copy sampled columns into it. */
export function sinkTypesOf(spec: JobSpec): FieldTypes | undefined {
  const sinks = sinkSpecs(spec);
  if (sinks.length !== 1 || spec.queries?.length !== 1) return undefined;
  if (!spec.queries[0].plan?.operators.every(({ state }) => state === 'none')) return undefined;
  if (spec.sources.some(({ file }) => namesTable(file))) return undefined;
  return (sinks[0].connector?.checked as TableFindings | undefined)?.sinkTypes;
}

/** `spec` without what only the checks of its sinks need. */
export function withoutResultShapes(spec: JobSpec): JobSpec {
  const sinks = sinkSpecs(spec).map((sink) => {
    const { resultColumns, resultTypes, isOfNewVersion, resultView, neverNull, ...stored } = sink;
    return stored;
  });
  const queries = spec.queries?.map((query) => {
    if (query.plan === null) return query;
    const { types, neverNull, ...plan } = query.plan;
    const outputs = plan.outputs?.map(({ neverNull, ...output }) => output);
    return { ...query, plan: { ...plan, ...(outputs && { outputs }) } };
  });
  return withSinks({ ...spec, ...(queries && { queries }) }, sinks);
}

/** A Parquet file without rows has nothing else to take its types from. */
function withResultTypes(spec: JobSpec, sourceTypes: FieldTypes | undefined): JobSpec {
  const isQueryAlone =
    isQueryJob(spec) && spec.stages.every(({ part }) => part?.of === spec.stages[0].part?.of);
  if (sourceTypes === undefined || !isQueryAlone) return spec;
  const typed = (sink: SinkSpec): SinkSpec =>
    sink.format === 'parquet' ? { ...sink, sourceTypes } : sink;
  return withSinks(spec, sinkSpecs(spec).map(typed));
}

/**
 * `sink`, which takes the results of a query. If they change, a table or a topic holds the current ones by their key.
 * @throws GRAPH_UNSUPPORTED
 */
export function sinkOfQuery(spec: JobSpec, given: SinkSpec, plan: QueryResults): SinkSpec {
  checkArchivedQuery(given, plan);
  const resultColumns = given.columns.length > 0 ? given.columns : plan.columns;
  const types = plan.types?.map((type, i) => [plan.columns[i], type]);
  const results = {
    resultColumns,
    ...(types && { resultTypes: Object.fromEntries(types) }),
    ...(plan.neverNull && { neverNull: plan.neverNull }),
    ...(spec.replaces && { isOfNewVersion: true }),
    ...(plan.view !== undefined && {
      view: plan.view,
      resultView: viewsOf(spec.queries).find(({ path }) => path === plan.view),
    }),
  };
  const sink = namesTable(given.file) ? { ...given, ...results } : given;
  const takesKey = plan.key !== null && (plan.isKeyOptional !== true || isUpsert(sink));
  const isTopic = sink.connector?.kind === 'kafka' && (takesKey || sink.keyBy.length > 0);
  const hasKey = plan.key !== null || sink.keyBy.length > 0;
  const isByKey = !plan.appendOnly || (plan.isMaintained === true && hasKey);
  const isKept = isUpsert(sink) || (isByKey && (namesTable(sink.file) || isTopic));
  if (!isKept) return sink;
  const unknown = sink.keyBy.find((name) => !plan.columns.includes(String(name)));
  if (unknown !== undefined && unknown !== NO_FIELD) {
    const problem = `the key of ${sink.file} is '${unknown}', but the query has only ${plan.columns.join(', ')}`;
    throw unsuitableSink(spec, sink, problem);
  }
  const isSingle = plan.key?.length === 0 && sink.keyBy.every((name) => name === NO_FIELD);
  const isMaintained = (namesTable(sink.file) || isTopic) && (isByKey || isSingle);
  const kept: SinkSpec = {
    ...sink,
    keep: 'last',
    ofQuery: true,
    ...(isMaintained && { isMaintained }),
  };
  const isBag = plan.isBag && sink.connector?.kind === 'postgres' && sink.again !== 'append';
  if (isBag && sink.keyBy.every((name) => name === NO_FIELD))
    return { ...kept, keyBy: [NO_FIELD], isBag };
  if (sink.keyBy.length > 0) return kept;
  if (plan.key !== null) {
    return { ...kept, keyBy: plan.key.length > 0 ? plan.key : [NO_FIELD] };
  }
  throw unsuitableSink(
    spec,
    sink,
    `${sink.file} needs a key, but no columns of the query identify its rows; select the keys of its tables or the columns of GROUP BY, name unique columns with (key (a, b)) after COPY ... TO or with key= in Python, or write the changes to a file`,
  );
}

/**
 * `sink`, which applies the results of a query after further steps. Those may add the fields of its key.
 * @throws GRAPH_UNSUPPORTED
 */
export function sinkAfterQuery(spec: JobSpec, sink: SinkSpec, plan: QueryResults | null): SinkSpec {
  const isMaintained = namesTable(sink.file) || sink.connector?.kind === 'kafka';
  const kept = { ...sink, ...(isMaintained && { isMaintained }) };
  if (sink.keyBy.length > 0) return kept;
  if (plan?.key) return { ...kept, keyBy: plan.key.length > 0 ? plan.key : [NO_FIELD] };
  const cause = plan
    ? 'no columns of the query identify its rows'
    : "the columns of the query's input are unknown until rows arrive";
  throw unsuitableSink(
    spec,
    sink,
    `${sink.file} needs a key, but ${cause}; name its fields with key=`,
  );
}

/** Only a plan says whether a table or a topic gets rows or upserts, and by which key. @throws GRAPH_UNSUPPORTED */
export function checkSinkWithoutPlan(spec: JobSpec, sink: SinkSpec): void {
  const isByKey = namesTable(sink.file) || sink.connector?.kind === 'kafka';
  if (isUpsert(sink) || !(isByKey || refusesChanges(sink))) return;
  const need = isByKey ? "the key of the query's results" : 'results that never change';
  const option = isQueryJob(spec) ? '--types' : 'types=';
  throw unsuitableSink(
    spec,
    sink,
    `${sink.file} needs ${need}, but the columns of ${isByKey ? 'its' : "the query's"} input are unknown until rows arrive; name the columns that the query reads and declare them with ${option}, or, if a source is empty, start the job once it has rows`,
  );
}

/** The fields of the records that a query writes to `sink`. */
export function fieldsOfQuery(sink: SinkSpec, plan: QueryResults): readonly string[] {
  return plan.appendOnly || isUpsert(sink) ? plan.columns : ['op', 'before', 'after'];
}

function unsuitableSink({ name }: JobSpec, { file }: SinkSpec, problem: string): Error {
  const parameters = { name, problem, sink: file };
  return fault('GRAPH_UNSUPPORTED', parameters);
}
