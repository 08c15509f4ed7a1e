/** Completes the sink of a job whose last stage is a Python stream: its header and its key. */
import { fault } from '../../core/index.ts';
import {
  isPipe,
  type JobSpec,
  NO_FIELD,
  type SinkHeader,
  type SinkSpec,
  suggest,
} from '../../job/index.ts';
import type { StreamDescription } from '../../operator/index.ts';

/** Column names of input files that the stored job may hold; they only order the output columns. */
const INPUT_NAMES_MAX = 1000;

type Headers = readonly (readonly string[])[];
type Stream = Pick<StreamDescription, 'steps'>;

/**
 * The sink for the results of a stream.
 * @param read the distinct headers of the CSV files that the stream reads, if they are known
 * @throws RESULTS_WITHOUT_COLUMNS, COLUMN_UNKNOWN, COLUMNS_WITHOUT_RECORDS, RESULTS_WITHOUT_KEY
 */
export function sinkOf(spec: JobSpec, last: Stream, read: Headers | null): SinkSpec {
  const { sink } = spec;
  if (sink.format !== 'csv') withoutColumns(sink);
  if (sink.format === 'tsv') throw fault('RESULTS_WITHOUT_COLUMNS', { stage: lastStage(spec) });
  const header = sink.format === 'csv' ? { header: headerOf(spec, last, read) } : {};
  return { ...sink, ...header, keyBy: keyOfResults(spec, last) };
}

/** Only aggregates and rows that pass through filters have columns before the first result. */
function headerOf(spec: JobSpec, { steps }: Stream, read: Headers | null): SinkHeader {
  const { sink } = spec;
  const maker = steps.findLast(({ kind }) => kind !== 'filter');
  const ofAggregate = maker?.kind === 'aggregate' ? [...maker.names, maker.name] : null;
  const known = [...new Set(maker === undefined ? read?.flat() : ofAggregate)];
  const endsWithAggregate = steps.at(-1)?.kind === 'aggregate';
  if (sink.columns.length > 0) {
    // A filter after an aggregate may add fields to its results; rows are immutable.
    if (maker === undefined || endsWithAggregate) checkSelection(spec, known);
    return { columns: sink.columns, newFields: 'ignore' };
  }
  if (endsWithAggregate && isPipe(sink.file)) return { columns: known, newFields: 'fail' };
  const filesDiffer = read !== null && read.length > 1 && read.flat().length <= INPUT_NAMES_MAX;
  const inputs = filesDiffer && known.length === 0 ? { inputHeaders: read } : {};
  return { columns: known, newFields: 'add', ...inputs };
}

/** @throws COLUMN_UNKNOWN */
function checkSelection(spec: JobSpec, known: readonly string[]): void {
  const isPath = (name: string): boolean => known.some((field) => name.startsWith(`${field}.`));
  // The extra cells of a row that is too long are named by their position.
  const isExtra = (name: string): boolean => /^\d+_*$/.test(name);
  const column = spec.sink.columns.find(
    (name) => !known.includes(name) && !isPath(name) && !isExtra(name),
  );
  if (known.length === 0 || column === undefined) return;
  const meant = suggest(column, known);
  const guess = meant === null ? '' : `; did you mean '${meant}'?`;
  throw fault('COLUMN_UNKNOWN', {
    stage: lastStage(spec),
    column,
    columns: known.join(', '),
    guess,
  });
}

/** Whether the columns of the input files may be columns of the CSV output. */
export function hasColumnsOfSources({ sink, stages }: JobSpec, { steps }: Stream): boolean {
  const hasAggregate = steps.some(({ kind }) => kind === 'aggregate');
  return sink.format === 'csv' && stages.length === 1 && !hasAggregate;
}

/** @throws COLUMNS_WITHOUT_RECORDS */
export function withoutColumns(sink: SinkSpec): SinkSpec {
  if (sink.columns.length > 0) throw fault('COLUMNS_WITHOUT_RECORDS', {});
  return sink;
}

/** The fields by which `keep: last` identifies a result; an aggregate declares them. */
function keyOfResults(spec: JobSpec, { steps }: Stream): SinkSpec['keyBy'] {
  const { sink } = spec;
  if (sink.keep === 'all' || sink.keyBy.length > 0) return sink.keyBy;
  const last = steps.at(-1);
  if (last?.kind !== 'aggregate') throw fault('RESULTS_WITHOUT_KEY', { stage: lastStage(spec) });
  return last.names.length > 0 ? last.names : [NO_FIELD];
}

function lastStage({ stages }: JobSpec): string {
  return stages[stages.length - 1].name;
}
