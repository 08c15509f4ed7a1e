/** Works out which files count as read after a run with `again: new-files`, so that the next run skips them. */
import { filesRead, readSeen, type SeenFile } from '../../connectors/index.ts';
import type { JobState } from '../../control/index.ts';
import { type FileSystem, lengthOf } from '../../hydfs/index.ts';
import {
  type JobPlan,
  readsNewFiles,
  seenFileName,
  tasksOf,
  walFileName,
} from '../../job/index.ts';
import { readSourceLog } from '../../worker/index.ts';
import { lastState } from '../runs/resume-points.ts';

/** Whether the run adds its files to the history. Earlier releases ignored `again=new-files` in a sink that a script declares. */
export async function recordsFiles(fs: FileSystem, { id, spec }: JobPlan): Promise<boolean> {
  return readsNewFiles(spec) && (await lengthOf(fs, seenFileName(id))) !== null;
}

/**
 * What a run and those before it have read.
 * @param state the state in which the run ended, or null to count only the runs before it
 */
export async function seenBy(
  fs: FileSystem,
  plan: JobPlan,
  state: JobState | null,
): Promise<readonly SeenFile[]> {
  const seen = [...(await readSeen(fs, plan.id))];
  if (state === null) return seen;
  for (const task of tasksOf(plan, 0)) {
    // A finished run has read all of its files. A stopped one has read them only up to its logged position.
    const last = state === 'stopped' ? await lastState(fs, walFileName(task)) : null;
    const stoppedAt = last?.stopAt ?? last?.position ?? { line: 0 };
    const isMerged = last !== null && plan.spec.sources[task.index].splits !== undefined;
    const whole = isMerged ? (await readSourceLog(fs, walFileName(task), 0)).state : null;
    const at = state === 'stopped' ? { ...stoppedAt, ...whole?.progress.position } : null;
    seen.push(...(await filesRead(plan, task.index, { fs, at })));
  }
  return seen;
}
