/** Stores the freshness of jobs; `job/freshness.ts` has the format. */
import { isFault } from '../../core/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import { freshnessFileName, readFreshness } from '../../job/index.ts';

/** Gives `job` the freshness `ms`, if there is one. Its source tasks notice that within a second. */
export async function storeFreshness(
  fs: FileSystem,
  job: string,
  ms: number | null | undefined,
): Promise<void> {
  if (ms === null || ms === undefined || ms === (await readFreshness(fs, job))) return;
  const name = freshnessFileName(job);
  await fs.create(name).catch((error: unknown) => {
    if (!isFault(error, 'FILE_EXISTS')) throw error;
  });
  await fs.append(name, Buffer.from(`${ms}\n`));
}
