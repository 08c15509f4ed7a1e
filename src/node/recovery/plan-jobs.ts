/**
 * Decides which jobs can continue after a recovery.
 *
 * 1. A job's files are spread over the ring, and a missing one looks like one that was never
 *    written. So no job is trusted unless the survivor holds every used point. That includes ended
 *    jobs, whose output files the leader would write again from an empty log.
 * 2. A survivor that holds every point has all files as of one moment, as after a power cut. A job
 *    that reads and writes only HyDFS continues from there, however long ago that was.
 * 3. External systems do not go back to that moment: a source may have discarded what it has sent
 *    since, and a sink may have more results. The survivor cannot know whether the others ran on
 *    without it, so such a job continues only if the operator says that they did not.
 */
import { isLive, type JobRecord } from '../../control/index.ts';
import { decodeJobSpec, isPipe, readsNewFiles, sinkSpecs } from '../../job/index.ts';

/** Why a job cannot continue. */
export type JobLoss = 'incomplete' | 'maybe-stale';

export interface Coverage {
  /** The survivor has an intact replica of every file. */
  readonly isComplete: boolean;
  /** The cluster did nothing without the survivor. */
  readonly isCurrent: boolean;
}

/** Null if the job stays as it is. */
export function lossOf(job: JobRecord, { isComplete, isCurrent }: Coverage): JobLoss | null {
  if (job.state === 'cancelled') return null;
  if (!isComplete) return 'incomplete';
  if (isCurrent) return null;
  const spec = decodeJobSpec(job.spec);
  // The next run of an incremental load continues where this one has ended.
  const mayContinue = isLive(job.state) || job.state === 'failed' || readsNewFiles(spec);
  const readsOutside = spec.sources.some(({ connector, file }) => connector || isPipe(file));
  const writesOutside = sinkSpecs(spec).some(({ connector }) => connector);
  return mayContinue && (readsOutside || writesOutside) ? 'maybe-stale' : null;
}

export const LOSS_REASONS: Readonly<Record<JobLoss, string>> = {
  incomplete: 'the cluster was recovered from a node that may lack some of its logs',
  'maybe-stale':
    'the cluster was recovered from a node whose logs may be older than its external sources or sinks',
};
