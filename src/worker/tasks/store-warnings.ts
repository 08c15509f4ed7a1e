import { isFault } from '../../core/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import { type JobWarning, warningsFileName } from '../../job/index.ts';

/** Appends `warnings` to the job's warning file, which the first warning creates. */
export async function storeWarnings(
  fs: FileSystem,
  job: string,
  warnings: readonly JobWarning[],
): Promise<void> {
  const name = warningsFileName(job);
  await fs.create(name).catch((error: unknown) => {
    if (!isFault(error, 'FILE_EXISTS')) throw error;
  });
  await fs.append(name, Buffer.from(warnings.map((one) => `${JSON.stringify(one)}\n`).join('')));
}
