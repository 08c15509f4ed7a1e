/**
 * Decides whether a bundled stage that starts with one reader can have more.
 *
 * As any task with one process, that reader may turn out to keep state in its own variables (`input-log.ts`). Such state
 * needs all records. So the source claims the stage before it first uses another reader, and the reader claims it before
 * it first commits such state. Both try to create one file, and the first wins for the life of the job.
 */
import { isFault } from '../../core/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import { isBundled, type JobPlan, readerClaimFileName, stageOf } from '../../job/index.ts';

export function startsWithOneReader(plan: JobPlan, stage: number): boolean {
  return isBundled(plan, stage) && stageOf(plan, stage).tasksAtFirst === 1;
}

/** False if the stage has been claimed for the other use. A later attempt gets the same answer. */
export async function claimReaders(
  fs: Pick<FileSystem, 'create'>,
  { job, stage }: { readonly job: string; readonly stage: number },
  use: 'several-readers' | 'own-state',
): Promise<boolean> {
  try {
    await fs.create(readerClaimFileName(job, stage), use);
    return true;
  } catch (error) {
    if (isFault(error, 'FILE_EXISTS')) return false;
    throw error;
  }
}
