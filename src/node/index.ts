/**
 * node: assembles the components that run on one machine, and exposes them as a service.
 *
 *   const node = await Node.open({ data: '.rainstorm' });
 *   const { job } = await node.service.submit({ spec, overwrite: false });
 *   for await (const view of node.service.watch(job)) show(view);
 *   await node.close();
 *
 * A `ClusterNode` is a member of a cluster; `reachCluster` connects to one. `reachService` gives
 * another process the same `Service`: over the owner's socket if the data directory is in use,
 * otherwise from a node opened for the purpose.
 */

export {
  APPEND_BYTES_MAX,
  APPENDS_AHEAD,
  type ClusterService,
  type ControlRow,
  type CopyService,
  type FilePlaces,
  type FoundLines,
  type FoundLogs,
  type HotKeyView,
  type LocalSource,
  type LogFile,
  type LogId,
  type MemberRow,
  type Merged,
  type MultiAppended,
  type NodeEvent,
  type NodeFigures,
  type NodePlace,
  type OpenLetters,
  type PointHealth,
  type PointsRow,
  type ResumePoint,
  type RetryRequest,
  type Service,
  type StageSample,
  type StoredCopies,
  type StoredCopy,
  type StoreRow,
  type SubmitRequest,
  type Submitted,
  type TakenSavepoint,
  type Updated,
} from './api/index.ts';
export { appendTrouble } from './append-file.ts';
export { ClusterNode, type ClusterNodeOptions } from './cluster/cluster-node.ts';
export { checkLeaderRelease, submitToCluster } from './cluster/submit-to-cluster.ts';
export { type DataDir, dataDir } from './data-dir.ts';
export { openRun } from './guests/open-run.ts';
export { describeClient } from './jobs/client-versions.ts';
export { type DeadLetterReader, firstDeadLetter } from './jobs/first-dead-letter.ts';
export {
  HISTORY_STEP_MS,
  type MinuteLine,
  minutesName,
  type RecentLine,
  recentLine,
  recentName,
} from './jobs/job-history.ts';
export { jobLogName } from './jobs/job-log.ts';
export type { LocalPackage } from './jobs/job-package.ts';
export { storePackage, unstorePackage } from './jobs/job-package.ts';
export { collectPackage } from './jobs/package-files.ts';
export { previewJob } from './jobs/preview-job.ts';
export { installedFile } from './jobs/python-setup.ts';
export { checkSavepoint, savepointHeader } from './jobs/savepoints/savepoint-file.ts';
export { isLocal, type LocalService, type RunService } from './local-service.ts';
export { Node, type NodeOptions, serviceHere } from './node.ts';
export {
  isFreeSoon,
  type NodeAddresses,
  ownerOf,
  ownersSoFar,
  type ReachedNode,
  reachCluster,
  reachNode,
  reachService,
} from './reach.ts';
export { FileDestination, type OutputFile, type ResultWriter } from './results/file-destination.ts';
export { publishedName } from './results/hydfs-file.ts';
export { openResults, publishedWarnings } from './results/open-results.ts';
