/** The committed progress of a task, read from its logs while the task may be running. */
import { creationOf, destinationFileName, type SourcePosition } from '../connectors/index.ts';
import { type FileSystem, lengthOf, type WriterPosition } from '../hydfs/index.ts';
import {
  type Attempt,
  consumerTasks,
  isLastStage,
  isStateful,
  type JobPlan,
  sinkAt,
  type TaskRef,
  taskWriterName,
  walFileName,
} from '../job/index.ts';
import { decodeRecord } from '../kernels/index.ts';
import { decodeLogMeta } from './commits/log-meta.ts';
import { RecoveredTask } from './commits/recovered-task.ts';
import { decodeSinkMeta } from './commits/sink-commit.ts';
import { readSourceLog } from './sources/source-state.ts';
import type { MovedStates } from './state/moved-states.ts';
import { producerTasks } from './tasks/producers.ts';

export interface SourceTaskProgress {
  /** Null if no attempt has opened the source. */
  readonly position: SourcePosition | null;
  readonly records: number;
  /** By consumer, the last sequence number before `position`. */
  readonly placed: readonly number[];
}

export interface StageTaskProgress {
  /** By producer. Missing elements are 0 and false. */
  readonly committedSeqs: readonly number[];
  readonly ended: readonly boolean[];
  /** By consumer, the last sequence number; empty for a task that writes a sink. */
  readonly placed: readonly number[];
  /** The output log of its sink has all of its results. */
  readonly isWritten: boolean;
  /** Its last batch has committed. */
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
  isFinished: false,
  hasOwnState: false,
  isPostponed: false,
};

/** @throws FILE_TRIMMED if the task has trimmed its log meanwhile */
export async function sourceProgress(fs: FileSystem, task: TaskRef): Promise<SourceTaskProgress> {
  const name = walFileName(task);
  const from = await recoveryStart(fs, name);
  const { state = null } = from === null ? {} : await readSourceLog(fs, name, from);
  const { position = null, line: records = 0, placed = [] } = state?.progress ?? {};
  return { position, records, placed };
}

/**
 * @param attempt with the newest epoch of the task, or 0 if it has none
 * @throws FILE_TRIMMED, FENCED if the task has trimmed its log or has been replaced meanwhile
 */
export async function stageProgress(
  fs: FileSystem,
  plan: JobPlan,
  attempt: Attempt,
): Promise<StageTaskProgress> {
  const isLast = isLastStage(plan, attempt.stage);
  if (isLast && !isStateful(plan, attempt.stage)) {
    const held = await sinkPosition(fs, plan, attempt);
    if (held === null || held.seq === 0) return UNSTARTED;
    const { committedSeqs, ended, last = false, counts } = decodeSinkMeta(held.meta);
    const hasOwnState = (counts.logged ?? 0) > 0;
    return { ...UNSTARTED, committedSeqs, ended, isFinished: last, hasOwnState };
  }
  const name = walFileName(attempt);
  const from = await recoveryStart(fs, name);
  if (from === null) return UNSTARTED;
  const log = new RecoveredTask({
    producers: producerTasks(plan, attempt.stage).length + 1, // and retried dead letters
    ports: isLast ? 1 : consumerTasks(plan, attempt.stage).length,
    from,
  });
  for await (const { kind, offset, data } of fs.entries(name, { fromOffset: from })) {
    if (kind === 'append') log.fold(decodeRecord(data), offset);
  }
  const { committedSeqs, ended, placed, moved } = log;
  const isWritten = !isLast || placed[0] === ((await sinkPosition(fs, plan, attempt))?.seq ?? 0);
  return {
    committedSeqs,
    ended,
    placed: isLast ? [] : placed,
    isWritten,
    moved,
    isFinished: log.hasLast,
    hasOwnState: (log.counts.logged ?? 0) > 0,
    isPostponed: log.counts.postponed !== undefined,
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

/** Opening a writer with its present epoch changes nothing. */
async function sinkPosition(
  fs: FileSystem,
  plan: JobPlan,
  attempt: Attempt,
): Promise<WriterPosition | null> {
  const name = destinationFileName(sinkAt(plan, attempt.stage));
  if (attempt.epoch === 0 || (await lengthOf(fs, name)) === null) return null;
  const options = { creation: creationOf(sinkAt(plan, attempt.stage)) };
  return (await fs.openWriter(name, taskWriterName(attempt), attempt.epoch, options)).position;
}
