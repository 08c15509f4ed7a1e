/**
 * tuples: how records are encoded, numbered and partitioned. Pure: bytes and values only.
 *
 *   const slots = evenSlots(3, 1);
 *   const block = decodeBlock(bytes);
 *   const task = slots.tasks[slotOf(block.keys, 0, block.keyEnds[0])];
 *   const id = formatTupleId(['signs.csv'], block, 0);          // 'signs.csv:0'
 *
 *   const scanner = new AnswerScanner();
 *   scanner.push(chunk);
 *   const { answers } = scanner.takeUpTo(scanner.answered);
 */
export {
  ANSWER_LINE_BYTES_MAX,
  copyLine,
  EMIT_BYTES,
  FILTER_BYTES,
  newlineFrom,
} from './answer-grammar.ts';
export { type AnswerMismatch, AnswerScanner, type ScannedAnswers } from './answer-scanner.ts';
export { decodeBinaryBlock, encodeBinaryBlock, isBinaryBlock } from './binary-block.ts';
export {
  BLOCK_BYTES,
  BLOCK_TUPLES,
  BLOCK_TUPLES_MAX,
  decodeBlock,
  encodeBlock,
  LINE_BYTES_MAX,
} from './block.ts';
export type { Block, Fan } from './block-columns.ts';
export {
  COLUMN_WIDTHS,
  type Column,
  type ColumnKind,
  encodeColumns,
  formatFloat,
  sliceColumns,
} from './columns.ts';
export { withDoubledRows } from './escaped-rows.ts';
export { lastBlock, positionBlock } from './last-block.ts';
export { isRowGroupRange, type LocalRange, localRangeOf } from './local-range.ts';
export { encodeMessage, Message, MessageKind, Messages } from './messages.ts';
export {
  type Bundle,
  type BundleShare,
  type ClockNotice,
  hasNotice,
  isMarker,
  markerBlock,
  noticeOf,
  type SplitNotice,
  type TableVersion,
  withNotice,
  withoutNotice,
} from './notice.ts';
export { addOffset, offsetOf, runAt, runsOfBlock, sortedRuns } from './offsets.ts';
export {
  blockWeight,
  decodeIds,
  decodeRangeBlock,
  encodeRangeBlock,
  isRangeBlock,
} from './range-block.ts';
export type { CopyColumns, CsvLayout, OffsetRun, RecordLayout } from './record-layout.ts';
export { encodeRowBlock, isRowBlock, RowBlock } from './row-block.ts';
export { skipLines } from './skip-lines.ts';
export {
  decodeSlots,
  encodeSlots,
  evenSlots,
  hashBytes,
  movedSlots,
  numbersOfTasks,
  SLOTS,
  type SlotTable,
  slotOf,
  slotOfHash,
} from './slots.ts';
export {
  cutRows,
  decodeStoredRows,
  encodeStoredFile,
  encodeStoredRows,
  FIRST_CHUNK_AT,
  isStoredRows,
  rowsAsJson,
  type StoredRowsHeader,
} from './stored-rows.ts';
export {
  BEFORE_QUOTES,
  endOfRow,
  isRunaway,
  OPEN_QUOTE,
  RUNAWAY_QUOTE,
  withDoubledQuotes,
} from './table-row.ts';
export {
  decodeTextBlock,
  encodeTextBlock,
  type RecordRun,
  TEXT_BLOCK_HEAD,
  TEXT_TUPLES,
  TextBlock,
  type TextBlockArgs,
} from './text-block.ts';
export type { LineOrigins, TextForm } from './text-form.ts';
export {
  FAN_STEP_BYTES_MAX,
  FILE_LINES_MAX,
  FILES_MAX,
  fanPath,
  fileOf,
  formatTupleId,
  idHiOf,
  idHiOfFile,
  LINES_MAX,
  lineOf,
  parsePartId,
  SOURCES_MAX,
  sourceOf,
  writeFanStep,
} from './tuple-id.ts';
