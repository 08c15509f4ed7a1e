/** Stores what a resumed job does at a gap in its input files; `job/gaps.ts` has the format. */
import { isFault } from '../../core/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import { type GapChoice, gapChoiceFileName, type JobPlan, readGapChoice } from '../../job/index.ts';

export async function storeGapChoice(
  fs: FileSystem,
  plan: JobPlan,
  choice: GapChoice = 'fail',
): Promise<void> {
  if (choice === (await readGapChoice(fs, plan))) return;
  const name = gapChoiceFileName(plan.id);
  await fs.create(name).catch((error: unknown) => {
    if (!isFault(error, 'FILE_EXISTS')) throw error;
  });
  await fs.append(name, Buffer.from(`${JSON.stringify(choice)}\n`));
}
