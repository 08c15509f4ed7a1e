/** Tests whether the disk of a data directory takes writes. */
import { statfs } from 'node:fs/promises';
import { closingAfter, fault, type Random, writeWhole } from '../core/index.ts';
import type { DataDir } from './data-dir.ts';
import type { Disk } from './disk.ts';
import { keepReserve } from './reserve.ts';

const ROUTINE_BYTES = 4096;
/** More than a lent part of the reserve, which must not make a full disk look healthy. */
const FREE_BYTES_MIN = 256 * 1024;
/** Only a real write shows that a quota has room again. */
const RECOVERY_BYTES = 1024 * 1024;
/** A disk has recovered when this much of it is free, or this share of a small one. */
const HEADROOM_BYTES = 64 * 1024 * 1024;
const HEADROOM_SHARE = 1 / 16;

/** After a failure, a probe demands more headroom, so that a few freed bytes end no outage. */
export type ProbeKind = 'routine' | 'recovery';

/**
 * Writes and syncs new bytes, and replenishes the reserve.
 * @throws DISK_FULL, or the error of the disk
 */
export async function probeDisk(
  { disk, dir, random }: { readonly disk: Disk; readonly dir: DataDir; readonly random: Random },
  kind: ProbeKind,
): Promise<void> {
  const path = dir.probe;
  const file = await disk.open(path, 'create');
  const write = async (): Promise<void> => {
    if (!(await hasHeadroom(dir.root, kind))) throw fault('DISK_FULL', { path });
    const bytes = random.bytes(kind === 'routine' ? ROUTINE_BYTES : RECOVERY_BYTES);
    const isWhole = await writeWhole([bytes], 0, (rest, at) => file.writev(rest, at));
    if (!isWhole) throw fault('DISK_FULL', { path });
    await file.datasync();
  };
  // Blocks that the file kept would let the next probe succeed on a full disk.
  await closingAfter(() => file.truncate(0).finally(() => file.close()), write);
  await keepReserve(dir.root, random);
}

async function hasHeadroom(path: string, kind: ProbeKind): Promise<boolean> {
  const { bavail, bfree, blocks, bsize } = await statfs(path);
  if (blocks === 0) return true; // this file system does not report its size
  if (kind === 'routine') return bfree * bsize >= FREE_BYTES_MIN;
  return bavail * bsize >= Math.min(HEADROOM_BYTES, blocks * bsize * HEADROOM_SHARE);
}
