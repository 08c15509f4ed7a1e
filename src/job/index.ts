/**
 * job: parses and validates job files and command-line options, and plans the job. Pure.
 *
 *   const spec = parseJobFile(text, 'job.yaml');                // throws one message per error
 *   const plan = planJob(id, spec);
 *   for (const stage of topologicalOrder(plan)) start(tasksOf(plan, stage));   // sources first
 */

export {
  CURRENT_STAMP,
  jobAdapter,
  type Stamp,
  sourceAdapter,
  stampOf,
} from '../upgrade/job/data-formats.ts';
export { formerTextOfBytes } from '../upgrade/job/dead-letters.ts';
export { isSameJob } from '../upgrade/job/positionals.ts';
export {
  bundledStageOf,
  isBundled,
  isScanned,
  relaysSlots,
  sourcesSharingReaders,
} from './bundled-stages.ts';
export { canonicalJson } from './canonical-json.ts';
export { clusterName, clusterSpec } from './cluster-spec.ts';
export {
  commitGroupOf,
  sinkId,
  sinkNumber,
  whyCommittedApart,
  withCommitGroups,
} from './commit-groups.ts';
export {
  COLUMN_TYPES_RULE,
  type DataType,
  DECIMAL_DIGITS_MAX,
  type FieldTypes,
  formatType,
  isColumnType,
  parseType,
  type ScalarKind,
} from './data-types.ts';
export {
  causeLines,
  causeOf,
  type DeadLetterLine,
  declaredLayout,
  hasGoneOn,
  hasLines,
  hasReachedState,
  inputOf,
  isOfEnd,
  isRejected,
  isRejectedWriter,
  jsonLines,
  letterOrigin,
  madeBeside,
  madeOfSeveral,
  type Resend,
  readableTrace,
  readDeadLetters,
  rejectedWriterName,
  resultNameOf,
  taskLetterId,
  traceLines,
  withReachedState,
} from './dead-letter.ts';
export * from './decimal-columns.ts';
export { FRESHNESS_MS_MAX, formatDuration, formatFreshness, parseDuration } from './duration.ts';
export {
  earlierWriters,
  type FormerWriter,
  formerWriter,
  graphRevision,
  isRemovedStage,
  partStages,
  predecessorOf,
  writesRemovedSink,
} from './edited-graph.ts';
export { encodingNamed } from './encoding-labels.ts';
export {
  JOB_SOURCES_MAX,
  SINK_AGAIN,
  SINK_FORMATS,
  SINK_KEEP,
  SOURCE_FORMATS,
} from './endpoint-schemas.ts';
export type { ConnectorSpec, FileHead } from './endpoint-specs.ts';
export {
  type CsvOptions,
  type FieldRef,
  type FoundSetting,
  hasHadUrl,
  type MirroredColumns,
  type NamedSink,
  NO_FIELD,
  type PartitionColumn,
  type PartitionField,
  type SinkAgain,
  type SinkFormat,
  type SinkHeader,
  type SinkSpec,
  type SourceSpec,
} from './endpoint-specs.ts';
export {
  BUILT_IN,
  DEFAULT_TRAITS,
  forgetsRecords,
  isTable,
  LOOSE_TABLE_FORMAT,
  storedTraits,
  type Traits,
  traitsOf,
  urlScheme,
} from './endpoint-traits.ts';
export { headlineOf } from './exception-line.ts';
export type { Guarantees } from './explain-plan.ts';
export {
  type ExplainedPlan,
  type ExplainedQuery,
  type ExplainedSink,
  type ExplainedStage,
  explainPlan,
} from './explain-plan.ts';
export {
  type ExplainedView,
  explainEngineView,
  explainServerView,
  explainViews,
  methodText,
  notesOnServerViews,
  type PlannedRefresh,
} from './explain-views.ts';
export {
  type ClusterFeature,
  LOAD_FEATURE,
  missingFeatures,
  supportedFeatures,
  usedFeatures,
  withPythonApi,
} from './features.ts';
export {
  isReadInTwoWays,
  REFRESH_MODES,
  type RefreshMode,
  type StoredView,
  toleranceOf,
  viewsOf,
  viewsOver,
} from './followed-views.ts';
export {
  checkedFreshness,
  defaultFreshness,
  dependsOnArrivalOrder,
  freshnessFileName,
  namedFreshness,
  queryStagesOf,
  readFreshness,
  warningsOfFreshness,
} from './freshness.ts';
export { type GapChoice, gapChoiceFileName, gapNote, readGapChoice } from './gaps.ts';
export { isHeldBehindStage } from './held-queries.ts';
export { nextCode } from './job-code.ts';
export {
  checkJob,
  JOB_FILE_BYTES_MAX,
  nameFrom,
  parseJobFile,
  undeclaredFormats,
  withName,
} from './job-file.ts';
export {
  acknowledgementFileName,
  bundleCountFileName,
  cleanedFileName,
  deadLettersFileName,
  deliveryFileName,
  drainedFileName,
  drainedShareFileName,
  earlierFileName,
  earlierInputFileName,
  earlierLettersFileName,
  earlierRowsFileName,
  earlierStateFileName,
  earlierTableFileName,
  exportedFileName,
  inputLogFileName,
  inputsFileName,
  jobOfFile,
  KEPT_UNTIL_FILE,
  knownKeysFileName,
  leaseFileName,
  leftFileName,
  movedStatesFileName,
  outputFileName,
  outputWarningsFileName,
  passedFileName,
  pipedEndFileName,
  pipedInputFileName,
  printedFileName,
  readerClaimFileName,
  replacedFileName,
  replayFileName,
  requestKeysFileName,
  retriesFileName,
  savepointFileName,
  scriptsFileName,
  seenFileName,
  skippedFoldersFileName,
  statesFileName,
  taskWriterName,
  walFileName,
  writerEndFileName,
  writtenFileName,
  writtenOutputFileName,
} from './job-file-names.ts';
export {
  inputsOf,
  isReadAlone,
  SOURCE_STAGE,
  sourceReaders,
  sourcesOfStage,
  sourcesReaching,
  upstreamOf,
} from './job-graph.ts';
export {
  type Attempt,
  attemptName,
  canMoveState,
  consumersOf,
  consumerTasks,
  isElastic,
  isLastStage,
  isStateful,
  type JobPlan,
  type PlannedStage,
  planJob,
  producersOf,
  senderTasks,
  stageOf,
  stageSpecOf,
  type TaskRef,
  taskName,
  tasksOf,
  topologicalOrder,
} from './job-plan.ts';
export { describe, formatKeyPath, valueAt } from './job-problems.ts';
export {
  ARG_LENGTH_MAX,
  jobSpecJsonSchema,
  PROCESSES_MAX,
  STAGE_TYPES,
  sinkSettings,
  sourceSettings,
  TASKS_MAX,
} from './job-schema.ts';
export {
  draftsSchema,
  type JobSettings,
  jobSettingsSchema,
  NO_ARGUMENTS_VARIABLE,
  withSchema,
  withSettings,
} from './job-settings.ts';
export {
  ALL_ROWS,
  allSinksOf,
  continuesRows,
  FOLDER_CONNECTOR,
  isFolderSink,
  isUpsert,
  type JobSink,
  type LogFormat,
  logFormat,
  matchesKeysByValue,
  ownsRows,
  readsNewFiles,
  requiredKeyFields,
  type SinkRef,
  sinkAt,
  sinkSpecs,
  sinksOf,
  withSinks,
  writesParts,
} from './job-sinks.ts';
export {
  type AutoscaleSpec,
  type JobSpec,
  type OutputLogging,
  operatorCandidates,
  type StageProtocol,
  type StageSpec,
  type StageTimes,
  type StageType,
} from './job-spec.ts';
export { type LateCount, lateCounts, sumOfLate } from './late-counts.ts';
export { inSourceOrder, mergeByRank } from './letter-order.ts';
export {
  type FileLocation,
  formatLocation,
  hidePasswords,
  isPipe,
  LOCAL_PATH_BYTES_MAX,
  type Location,
  locationKey,
  parseLocation,
  refusePassword,
  storedName,
  validateFileName,
  withoutPassword,
} from './location.ts';
export * from './mirror-exports.ts';
export {
  type NodeVersion,
  notesOnOldNodes,
  shortfallOf,
  supportsAll,
  type VersionedNode,
} from './node-version.ts';
export {
  countLetters,
  letterFileNames,
  openLetterFilter,
  readDismissed,
  readLetterLimit,
  storeDismissed,
  storeLetterLimit,
} from './open-letters.ts';
export {
  foundOutliersFileName,
  type InheritedOutliers,
  inheritedOutliersFileName,
  type OutlierRun,
  outliersToInherit,
  readInheritedOutliers,
} from './outlier-runs.ts';
export {
  foreignFormat,
  impliedByExtensions,
  impliedByName,
  isParquetName,
  misplacedOptions,
  namesFiles,
  namesLocalFolder,
  OUTPUT_NAMES,
  promisesOtherFormat,
  refuseDatabaseName,
  refuseForeignName,
  STDOUT_PATHS,
} from './output-name.ts';
export {
  namesPlugin,
  PLUGIN_CONNECTOR,
  type PluginOption,
  type PluginSpec,
  pluginSpec,
} from './plugin-spec.ts';
export {
  looksPositional,
  parsePositional,
} from './positional.ts';
export {
  type CompiledQuery,
  compiledQuery,
  isMainPart,
  isScanningPart,
  type QueryResults,
  queriesOf,
  type SourceTable,
  type StoredQuery,
} from './queries.ts';
export { queryBefore, stepsBefore } from './query-before.ts';
export { type EditChange, type EditObstacle, type QueryEdit, queryEdit } from './query-edits.ts';
export {
  isAwaitedTable,
  lookedUpFields,
  lookedUpSources,
  obstacleInLookups,
  separatedLookups,
  withLaterVersions,
} from './query-lookups.ts';
export {
  fileColumnsOf,
  projectionOf,
  sourceTableOf,
} from './query-projection.ts';
export { INLINE_QUERY, isQuery, isQueryJob } from './query-stage.ts';
export {
  isReadAsUpserts,
  lastRecordWins,
  needsKeyOrder,
  replacesRowsByKey,
} from './query-upserts.ts';
export { type ConsumedLog, type RebuiltJob, readRebuilt, rebuiltFileName } from './rebuilt-job.ts';
export { recordsFiltered, recordsIn, recordsOut, surplusInputs } from './record-counts.ts';
export { recordTypes } from './record-types.ts';
export { type RefusedViews, refusedViewsOf, refusingViews } from './refused-views.ts';
export { resolveDelivery } from './resolve-delivery.ts';
export { resolveKeys, type StageGroups, stageGroups } from './resolve-keys.ts';
export {
  addToRanges,
  isRetried,
  type LetterRanges,
  makeRetry,
  type NumberedLetter,
  type RetryEntry,
  type RetryPlace,
  readRetries,
  rejectingSink,
  stageNamed,
  TaskRetries,
} from './retries.ts';
export { isEndless, keepsState } from './scheduled-runs.ts';
export { COLUMNS_MAX, NAME_FORM, NAME_MAX } from './schema-fields.ts';
export {
  type DraftEntry,
  type SchemaDraft,
  type SchemaEntry,
  type StageSchema,
  schemaOption,
  type TableDraft,
} from './schema-file.ts';
export { formatSchemaFile, parseSchemaFile } from './schema-text.ts';
export { isSecretName } from './secret-variables.ts';
export { obstacleToTasks, type SerialWork, serialWork } from './serial-work.ts';
export { readerOfSource, sendingSources, sourcesReadBy, withGroups } from './shared-sources.ts';
export { joinShellWords, splitShellWords } from './shell-words.ts';
export { absentCount, expectedColumns, foundColumns, undecidedColumns } from './sink-columns.ts';
export {
  type ResultEncoding,
  resultEncodingOf,
  type SinkFeed,
  sinkFeeds,
  sinksByOutput,
  sinksOfOutput,
  takesControlLines,
} from './sink-feeds.ts';
export {
  hasOwnLogs,
  hasSeveralWriters,
  type ResultKeys,
  sinkWriters,
  whyKeysMayMeet,
  whyOneWriter,
  writersOf,
  writingTasks,
  writtenBy,
} from './sink-writers.ts';
export type { SlotOwner, SourceName } from './slot-owner.ts';
export { sendsLocalRanges, sendsRanges } from './source-ranges.ts';
export { specFingerprint, storedSpec, WRITTEN, withoutCommandSettings } from './spec-defaults.ts';
export {
  hasTableSteps,
  PART_MODES,
  type PartInput,
  type PartMode,
  type PartOutput,
  type PartStep,
  type PlanRequest,
  type QueryPart,
  type ScannedTable,
  type StagePart,
  stepsOfFile,
} from './stage-part.ts';
export { checkStorable } from './storable-spec.ts';
export { decodeJobSpec } from './stored-schema.ts';
export { suggest } from './suggest.ts';
export {
  describeFormat,
  isExtensible,
  isWrittenWhole,
  type ParquetCodec,
  SINK_COMPRESSIONS,
  type SinkCompression,
  type TextOptions,
} from './text-options.ts';
export { finishedUploads, uploadMarkerOf } from './unfinished-uploads.ts';
export { type Upload, uploadedName, uploadFolder, uploadOf, uploadSchema } from './uploads.ts';
export { type JobWarning, jobWarningLine, readWarnings, warningsFileName } from './warnings.ts';
export {
  canRebuild,
  isNewTable,
  isRepeatable,
  isReplaceable,
  readWiderTypes,
  type WiderTypes,
  widerTypesFileName,
} from './wider-types.ts';
export { freeStageName, passThrough, writtenStage } from './written-graph.ts';
export { openYaml, type YamlText } from './yaml-text.ts';
