/**
 * kernels: the batch work of a task (deduplication, partitioning, WAL batching) as pure functions from bytes to
 * bytes, which run in a thread pool or inline.
 *
 *   const pool = new KernelPool({ threads: 2, log });
 *   const { text, count } = await pool.run('dedup', { blocks, form: 'pairs' });
 *   // ... the operator answers; an AnswerScanner of `plan` cuts out the answers of `count` inputs
 *   const done = await pool.run('commit', { answers, count, block, skip: 0, consumers, slots });
 *   if (done.kind === 'mismatch') throw ...;
 *   for (const { consumer, count, bytes } of done.blocks) send(consumer, count, bytes);
 *   await pool.close();
 *
 * 1. Kernels keep only scratch memory between calls; each result has its own buffer.
 * 2. Nothing is allocated per record: kernels use offsets into typed arrays, not objects or
 *    strings.
 * 3. A kernel returns the same bytes inline and in the pool.
 */

export { avroDecimal } from './avro-decimal.ts';
export { type AvroShape, avroRow, avroRows } from './avro-rows.ts';
export type { RoutedBlock } from './block-writer.ts';
export { bytesOfText, textOfBytes, wellFormedJson } from './byte-text.ts';
export type { KernelArgs, KernelName, KernelResult } from './calls.ts';
export type { AnswerFault, CommitArgs, Committed } from './commit.ts';
export { commit } from './commit.ts';
export {
  CONTROL,
  controlAt,
  countBoundaries,
  countResults,
  isResult,
  MARK,
  markOf,
  PUT,
  putLine,
  SHOWN_TRUNCATION,
  shownDeletion,
  shownResults,
} from './control-lines.ts';
export { CELL, type CellRule, type CopyRowsArgs, copyRows } from './copy-rows.ts';
export { isFormula, TextCells } from './csv-cell.ts';
export { csvCells } from './csv-field.ts';
export { CsvRows } from './csv-rows.ts';
export { type CheckedLayout, checkedLayout } from './decimal-misfit.ts';
export { type Deduplicated, dedup, type SequencedBlock } from './dedup.ts';
export {
  countExtraGroupRows,
  type EncodedAppend,
  encodedAppends,
  encodingIn,
  LoggedFile,
  parquetPutAt,
} from './encodings.ts';
export { FieldCursor, FieldPath } from './fields.ts';
export { type FormatSinkArgs, formatSink, type SinkLines, verbatimAppends } from './format-sink.ts';
export { ByteSink, type Bytes, bytesOf, copyBytes } from './growable.ts';
export { type IngestArgs, type IngestResult, ingest } from './ingest.ts';
export { findMember, member, skipSpace, skipString, skipValue } from './json-member.ts';
export { type JsonColumn, jsonRows } from './json-rows.ts';
export { appendJsonString } from './json-string.ts';
export { jsonItems, jsonValues, valuesOf } from './json-values.ts';
export {
  KernelPool,
  type KernelPoolOptions,
  type KernelPoolStats,
  type KernelUsage,
  OFFLOAD_BYTES,
} from './kernel-pool.ts';
export { KeyFields } from './key-fields.ts';
export { atOffset, offsetOf, UTC_OFFSET } from './key-values.ts';
export { LatestLines } from './latest-lines.ts';
export { rowAppends } from './logged-rows.ts';
export { type MergeArgs, type MergePart, mergeBlocks } from './merge-blocks.ts';
export { encodeRowGroup, type LeafChunk, type RowGroup } from './parquet/row-group.ts';
export type { ColumnShape } from './parquet/shredder.ts';
export type { StageRoutes, TupleRoutes } from './partitioner.ts';
export { plainLines } from './plain-lines.ts';
export {
  arrayJson,
  asBoolean,
  asJson,
  asNumber,
  asString,
  asTimestamp,
  type Decimals,
  declaredColumns,
  encoderOf,
  escapedBy,
  JSON_NUMBER,
  rowDecoder,
  type ValueEncoder,
} from './postgres-json.ts';
export {
  type DeadLetter,
  decodeRecord,
  encodeRecord,
  frameRecord,
  type WalKeep,
  type WalOutput,
  type WalRecord,
  type WalRecordKind,
} from './record.ts';
export { type FramedRecord, recordBytes, sealedCrc } from './seal-records.ts';
export { fixedCsvLayout, isCutByStage, sourceFormat, takesColumns } from './source-format.ts';
export { splitJson } from './split-json.ts';
export {
  type RecordFormat,
  recordFormatOf,
  soleConsumer,
  splitRecords,
  withLayout,
} from './split-records.ts';
export { type SplitSourceArgs, type SplitSourceResult, splitSource } from './split-source.ts';
export { rowAsJson, type SplitTableArgs, splitTable } from './split-table.ts';
export { textRun } from './split-text.ts';
export type { TupleSelection } from './tuple-selection.ts';
