/**
 * Completes the sinks of a new job with what its Python streams and queries imply: the columns of a CSV or
 * Parquet file, and the key by which `keep: last` replaces results.
 *
 * Each stage that feeds a sink is a *producer*. The sink is resolved for each producer alone, and the
 * results are merged. Several producers reach a sink through a pass-through stage, whose protocol is
 * `none`.
 */
import { about, type Fault, fault } from '../../core/index.ts';
import {
  canonicalJson,
  expectedColumns,
  firstOfFaults,
  inputsOf,
  isElastic,
  isOfEndpoint,
  isPipe,
  isTable,
  isUpsert,
  type JobSink,
  type JobSpec,
  NO_FIELD,
  planJob,
  queriesOf,
  type SinkHeader,
  type SinkSpec,
  SOURCE_STAGE,
  sinksOf,
  withSinks,
  writtenStage,
} from '../../job/index.ts';
import type { StreamDescription } from '../../operator/index.ts';
import { type Streams, unsupported } from '../streams/connect-streams.ts';
import { checkPartitions } from './check-archive.ts';
import {
  checkSinkWithoutPlan,
  fieldsOfQuery,
  sinkAfterQuery,
  sinkOfQuery,
  withQueryTypes,
} from './query-sinks.ts';
import { resolveMirror } from './resolve-mirror.ts';
import { checkSelection } from './selected-columns.ts';

/** The most column names of input files that are stored with a job. They only order the output columns. */
const INPUT_NAMES_MAX = 1000;

type Headers = readonly (readonly string[])[];
type Stream = Pick<StreamDescription, 'steps'>;

/** Steps whose results are the records that they were given. */
const PASSES_RECORDS: ReadonlySet<string> = new Set(['filter', 'timed', 'unique']);

/** A stage whose results go to a sink, directly or through its pass-through stage. */
interface Producer {
  readonly stage: number;
  readonly name: string;
  /** The linear run of steps that ends in the sink. */
  readonly stream: Stream | null;
  /** The numbers of the sources at which that run starts; none if it starts elsewhere. */
  readonly sources: readonly number[];
  /** If a query with several outputs feeds the sink, the number of that output. */
  readonly output?: number | undefined;
}

/** The distinct headers of the CSV sources with these numbers, if they are known. */
export type HeadersOf = (sources: readonly number[]) => Promise<Headers | null>;

/**
 * `spec`, whose streams are planned, with complete sinks.
 * @throws RESULTS_WITHOUT_COLUMNS, COLUMN_UNKNOWN, COLUMNS_WITHOUT_RECORDS, RESULTS_WITHOUT_KEY, GRAPH_UNSUPPORTED
 */
export async function resolveSinks(
  spec: JobSpec,
  streams: Streams,
  headersOf: HeadersOf = async () => null,
): Promise<JobSpec> {
  const sinks: SinkSpec[] = [];
  const faults: Fault[] = [];
  for (const output of sinksOf({ id: '', spec })) {
    try {
      sinks.push(await resolveSink(output, streams, headersOf));
    } catch (error) {
      if (spec.mirror === undefined || !isOfEndpoint(error)) throw error;
      faults.push(error);
    }
  }
  if (faults.length > 0) throw firstOfFaults(faults);
  for (const sink of sinks) checkPartitions(sink);
  return withSinks(spec, sinks);
}

async function resolveSink(
  output: JobSink,
  streams: Streams,
  headersOf: HeadersOf,
): Promise<SinkSpec> {
  const producers = producersOf(output, streams);
  checkOrder(output, producers);
  const candidates: SinkSpec[] = [];
  for (const producer of producers) {
    const inputHeaders = hasColumnsOfSources(output.sink, producer)
      ? await headersOf(producer.sources)
      : null;
    const fromQuery = resolveForQuery(output, producer);
    const sink = fromQuery?.sink ?? resolveForChanges(output, producer);
    const stream = fromQuery?.stream ?? producer.stream;
    const last = stream?.steps.at(-1);
    if (isTable(sink) && producers.length === 1 && last?.kind === 'aggregate') {
      const columns = expectedColumns(output);
      checkSelection({ ...sink, columns }, producer.name, last.fields ?? []);
    }
    candidates.push(
      withHeaderAndKey(sink, { ...producer, stream }, inputHeaders, producers.length > 1),
    );
  }
  return candidates.length === 1 ? candidates[0] : merged(output, producers, candidates);
}

/** The stages that feed a sink, each with the Python steps and the sources that lead there. */
function producersOf({ spec, stage: writer }: JobSink, streams: Streams): Producer[] {
  const { stages } = spec;
  const producers = stages[writer - 1].protocol === 'none' ? inputsOf(stages, writer) : [writer];
  return producers.map((stage): Producer => {
    if (stage === 0) return { stage, name: SOURCE_STAGE, stream: null, sources: [] };
    const { name, part } = stages[stage - 1];
    const stream = streams[writtenStage(stages, stage) - 1];
    const output = part?.outputs.find(
      (candidate) => stage === writer || candidate.stages.includes(stages[writer - 1].name),
    );
    const sink = stream?.sinks.find((candidate) => candidate.name === output?.name);
    if (!stream || !sink) return { stage, name, stream: null, sources: [] };
    const inputs = stages.flatMap((other) =>
      other.part?.of === part?.of ? (other.part?.inputs ?? []) : [],
    );
    const input = inputs.find(({ source }) => source === sink.source);
    const sources = input?.stages.length === 0 ? input.numbers : [];
    const steps = sink.steps.map((i) => stream.steps[i]);
    return { stage, name, stream: { steps }, sources, output: sink.output };
  });
}

/**
 * If the results come straight from a compiled query, returns the sink with their key. The returned stream
 * presents the query as an aggregate, since that is the kind of step whose fields are known in advance.
 */
function resolveForQuery(
  { spec, sink }: JobSink,
  { stage, stream, output }: Producer,
): { sink: SinkSpec; stream: Stream } | null {
  const last = stream?.steps.at(-1);
  if (last?.kind !== 'sql') return null;
  const query = queriesOf(spec, spec.stages[stage - 1]).find(({ step }) => step === last.name);
  if (query?.mayChange === true) checkSinkWithoutPlan(spec, sink);
  if (!query?.plan) return null;
  const outputPlan = output === undefined ? undefined : query.plan.outputs?.[output];
  const plan = outputPlan ?? query.plan;
  let typed = sink;
  if (outputPlan?.appendOnly) {
    const types = outputPlan.columns.map((name, i) => [name, outputPlan.types[i]] as const);
    typed = withQueryTypes(sink, types);
  }
  const keyed = sinkOfQuery(spec, typed, plan);
  const fields = [...fieldsOfQuery(keyed, plan)];
  return { sink: keyed, stream: { steps: [{ ...last, kind: 'aggregate', fields }] } };
}

/**
 * Completes a sink that applies changes, from an earlier query or from a mirrored table. Others stay as
 * they are.
 */
function resolveForChanges(
  { spec, sink }: JobSink,
  { stage, stream, sources, output }: Producer,
): SinkSpec {
  const step = stream?.steps.findLast(({ kind }) => kind === 'sql');
  if (sink.ofQuery === true && step !== undefined) {
    const query = queriesOf(spec, spec.stages[stage - 1]).find(
      (stored) => stored.step === step.name,
    );
    const plan = output === undefined ? query?.plan : query?.plan?.outputs?.[output];
    return sinkAfterQuery(spec, sink, plan ?? null);
  }
  if (sink.apply !== true) return sink;
  const keepsRows = stream?.steps.every(({ kind }) => kind === 'filter') === true;
  const isOfTable = stream?.steps.at(-1)?.overTable === true;
  return resolveMirror(spec, sink, { sources, keepsRows, isOfTable });
}

/**
 * Refuses a keyed sink behind a pass-through stage if a producer can be rescaled. When a key moves to
 * another task, its new results could overtake the old ones that still wait for that stage.
 */
function checkOrder({ spec, sink, stage: writer }: JobSink, producers: readonly Producer[]): void {
  if (!isUpsert(sink) || spec.stages[writer - 1].protocol !== 'none') return;
  const plan = planJob('unsubmitted', spec);
  const elastic = producers.find(({ stage }) => isElastic(plan, stage));
  if (elastic === undefined) return;
  throw unsupported(
    spec,
    `${sink.file} has \`keep: last\` and needs the results of ${elastic.name} in order, which rescaling keeps only if that stage is the sink's only input and has no other reader; remove \`tasksMax\` and \`autoscale\`, or give the sink a stage of its own`,
  );
}

/** @param isShared other stages add their results, which may have other fields */
function withHeaderAndKey(
  sink: SinkSpec,
  { name, stream }: Producer,
  inputHeaders: Headers | null,
  isShared: boolean,
): SinkSpec {
  const hasColumns = sink.format === 'parquet' || (stream !== null && sink.format === 'csv');
  if (sink.columns.length > 0 && !hasColumns && !isTable(sink)) {
    throw about(sink.file, fault('COLUMNS_WITHOUT_RECORDS', {}));
  }
  if (stream === null) return sink;
  if (sink.format === 'tsv')
    throw about(sink.file, fault('RESULTS_WITHOUT_COLUMNS', { stage: name }));
  const header = hasColumns ? { header: headerOf(sink, name, stream, inputHeaders, isShared) } : {};
  return { ...sink, ...header, keyBy: keyOfResults(sink, name, stream) };
}

/** Merges the `candidates` of several producers into one sink. They must agree on the key. */
function merged(
  { spec, sink }: JobSink,
  producers: readonly Producer[],
  candidates: readonly SinkSpec[],
): SinkSpec {
  const stream = producers.find((producer) => producer.stream !== null);
  const other = producers.find((producer) => producer.stream === null);
  if (stream !== undefined && other !== undefined && !['value', 'parquet'].includes(sink.format)) {
    throw unsupported(
      spec,
      `${sink.file} merges the records of the Python stream ${stream.name} with the keys and values of ${other.name}; set \`format: value\`, or give each its own sink`,
    );
  }
  const [{ keyBy, header }] = candidates;
  if (candidates.some((candidate) => canonicalJson(candidate.keyBy) !== canonicalJson(keyBy))) {
    const names = producers.map(({ name }) => name).join(' and ');
    throw unsupported(
      spec,
      `${sink.file} has \`keep: last\`, but ${names} have different keys; set \`keyBy\` in the sink`,
    );
  }
  if (header === undefined || header.newFields === 'ignore') return candidates[0];
  const columns = [...new Set(candidates.flatMap((candidate) => candidate.header?.columns ?? []))];
  return { ...candidates[0], header: { columns, newFields: 'add' } };
}

/**
 * The columns with which a file starts, and what happens to fields that appear later. Columns are known in
 * advance only for an aggregate, or for CSV rows that no step changes.
 */
function headerOf(
  sink: SinkSpec,
  stage: string,
  { steps }: Stream,
  inputHeaders: Headers | null,
  isShared: boolean,
): SinkHeader {
  const lastChange = steps.findLast(({ kind }) => !PASSES_RECORDS.has(kind));
  const aggregateFields = lastChange?.kind === 'aggregate' ? lastChange.fields : null;
  const known = [...new Set(lastChange === undefined ? inputHeaders?.flat() : aggregateFields)];
  const endsWithAggregate = steps.at(-1)?.kind === 'aggregate';
  if (sink.columns.length > 0) {
    // A filter after an aggregate may add fields to its results; rows are immutable.
    if (!isShared && (lastChange === undefined || endsWithAggregate))
      checkSelection(sink, stage, known);
    return { columns: sink.columns, newFields: 'ignore' };
  }
  if (endsWithAggregate && isPipe(sink.file)) return { columns: known, newFields: 'fail' };
  const filesDiffer =
    inputHeaders !== null &&
    inputHeaders.length > 1 &&
    inputHeaders.flat().length <= INPUT_NAMES_MAX;
  const inputs = filesDiffer && known.length === 0 ? { inputHeaders } : {};
  return { columns: known, newFields: 'add', ...inputs };
}

function hasColumnsOfSources({ format }: SinkSpec, { stream, sources }: Producer): boolean {
  if (stream === null || stream.steps.some(({ kind }) => ['aggregate', 'sql'].includes(kind)))
    return false;
  return format === 'csv' && sources.length > 0;
}

/** The fields by which `keep: last` identifies a result; an aggregate declares them. */
function keyOfResults(sink: SinkSpec, stage: string, { steps }: Stream): SinkSpec['keyBy'] {
  if (!isUpsert(sink) || sink.keyBy.length > 0 || sink.apply) return sink.keyBy;
  const last = steps.at(-1);
  if (last?.kind !== 'aggregate') throw about(sink.file, fault('RESULTS_WITHOUT_KEY', { stage }));
  // The end of a running session moves with each record; it is the last of the names.
  const names =
    last.session === true && last.running === true ? last.names.slice(0, -1) : last.names;
  return names.length > 0 ? names : [NO_FIELD];
}
