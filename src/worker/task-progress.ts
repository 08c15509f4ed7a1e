/** The committed progress of a task, read from its logs while the task may be running. */

import { creationOf, destinationFileName, type SourcePosition } from '../connectors/index.ts';
import { type FileSystem, lengthOf, type WriterPosition } from '../hydfs/index.ts';
import {
  type Attempt,
  consumerTasks,
  deadLettersFileName,
  isLastStage,
  isStateful,
  type JobPlan,
  type RetryEntry,
  sinkAt,
  type TaskRef,
  TaskRetries,
  taskWriterName,
  walFileName,
  writtenBy,
} from '../job/index.ts';
import { decodeRecord } from '../kernels/index.ts';
import { inPresentLayout } from './commits/log-layout.ts';
import { decodeLogMeta } from './commits/log-meta.ts';
import { RecoveredTask } from './commits/recovered-task.ts';
import { decodeSinkMeta } from './commits/sink-commit.ts';
import type { BundleCount } from './sources/bundles.ts';
import { readSourceLog } from './sources/source-state.ts';
import type { MovedStates } from './state/moved-states.ts';
import { producerTasks } from './tasks/producers.ts';
import { producersAgain, reopenedMeta } from './tasks/task-retry.ts';

export interface SourceTaskProgress {
  /** Null if no attempt has opened the source. */
  readonly position: SourcePosition | null;
  readonly records: number;
  /** By consumer, the last sequence number before `position`. */
  readonly placed: readonly number[];
  /** Only if a bundled stage reads the source. */
  readonly bundles?: BundleCount;
}

export interface StageTaskProgress {
  /** By producer. Missing elements are 0 and false. */
  readonly committedSeqs: readonly number[];
  readonly ended: readonly boolean[];
  /** By consumer, the last sequence number; empty for a task that writes a sink. */
  readonly placed: readonly number[];
  /** The output log of its sink has all of its results. */
  readonly isWritten: boolean;
  /** The job's dead letter file has every record that failed here. */
  readonly hasWrittenLetters: boolean;
  /** Retried dead letters that it has not processed yet. */
  readonly pendingRetries: number;
  /** Its last batch has committed, and no retry has reopened it since. */
  readonly isFinished: boolean;
  /** It logs its input, because a step keeps state in variables of its own. */
  readonly hasOwnState: boolean;
  /** Its query has more parts of a large flush. */
  readonly isPostponed: boolean;
  readonly moved: MovedStates | null;
}

const UNSTARTED: StageTaskProgress = {
  committedSeqs: [],
  ended: [],
  placed: [],
  moved: null,
  isWritten: true,
  hasWrittenLetters: true,
  pendingRetries: 0,
  isFinished: false,
  hasOwnState: false,
  isPostponed: false,
};

/** @throws FILE_TRIMMED if the task has trimmed its log meanwhile */
export async function sourceProgress(fs: FileSystem, task: TaskRef): Promise<SourceTaskProgress> {
  const name = walFileName(task);
  const from = await recoveryStart(fs, name);
  const { state = null } = from === null ? {} : await readSourceLog(fs, name, from);
  const { position = null, line: records = 0, placed = [], bundles } = state?.progress ?? {};
  return { position, records, placed, ...(bundles && { bundles }) };
}

/**
 * @param attempt with the newest epoch of the task, or 0 if it has none
 * @param entries the job's retries; a task that has not started since is shown as it will recover
 * @throws FILE_TRIMMED, FENCED if the task has trimmed its log or has been replaced meanwhile
 */
export async function stageProgress(
  fs: FileSystem,
  plan: JobPlan,
  attempt: Attempt,
  entries: readonly RetryEntry[] = [],
): Promise<StageTaskProgress> {
  const retries = new TaskRetries(entries, attempt);
  const retryProducer = producerTasks(plan, attempt.stage).length;
  const pending = (seqs: readonly number[]): number => retries.letters - (seqs[retryProducer] ?? 0);
  const isLast = isLastStage(plan, attempt.stage);
  if (isLast && !isStateful(plan, attempt.stage)) {
    const held = await sinkPosition(fs, plan, attempt);
    if (held === null || held.seq === 0) return UNSTARTED;
    const meta = reopenedMeta({ plan, attempt }, decodeSinkMeta(held.meta), retries);
    const { committedSeqs, ended, last = false, counts, deaths } = meta;
    return {
      ...UNSTARTED,
      committedSeqs,
      ended,
      hasWrittenLetters: deaths.length === 0 || (await writtenLetters(fs, attempt)) >= counts.dead,
      pendingRetries: pending(committedSeqs),
      isFinished: last,
      hasOwnState: (counts.logged ?? 0) > 0,
    };
  }
  const name = walFileName(attempt);
  const from = await recoveryStart(fs, name);
  if (from === null) return UNSTARTED;
  const log = new RecoveredTask({
    producers: retryProducer + 1,
    ports: isLast ? 1 : consumerTasks(plan, attempt.stage).length,
    from,
  });
  for await (const { kind, offset, data } of fs.entries(name, { fromOffset: from })) {
    if (kind === 'append')
      log.fold(inPresentLayout(decodeRecord(data), plan.spec, attempt.stage), offset);
  }
  if (retries.newest > log.retry) {
    log.reopen(retries.newest, producersAgain({ plan, attempt }, retries, log.retry));
  }
  const { committedSeqs, ended, placed, moved, deadLetters, counts } = log;
  const isWritten = !isLast || placed[0] === ((await sinkPosition(fs, plan, attempt))?.seq ?? 0);
  return {
    committedSeqs,
    ended,
    placed: isLast ? [] : placed,
    isWritten,
    hasWrittenLetters:
      deadLetters.length === 0 || (await writtenLetters(fs, attempt)) >= counts.dead,
    pendingRetries: pending(committedSeqs),
    moved,
    isFinished: log.hasLast,
    hasOwnState: (counts.logged ?? 0) > 0,
    isPostponed: counts.postponed !== undefined,
  };
}

/** The byte at which a successor would begin to read a task's log; null if the log is empty. */
async function recoveryStart(fs: FileSystem, name: string): Promise<number | null> {
  const length = (await lengthOf(fs, name)) ?? 0;
  if (length === 0) return null;
  let from = 0;
  for await (const { kind, meta } of fs.entries(name, { fromOffset: length - 1 })) {
    if (kind === 'append') from = decodeLogMeta(meta);
  }
  return Math.max(from, (await fs.stat(name)).trimmedTo);
}

/** How many dead letters of the task are in the job's file. */
async function writtenLetters(fs: FileSystem, attempt: Attempt): Promise<number> {
  const name = deadLettersFileName(attempt.job);
  if ((await lengthOf(fs, name)) === null) return 0;
  return (await fs.openWriter(name, taskWriterName(attempt), attempt.epoch)).position.seq;
}

/** Opening a writer with its present epoch changes nothing. */
async function sinkPosition(
  fs: FileSystem,
  plan: JobPlan,
  attempt: Attempt,
): Promise<WriterPosition | null> {
  const name = destinationFileName(writtenBy(sinkAt(plan, attempt.stage), attempt.index));
  if (attempt.epoch === 0 || (await lengthOf(fs, name)) === null) return null;
  const options = { creation: creationOf(sinkAt(plan, attempt.stage)) };
  return (await fs.openWriter(name, taskWriterName(attempt), attempt.epoch, options)).position;
}
