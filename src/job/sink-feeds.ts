/**
 * What the sink output of a Python part may send besides records: the control lines of `kernels/control-lines.ts`.
 *
 * Outputs and the writing stages that they feed form groups, because an output can feed several pass-through stages,
 * and one of those can merge several outputs. A group uses control lines only if all of its members understand them.
 */

import { type FieldRef, NO_FIELD } from './endpoint-specs.ts';
import { inputsOf } from './job-graph.ts';
import { isUpsert, type JobSink, logFormat, matchesKeysByValue, sinksOf } from './job-sinks.ts';
import type { JobSpec } from './job-spec.ts';
import { namesTable } from './output-name.ts';

/** A form other than JSON in which results may be logged; see `kernels/encodings.ts`. */
export type ResultEncoding = 'copy' | 'parquet';

/** The first `pythonApi` whose nodes can read encoded results. */
export const ENCODINGS_API = 6;

/** As the `open` frame has it. */
export interface SinkFeed {
  /** It may send control lines, and must escape a result that starts with their mark. */
  readonly controls: boolean;
  /** A sink has a use for the types of its fields. */
  readonly typed: boolean;
  /** Every sink can store an infinite number. */
  readonly infinite?: true;
  /** Every sink stores JSON columns that no step can have changed, so their numbers must keep their digits. */
  readonly copiesJson?: true;
  /** Its only sink also takes results in this form. */
  readonly encoding?: ResultEncoding;
  /** With an encoding: the columns by which that sink divides the results among folders. */
  readonly partitionBy?: readonly string[];
  /** The kinds of its sinks, such as `kafka` or `file`. */
  readonly connectors: readonly string[];
  /** Its lines cross a pass-through stage, which may cut and interleave them anywhere. */
  readonly forwarded: boolean;
  /** Its sink has no key, and deletes one copy of a whole row. */
  readonly isBag?: true;
  /** The fields that identify the record to delete, or the reason why it cannot delete. */
  readonly key: readonly FieldRef[] | string;
}

/** The `open` frame's `sinks` for the part that `stage` runs, by the name of the output. */
export function sinkFeeds(spec: JobSpec, stage: number): Record<string, SinkFeed> {
  const feeds = outputsOf(spec)
    .filter((output) => output.stage === stage)
    .map(({ name, sinks }): [string, SinkFeed] => {
      const controls = sinks !== null && takesControlLines(sinks[0]);
      const forwarded = sinks?.[0].stage !== stage;
      const typed = controls && (sinks?.some(usesTypes) ?? false);
      const infinite = typed && sinks?.every(hasColumns) ? { infinite: true as const } : {};
      const copies = typed && sinks?.every(copiesJson) ? { copiesJson: true as const } : {};
      const key = keyOf(spec, sinks, controls);
      const connectors = [...new Set(sinks?.map(({ sink }) => sink.connector?.kind ?? 'file'))];
      const bag = sinks?.every(({ sink }) => sink.isBag) ? { isBag: true as const } : {};
      const mayEncode = typed && (spec.pythonApi ?? 0) >= ENCODINGS_API && sinks?.length === 1;
      const encoding = mayEncode ? encodingOf(sinks[0]) : undefined;
      const partitionBy = sinks?.[0].sink.partitionBy;
      const encoded = encoding && { encoding, ...(partitionBy && { partitionBy }) };
      return [
        name,
        { controls, typed, ...infinite, ...copies, ...bag, ...encoded, connectors, forwarded, key },
      ];
    });
  return Object.fromEntries(feeds);
}

/** The `compile` frame's `sinks` for the written stage `of`: by the name of an output, the sinks that it feeds. */
export function sinksByOutput(spec: JobSpec, of: string): Record<string, object[]> {
  const own = outputsOf(spec).filter(({ stage }) => spec.stages[stage - 1].part?.of === of);
  const described = own.map(({ name, sinks }) => [
    name,
    (sinks ?? []).map(({ sink: { file, format, columns, keep, keyBy, ofQuery } }) => {
      return { path: file, format, columns, keep, keyBy, ofQuery };
    }),
  ]);
  return Object.fromEntries(described);
}

/** Whether the answers that the writing stage of a sink formats may have control lines. */
export function takesControlLines({ spec, stage }: Pick<JobSink, 'spec' | 'stage'>): boolean {
  if (spec.dataFormat === undefined) return false;
  const outputs = outputsOf(spec);
  const group = new Set([stage]);
  let isNeeded = false;
  for (const writer of group) {
    const isPassThrough = spec.stages[writer - 1].protocol === 'none';
    for (const maker of isPassThrough ? inputsOf(spec.stages, writer) : [writer]) {
      const output = outputs.find(
        (each) => each.stage === maker && each.sinks?.some((sink) => sink.stage === writer),
      );
      if (!output?.sinks) return false;
      for (const sink of output.sinks) group.add(sink.stage);
      isNeeded ||= output.sinks.some((sink) => logFormat(sink) !== 'plain');
    }
  }
  return isNeeded;
}

/** A warning for each sink that would store the types of a Python stream, but cannot receive them. */
export function notesOnLostTypes(spec: JobSpec): string[] {
  if (spec.dataFormat === undefined) return [];
  const fed = new Set(outputsOf(spec).flatMap(({ sinks }) => sinks ?? []));
  return [...fed]
    .filter((output) => hasColumns(output) && !takesControlLines(output))
    .map(
      ({ sink }) =>
        `warning: ${sink.file} gets dates, decimals and bytes from Python as plain JSON, because a stage that is no Python stream shares its results; give the stream a sink of its own`,
    );
}

function encodingOf({ sink }: JobSink): ResultEncoding | undefined {
  // An upsert sink replaces single rows, so it cannot keep a row group whole.
  if (sink.format === 'parquet') return isUpsert(sink) ? undefined : 'parquet';
  const keepsColumns = sink.columns.length === 0 && sink.types === undefined;
  // The log of any other upsert sink has keys, which are taken from the JSON.
  const needsKeys = isUpsert(sink) && !sink.apply && !sink.ofQuery;
  return sink.connector?.kind === 'postgres' && keepsColumns && !needsKeys ? 'copy' : undefined;
}

function hasColumns({ sink }: JobSink): boolean {
  return sink.format === 'parquet' || namesTable(sink.file);
}

function copiesJson(output: JobSink): boolean {
  const { keepsRecords = false, sourceTypes = {} } = output.sink;
  const hasJson = Object.values(sourceTypes).some((type) => /^(?:list<)?json>?$/.test(type));
  return hasColumns(output) && keepsRecords && hasJson;
}

function hasNativeTypes(output: JobSink): boolean {
  const { connector } = output.sink;
  const isTypedFunction = connector?.kind === 'python' && connector.options.typed === true;
  return hasColumns(output) || connector?.kind === 'kafka' || isTypedFunction;
}

function usesTypes(output: JobSink): boolean {
  return hasNativeTypes(output) || matchesKeysByValue(output);
}

interface Output {
  readonly stage: number;
  readonly name: string;
  /** Null if a stage with an operator reads it. */
  readonly sinks: readonly JobSink[] | null;
}

function outputsOf(spec: JobSpec): Output[] {
  const all = sinksOf({ id: '', spec });
  const passedOn = all.filter(({ stage }) => spec.stages[stage - 1].protocol === 'none');
  return spec.stages.flatMap(({ part }, index) =>
    (part?.outputs ?? []).flatMap(({ kind, name, stages: readers }) => {
      if (kind !== 'sink') return [];
      const stage = index + 1;
      const own = all.filter((sink) => sink.stage === stage);
      const fed = passedOn.filter((sink) => readers.includes(spec.stages[sink.stage - 1].name));
      const isComplete = fed.length > 0 && fed.length === readers.length;
      return [{ stage, name, sinks: own.length > 0 ? own : isComplete ? fed : null }];
    }),
  );
}

function keyOf(spec: JobSpec, sinks: Output['sinks'], controls: boolean): SinkFeed['key'] {
  if (sinks === null) {
    return 'another stage reads these results, but only a sink can delete; delete in the last stage';
  }
  const appending = sinks.find(({ sink }) => !isUpsert(sink));
  if (appending !== undefined) {
    const name = appending.sink.file === '-' ? 'standard output' : appending.sink.file;
    return `${name} only appends; give the sink a key and keep='last', or filter the deletions out`;
  }
  if (spec.dataFormat === undefined) {
    return 'the job has the data format of an earlier release, which has no deletions; restore a savepoint of it as a new job, or use --restart';
  }
  if (!controls) {
    return 'the sink also takes the results of a stage that is no Python stream; give the stream a sink of its own';
  }
  const keys = new Set(sinks.map(({ sink }) => JSON.stringify([sink.keyBy, sink.isBag])));
  if (keys.size > 1)
    return 'the sinks of this stage have different keys; give them the same `keyBy`';
  return sinks[0].sink.keyBy.filter((field) => field !== NO_FIELD);
}
