/**
 * Finds a job's bottleneck (its "limit"), and estimates how many tasks that stage would need.
 *
 * A stage is saturated if it is busy nearly all the time and has a backlog, which means a long input
 * queue or a backpressured producer. The bottleneck is the busiest of these stages, and the last one
 * of several that are equally busy. Stage 0 holds the sources.
 */

import { TASKS_MAX } from '../job/index.ts';
import { inputStages, queuedFor, sentTo } from './stage-graph.ts';
import type { StageView } from './view-types.ts';

/** A stage that is busy for this share of the time is saturated. */
const WORKING_MIN = 0.9;
/** Busy shares that differ by no more than this count as equal. */
const WORKING_TOLERANCE = 0.06;
/** The keys are skewed if one task's busy share exceeds the mean of the others by this much. */
const SKEW_MIN = 0.25;
/** Less backpressure than this share of the time occurs even when the consumer keeps up. */
const HELD_BACK_MIN = 0.05;
/** A queue with up to this many seconds of work is normal. */
const QUEUE_SECONDS_MAX = 1;

export interface Limit {
  /** Its place among the stages of the job. */
  readonly stage: number;
  /** Only one task is saturated, because it has the most frequent keys. */
  readonly isOneTask: boolean;
  /** How many tasks share its work. */
  readonly tasks: number;
  /** How many tasks would keep up; null if the input has no rate, or more tasks would not help. */
  readonly needed: number | null;
}

/** Null when the job keeps up, is paced, or waits for the disk. */
export function limitOf(stages: readonly StageView[]): Limit | null {
  const saturated = [...stages.keys()].filter((stage) => isSaturated(stages, stage));
  const workingOf = (stage: number): number =>
    stages[stage].mostWorking ?? stages[stage].time?.working ?? 0;
  const most = Math.max(...saturated.map(workingOf));
  const stage = saturated.findLast((each) => most - workingOf(each) <= WORKING_TOLERANCE);
  if (stage === undefined) return null;
  const { time, sharing, tasks, oneTaskReason } = stages[stage];
  const count = sharing ?? tasks;
  const isOneTask = (time?.working ?? 0) < WORKING_MIN && hasBusyTask(stages[stage], count);
  return {
    stage,
    isOneTask,
    tasks: count,
    needed: isOneTask || oneTaskReason ? null : neededTasks(stages, stage, count),
  };
}

function isSaturated(stages: readonly StageView[], stage: number): boolean {
  const { time, busiest = 0, mostWorking = 0 } = stages[stage];
  if (stage === 0 || time === undefined) return false;
  return Math.max(time.working, mostWorking, busiest) >= WORKING_MIN && hasBacklog(stages, stage);
}

/** Whether one of the `count` tasks that share the keys works clearly more than the others. */
function hasBusyTask(
  { time, busiest = 0, busy = time?.working ?? 0 }: StageView,
  count: number,
): boolean {
  if (count === 1) return false;
  const others = (busy * count - busiest) / (count - 1);
  return busiest - others >= SKEW_MIN;
}

function hasBacklog(stages: readonly StageView[], stage: number): boolean {
  const isHeldBack = inputStages(stages, stage).some(
    (input) => (stages[input].time?.heldBack ?? 0) >= HELD_BACK_MIN,
  );
  return (
    isHeldBack || queuedFor(stages, stage) > Math.max(1, stages[stage].rate * QUEUE_SECONDS_MAX)
  );
}

/** tasks = seconds per record * source records per second * records at this stage per source record */
function neededTasks(stages: readonly StageView[], stage: number, count: number): number | null {
  const wanted = stages[0].trend?.wanted;
  const { speed = 0, busyTasks = 0 } = stages[stage].trend ?? {};
  if (wanted === undefined || speed === 0) return null;
  const needed = Math.ceil((busyTasks / speed) * wanted * tuplesOfOne(stages, stage));
  return needed > count ? needed : null;
}

/** Milliseconds of work per record; null while the stage consumes none. */
export function costOf({ time, speed = 0, sharing, tasks }: StageView): number | null {
  if (time === undefined || speed < 1e-3) return null;
  return (time.working * (sharing ?? tasks) * 1000) / speed;
}

/**
 * How many records reach `stage` for each source record: 0.1 behind a filter that keeps a tenth. It
 * multiplies each stage's ratio of outputs to inputs. Dividing this stage's total by that of the
 * source would make a long queue look like a filter.
 */
export function tuplesOfOne(stages: readonly StageView[], stage: number): number {
  if (stage === 0) return 1;
  const read = stages[0].counts.out ?? 0;
  // The result for each stage so far. Stages are numbered so that producers come first.
  const arriving = [1];
  const sent = (from: number, to: number): number => {
    if (from === 0) return read === 0 ? 1 : (stages[to].sourceRecords ?? read) / read;
    const taken = stages[from].counts.in ?? 0;
    return taken === 0 ? arriving[from] : (arriving[from] * sentTo(stages[from], to)) / taken;
  };
  for (let to = 1; to <= stage; to++) {
    arriving.push(inputStages(stages, to).reduce((sum, from) => sum + sent(from, to), 0));
  }
  return arriving[stage];
}

/**
 * For each stage after the source, how many source records have not passed it, including unread
 * ones. An estimate.
 */
export function backlogsOf(stages: readonly StageView[]): number[] {
  const counts = stages.at(0)?.counts ?? {};
  const { in: read = 0, bytes = 0, unread = 0, unreadLog = 0, unreadRecords = 0 } = counts;
  // The size of a database's log says nothing about the number of records in it.
  const estimate = bytes === 0 ? 0 : (Math.max(0, unread - unreadLog) * read) / bytes;
  const backlogs = [Math.max(unreadRecords, estimate)];
  for (let stage = 1; stage < stages.length; stage++) {
    const upstream = Math.max(...inputStages(stages, stage).map((input) => backlogs[input]));
    backlogs.push(upstream + queuedFor(stages, stage) / (tuplesOfOne(stages, stage) || 1));
  }
  return backlogs.slice(1);
}

/** `match is the bottleneck; it needs 5 tasks to keep up and has 4`; null without a limit. */
export function describeLimit(stages: readonly StageView[]): string | null {
  const limit = limitOf(stages);
  if (limit === null) return null;
  const { isOneTask, tasks, needed } = limit;
  const { name, oneTaskReason } = stages[limit.stage];
  if (oneTaskReason)
    return `${name} is the bottleneck; more tasks cannot help, because ${oneTaskReason}`;
  if (isOneTask)
    return `${name} is the bottleneck: one of its ${tasks} tasks receives the most frequent keys`;
  if (needed !== null && needed > TASKS_MAX)
    return `${name} is the bottleneck; even ${TASKS_MAX} tasks, the most that it can have, would not keep up`;
  const more = needed === null ? '' : `; it needs ${needed} tasks to keep up and has ${tasks}`;
  return `${name} is the bottleneck${more}`;
}
