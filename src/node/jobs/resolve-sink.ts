/** Completes the sink of a job whose last stage is a Python stream: its columns and its key. */
import { fault } from '../../core/index.ts';
import { type JobSpec, NO_FIELD, type SinkSpec, suggest } from '../../job/index.ts';
import type { StreamDescription } from '../../operator/index.ts';

/**
 * The sink for the results of a stream, which are lines.
 * @param read the columns of the tables that the job reads, where they are known
 * @throws RESULTS_WITHOUT_COLUMNS, COLUMN_UNKNOWN, COLUMNS_WITHOUT_RECORDS, RESULTS_WITHOUT_KEY
 */
export function sinkOf(
  spec: JobSpec,
  last: Pick<StreamDescription, 'steps' | 'columns'>,
  read: readonly string[] | null,
): SinkSpec {
  const { format } = spec.sink;
  const columns =
    format === 'csv'
      ? columnsOfResults(spec.sink, last, read, spec.stages[spec.stages.length - 1].name)
      : withoutColumns(spec.sink).columns;
  if (format === 'tsv' || (format === 'csv' && columns.length === 0)) {
    throw fault('RESULTS_WITHOUT_COLUMNS', {
      format,
      stage: spec.stages[spec.stages.length - 1].name,
    });
  }
  return { ...spec.sink, columns, keyBy: keyOfResults(spec, last) };
}

/** Those that the sink names, or else what the functions of the last stage give; none when nobody knows them. */
function columnsOfResults(
  sink: SinkSpec,
  { columns }: Pick<StreamDescription, 'columns'>,
  read: readonly string[] | null,
  stage: string,
): readonly string[] {
  const areKnown = columns !== null && (read !== null || !columns.includes(null));
  const known = areKnown ? [...new Set(columns.flatMap((name) => name ?? read ?? []))] : [];
  // a row that is too long has further ones
  const unknown = sink.columns.find((name) => !known.includes(name) && !/^\d+_*$/.test(name));
  if (known.length > 0 && unknown !== undefined) {
    const meant = suggest(unknown, known);
    const guess = meant === null ? '' : `; did you mean '${meant}'?`;
    throw fault('COLUMN_UNKNOWN', { stage, column: unknown, columns: known.join(', '), guess });
  }
  return sink.columns.length > 0 ? sink.columns : known;
}

/** Whether the table of results has all columns of the tables that the job reads. */
export function hasColumnsOfSources(
  { sink, stages }: JobSpec,
  last: Pick<StreamDescription, 'columns'>,
): boolean {
  return sink.format === 'csv' && stages.length === 1 && last.columns?.includes(null) === true;
}

/** @throws COLUMNS_WITHOUT_RECORDS */
export function withoutColumns(sink: SinkSpec): SinkSpec {
  if (sink.columns.length > 0) throw fault('COLUMNS_WITHOUT_RECORDS', {});
  return sink;
}

/**
 * What `keep: last` tells the results of a stream by: those of an aggregate say it themselves.
 */
function keyOfResults(
  { sink, stages }: JobSpec,
  { steps }: Pick<StreamDescription, 'steps'>,
): SinkSpec['keyBy'] {
  if (sink.keep === 'all' || sink.keyBy.length > 0) return sink.keyBy;
  const last = steps.at(-1);
  if (last?.kind !== 'aggregate') {
    throw fault('RESULTS_WITHOUT_KEY', { stage: stages[stages.length - 1].name });
  }
  return last.names.length > 0 ? last.names : [NO_FIELD];
}
