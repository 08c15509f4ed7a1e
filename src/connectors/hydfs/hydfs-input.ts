import type { FileSystem } from '../../hydfs/index.ts';
import { HYDFS_INODE, type SourceInput } from '../source-input.ts';
import { HydfsCursor } from './hydfs-cursor.ts';
import type { HydfsVersion } from './shared-hydfs.ts';

/** A job stores what it reads from a pipe under such a name (`pipedInputFileName`). */
const STORED_STDIN = /^jobs\/[^/]+\/input-\d+$/;

/** The bytes of a HyDFS file, which only grows. @throws FILE_MISSING */
export async function openHydfsInput(name: string, fs: FileSystem): Promise<SourceInput> {
  const file = await fs.stat(name);
  const cursor = new HydfsCursor(fs, file);
  const version: HydfsVersion = { name, createdAt: file.createdAt };
  return {
    name: STORED_STDIN.test(name) ? 'stdin' : `hydfs:${name}`,
    version,
    identity: async () => {
      const { length, createdAt } = await fs.stat(name);
      return { size: length, modifiedMs: createdAt, inode: HYDFS_INODE };
    },
    read: (into, offset) => cursor.read(into, offset),
    close: () => cursor.close(),
  };
}
