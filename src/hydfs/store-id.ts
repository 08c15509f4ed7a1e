import { join } from 'node:path';
import { fault, type Random, randomId } from '../core/index.ts';
import { type Disk, diskFault, errorCode } from '../storage/index.ts';

const FILE = 'store-id';
const ID = /^[0-9a-f]{32}\n$/;
/** Longer than an id, so that a file with trailing bytes is rejected. */
const READ_BYTES = 64;

/**
 * The id of the store in `root`: 128 random bits in hexadecimal. It is generated on first use and
 * never changes, even if the node's address does.
 * @throws STORE_ID_INVALID when the file does not hold an id, DISK_FAILED, DISK_FULL
 */
export async function openStoreId(disk: Disk, root: string, random: Random): Promise<string> {
  try {
    return (await readStoreId(disk, root)) ?? (await make(disk, root, randomId(random)));
  } catch (error) {
    throw diskFault(error, 'opening', join(root, FILE));
  }
}

/** Null if the store has no id yet. @throws STORE_ID_INVALID, DISK_FAILED */
export async function readStoreId(disk: Disk, root: string): Promise<string | null> {
  const path = join(root, FILE);
  try {
    const kept = await read(disk, path);
    if (kept === null) return null;
    if (!ID.test(kept)) throw fault('STORE_ID_INVALID', { path });
    return kept.trimEnd();
  } catch (error) {
    throw diskFault(error, 'opening', path);
  }
}

async function read(disk: Disk, path: string): Promise<string | null> {
  const file = await disk.open(path, 'read').catch((error: unknown) => {
    if (errorCode(error) === 'ENOENT') return null;
    throw error;
  });
  if (file === null) return null;
  try {
    const bytes = Buffer.alloc(READ_BYTES);
    return bytes.toString('latin1', 0, await file.read(bytes, 0));
  } finally {
    await file.close();
  }
}

/** Writes a temporary file and renames it, so that the id is never seen half written. */
async function make(disk: Disk, root: string, id: string): Promise<string> {
  await disk.mkdir(root);
  const draft = join(root, `${FILE}.new`);
  const file = await disk.open(draft, 'create');
  try {
    const bytes = Buffer.from(`${id}\n`);
    const written = await file.writev([bytes], 0);
    if (written < bytes.length) throw fault('DISK_FULL', { path: draft });
    await file.datasync();
  } finally {
    await file.close();
  }
  await disk.rename(draft, join(root, FILE));
  await disk.syncDir(root);
  return id;
}
