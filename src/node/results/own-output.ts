/** Whether anything but the job has written to its destination. */
import { open, stat } from 'node:fs/promises';
import { currentEarlier, keptLength, locate, resultsOf } from '../../connectors/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import type { JobPlan } from '../../job/index.ts';

/**
 * True when the local destination of `plan` has what the job has written, behind what stays of earlier runs,
 * and nothing else: then the job can write there again without being told so. A file that somebody has changed or
 * made since stays. Other destinations know by themselves who made them.
 */
export async function hasOnlyOwnOutput(fs: FileSystem, plan: JobPlan): Promise<boolean> {
  const destination = locate(plan.spec, plan.spec.sink.file);
  if (destination.kind !== 'local') return true;
  const found = await stat(destination.path).catch(() => null); // checked again, with a sentence, by who writes it
  if (found === null || found.size === 0) return true;
  const handle = await open(destination.path, 'r');
  try {
    const earlier = await currentEarlier(fs, plan);
    const isTable = plan.spec.sink.keep === 'last';
    let at = isTable ? 0 : keptLength(earlier);
    for await (const expected of resultsOf(fs, plan, earlier)) {
      const here = Buffer.alloc(expected.length);
      await handle.read(here, 0, here.length, at);
      if (!here.equals(expected)) return false;
      at += expected.length;
    }
    return at === found.size;
  } finally {
    await handle.close();
  }
}
