/**
 * `--require-unchanged`: refuses a run with `again: new-files` if content that an earlier run has loaded
 * was edited or replaced under the same name. Digests decide, so no correction is missed. A file may grow.
 */
import { type ListedFile, readInputList } from '../../connectors/index.ts';
import { fault } from '../../core/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import { type JobPlan, sinkSpecs } from '../../job/index.ts';
import { reloadOption } from '../runs/row-holders.ts';

/** @throws LOADED_FILE_CHANGED */
export async function requireUnchanged(
  job: Pick<JobPlan, 'id' | 'spec'>,
  fs: FileSystem,
): Promise<void> {
  for (const [index, source] of job.spec.sources.entries()) {
    if (source.pattern !== true || source.connector !== undefined) continue;
    const files: readonly ListedFile[] = await readInputList(job, index, fs);
    const changed = files.find(({ isRewritten }) => isRewritten);
    if (changed === undefined) continue;
    const [sink] = sinkSpecs(job.spec);
    const option = reloadOption(job.spec, sink);
    throw fault('LOADED_FILE_CHANGED', { file: changed.name, url: sink.file, option });
  }
}
