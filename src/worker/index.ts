/**
 * worker: tasks, and the channels between them.
 *
 *   const worker = new Worker({ fs, kernels, transport, clock, random, log, ... });
 *   await transport.listen(address, (connection) => dispatch(connection, [worker.receiverFor(connection)]));
 *   // the leader sends its orders over such a connection: task-start, task-routes, task-slots, task-stop
 *   await worker.close();
 *
 * Exactly-once delivery is implemented here, with three numbers per channel: the producer's last
 * sequence number, the consumer's committed sequence number, and the epoch of each attempt.
 * `tasks/` runs stage tasks and `sources/` source tasks, `channels/` is the protocol between tasks,
 * `commits/` holds the three commit strategies, and `state/` restores and moves operator state.
 */

export { firstSlots } from './channels/tuple-routes.ts';
export { inPresentLayout, isForFormerSink, presentProducer } from './commits/log-layout.ts';
export { decodeLogMeta } from './commits/log-meta.ts';
export type { RecordState } from './commits/recovered-task.ts';
export { recordState, storedRecordState } from './commits/recovered-task.ts';
export { decodeSinkMeta, encodeSinkMeta, type SinkMeta } from './commits/sink-commit.ts';
export type { TaskCounts } from './counts.ts';
export { readAcknowledgement, storeAcknowledgement } from './delivered/acknowledgement.ts';
export { DeliveryTrace, hasTakenAll, type WrittenNote } from './delivered/delivery-trace.ts';
export { NOTE_MS, type NoteFiles, readNote, writeNote } from './delivered/notes.ts';
export { tracksDelivery } from './delivered/stage-notes.ts';
export { readDelivery, readDeliveryAsClient } from './delivery/delivery-log.ts';
export { rewritePosition, seedSource, seedState } from './seed-logs.ts';
export { SourceRoutes } from './sources/source-routes.ts';
export { readSourceLog, type SourceState } from './sources/source-state.ts';
export { copyLoggedInput } from './state/input-log.ts';
export { shortageOfQueries } from './state/memory-budget.ts';
export { arrivedStates } from './state/moved-states.ts';
export { spillOf } from './state/operator-recovery.ts';
export { storedState } from './state/stored-state.ts';
export type { StageGauges } from './task-gauges.ts';
export {
  type SourceTaskProgress,
  type StageTaskProgress,
  sourceProgress,
  stageProgress,
} from './task-progress.ts';
export { Continuations, checkEnd, dueStages } from './tasks/continuations.ts';
export type { OutputSample } from './tasks/output-samples.ts';
export { partOpening, recordsFormat } from './tasks/part-inputs.ts';
export { producerTasks } from './tasks/producers.ts';
export type { QueryFigures, QueryTimes } from './tasks/query-meter.ts';
export { storeWarnings } from './tasks/store-warnings.ts';
export type { TaskServices, TaskState } from './tasks/task-context.ts';
export type { StageTotals } from './work-totals.ts';
export { Worker, type WorkerLoad, type WorkerOptions } from './worker.ts';
