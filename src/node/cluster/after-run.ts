/**
 * Runs the code that follows `run()` in a user's Python file, once its cluster job has ended.
 *
 * That code may read variables that the steps have set, so the task's process is kept alive as a
 * "continuation" (`operator/batch/continuation.ts`).
 *
 *   A1  The node that has kept a process runs it once the job's files are complete, with or without
 *       a client. What it prints goes to the log of its task.
 *   A2  A process whose attempt has been replaced is never run, so no two nodes run the code.
 *   A3  A client asks how the code ended. If it has seen the job end and no node has a process, one
 *       is started.
 */
import { type Clock, type Logger, reasonOf, sleep } from '../../core/index.ts';
import { planJob, type TaskRef } from '../../job/index.ts';
import type { JobView } from '../../leader/index.ts';
import { type Continuation, TaskLog } from '../../operator/index.ts';
import { type Continuations, checkEnd, dueStages } from '../../worker/index.ts';
import type { ClusterJobs } from './cluster-jobs.ts';

const RETRY_MS = 1000;

export interface AfterRunOptions {
  readonly continuations: Continuations;
  readonly jobs: ClusterJobs;
  readonly clock: Clock;
  readonly log: Logger;
  logPath(task: TaskRef): string;
}

/** Runs the processes that this node has kept for a job (A1). Retries while its state is unknown. */
export async function runKept(options: AfterRunOptions, job: string): Promise<void> {
  const { continuations, clock, log } = options;
  while (continuations.of(job).length > 0) {
    try {
      return await runWhenComplete(options, job);
    } catch (error) {
      log.warn('cannot tell yet whether a job is complete', { job, reason: reasonOf(error) });
      await sleep(clock, RETRY_MS);
    }
  }
}

async function runWhenComplete(options: AfterRunOptions, job: string): Promise<void> {
  const { continuations, jobs } = options;
  let view: JobView = await jobs.job(job);
  for await (const seen of jobs.watch(job)) view = seen;
  const tasks = await jobs.tasks(job);
  const due = dueStages(view).map(({ stage }) => stage);
  for (const { stage, epoch, continuation } of continuations.of(job)) {
    const task = tasks.find((each) => each.stage === stage && each.index === 0);
    // The process of a replaced attempt never runs, so no two nodes run the code (A2).
    const isCurrent = due.includes(stage) && (epoch === null || epoch === task?.epoch);
    if (isCurrent) await runLogged(options, { job, stage, index: 0 }, continuation);
    else await continuations.drop(job, stage);
  }
}

async function runLogged(
  { clock, log, logPath }: AfterRunOptions,
  task: TaskRef,
  continuation: Continuation,
): Promise<void> {
  const file = new TaskLog({ path: logPath(task), clock, logger: log });
  const { how } = await continuation.run((chunk) => file.write(chunk));
  if (how !== null) file.write(Buffer.from(`the code after run() ${how}\n`));
  file.close();
}

/**
 * Answers a client's poll (A3): false while the code has not ended.
 * @param mayStart whether to start a new process if no node has kept one
 * @throws AFTER_RUN_FAILED, AFTER_RUN_LOST
 */
export async function hasRunAfter(
  options: AfterRunOptions,
  job: string,
  mayStart: boolean,
): Promise<boolean> {
  const { continuations, jobs } = options;
  const view = await jobs.job(job);
  const plan = planJob(view.job, await jobs.spec(job));
  const found = await jobs.keptProcesses(view.job);
  for (const due of dueStages(view)) {
    const { stage } = due;
    const ends = found.filter((each) => each.stage === stage).map(({ end }) => end);
    if (ends.length === 0) {
      if (!mayStart) continue;
      const substitute = await continuations.obtain(plan, due);
      void runLogged(options, { job: view.job, stage, index: 0 }, substitute);
    }
    const end = ends.find((each) => each !== null);
    if (end === undefined) return false;
    checkEnd(plan, stage, end);
  }
  return true;
}
