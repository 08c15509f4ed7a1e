/** The copies of files on the disk of a node that is not running. `file-dirs.ts` has the layout. */
import { dirname, join } from 'node:path';
import { isFault } from '../core/index.ts';
import { type Disk, diskFault } from '../storage/index.ts';
import { fileCore } from './file-state.ts';
import { type PeekedFile, peekFile } from './peek-file.ts';

const FOLDERS = ['files', 'retired'] as const;

export interface FoundCopy {
  readonly folder: (typeof FOLDERS)[number];
  readonly point: number;
  /** `POINT/HASH` within the folder, which is the same for all copies of a file. */
  readonly path: string;
  /** Null if the copy is corrupt. */
  readonly file: Pick<PeekedFile, 'name' | 'length' | 'createdAt'> | null;
}

/** Lists the copies in the store at `root`, and changes nothing. */
export async function findCopies(disk: Disk, root: string): Promise<FoundCopy[]> {
  const copies: FoundCopy[] = [];
  for (const folder of FOLDERS) {
    for (const pointDir of await disk.list(join(root, folder))) {
      const point = Number.parseInt(pointDir, 16);
      for (const hash of await disk.list(join(root, folder, pointDir))) {
        const path = join(pointDir, hash);
        const file = await readCopy(disk, join(root, folder, path));
        if (file !== 'unwritten') copies.push({ folder, point, path, file });
      }
    }
  }
  return copies;
}

async function readCopy(disk: Disk, dir: string): Promise<FoundCopy['file'] | 'unwritten'> {
  try {
    const file = await peekFile({ disk, core: fileCore }, dir, '');
    return file ?? ((await hasBytes(disk, dir)) ? null : 'unwritten');
  } catch (error) {
    if (isFault(error, 'LOG_CORRUPT')) return null;
    throw diskFault(error, 'reading', dir);
  }
}

/** False for what a crash leaves of a file that was being created. */
async function hasBytes(disk: Disk, dir: string): Promise<boolean> {
  for (const name of await disk.list(dir)) {
    const segment = await disk.open(join(dir, name), 'read');
    if ((await segment.size().finally(() => segment.close())) > 0) return true;
  }
  return false;
}

/** Moves a copy atomically to the same path in the folder `to`, replacing an unwritten file. */
export async function moveCopy(
  disk: Disk,
  copy: FoundCopy,
  { root, to }: { readonly root: string; readonly to: string },
): Promise<void> {
  const source = join(root, copy.folder, copy.path);
  const target = join(to, copy.path);
  try {
    await disk.mkdir(dirname(target));
    if (!(await hasBytes(disk, target))) await disk.rmdir(target);
    await disk.rename(source, target);
    await disk.syncDir(dirname(target));
    await disk.syncDir(dirname(source));
  } catch (error) {
    throw diskFault(error, 'moving', source);
  }
}
