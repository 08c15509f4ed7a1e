/**
 * Works out what a Python stage may send to its sinks. The Python process gets the answer, a `SinkFeed`
 * for each of its outputs, in its `open` frame.
 *
 * Besides results, an output may send *control lines*: deletions, column types and the boundaries of
 * transactions (`kernels/control-lines.ts`).
 *
 * Each sink has one *writing stage*. That is either the Python stage itself, or a *pass-through stage*
 * without an operator, which is added where an output feeds several sinks or a sink merges several outputs:
 *
 *   Python stage A --+--> pass-through --> sink X
 *                    +--> pass-through --> sink Y
 *   stage B --------------^
 *
 * Stages that are connected in this way must agree on whether they use control lines. If B is not a Python
 * stream, then Y cannot take them, so A cannot send them, and X gets none either.
 */

import { memoized } from '../core/index.ts';
import { jobAdapter, logsOnlyObjects } from '../upgrade/job/data-formats.ts';
import { type FieldRef, NO_FIELD } from './endpoint-specs.ts';
import type { StoredTraits } from './endpoint-traits.ts';
import { isTable, traitsOf } from './endpoint-traits.ts';
import { inputsOf } from './job-graph.ts';
import {
  isUpsert,
  type JobSink,
  logFormat,
  matchesKeysByValue,
  requiredKeyFields,
  sinksOf,
} from './job-sinks.ts';
import type { JobSpec } from './job-spec.ts';

/** A form other than JSON in which results may be logged; see `kernels/encodings.ts`. */
export type ResultEncoding = 'copy' | 'parquet';

const JSON_OR_LIST_OF_JSON = /^(?:list<)?json>?$/;

/** What one output may send, and what its sinks need. */
export interface SinkFeed {
  /** The output may send control lines, and must escape a result that starts like one. */
  readonly controls: boolean;
  /** At least one sink uses the types of the fields. */
  readonly typed: boolean;
  /** Every sink can store an infinite number. */
  readonly infinite?: true;
  /** Every sink stores JSON columns that no step can have changed, so their numbers must keep their digits. */
  readonly copiesJson?: true;
  /** There is a single sink, and it also accepts results in this form. */
  readonly encoding?: ResultEncoding | 'csv';
  /** With an encoding: the columns by which that sink divides the results among folders. */
  readonly partitionBy?: readonly string[];
  /** The kinds of the sinks, such as `kafka` or `file`. */
  readonly connectors: readonly string[];
  /** The traits of those that are plug-ins. */
  readonly traits?: Readonly<Record<string, StoredTraits>>;
  /** The lines cross a pass-through stage, which may cut and interleave them anywhere. */
  readonly forwarded: boolean;
  /** The sinks have no key, so a deletion removes one copy of a whole row. */
  readonly isBag?: true;
  /** In at least one sink, a result replaces the earlier one with its key. */
  readonly upserts?: true;
  /** A result that lacks one of these fields must fail. */
  readonly required?: readonly string[];
  /** A sink stores types, but cannot receive them. So a result must fail if it has one outside of these fields. */
  readonly declaredOnly?: readonly string[];
  /** Another Python file reads the results, and their fractions as floats. A result that this would round must fail. */
  readonly readsFloats?: true;
  /** The fields that identify the record to delete, or the reason why the output cannot delete. */
  readonly key: readonly FieldRef[] | string;
}

/** An output by which results leave a Python file. */
interface Output {
  readonly stage: number;
  readonly name: string;
  /** The sinks that it feeds; null if a stage with an operator reads it. */
  readonly sinks: readonly JobSink[] | null;
  /** The names of the stages that read it. */
  readonly readers: readonly string[];
}

/** An output that another operator reads can send only plain results. */
const FEED_TO_OPERATOR: SinkFeed = {
  controls: false,
  typed: false,
  connectors: [],
  forwarded: true,
  key: 'another stage reads these results, but only a sink can delete; delete in the last stage',
};

/** The feed of each output of `stage`, by the name of the output. */
export function sinkFeeds(spec: JobSpec, stage: number): Record<string, SinkFeed> {
  const feeds = feedsOf(spec).filter(({ output }) => output.stage === stage);
  return Object.fromEntries(feeds.map(({ output, feed }) => [output.name, feed]));
}

/** Each of a hundred tables may ask for the feeds of all. */
const feedsOf = memoized((spec: JobSpec) =>
  outputsOf(spec).map((output) => ({ output, feed: feedOf(spec, output) })),
);

function feedOf(spec: JobSpec, { stage, sinks, readers }: Output): SinkFeed {
  if (sinks === null) {
    const isReadByPython = spec.stages.some(({ name, part }) => part && readers.includes(name));
    return isReadByPython ? { ...FEED_TO_OPERATOR, readsFloats: true } : FEED_TO_OPERATOR;
  }
  const [first] = sinks;
  const controls = takesControlLines(first); // all sinks of an output agree
  const typed = controls && sinks.some(usesTypes);
  const forwarded = first.stage !== stage;
  const typedEncoding = typed && sinks.length === 1 ? resultEncodingOf(first) : undefined;
  const encoding = !(forwarded || controls) && takesRows(first) ? 'csv' : typedEncoding;
  const { partitionBy } = first.sink;
  const infinite = typed && sinks.every(hasColumns);
  const keepsJson = typed && sinks.every(copiesJson);
  const isBag = sinks.every(({ sink }) => sink.isBag);
  const connectors = new Set(sinks.map(({ sink }) => sink.connector?.kind ?? 'file'));
  const plugIns = sinks.flatMap(({ sink: { connector } }) =>
    connector?.traits ? [[connector.kind, connector.traits] as const] : [],
  );
  const required = new Set(
    sinks
      .flatMap(({ sink }) => (sink.ofQuery ? [] : requiredKeyFields(sink)))
      .filter((field) => typeof field === 'string'),
  );
  return {
    controls,
    typed,
    ...(infinite && { infinite }),
    ...(keepsJson && { copiesJson: true }),
    ...(isBag && { isBag }),
    ...(encoding && { encoding }),
    ...(encoding && partitionBy && { partitionBy }),
    connectors: [...connectors],
    ...(plugIns.length > 0 && { traits: Object.fromEntries(plugIns) }),
    ...(sinks.some(({ sink }) => isUpsert(sink)) && { upserts: true }),
    ...(required.size > 0 && { required: [...required] }),
    ...(!controls && jobAdapter(spec).hasControlLines && withoutTypes(sinks)),
    forwarded,
    key: deletionKey(spec, sinks, controls),
  };
}

/**
 * The settings of the sinks that each output of a Python file feeds, for the `compile` frame.
 * @param stageName the name of the file's stage before it was cut into parts
 */
export function sinksByOutput(spec: JobSpec, stageName: string): Record<string, object[]> {
  const outputs = outputsOf(spec).filter(
    ({ stage }) => spec.stages[stage - 1].part?.of === stageName,
  );
  return Object.fromEntries(outputs.map(({ name, sinks }) => [name, sinks?.map(settingsOf) ?? []]));
}

/** The sinks that one output of a Python file feeds; null if a stage with an operator reads it. */
export function sinksOfOutput(
  spec: JobSpec,
  stageName: string,
  output: string,
): readonly JobSink[] | null {
  const found = outputsOf(spec).find(
    ({ stage, name }) => name === output && spec.stages[stage - 1].part?.of === stageName,
  );
  return found?.sinks ?? null;
}

function settingsOf({ sink }: JobSink): object {
  const { file, format, columns, keep, keyBy, ofQuery } = sink;
  const hasRegistry = sink.connector?.options.registry === undefined ? undefined : true;
  const traits = sink.connector?.traits;
  return { path: file, format, columns, keep, keyBy, ofQuery, hasRegistry, traits };
}

/**
 * Whether the writing stage of a sink gets control lines. It does if one of the connected sinks needs
 * them, and only Python outputs feed those sinks.
 */
export function takesControlLines({ spec, stage }: Pick<JobSink, 'spec' | 'stage'>): boolean {
  if (!jobAdapter(spec).hasControlLines) return false;
  const removed = spec.sinks?.find((sink) => sink.stage === spec.stages[stage - 1].name)?.removed;
  if (removed !== undefined) return removed.hasControls;
  const outputs = outputsOf(spec);
  const connectedWriters = new Set([stage]);
  let isNeeded = false;
  // The loop also visits the stages that it adds.
  for (const writer of connectedWriters) {
    const producers = isPassThrough(spec, writer) ? inputsOf(spec.stages, writer) : [writer];
    const feeding = outputs.filter(({ sinks }) => sinks?.some((sink) => sink.stage === writer));
    for (const producer of producers) {
      const sinks = feeding.find((output) => output.stage === producer)?.sinks;
      if (!sinks) return false;
      for (const sink of sinks) connectedWriters.add(sink.stage);
      isNeeded ||= sinks.some((sink) => logFormat(sink) !== 'plain');
    }
  }
  return isNeeded;
}

/** For sinks that get no control lines. */
function withoutTypes(sinks: readonly JobSink[]): Pick<SinkFeed, 'declaredOnly'> {
  const known = sinks
    .filter(hasColumns)
    .map(({ sink }) => Object.keys({ ...sink.sourceTypes, ...sink.types }));
  if (known.length === 0) return {};
  return { declaredOnly: known[0].filter((name) => known.every((names) => names.includes(name))) };
}

/** The form besides JSON that a sink takes. */
export function resultEncodingOf({ sink }: JobSink): ResultEncoding | undefined {
  // An upsert sink replaces single rows, so it cannot keep a row group whole.
  if (sink.format === 'parquet') return isUpsert(sink) ? undefined : 'parquet';
  const keepsColumns = sink.columns.length === 0 && sink.types === undefined;
  const onlyAppends = !isUpsert(sink) && !sink.apply && !sink.isMaintained;
  if (traitsOf(sink).takesRowGroups && keepsColumns && onlyAppends) return 'parquet';
  // Unless it applies changes or is fed by a query, an upsert sink logs keys, which are read from the JSON.
  const needsKeys = isUpsert(sink) && !sink.apply && !sink.ofQuery;
  return traitsOf(sink).takesCopy && keepsColumns && !needsKeys ? 'copy' : undefined;
}

/** Whether a sink takes the rows of a query as CSV (`kernels/logged-rows.ts`). */
function takesRows(output: JobSink): boolean {
  const { format, header, columns, spreadsheet } = output.sink;
  const keepsCells = columns.length === 0 && spreadsheet !== true;
  const logsRecords = format === 'csv' && header !== undefined && logFormat(output) === 'plain';
  return logsRecords && keepsCells && !logsOnlyObjects(output.spec);
}

function hasColumns({ sink }: JobSink): boolean {
  return sink.format === 'parquet' || isTable(sink);
}

function copiesJson(target: JobSink): boolean {
  const { keepsRecords = false, sourceTypes = {} } = target.sink;
  const hasJson = Object.values(sourceTypes).some((type) => JSON_OR_LIST_OF_JSON.test(type));
  return hasColumns(target) && keepsRecords && hasJson;
}

function hasNativeTypes(target: JobSink): boolean {
  const { holds, types } = traitsOf(target.sink);
  const isTypedFunction = holds === 'calls' && target.sink.connector?.options.typed === true;
  return hasColumns(target) || types !== 'none' || isTypedFunction;
}

function usesTypes(target: JobSink): boolean {
  return hasNativeTypes(target) || matchesKeysByValue(target);
}

function isPassThrough(spec: JobSpec, stage: number): boolean {
  return spec.stages[stage - 1].protocol === 'none';
}

/** The outputs of all Python stages of the job, except those that lead to another part of the same file. */
const outputsOf = memoized(findOutputs);

function findOutputs(spec: JobSpec): Output[] {
  const allSinks = sinksOf({ id: '', spec });
  const outputs: Output[] = [];
  for (const [index, { part }] of spec.stages.entries()) {
    const stage = index + 1;
    const ownSinks = allSinks.filter((sink) => sink.stage === stage);
    for (const { kind, name, stages: readers } of part?.outputs ?? []) {
      if (kind !== 'sink') continue;
      const sinks = ownSinks.length > 0 ? ownSinks : sinksWrittenBy(spec, readers, allSinks);
      outputs.push({ stage, name, sinks, readers });
    }
  }
  return outputs;
}

/** The sinks of the stages named `readers`; null unless each is a pass-through stage with a sink. */
function sinksWrittenBy(
  spec: JobSpec,
  readers: readonly string[],
  allSinks: readonly JobSink[],
): JobSink[] | null {
  const sinks = allSinks.filter(
    ({ stage }) => isPassThrough(spec, stage) && readers.includes(spec.stages[stage - 1].name),
  );
  return sinks.length > 0 && sinks.length === readers.length ? sinks : null;
}

/** The key by which an output deletes records, or the error message for a script that tries to. */
function deletionKey(spec: JobSpec, sinks: readonly JobSink[], controls: boolean): SinkFeed['key'] {
  const appending = sinks.find(({ sink }) => !isUpsert(sink));
  if (appending !== undefined) {
    const name = appending.sink.file === '-' ? 'standard output' : appending.sink.file;
    return `${name} only appends; give the sink a key and keep='last', or filter the deletions out`;
  }
  const { obstacle } = jobAdapter(spec);
  if (obstacle !== null) return obstacle;
  if (!controls) {
    return 'the sink also takes the results of a stage that is no Python stream; give the stream a sink of its own';
  }
  const keys = new Set(sinks.map(({ sink }) => JSON.stringify([sink.keyBy, sink.isBag])));
  if (keys.size > 1)
    return 'the sinks of this stage have different keys; give them the same `keyBy`';
  return sinks[0].sink.keyBy.filter((field) => field !== NO_FIELD);
}
