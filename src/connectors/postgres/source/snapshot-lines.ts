/**
 * The records of a snapshot. It stays in the text of COPY if a query or a mirror in PostgreSQL is its only reader, and
 * otherwise becomes JSON Lines. So do the rows that need the marks or notes of `json-encoder.ts`.
 */
import { ENCODINGS_API, type JobSpec, sinkFeeds, sourceReaders } from '../../../job/index.ts';
import { copiedValues, isCutByStage } from '../../../kernels/index.ts';
import { type CopyColumns, LINE_BYTES_MAX } from '../../../tuples/index.ts';
import type { JoinedLines } from '../../external/route-lines.ts';
import { LOADED_ROWS_MIN } from '../../sql/batch-writer.ts';
import type { Downstream } from './downstream.ts';
import {
  changeJson,
  columnsByType,
  type EncodedColumn,
  lostInJson,
  rowJson,
} from './json-encoder.ts';
import type { CheckedSource } from './source-options.ts';

type Reading = Pick<CheckedSource, 'options' | 'isMirrored' | 'queriedColumns' | 'takesCopy'>;

const NESTED = /^(?:json|list)/;
/** A cell that may be JSON's null, or an array with bounds. */
const NEEDS_NOTE = /(?:^|[\t\n])(?:(?: |\\[tnr])*null|\[-?\d+:)/;

/** Whether the reader of a source gains from the text of COPY. Any Python process could convert it, but slowly. */
export function takesCopy(spec: JobSpec, source: number, downstream: Downstream): boolean {
  const { typed, splits, reload } = spec.sources[source];
  if ((spec.pythonApi ?? 0) < ENCODINGS_API || !isCutByStage(spec, source)) return false;
  if (typed || splits !== undefined || reload !== undefined) return false;
  const [stage] = sourceReaders(spec.stages, source);
  const { inputs = [], details = [], outputs = [] } = spec.stages[stage - 1].part ?? {};
  const name = inputs.find(({ numbers }) => numbers.includes(source))?.source ?? '';
  const steps = details.filter((step) => step.inputs.includes(name));
  const sinks = outputs.filter(({ after }) => after === name);
  if (steps.length + sinks.length !== 1) return false;
  if (sinks.length === 1)
    return downstream.needsSqlTypes && sinkFeeds(spec, stage)[sinks[0].name]?.encoding === 'copy';
  const { queriedColumns, needsCommits, hasInsertReader } = downstream;
  const needsMarks = Object.values(queriedColumns ?? {}).some((type) => NESTED.test(type));
  return steps[0].kind === 'sql' && !(needsMarks || needsCommits || hasInsertReader);
}

/** @param text whole rows */
export function snapshotLines(
  { options, isMirrored }: Reading,
  columns: readonly EncodedColumn[],
  text: Buffer,
): Buffer {
  let lines = '';
  for (const copied of text.toString().split('\n').slice(0, -1)) {
    const values = copiedValues(copied);
    const row = rowJson(columns, values);
    const lost = isMirrored ? lostInJson(columns, values) : {};
    lines += `${options.envelope ? changeJson('snapshot', 'null', row, lost) : row}\n`;
  }
  return Buffer.from(lines);
}

/** What the source sends for rows that it has stored as COPY wrote them. */
export function copiedRecords(
  source: Reading,
  columns: CopyColumns,
  text: Buffer,
  lines: number,
): JoinedLines {
  const mayNeedNotes = source.isMirrored && columns.some(([, type]) => NESTED.test(type));
  const needsNotes = mayNeedNotes && NEEDS_NOTE.test(text.toString('latin1'));
  if (source.takesCopy && lines >= LOADED_ROWS_MIN && text.length <= LINE_BYTES_MAX && !needsNotes)
    return { text, lines, copy: { columns, envelope: source.options.envelope === true } };
  const encoded = columnsByType(columns, source.queriedColumns ?? {});
  return { text: snapshotLines(source, encoded, text), lines };
}
