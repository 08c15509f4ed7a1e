import type { FileSystem } from '../../hydfs/index.ts';
import { type JobWarning, warningsFileName } from '../../job/index.ts';
import { appendLines } from './append-lines.ts';

/** Appends `warnings` to the job's warning file, which the first warning creates. */
export async function storeWarnings(
  fs: FileSystem,
  job: string,
  warnings: readonly JobWarning[],
): Promise<void> {
  await appendLines(fs, warningsFileName(job), warnings);
}
