import { dirname } from 'node:path';
import { fault } from '../core/index.ts';
import { type Disk, diskFault } from '../storage/index.ts';

/** Replaces the file at `path` atomically and durably. @throws DISK_FULL, DISK_FAILED */
export async function writeJsonFile(disk: Disk, path: string, value: unknown): Promise<void> {
  const draft = `${path}.new`;
  const bytes = Buffer.from(`${JSON.stringify(value, null, 2)}\n`);
  try {
    const file = await disk.open(draft, 'create');
    try {
      if ((await file.writev([bytes], 0)) < bytes.length) throw fault('DISK_FULL', { path });
      await file.datasync();
    } finally {
      await file.close();
    }
    await disk.rename(draft, path);
    await disk.syncDir(dirname(path));
  } catch (error) {
    throw diskFault(error, 'writing', path);
  }
}
