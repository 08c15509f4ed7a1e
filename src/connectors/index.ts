/**
 * connectors: the sources and sinks of jobs, with a folder for each kind of system.
 *
 *   const source = await openSource({ plan, index: 0, from: null, ... });
 *   const step = await source.take(0, 1000);
 *   const sink = await openSink({ plan, attempt, fs });
 *   await sink.append({ seq: sink.held.seq + 1, lines, progress });
 *
 * A task depends only on the interfaces `Source` and `Sink`. `text` is shared by all text sources,
 * wherever their bytes are stored; `results` writes to sinks and handles their existing content.
 */

export type { Recognition } from './capabilities/identity.ts';
export type { RowChunk } from './capabilities/rows.ts';
export type { MirrorFacts } from './capabilities/tables.ts';
export {
  type BatchLimits,
  DEFAULT_BATCH,
  type DeliveryBatch,
  type Destination,
  type DestinationOptions,
  type GroupDestination,
  type Rejection,
} from './destination.ts';
export {
  addressOf,
  atAddressOf,
  type EndpointRole,
  hasMovableEndpoints,
  loginOf,
  splitOptions,
  subjectOf,
  subjectOfUrl,
  textWithoutAccess,
  withAccessOf,
  withoutAccess,
  withUnaddressedVariables,
} from './endpoints/access.ts';
export {
  acknowledge,
  acknowledgingSources,
  continuedSource,
  hasOnlyAcknowledged,
  startsAtAcknowledged,
} from './endpoints/acknowledgements.ts';
export {
  checkConnectors,
  checkSink,
  checkSource,
  checkUseOfSources,
  compareSink,
  countRows,
  findViews,
  fingerprintSink,
  guaranteesOf,
  handoverProblem,
  lostRecords,
  ownPartIn,
  partitionFoldersOf,
  peekAt,
  recognizeEndpoint,
  registeredFields,
  release,
  retainedBy,
  sampleOf,
  savepointTerms,
  sinkLogin,
  sizeOfExternal,
} from './endpoints/check-connectors.ts';
export {
  describePlugins,
  type PluginDescriptions,
  withPlugins,
} from './endpoints/describe-plugins.ts';
export {
  type BoundSink,
  boundReader,
  boundSink,
  boundSource,
  type ConnectorHost,
  canCatchUp,
  canRebuildFrom,
  canReread,
  columnsProblem,
  connectorOf,
  isDivisible,
  isExternal,
  knowsLosses,
  needOfHistory,
  preloadConnectors,
  secretFiles,
  secretVariables,
  startsWithSnapshot,
  usualSecretVariables,
  withEnvelope,
} from './endpoints/endpoints.ts';
export { connectorPosition } from './endpoints/external-source.ts';
export { notesOnSeparateCommits, withSharedCommits } from './endpoints/group-sinks.ts';
export { exactPattern, matchTables } from './endpoints/match-tables.ts';
export { sharedTargets } from './endpoints/shared-targets.ts';
export { remediesForSinkOptions, tagConnectors, tagged } from './endpoints/tag-connectors.ts';
export { asRetryable, failed } from './external/errors.ts';
export { type Connection, connect, Outage } from './external/outage.ts';
export { REASON_CHARS_MAX, RejectedRecords } from './external/rejected-records.ts';
export { inRound } from './external/round.ts';
export { type Runs, SqliteError, type SqliteRow, SqliteThread } from './external/sqlite-thread.ts';
export { headOf } from './files/file-head.ts';
export { afterTime, logFileAt } from './files/log-folder.ts';
export { withoutCompressionSuffix } from './files/rotated-names.ts';
export { HydfsSink } from './hydfs/hydfs-sink.ts';
export { openLocalInput } from './local-input.ts';
export {
  creationOf,
  destinationFileName,
  fileLocation,
  isFollowedLog,
  locate,
  locateSink,
  sourceLocation,
} from './locations.ts';
export { filesOfTable } from './lookup/file-signature.ts';
export { readTable } from './lookup/read-table.ts';
export { causeOf, type TablePosition, UNREAD_TABLE } from './lookup/reloaded-table.ts';
export { openInput } from './open-input.ts';
export { openSink, type SinkOptions } from './open-sink.ts';
export { openRangeReader, openSource, reopenSource } from './open-source.ts';
export { decodedBlock } from './parquet/decoded-block.ts';
export { unitsDiffer } from './parquet/folder-types.ts';
export { jsonRuns } from './parquet/logged-results.ts';
export { isParquetInput } from './parquet/parquet-text.ts';
export { ParquetRows, parquetFile } from './parquet/read-parquet.ts';
export { fixedFolder, isPattern, matcherOf } from './paths/file-pattern.ts';
export { partitionValues } from './paths/partitions.ts';
export type { CountedRow, PinnedCommit, PinnedTable, PinnedView } from './pinned-rows.ts';
export { forgetPiped, makePipedFiles, PipedInput } from './pipes/piped-input.ts';
export { surveyViews } from './postgres/refresh/survey-views.ts';
export type { SurveyedView, ViewSurvey } from './postgres/refresh/view-survey.ts';
export {
  type FetchedRange,
  type LostRecords,
  RANGE_RECORDS_MAX,
  type RangeReader,
  type RangeRecords,
} from './ranges.ts';
export { changedFile, type RelocateOptions, relocateLogs, restoredPosition } from './relocate.ts';
export { ConsumedLogs, consumedBytes } from './reread-logs.ts';
export { isCatchingUp } from './reread-source.ts';
export { ResultBlock } from './result-block.ts';
export { type LogPosition, ResultReader, resultBlocks } from './result-reader.ts';
export { currentEarlier, readCsvHeader, widenRows } from './results/earlier-csv.ts';
export {
  claimDestination,
  decideEarlier,
  type EarlierResults,
  type FoundFile,
  keptLength,
  leftBy,
  readEarlier,
  storeEarlier,
} from './results/earlier-results.ts';
export {
  encodeResults,
  loggedResults,
  outputLog,
  type Results,
  resultsOf,
  tableResults,
} from './results/job-output.ts';
export type { LogBatch } from './results/log-batch.ts';
export {
  type LogDestination,
  type LogFiles,
  OutputDriver,
  type Spooling,
  TRANSACTION_BYTES_MAX,
} from './results/output-driver.ts';
export {
  encodeRows,
  type OutputWarning,
  type ResultEncoder,
  resultEncoder,
} from './results/result-encoder.ts';
export { earlierTable, tableOf } from './results/result-table.ts';
export { type Chunks, wholeLines } from './results/whole-lines.ts';
export type { Selection as S3Selection } from './s3/find-objects.ts';
export {
  type EarlierInput,
  filesRead,
  firstLocation,
  type ListedFile,
  lookAt,
  placeInList,
  readInputList,
  replaceInputList,
  resolveInputLists,
} from './sets/input-list.ts';
export { InputNames } from './sets/input-names.ts';
export { inheritKnownKeys, knownKeys } from './sets/known-keys.ts';
export { findFiles, isEmptyLocalSet, listFiles, tableFiles } from './sets/list-files.ts';
export { storedLogs, storeLogs } from './sets/log-list.ts';
export { allLogsOf } from './sets/log-names.ts';
export { readSeen, type SeenFile, SeenFiles, storeSeen } from './sets/seen-files.ts';
export { type SkippedFolders, skipFolders, skippableFolders } from './sets/skipped-partitions.ts';
export { tableColumns, withPartitionColumns } from './sets/table-columns.ts';
export type { HeldProgress, Sink, SinkAppend } from './sink.ts';
export { type ContentsFound, type SinkFingerprint, sinkFingerprint } from './sink-contents.ts';
export type {
  OfferedRange,
  RangeReaders,
  Source,
  SourceEnd,
  SourceOptions,
  SourcePosition,
  SourceRecords,
  SourceStep,
  TableRecords,
} from './source.ts';
export { findEnd } from './source-end.ts';
export { HYDFS_INODE, type SourceIdentity, type SourceInput } from './source-input.ts';
export { type Piece, Splits } from './splits.ts';
export { warningsOfCascades } from './sql/foreign-key-order.ts';
export type { TableFindings } from './sql/table-findings.ts';
export {
  checkDeclaredNumbers,
  numbersOf,
} from './sql/unknown-numbers.ts';
export { decompressedText } from './text/decompressed-text.ts';
export { type FileHeader, headerOf, missingColumn } from './text/file-columns.ts';
export {
  asParquet,
  checkText,
  isCompressed,
  specOfFurtherFile,
  withDecompression,
} from './text/file-spec.ts';
export { firstLines } from './text/first-lines.ts';
export { blankLocalRange, readLocalRange } from './text/local-ranges.ts';
export { recordRuns } from './text/record-runs.ts';
export { RenamedKeys } from './text/renamed-keys.ts';
export { SourceText, type TextExtent } from './text/source-text.ts';
export { extentOf } from './text/text-extent.ts';
export { hasCrc, type TextPosition } from './text/text-identity.ts';
export { TotalsCheck } from './text/totals-check.ts';
export { hasUnclosedArray } from './text/unclosed-array.ts';
export { comparable, isNested } from './types/comparable.ts';
export { mapLeaves, unambiguous } from './types/forms.ts';
export { type Field, membersOf, type Row, RowReader, RowRejected } from './types/row.ts';
export type { ViewMethods } from './view-methods.ts';
