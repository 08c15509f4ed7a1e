/** Which input of a followed job a run that starts over would not see. Unlike a rebuild, that reads no rotated log. */
import { canRebuildFrom, logFileAt, sourceLocation } from '../../connectors/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import { type JobPlan, walFileName } from '../../job/index.ts';
import { lastState } from './resume-points.ts';

/** The subject of a warning; null if a new run would see all input. */
export async function goneInput(fs: FileSystem, plan: JobPlan): Promise<string | null> {
  for (const [index, { file, follow, connector, pattern }] of plan.spec.sources.entries()) {
    if (!follow) continue;
    if (connector !== undefined && canRebuildFrom(plan, index)) continue; // its current rows suffice
    if (connector !== undefined)
      return `${file} may no longer have the records that were read from it`;
    const location = sourceLocation(plan, index);
    if (location.kind !== 'local') continue;
    if (pattern === true)
      return `logs of ${file} that were rotated away or deleted are not read again`;
    if (await wasRotated(fs, plan, index, location.path)) {
      return `${file} was rotated, and rotated files are not read again`;
    }
  }
  return null;
}

async function wasRotated(
  fs: FileSystem,
  plan: JobPlan,
  index: number,
  path: string,
): Promise<boolean> {
  const state = await lastState(fs, walFileName({ job: plan.id, stage: 0, index }));
  if (state === null) return false;
  const { position } = state;
  const now = await logFileAt(path);
  const { began } = plan.spec.sources[index];
  const isReplaced = now === null || (began !== undefined && began.inode !== now.inode);
  return (
    isReplaced || now.size < position.offset || 'former' in position || 'bytesBefore' in position
  );
}
