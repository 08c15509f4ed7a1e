/**
 * Limits the number of ended jobs, without deleting one that has something to lose.
 *
 * The control log would drop the oldest ones at a submission, and their files with them. That rule stays, because
 * voters of different releases must reach the same state. So the leader forgets expendable jobs first, and if too few
 * are, the submission suspends the rule.
 */
import { startsAtAcknowledged } from '../../connectors/index.ts';
import { type ControlLog, isLive, JOBS_ENDED_MAX, type JobRecord } from '../../control/index.ts';
import { type FileSystem, lengthOf } from '../../hydfs/index.ts';
import { countLetters, seenFileName } from '../../job/index.ts';
import { obstacleToCleaning, readablePlan } from './job-disk.ts';

interface Options {
  readonly control: ControlLog;
  readonly fs: FileSystem;
}

/**
 * Call it before a job named `name` is submitted. The runs of that name are left to the submission.
 * Returns whether the submission needs `keepsEnded`.
 */
export async function evictJobs({ control, fs }: Options, name: string): Promise<boolean> {
  const jobs = [...control.state.jobs.values()];
  // Live jobs count too, since any of them may end before the submission.
  let surplus = jobs.length - JOBS_ENDED_MAX;
  const ended = jobs.filter((record) => !isLive(record.state) && record.name !== name);
  ended.sort((a, b) => (a.endedAt ?? 0) - (b.endedAt ?? 0));
  for (const record of ended) {
    if (surplus <= 0) break;
    if (!(await isExpendable(fs, record))) continue;
    await control.propose({ kind: 'job-forget', term: control.term, job: record.job, at: 0 });
    surplus -= 1;
  }
  return surplus > 0;
}

/** It cannot resume, its results are delivered, and it has neither open dead letters nor a history. */
async function isExpendable(fs: FileSystem, record: JobRecord): Promise<boolean> {
  const { job } = record;
  if (obstacleToCleaning(record, await fs.statAll(`jobs/${job}/`)) !== null) return false;
  if (await hasHistory(fs, record)) return false;
  const { own, earlier } = await countLetters(fs, job);
  return own + earlier === 0;
}

/** Without its list of files or its copy of the acknowledged position, the next run of a load would repeat rows. */
async function hasHistory(fs: FileSystem, record: JobRecord): Promise<boolean> {
  if ((await lengthOf(fs, seenFileName(record.job))) !== null) return true;
  const plan = readablePlan(record);
  return plan?.spec.sources.some((_, index) => startsAtAcknowledged(plan, index)) === true;
}
