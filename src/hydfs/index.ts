/**
 * hydfs: append-only files with exactly-once appends.
 *
 * Each append carries (writer, epoch, sequence number). That one primitive provides per-client
 * ordering, a task's write-ahead log and an idempotent sink. `FileSystem` is the interface,
 * `LocalFileSystem` stores the files of one node, and `fileCore` holds the rules.
 *
 *   const files = await LocalFileSystem.open({
 *     disk: nodeDisk, root: '/var/lib/rainstorm/hydfs', clock: systemClock, log: silentLog,
 *   });
 *   const writer = await files.openWriter('counts.txt', 'signs/count[0]', 7, { create: true });
 *   await writer.append({ seq: writer.position.seq + 1, parts: [Buffer.from('Streetname: 41\n')] });
 *   for await (const bytes of files.read('counts.txt')) process.stdout.write(bytes);
 *   await files.close();
 */

export {
  bulkBytes,
  bulkItems,
  type ClientLimits,
  ClusterFiles,
  type ClusterFilesOptions,
  defaultClientLimits,
  type FileReplicas,
  fileMethods,
} from './client/index.ts';
export { ControlPlacement, type ControlPlacementOptions } from './control-placement.ts';
export { checkName, type FilePlace, placeOf } from './file-name.ts';
export {
  ANONYMOUS,
  type AppendRequest,
  emptyFile,
  type FileCore,
  type FileRequest,
  type FileState,
  fileCore,
  type Outcome,
  type WriterState,
} from './file-state.ts';
export type {
  AppendData,
  FileEntry,
  FileInfo,
  FileSystem,
  FileWriter,
  ReadRange,
  Replacer,
  WritableFiles,
  WriterEntry,
  WriterOptions,
  WriterPosition,
} from './file-system.ts';
export { givenPieces } from './file-system.ts';
export { lengthOf } from './length-of.ts';
export { LocalFileSystem, type LocalFileSystemOptions } from './local-file-system.ts';
export { ObsoleteCopies } from './obsolete-copies.ts';
export {
  defaultReplicaLimits,
  type MergeOutcome,
  type ReplicaLimits,
  Replicas,
  type ReplicasOptions,
} from './replication/index.ts';
export { type FoundCopy, findCopies, moveCopy } from './stopped-store.ts';
export { openStoreId, readStoreId } from './store-id.ts';
