/**
 * Decides when `dlq retry` needs a *rerun*: a new job that reads all input again.
 *
 * Usually the failed records, or *dead letters*, can be retried by themselves. That gives wrong results if a
 * stage has already emitted its totals, or no longer has its state (`reasonToRerun`). A rerun in turn needs
 * unchanged input, and outputs that can be replaced (`acceptRerun`).
 */

import { destinationFileName, isFollowedLog, readEarlier } from '../../connectors/index.ts';
import { type Fault, fault } from '../../core/index.ts';
import { type FileSystem, lengthOf } from '../../hydfs/index.ts';
import {
  type DeadLetterLine,
  earlierInputFileName,
  earlierLettersFileName,
  earlierStateFileName,
  hasGoneOn,
  inputLogFileName,
  inputsFileName,
  isLastStage,
  isOfEnd,
  isPipe,
  isStateful,
  isUpsert,
  type JobPlan,
  knownKeysFileName,
  type NumberedLetter,
  pipedEndFileName,
  pipedInputFileName,
  readsNewFiles,
  seenFileName,
  sinkAt,
  sinksOf,
  stageOf,
  stageSpecOf,
  type TaskRef,
  tasksOf,
  taskWriterName,
  walFileName,
  writtenBy,
  writtenFileName,
} from '../../job/index.ts';
import { deliveredUrls } from '../../job-compiler/index.ts';
import { decodeRecord } from '../../kernels/index.ts';
import { modifiedOutput, readLeft } from '../../output-files/index.ts';
import { replaysSource } from '../../upgrade/index.ts';
import { sourceLines } from '../../verify/index.ts';
import { copyLoggedInput, decodeSinkMeta, recordState } from '../../worker/index.ts';
import { type AcceptedDestination, acceptDestination } from '../runs/accept-destination.ts';
import { lastState } from '../runs/resume-points.ts';
import { isAppendedTo, isQueryTable, isReloadable, maintainsRows } from '../runs/row-holders.ts';

/** How much of the end of an output log is searched first for the final appends of its tasks. */
const TAIL_BYTES = 4 * 1024 * 1024;

export interface LettersOfStages {
  readonly letters: readonly NumberedLetter[];
  /** The stages that would process the letters, including all downstream ones. */
  readonly stages: readonly number[];
  /** The job has ended, so the stored state of its operators has been removed. */
  readonly isOver: boolean;
  /** Stages whose keys have gone to other tasks. */
  readonly rescaled: ReadonlySet<number>;
  /** Whether a task has reported that its input has ended. */
  readonly isDone: (task: TaskRef) => boolean;
}

/** Why `letters` cannot be retried by themselves, as the end of a sentence. Null if they can. */
export async function reasonToRerun(
  fs: FileSystem,
  plan: JobPlan,
  { letters, stages, isOver, rescaled, isDone }: LettersOfStages,
): Promise<string | null> {
  if (!plan.spec.exactlyOnce) return 'it runs at-least-once and does not log its inputs';
  const nameOf = (stage: number): string => stageOf(plan, stage).name;
  const blocked = letters.find(({ letter }) => !canRetryAlone(letter, isOver));
  if (blocked !== undefined) return needsInput(blocked.letter.stage);
  for (const stage of stages) {
    const hasNoState =
      replaysSource(plan, stage, isFollowedLog(plan, 0)) ||
      (isOver && stageSpecOf(plan, stage).logsState);
    const own = letters
      .map(({ letter }) => letter)
      .filter((letter) => letter.stage === nameOf(stage));
    // A letter returns to the task in which it failed, but the state of its key may have moved. The results of
    // earlier stages go to the key's present task.
    const hasMoved = own.length > 0 && stageSpecOf(plan, stage).movesState && rescaled.has(stage);
    const needsAll = hasNoState || hasMoved || (await hasEmittedAtEnd(fs, plan, stage, isDone));
    if (needsAll) return needsInput(nameOf(stage));
    if (await needsOwnStateAgain(fs, plan, stage, own)) return needsInput(nameOf(stage));
  }
  return null;
}

function canRetryAlone(letter: DeadLetterLine, isOver: boolean): boolean {
  if (isOfEnd(letter)) return false; // the failure came after the last record
  if (letter.resend?.isResult) return false;
  if (hasPayload(letter)) return !isOver;
  return !hasGoneOn(letter); // otherwise the steps that it has passed would see it twice
}

/** Whether the letter holds the intermediate record that failed, so that a retry can start at that step. */
function hasPayload({ resend }: DeadLetterLine): boolean {
  return resend?.payload !== undefined;
}

function needsInput(stage: string): string {
  return `the results of ${stage} depend on its whole input`;
}

/**
 * A record that failed may have changed a step's own variables first, and with them the results of later
 * records. A followed source has no end to read up to, so there the state is only rebuilt without the record.
 * That is not possible for a record that failed after it had passed some steps.
 */
async function needsOwnStateAgain(
  fs: FileSystem,
  plan: JobPlan,
  stage: number,
  letters: readonly DeadLetterLine[],
): Promise<boolean> {
  const isFollowed = plan.spec.sources.some(({ follow }) => follow);
  if (letters.length === 0 || (isFollowed && !letters.some(hasPayload))) return false;
  const [task] = tasksOf(plan, stage);
  return ((await lengthOf(fs, inputLogFileName(task))) ?? 0) > 0;
}

/** Whether an operator of the stage has emitted records at the end of its input, such as totals. */
async function hasEmittedAtEnd(
  fs: FileSystem,
  plan: JobPlan,
  stage: number,
  isDone: LettersOfStages['isDone'],
): Promise<boolean> {
  if (stageSpecOf(plan, stage).protocol === 'none') return false; // it only passes records on
  if (isLastStage(plan, stage) && !isStateful(plan, stage))
    return hasAppendedLast(fs, plan, stage, isDone);
  for (const task of tasksOf(plan, stage)) {
    const length = (await lengthOf(fs, walFileName(task))) ?? 0;
    if (length === 0) continue;
    for await (const entry of fs.entries(walFileName(task), { fromOffset: length - 1 })) {
      if (entry.kind !== 'append') continue;
      const record = decodeRecord(entry.data);
      if (recordState(record).last === true && record.outputs.length > 0) return true;
    }
  }
  return false;
}

/** The same check for a stateless last stage, which has no log but its appends to the output. */
async function hasAppendedLast(
  fs: FileSystem,
  plan: JobPlan,
  stage: number,
  isDone: LettersOfStages['isDone'],
): Promise<boolean> {
  const logOf = ({ index }: TaskRef) => destinationFileName(writtenBy(sinkAt(plan, stage), index));
  for (const [name, tasks] of Map.groupBy(tasksOf(plan, stage), logOf)) {
    if (await hasLastAppend(fs, name, tasks, isDone)) return true;
  }
  return false;
}

/** Whether one of the `tasks` that write the output log `name` has ended it with results. */
async function hasLastAppend(
  fs: FileSystem,
  name: string,
  tasks: readonly TaskRef[],
  isDone: LettersOfStages['isDone'],
): Promise<boolean> {
  const length = (await lengthOf(fs, name)) ?? 0;
  const { trimmedTo = 0 } = length === 0 ? {} : await fs.stat(name);
  const writers = new Set(tasks.map(taskWriterName));
  // Search an ever longer tail, until the final append of every finished task has been seen.
  for (let tail = TAIL_BYTES; ; tail *= 16) {
    const missing = new Set(tasks.filter(isDone).map(taskWriterName));
    const fromOffset = Math.max(trimmedTo, length - tail);
    for await (const entry of fs.entries(name, { fromOffset })) {
      if (entry.kind !== 'append' || !writers.has(entry.writer)) continue;
      const { last = false } = decodeSinkMeta(entry.meta);
      if (!last) continue;
      if (entry.data.length > 0) return true;
      missing.delete(entry.writer);
    }
    if (missing.size === 0) return false;
    if (tail >= length - trimmedTo) return trimmedTo > 0; // what was trimmed may have had it
  }
}

/** The error for a refused retry. It recommends `--overwrite` only if that would duplicate no result. */
export function refusedRetry(plan: JobPlan, reason: string): Fault {
  const { id, spec } = plan;
  const added = sinksOf(plan).filter(
    ({ sink }) => sink.connector && !isUpsert(sink) && !maintainsRows(sink),
  );
  const isReplaceable =
    isReloadable(spec) ||
    added.every((output) => isQueryTable(output) && !isAppendedTo(output.sink));
  let remedy = 'only the corrected records as new input';
  // The later runs of a load fail for as long as the letters are open.
  if (readsNewFiles(spec)) remedy += ` and then use \`rainstorm dlq dismiss ${spec.name}\``;
  if (added.length === 0) remedy = '--overwrite to reprocess all input';
  else if (isReplaceable)
    remedy += ', or with --replace-rows to delete all rows and reprocess all input';
  return fault('RETRY_REFUSED', { name: spec.name, job: id.slice(0, 8), reason, remedy });
}

/** Why a rerun is impossible, as a clause for the error message. Null if it is possible. */
export async function obstacleToRerun(fs: FileSystem, plan: JobPlan): Promise<string | null> {
  const changed = (await whatChanged(fs, plan)) ?? (await modifiedOutput(fs, plan));
  if (changed !== null) return changed;
  const delivered = await deliveredUrls(fs, plan);
  const added = sinksOf(plan).find(({ sink }) => !isUpsert(sink) && delivered.includes(sink.file));
  if (added === undefined) return null;
  return `it would have to start over and send its results to ${added.sink.file} a second time`;
}

/**
 * Checks that a rerun is possible, and decides what it does to each output.
 * @throws RETRY_REFUSED if the input or output has changed, or results would be sent twice
 */
export async function acceptRerun(fs: FileSystem, plan: JobPlan): Promise<AcceptedDestination[]> {
  const obstacle = await obstacleToRerun(fs, plan);
  if (obstacle !== null) throw refusedRetry(plan, obstacle);
  const left = await readLeft(fs, plan.id);
  const accepted: AcceptedDestination[] = [];
  for (const output of sinksOf(plan)) {
    // If the job appended to a file, the earlier content of that file stays.
    const again = (await readEarlier(fs, output)).kind === 'append' ? 'append' : 'replace';
    accepted.push(
      await acceptDestination({ fs, output, again, dropped: plan, finished: null, left }),
    );
  }
  return accepted;
}

/** False if the job reads stdin, and has not stored it up to its end. */
export async function hasWholeStream(fs: FileSystem, { id, spec }: JobPlan): Promise<boolean> {
  for (const [i, { file }] of spec.sources.entries()) {
    if (isPipe(file) && (await lengthOf(fs, pipedEndFileName(id, i))) === null) return false;
  }
  return true;
}

/** Why the sources of a job do not give what it has read, as the end of a sentence; null when they do. */
async function whatChanged(fs: FileSystem, plan: JobPlan): Promise<string | null> {
  if (plan.spec.savepoint !== undefined)
    return 'it started from a savepoint, and cannot read the earlier input again';
  for (const [index, { file, follow, reload }] of plan.spec.sources.entries()) {
    if (reload !== undefined) continue; // any version will do
    if (follow)
      return `that needs a new run, and a retry does not rerun a job that followed ${file}`;
    const task: TaskRef = { job: plan.id, stage: 0, index };
    const state = await lastState(fs, walFileName(task));
    if (state === null) return 'its logs have been removed';
    const again = await sourceLines({ plan, fs, state, sourceIndex: index });
    if (typeof again === 'string') return `its source ${file} has changed (${again})`;
  }
  return null;
}

/** Copies a job's stored input to the job `to`: its lists of files, its stdin, and what it has inherited. */
export async function copyInputs(fs: FileSystem, { id, spec }: JobPlan, to: string): Promise<void> {
  const named = [inputsFileName, pipedInputFileName, pipedEndFileName];
  const names = (job: string): string[] => [
    seenFileName(job),
    knownKeysFileName(job),
    earlierLettersFileName(job),
    earlierStateFileName(job),
    writtenFileName(job),
    ...spec.sources.flatMap((_, i) => named.map((nameOf) => nameOf(job, i))),
  ];
  const targets = names(to);
  for (const [i, name] of names(id).entries()) {
    if ((await lengthOf(fs, name)) === null) continue;
    await fs.create(targets[i], to);
    for await (const piece of fs.read(name)) await fs.append(targets[i], piece);
  }
  const name = earlierInputFileName(id);
  if (await lengthOf(fs, name)) await copyLoggedInput(fs, earlierInputFileName(to), [{ name }]);
}
