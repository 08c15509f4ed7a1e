/** Reads the last logged positions of a job's sources, to tell the user where a resumed job continues. */
import type { ResumePoint } from '../../api/index.ts';
import { placeInList } from '../../connectors/index.ts';
import { type JobRecord, taskKey } from '../../control/index.ts';
import { isFault } from '../../core/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import { hasLines, type JobPlan, SOURCE_STAGE, tasksOf, walFileName } from '../../job/index.ts';
import { decodeRecord } from '../../kernels/index.ts';
import type { SourceState } from '../../worker/index.ts';

/**
 * Where the sources of an unfinished job resume, according to the logs of their tasks. Sources that have ended, and
 * those that start at their first record, are left out.
 * @param tasks the job's tasks in the control state
 */
export async function resumePoints(
  fs: FileSystem,
  plan: JobPlan,
  tasks: JobRecord['tasks'],
): Promise<ResumePoint[]> {
  const stage = plan.stages.findIndex(({ kind }) => kind === SOURCE_STAGE);
  const left = tasksOf(plan, stage).filter(({ index }) => !tasks.get(taskKey(stage, index))?.done);
  const points = left.map(async (task): Promise<ResumePoint[]> => {
    const { file, reload, isRemoved } = plan.spec.sources[task.index];
    if (reload !== undefined || isRemoved) return [];
    const state = await lastState(fs, walFileName(task));
    if (state === null || state.over === true || state.position.line === 0) return [];
    const { position } = state;
    const { line, offset } = position;
    const place = await placeInList({ plan, index: task.index, fs }, position);
    const unit = hasLines(plan.spec.sources[task.index]) ? {} : { unit: 'record' as const };
    return [{ file, line, ...unit, ...place, offset }];
  });
  return (await Promise.all(points)).flat();
}

/** The newest record in the log of a source task; null when there is none. */
export async function lastState(fs: FileSystem, name: string): Promise<SourceState | null> {
  let last: SourceState | null = null;
  try {
    const { trimmedTo, length } = await fs.stat(name);
    const lastByte = Math.max(trimmedTo, length - 1);
    for await (const entry of fs.entries(name, { fromOffset: lastByte })) {
      if (entry.kind === 'append') last = decodeRecord(entry.data).state as SourceState;
    }
  } catch (error) {
    if (!isFault(error, 'FILE_MISSING')) throw error;
  }
  return last;
}
