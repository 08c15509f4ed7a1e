/** Completes each sink that gets the results of Python streams: its header and its key. */
import { fault } from '../../core/index.ts';
import {
  canonicalJson,
  inputsOf,
  isElastic,
  isPipe,
  isUpsert,
  type JobSink,
  type JobSpec,
  NO_FIELD,
  namesTable,
  planJob,
  queriesOf,
  type SinkHeader,
  type SinkSpec,
  SOURCE_STAGE,
  sinksOf,
  suggest,
  withSinks,
  writtenStage,
} from '../../job/index.ts';
import type { StreamDescription } from '../../operator/index.ts';
import { type Streams, unsupported } from '../streams/connect-streams.ts';
import { checkPartitions } from './check-archive.ts';
import { resolveMirror } from './resolve-mirror.ts';
import {
  checkSinkWithoutPlan,
  fieldsOfQuery,
  sinkAfterQuery,
  sinkOfQuery,
} from './resolve-queries.ts';

/** Column names of input files that the stored job may hold; they only order the output columns. */
const INPUT_NAMES_MAX = 1000;

type Headers = readonly (readonly string[])[];
type Stream = Pick<StreamDescription, 'steps'>;

/** Steps whose results are the records that they were given. */
const PASSES_RECORDS: ReadonlySet<string> = new Set(['filter', 'timed', 'unique']);

/** A stage whose results go to a sink, directly or through its pass-through stage. */
interface Maker {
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
  for (const output of sinksOf({ id: '', spec })) {
    const makers = makersOf(output, streams);
    checkOrder(output, makers);
    const each: SinkSpec[] = [];
    for (const maker of makers) {
      const read = hasColumnsOfSources(output.sink, maker) ? await headersOf(maker.sources) : null;
      const [sink, stream] = withQuery(output, maker) ?? [withMirror(output, maker), maker.stream];
      each.push(sinkFor(sink, { ...maker, stream }, read, makers.length > 1));
    }
    sinks.push(each.length === 1 ? each[0] : merged(output, makers, each));
  }
  for (const sink of sinks) checkPartitions(sink);
  return withSinks(spec, sinks);
}

function makersOf({ spec, stage: writer }: JobSink, streams: Streams): Maker[] {
  const { stages } = spec;
  const makers = stages[writer - 1].protocol === 'none' ? inputsOf(stages, writer) : [writer];
  return makers.map((stage): Maker => {
    if (stage === 0) return { stage, name: SOURCE_STAGE, stream: null, sources: [] };
    const { name, part } = stages[stage - 1];
    const stream = streams[writtenStage(stages, stage) - 1];
    const output = part?.outputs.find(
      (each) => stage === writer || each.stages.includes(stages[writer - 1].name),
    );
    const sink = stream?.sinks.find((each) => each.name === output?.name);
    if (!stream || !sink) return { stage, name, stream: null, sources: [] };
    const inputs = stages.flatMap((each) =>
      each.part?.of === part?.of ? (each.part?.inputs ?? []) : [],
    );
    const input = inputs.find(({ source }) => source === sink.source);
    const sources = input?.stages.length === 0 ? input.numbers : [];
    const steps = sink.steps.map((i) => stream.steps[i]);
    return { stage, name, stream: { steps }, sources, output: sink.output };
  });
}

/** If the results come straight from a compiled query: the sink with their key, and a step with their fields. */
function withQuery(
  { spec, sink }: JobSink,
  { stage, stream, output }: Maker,
): [SinkSpec, Stream] | null {
  const last = stream?.steps.at(-1);
  if (last?.kind !== 'sql') return null;
  const query = queriesOf(spec, spec.stages[stage - 1]).find(({ step }) => step === last.name);
  if (query?.mayChange === true) checkSinkWithoutPlan(spec, sink);
  if (!query?.plan) return null;
  const own = output === undefined ? undefined : query.plan.outputs?.[output];
  const plan = own ?? query.plan;
  // A Parquet file without rows has nothing else to take its types from.
  const types =
    own?.appendOnly &&
    sink.format === 'parquet' &&
    own.columns.map((name, i) => [name, own.types[i]]);
  const typed = types ? { ...sink, sourceTypes: Object.fromEntries(types) } : sink;
  const keyed = sinkOfQuery(spec, typed, plan);
  return [
    keyed,
    { steps: [{ ...last, kind: 'aggregate', fields: [...fieldsOfQuery(keyed, plan)] }] },
  ];
}

function withMirror({ spec, sink }: JobSink, { stage, stream, sources, output }: Maker): SinkSpec {
  const step = stream?.steps.findLast(({ kind }) => kind === 'sql');
  if (sink.ofQuery === true && step !== undefined) {
    const query = queriesOf(spec, spec.stages[stage - 1]).find((one) => one.step === step.name);
    const plan = output === undefined ? query?.plan : query?.plan?.outputs?.[output];
    return sinkAfterQuery(spec, sink, plan ?? null);
  }
  if (sink.apply !== true) return sink;
  const keepsRows = stream?.steps.every(({ kind }) => kind === 'filter') === true;
  return resolveMirror(spec, sink, { sources, keepsRows });
}

/** When a key moves to another task, its new results could overtake those that still wait for a pass-through stage. */
function checkOrder({ spec, sink, stage: writer }: JobSink, makers: readonly Maker[]): void {
  if (!isUpsert(sink) || spec.stages[writer - 1].protocol !== 'none') return;
  const plan = planJob('unsubmitted', spec);
  const elastic = makers.find(({ stage }) => isElastic(plan, stage));
  if (elastic === undefined) return;
  throw unsupported(
    spec,
    `${sink.file} has \`keep: last\` and needs the results of ${elastic.name} in order, which rescaling keeps only if that stage is the sink's only input and has no other reader; remove \`tasksMax\` and \`autoscale\`, or give the sink a stage of its own`,
  );
}

/** @param isShared other stages add their results, which may have other fields */
function sinkFor(
  sink: SinkSpec,
  { name, stream }: Maker,
  read: Headers | null,
  isShared: boolean,
): SinkSpec {
  const hasColumns = sink.format === 'parquet' || (stream !== null && sink.format === 'csv');
  if (sink.columns.length > 0 && !hasColumns && !namesTable(sink.file)) {
    throw fault('COLUMNS_WITHOUT_RECORDS', {});
  }
  if (stream === null) return sink;
  if (sink.format === 'tsv') throw fault('RESULTS_WITHOUT_COLUMNS', { stage: name });
  const header = hasColumns ? { header: headerOf(sink, name, stream, read, isShared) } : {};
  return { ...sink, ...header, keyBy: keyOfResults(sink, name, stream) };
}

/** One sink for several stages, from the sink that `each` of them would have by itself. */
function merged(
  { spec, sink }: JobSink,
  makers: readonly Maker[],
  each: readonly SinkSpec[],
): SinkSpec {
  const stream = makers.find((maker) => maker.stream !== null);
  const other = makers.find((maker) => maker.stream === null);
  if (stream !== undefined && other !== undefined && !['value', 'parquet'].includes(sink.format)) {
    throw unsupported(
      spec,
      `${sink.file} merges the records of the Python stream ${stream.name} with the keys and values of ${other.name}; set \`format: value\`, or give each its own sink`,
    );
  }
  const [{ keyBy, header }] = each;
  if (each.some((one) => canonicalJson(one.keyBy) !== canonicalJson(keyBy))) {
    const names = makers.map(({ name }) => name).join(' and ');
    throw unsupported(
      spec,
      `${sink.file} has \`keep: last\`, but ${names} have different keys; set \`keyBy\` in the sink`,
    );
  }
  if (header === undefined || header.newFields === 'ignore') return each[0];
  const columns = [...new Set(each.flatMap((one) => one.header?.columns ?? []))];
  return { ...each[0], header: { columns, newFields: 'add' } };
}

/** Only aggregates and rows that pass through filters have columns before the first result. */
function headerOf(
  sink: SinkSpec,
  stage: string,
  { steps }: Stream,
  read: Headers | null,
  isShared: boolean,
): SinkHeader {
  const maker = steps.findLast(({ kind }) => !PASSES_RECORDS.has(kind));
  const ofAggregate = maker?.kind === 'aggregate' ? maker.fields : null;
  const known = [...new Set(maker === undefined ? read?.flat() : ofAggregate)];
  const endsWithAggregate = steps.at(-1)?.kind === 'aggregate';
  if (sink.columns.length > 0) {
    // A filter after an aggregate may add fields to its results; rows are immutable.
    if (!isShared && (maker === undefined || endsWithAggregate)) checkSelection(sink, stage, known);
    return { columns: sink.columns, newFields: 'ignore' };
  }
  if (endsWithAggregate && isPipe(sink.file)) return { columns: known, newFields: 'fail' };
  const filesDiffer = read !== null && read.length > 1 && read.flat().length <= INPUT_NAMES_MAX;
  const inputs = filesDiffer && known.length === 0 ? { inputHeaders: read } : {};
  return { columns: known, newFields: 'add', ...inputs };
}

/** @throws COLUMN_UNKNOWN */
function checkSelection(sink: SinkSpec, stage: string, known: readonly string[]): void {
  const isPath = (name: string): boolean => known.some((field) => name.startsWith(`${field}.`));
  // The extra cells of a row that is too long are named by their position.
  const isExtra = (name: string): boolean => /^\d+_*$/.test(name);
  const column = sink.columns.find(
    (name) => !known.includes(name) && !isPath(name) && !isExtra(name),
  );
  if (known.length === 0 || column === undefined) return;
  const meant = suggest(column, known);
  const guess = meant === null ? '' : `; did you mean '${meant}'?`;
  throw fault('COLUMN_UNKNOWN', {
    stage,
    column,
    columns: known.join(', '),
    guess,
  });
}

function hasColumnsOfSources({ format }: SinkSpec, { stream, sources }: Maker): boolean {
  if (stream === null || stream.steps.some(({ kind }) => ['aggregate', 'sql'].includes(kind)))
    return false;
  return format === 'csv' && sources.length > 0;
}

/** The fields by which `keep: last` identifies a result; an aggregate declares them. */
function keyOfResults(sink: SinkSpec, stage: string, { steps }: Stream): SinkSpec['keyBy'] {
  if (!isUpsert(sink) || sink.keyBy.length > 0 || sink.apply) return sink.keyBy;
  const last = steps.at(-1);
  if (last?.kind !== 'aggregate') throw fault('RESULTS_WITHOUT_KEY', { stage });
  // The end of a running session moves with each record; it is the last of the names.
  const names =
    last.session === true && last.running === true ? last.names.slice(0, -1) : last.names;
  return names.length > 0 ? names : [NO_FIELD];
}
