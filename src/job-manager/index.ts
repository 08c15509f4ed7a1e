/**
 * job-manager: accepts, resumes, updates and cleans up jobs, beside the leader that runs them.
 *
 *   const jobs = new JobManager(options);
 *   const { job } = await jobs.submit({ spec, overwrite: false });
 *   for await (const view of jobs.watch(job)) show(view);
 *
 * Everything that is detected about a job is decided once, when it is accepted, and stored with it.
 * README.md lists the subfolders in the order in which they may import each other.
 */
export { isScheduledLoad, loadsNewInput } from './accept/continued-sources.ts';
export { previewJob } from './accept/preview-job.ts';
export { JobManager } from './job-manager.ts';
export { hasOvertakenRequest } from './runs/awaited-types.ts';
export { typesToRebuildWith, withObstacle } from './runs/narrow-types.ts';
export { checkSavepoint, savepointHeader } from './savepoints/savepoint-file.ts';
export { acknowledgeJob } from './stored/acknowledge.ts';
export { Acknowledger } from './stored/acknowledger.ts';
export { completeJobs } from './stored/complete-jobs.ts';
export { type DeadLetterReader, firstDeadLetter } from './stored/first-dead-letter.ts';
export { onEnded, onForgotten } from './stored/forgotten-jobs.ts';
export { JobFileCleaner, type JobFileCleanerOptions } from './stored/job-file-cleaner.ts';
export {
  HISTORY_STEP_MS,
  JobHistory,
  type MinuteLine,
  minutesName,
  type RecentLine,
  recentLine,
  recentName,
} from './stored/job-history.ts';
export { JobLog, jobLogName } from './stored/job-log.ts';
export { NodeTasks, type NodeTasksOptions } from './stored/node-tasks.ts';
export { ResultPublisher } from './stored/result-publisher.ts';
export { sampleInput } from './stored/sample-input.ts';
export { loadedCodeCheck } from './update/loaded-code.ts';
export { readWritten } from './update/written-job.ts';
export { type SwitchedTables, switchedTables } from './versions/switch-progress.ts';
