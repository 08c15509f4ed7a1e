/**
 * The *writers* of a sink: the tasks that deliver its results to an external system.
 *
 * By default, all tasks of the writing stage append to one output log, and the first task delivers it. With several
 * writers, each task has an output log, a delivery log and an id in the external system of its own.
 *
 * 1. The number is decided when a job is accepted, and never changes. Each task that the stage can have is a writer.
 * 2. Writer 0 has the names and the id of a sole writer.
 * 3. Writers do not wait for each other. So the results of one key must all come from one task at a time, and a task
 *    gives up keys only once it has delivered their results.
 */
import { planJob, stageOf } from './job-plan.ts';
import { isUpsert, type JobSink, ownsRows } from './job-sinks.ts';

export interface SinkWriters {
  /** The most tasks that deliver at once. If it is 1, that is the first task of the writing stage, unless the sink is a file. */
  readonly count: number;
  /** Why, as a clause. */
  readonly reason: string;
}

/** What the code of the writing stage shows about the results that it gives a sink. */
export interface ResultKeys {
  /** The fields that are proven to hold the whole key by which the tasks share their records; null if there are none. */
  readonly taskKey: readonly string[] | null;
  /** A result may bring a key that `keyBy` does not name. */
  readonly hasOwnKeys: boolean;
}

/** How many writers a sink has, and why. */
export function sinkWriters(output: JobSink): SinkWriters {
  if (hasSeveralWriters(output))
    return { count: writersOf(output).length, reason: 'each task delivers its own results' };
  const reason = whyOneWriter(output) ?? output.sink.writers?.reason;
  return { count: 1, reason: reason ?? 'the job was accepted with one writer' };
}

/** Why the spec alone rules out several writers, as a clause; null if it does not. */
export function whyOneWriter(output: JobSink): string | null {
  const { spec, sink } = output;
  if (sink.connector === undefined) return 'a file has one writer';
  if (writingTasks(output) === 1) return 'one task has all of its results';
  if (spec.names !== 'hydfs') return 'the job runs on one machine';
  if (!spec.exactlyOnce) return 'the job runs at-least-once';
  if (sink.committedBy !== undefined) return 'it commits together with other tables';
  if (sink.apply || ownsRows(sink) || sink.replacesRows !== undefined)
    return 'its rows are replaced in one transaction';
  if (spec.queries !== undefined) return 'a query may replace its results in one transaction';
  return null;
}

/** Why two tasks might have results with the same key of the sink (3), as a clause; null if they cannot. */
export function whyKeysMayMeet(
  { sink }: JobSink,
  { taskKey, hasOwnKeys }: ResultKeys,
): string | null {
  if (hasOwnKeys) return 'its results may have keys of their own, which do not choose the task';
  if (sink.keyBy.length === 0 && !isUpsert(sink)) return null;
  if (taskKey?.every((field) => sink.keyBy.includes(field))) return null;
  return 'the results of each key must stay in order, and that key is not known to choose the task';
}

/** The most tasks that the stage which writes a sink can have. */
export function writingTasks({ spec, stage }: JobSink): number {
  return stageOf(planJob('unsubmitted', spec), stage).tasks;
}

/** Whether each task has its own logs for this sink. */
export function hasOwnLogs({ sink }: Pick<JobSink, 'sink'>): boolean {
  return (sink.writers?.count ?? 1) > 1;
}

/** Whether they still deliver new results, which they do until an edit gives the sink to a pass-through stage. */
export function hasSeveralWriters(output: JobSink): boolean {
  return hasOwnLogs(output) && writingTasks(output) > 1;
}

/** The sink as task number `task` writes it, which names that task's logs. */
export function writtenBy(output: JobSink, task: number): JobSink {
  return hasOwnLogs(output) && task > 0 ? { ...output, writer: task } : output;
}

/** The sink as each of its writers has it; one for each output log. */
export function writersOf(output: JobSink): JobSink[] {
  const length = output.sink.writers?.count ?? 1;
  return Array.from({ length }, (_, task) => writtenBy(output, task));
}
