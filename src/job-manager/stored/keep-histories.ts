/**
 * The control log forgets the oldest ended jobs, and their files go with them. The history of `again: new-files` is
 * such a file, and without it the next load would repeat all rows. So the leader forgets other jobs first.
 * The log's own rule stays as it is, because voters of different releases must reach the same state.
 */
import { startsAtAcknowledged } from '../../connectors/index.ts';
import { type ControlLog, isLive, JOBS_ENDED_MAX, type JobRecord } from '../../control/index.ts';
import { type FileSystem, lengthOf } from '../../hydfs/index.ts';
import { seenFileName } from '../../job/index.ts';
import { readablePlan } from './job-disk.ts';

interface Options {
  readonly control: ControlLog;
  readonly fs: FileSystem;
}

/** Call it before a job named `name` is submitted. The runs of that name are left to the submission. */
export async function keepHistories({ control, fs }: Options, name: string): Promise<void> {
  const jobs = [...control.state.jobs.values()];
  // Live jobs count too, since any of them may end before the submission.
  let surplus = jobs.length - JOBS_ENDED_MAX;
  const ended = jobs.filter((record) => !isLive(record.state));
  ended.sort((a, b) => (a.endedAt ?? 0) - (b.endedAt ?? 0));

  const expendable: string[] = [];
  let isHistoryAtRisk = false;
  for (const record of ended) {
    if (surplus <= 0) break;
    if (await hasHistory(fs, record)) {
      isHistoryAtRisk = true;
    } else if (record.name !== name) {
      expendable.push(record.job);
      surplus -= 1;
    }
  }
  if (!isHistoryAtRisk) return;
  for (const job of expendable)
    await control.propose({ kind: 'job-forget', term: control.term, job, at: 0 });
}

/** A load that starts at an acknowledged position keeps a copy of it, and the dead letters of earlier runs. */
async function hasHistory(fs: FileSystem, record: JobRecord): Promise<boolean> {
  if ((await lengthOf(fs, seenFileName(record.job))) !== null) return true;
  const plan = readablePlan(record);
  return plan?.spec.sources.some((_, index) => startsAtAcknowledged(plan, index)) === true;
}
