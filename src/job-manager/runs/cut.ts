/**
 * A cut is what the logs of all tasks of a job say at one moment. It is consistent if no record is between two tasks or
 * waits for a sink, for its retry or for the dead letter file. Then the state, the results and the open dead letters stand
 * for exactly the records before the sources' positions.
 *
 * Logs are read one after the other. But every number in a cut only grows, so two equal readings show one moment.
 */
import { type JobRecord, taskKey } from '../../control/index.ts';
import { isFault } from '../../core/index.ts';
import { type FileSystem, lengthOf } from '../../hydfs/index.ts';
import {
  consumerTasks,
  isRemovedStage,
  type JobPlan,
  outputFileName,
  type RetryEntry,
  readerOfSource,
  senderTasks,
  sendingSources,
  sinksOf,
  stageOf,
  type TaskRef,
  tasksOf,
  writersOf,
} from '../../job/index.ts';
import {
  producerTasks,
  readDelivery,
  type SourceTaskProgress,
  type StageTaskProgress,
  sourceProgress,
  stageProgress,
} from '../../worker/index.ts';

export interface Cut {
  readonly sources: readonly SourceTaskProgress[];
  /** By stage and task; stage 0 has none. */
  readonly stages: readonly (readonly StageTaskProgress[])[];
  /** By sink; null for a file. */
  readonly deliveries: readonly ({
    readonly results: number;
    readonly isComplete: boolean;
  } | null)[];
}

/** @throws FILE_TRIMMED, FENCED if tasks are making progress */
export async function readCut(
  fs: FileSystem,
  plan: JobPlan,
  { tasks }: JobRecord,
  retries: readonly RetryEntry[],
): Promise<Cut> {
  const sources = await Promise.all(tasksOf(plan, 0).map((task) => sourceProgress(fs, task)));
  const stages: StageTaskProgress[][] = plan.stages.map(() => []);
  for (const task of plan.tasks.filter(({ stage }) => stage > 0)) {
    const epoch = tasks.get(taskKey(task.stage, task.index))?.epoch ?? 0;
    stages[task.stage].push(await stageProgress(fs, plan, { ...task, epoch }, retries));
  }
  const deliveries = sinksOf(plan).map(async (output) => {
    if (output.sink.connector === undefined) return null;
    const all = { results: 0, isComplete: true };
    for (const writer of writersOf(output)) {
      const { results, delivered } = await readDelivery(fs, writer);
      const logged = (await lengthOf(fs, outputFileName(writer))) ?? 0;
      all.results += results;
      all.isComplete &&= delivered === logged;
    }
    return all;
  });
  return { sources, stages, deliveries: await Promise.all(deliveries) };
}

/** Null if a task has trimmed a log or has been replaced meanwhile. */
export async function unlessMoved<T>(reading: Promise<T>): Promise<T | null> {
  try {
    return await reading;
  } catch (error) {
    if (isFault(error, 'FILE_TRIMMED') || isFault(error, 'FENCED')) return null;
    throw error;
  }
}

/** Why `cut` is not consistent, as a clause; null if it is. */
export function inconsistency(plan: JobPlan, cut: Cut): string | null {
  for (const task of plan.tasks.filter(({ stage }) => stage > 0)) {
    if (isRemovedStage(plan.spec, task.stage)) continue;
    const { name } = stageOf(plan, task.stage);
    const { isFinished, isWritten, isPostponed, pendingRetries, hasWrittenLetters } =
      cut.stages[task.stage][task.index];
    if (pendingRetries > 0) return `${name} has not processed all retried records`;
    if (!hasWrittenLetters) return `${name} has not written all of its dead letters`;
    const channels = senderTasks(plan, task.stage).map((from) => channel(plan, cut, from, task));
    if (channels.includes('busy'))
      return `${name} has not processed all records that were sent to it`;
    const isEnding = !isFinished && channels.every((state) => state === 'ended');
    if (isEnding || isPostponed || !isWritten) return `${name} has not written all of its results`;
  }
  const behind = sinksOf(plan).find((_, i) => cut.deliveries[i]?.isComplete === false);
  return behind === undefined ? null : `${behind.sink.file} has not taken all results`;
}

/** Whether a task has committed records past a source's position. Such a source logs no records, so a restart drops its queue. */
export function isPastSource(plan: JobPlan, cut: Cut): boolean {
  return tasksOf(plan, 0).some((from) =>
    consumerTasks(plan, 0).some((to, port) => {
      const { committedSeqs, ended } = cut.stages[to.stage][to.index];
      const producer = indexOf(producerTasks(plan, to.stage), from);
      const logged = cut.sources[from.index].placed[port] ?? 0;
      return !ended[producer] && (committedSeqs[producer] ?? 0) > logged;
    }),
  );
}

/** Whether some channel to `task` is not known to be empty. */
export function hasWaitingInput(plan: JobPlan, cut: Cut, task: TaskRef): boolean {
  return senderTasks(plan, task.stage).some((from) => channel(plan, cut, from, task) === 'busy');
}

/** Whether some task has consumed the end of source `index`. In a consistent cut, all of its readers have. */
export function isExhausted(plan: JobPlan, cut: Cut, index: number): boolean {
  const sender = readerOfSource(plan.spec, index);
  return cut.stages.some(
    (tasks, stage) =>
      stage > 0 &&
      sendingSources(plan.spec, stage).includes(sender) &&
      tasks.some(({ ended }) => ended[sender]),
  );
}

/** The state of the channel between two tasks. It is empty if `to` has committed all that `from` has sent. */
function channel(plan: JobPlan, cut: Cut, from: TaskRef, to: TaskRef): 'empty' | 'busy' | 'ended' {
  const { committedSeqs, ended } = cut.stages[to.stage][to.index];
  const producer = indexOf(producerTasks(plan, to.stage), from);
  if (ended[producer]) return 'ended';
  const hasEnded =
    from.stage === 0
      ? isExhausted(plan, cut, from.index)
      : cut.stages[from.stage][from.index].isFinished;
  const { placed } =
    from.stage === 0 ? cut.sources[from.index] : cut.stages[from.stage][from.index];
  const sent = placed[indexOf(consumerTasks(plan, from.stage), to)] ?? 0;
  return !hasEnded && sent === (committedSeqs[producer] ?? 0) ? 'empty' : 'busy';
}

function indexOf(tasks: readonly TaskRef[], { stage, index }: TaskRef): number {
  return tasks.findIndex((task) => task.stage === stage && task.index === index);
}
