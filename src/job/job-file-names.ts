/**
 * The names of the files that a job keeps in HyDFS, all under `jobs/<id>/`.
 *
 * They depend only on the job's id, so two jobs of the same name share nothing. A *marker* is an empty
 * file whose existence records a fact.
 */
import type { TaskRef } from './job-plan.ts';
import type { SinkRef } from './job-sinks.ts';

/** Requires a job id, because users may have files of their own under `jobs/`. */
const JOB_FILE = /^jobs\/([0-9a-f]{32})\//;

/** The id of the job that a file belongs to, or null for any other file. */
export function jobOfFile(name: string): string | null {
  return JOB_FILE.exec(name)?.[1] ?? null;
}

/** A marker made when logs first expire. Jobs that had ended before it keep theirs. */
export const KEPT_UNTIL_FILE = 'jobs/kept-until';

/** A task's write-ahead log. */
export function walFileName(task: TaskRef): string {
  return `jobs/${task.job}/wal/${task.stage}-${task.index}`;
}

/** A copy of the inputs in a stateful task's log, from which its state is replayed. */
export function replayFileName(task: TaskRef): string {
  return `jobs/${task.job}/kept/${task.stage}-${task.index}`;
}

/** The input that rebuilds the state which a Python stream keeps in its own variables. */
export function inputLogFileName(task: TaskRef): string {
  return `jobs/${task.job}/input-log/${task.stage}-${task.index}`;
}

/** Says whether a stage that started with one reader has such state, or several readers. */
export function readerClaimFileName(job: string, stage: number): string {
  return `jobs/${job}/reader-claim-${stage}`;
}

/** How many bundles a source has made in all, for the next source of its readers. */
export function bundleCountFileName(job: string, source: number): string {
  return `jobs/${job}/bundle-count-${source}`;
}

/** The snapshots that replace the older part of a stateful task's log. */
export function statesFileName(task: TaskRef): string {
  return `jobs/${task.job}/states/${task.stage}-${task.index}`;
}

/** The state that other tasks of the stage have handed over to this one. */
export function movedStatesFileName(task: TaskRef): string {
  return `jobs/${task.job}/moved/${task.stage}-${task.index}`;
}

/** Notes on how much of its input a task has passed on. */
export function passedFileName(task: TaskRef): string {
  return `jobs/${task.job}/passed/${task.stage}-${task.index}`;
}

/** Notes on whether the systems of the job's sources know that it has delivered all results. */
export function acknowledgementFileName(job: string): string {
  return `jobs/${job}/acknowledgement`;
}

/** The records that have failed. */
export function deadLettersFileName(job: string): string {
  return `jobs/${job}/dead-letters`;
}

/** The dead letters that a job has inherited from runs with `again: new-files`. */
export function earlierLettersFileName(job: string): string {
  return `jobs/${job}/earlier-dead-letters`;
}

/** The list of dead letters that have been retried. */
export function retriesFileName(job: string): string {
  return `jobs/${job}/retries`;
}

function sinkFolder({ id, name, wasOnly }: SinkRef): string {
  return name === null || wasOnly ? `jobs/${id}` : `jobs/${id}/sinks/${name}`;
}

function writerSuffix({ writer }: SinkRef): string {
  return writer === undefined ? '' : `-of-${writer}`;
}

/** The log of a sink's results, from which its file is written or its external system is fed. */
export function outputFileName(sink: SinkRef): string {
  return `${sinkFolder(sink)}/output${writerSuffix(sink)}`;
}

/** The log of how far the results of an external sink have been delivered. */
export function deliveryFileName(sink: SinkRef): string {
  return `${sinkFolder(sink)}/delivery${writerSuffix(sink)}`;
}

/** Notes on how much of the output log has been written to a file or to stdout. */
export function writtenOutputFileName(sink: SinkRef): string {
  return `${sinkFolder(sink)}/output-written`;
}

/** Notes of how much of a followed job's results has been printed to stdout. */
export function printedFileName(sink: SinkRef): string {
  return `${sinkFolder(sink)}/printed`;
}

/** A marker: the task has written its last result for an external sink. */
export function writerEndFileName(sink: SinkRef, task: number, retries: number): string {
  return `${sinkFolder(sink)}/writer-end-${task}-${retries}`;
}

/** A marker: the log of a removed sink has all of its results, and an external system has taken them. */
export function drainedFileName(sink: SinkRef): string {
  return `${sinkFolder(sink)}/drained${writerSuffix(sink)}`;
}

/** A marker: one of the tasks that share the log of a removed sink has done its part of that. */
export function drainedShareFileName(sink: SinkRef, task: number): string {
  return `${sinkFolder(sink)}/drained-by-${task}`;
}

/** Numbers the successive writers of an output file in HyDFS, so that earlier ones can be fenced. */
export function leaseFileName(sink: SinkRef): string {
  return `${sinkFolder(sink)}/lease`;
}

/** A copy of the results that a job appends to, without those of a discarded run. */
export function earlierRowsFileName(sink: SinkRef): string {
  return `${sinkFolder(sink)}/earlier-rows`;
}

/** The warnings about an output file in HyDFS. */
export function outputWarningsFileName(sink: SinkRef): string {
  return `${sinkFolder(sink)}/output-warnings`;
}

/** What a source has read from stdin. */
export function pipedInputFileName(job: string, source: number): string {
  return `jobs/${job}/input-${source}`;
}

/** The list of files that a source reads. */
export function inputsFileName(job: string, source: number): string {
  return `jobs/${job}/inputs-${source}`;
}

/** The partitions that a connector skips when it first makes that list. */
export function skippedFoldersFileName(job: string, source: number): string {
  return `jobs/${job}/skipped-folders-${source}`;
}

/** The idempotency keys of the HTTP requests that a source has received. */
export function requestKeysFileName(job: string, source: number): string {
  return `jobs/${job}/request-keys-${source}`;
}

/** A savepoint. `which` is its id, `from` if the job starts from it, or `final` if it ended the job. */
export function savepointFileName(job: string, which: string): string {
  return `jobs/${job}/savepoints/${which}`;
}

/** The keys that the JSON rows of its sources have had. */
export function knownKeysFileName(job: string): string {
  return `jobs/${job}/known-keys`;
}

/** The list of files that earlier runs of the job have read. */
export function seenFileName(job: string): string {
  return `jobs/${job}/seen`;
}

/** The state with which a scheduled run starts (`job-manager/accept/earlier-state.ts`). */
export function earlierStateFileName(job: string): string {
  return `jobs/${job}/earlier-state`;
}

/** The input of earlier scheduled runs that rebuilds a step's own variables (`job-manager/accept/own-variables.ts`). */
export function earlierInputFileName(job: string): string {
  return `jobs/${job}/earlier-input`;
}

/** The digests of the scripts that the job has run with. */
export function scriptsFileName(job: string): string {
  return `jobs/${job}/scripts`;
}

/** The job as the user wrote it. */
export function writtenFileName(job: string): string {
  return `jobs/${job}/written`;
}

/** A marker: stdin has been stored up to its end. */
export function pipedEndFileName(job: string, source: number): string {
  return `jobs/${job}/input-end-${source}`;
}

/** A marker: the output file is complete. */
export function exportedFileName(sink: SinkRef): string {
  return `${sinkFolder(sink)}/exported`;
}

/** A marker: the logs of the ended job have been removed. */
export function cleanedFileName(job: string): string {
  return `jobs/${job}/cleaned`;
}

/** Describes what the sink held when the job was accepted. */
export function earlierFileName(sink: SinkRef): string {
  return `${sinkFolder(sink)}/earlier`;
}

/** Describes what the runs of the job have left in its output files. */
export function leftFileName(job: string): string {
  return `jobs/${job}/left`;
}

/** The earlier results that a sink with `keep: last` starts from, one line for each key. */
export function earlierTableFileName(sink: SinkRef): string {
  return `${sinkFolder(sink)}/earlier-table`;
}

/** A marker: the job has replaced the earlier results with its own. */
export function replacedFileName(sink: SinkRef): string {
  return `${sinkFolder(sink)}/replaced`;
}

/** The name by which a task appends to files that it shares with others. */
export function taskWriterName({ job, stage, index }: TaskRef): string {
  return `${job}/${stage}-${index}`;
}
