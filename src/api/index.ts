/**
 * api: the requests that a node serves to commands and to other nodes.
 *
 *   serveRpc(connection, serviceMethods(service));
 *
 *   const service = remoteService(openRpc(connection), () => connection.close());
 *   for (const { name, state } of await service.jobs()) console.log(name, state);
 *
 * To add a request, declare a documented method in the interface for its subject, and add a row
 * below it. The compiler then requires the method wherever the service is implemented.
 */

export { APPEND_BYTES_MAX } from '../wire/index.ts';
export {
  type ClusterService,
  type ControlRow,
  clusterRequests,
  type DrainAction,
  type DrainRow,
  type MemberRow,
  type NodeEvent,
  type PointHealth,
  type PointsRow,
  type StoreRow,
  type Withdrawal,
} from './cluster.ts';
export {
  type CopyService,
  copyRequests,
  type FilePlaces,
  type LocalSource,
  type Merged,
  type MultiAppended,
  type NodePlace,
  type StoredCopies,
  type StoredCopy,
} from './copies.ts';
export type { DryRun, Effect } from './dry-run.ts';
export type { FigureService, NodeFigures } from './figures.ts';
export { APPENDS_AHEAD, type FileService, fileRequests } from './files.ts';
export {
  type GuestFacts,
  type GuestFileService,
  type GuestHost,
  type GuestTasks,
  guestFileRequests,
  guestRequests,
  guestTaskRequests,
} from './guests.ts';
export {
  type ExplainedJob,
  type JobService,
  type JobSize,
  jobRequests,
  type OpenLetters,
  type ResumePoint,
  type RetryRequest,
  type StateQuery,
  type SubmitClient,
  type SubmitRequest,
  type Submitted,
  type TakenSavepoint,
  type Updated,
  type UpdateRequest,
} from './jobs.ts';
export { type FoundLines, type LogSearch, ownLogRequests } from './log-search.ts';
export {
  manifestSchema,
  OMITTED_BYTES_MAX,
  PACKAGE_BYTES_MAX,
  PACKAGE_FILES_MAX,
  type PackagedFile,
  type PackageManifest,
  VARIABLES_MAX,
} from './package-manifest.ts';
export {
  answer,
  forwarding,
  methodsOf,
  type Requests,
  remote,
} from './request.ts';
export { remoteService, type Service, serviceMethods } from './service.ts';
export { readStoredViews, type StoredView } from './stored-views.ts';
export {
  type FoundLogs,
  type HotKeyView,
  type KeptProcessView,
  type LogFile,
  type LogId,
  type LogPart,
  type StageSample,
  type TaskHost,
  taskHostRequests,
} from './task-logs.ts';
export { askVersion, versionMethods } from './version.ts';
export { type ViewCost, ViewCosts, type ViewOutline } from './view-costs.ts';
