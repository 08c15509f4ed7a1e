/**
 * A file that is opened for each read, so that thousands can be read side by side with one descriptor. Each read
 * checks that the name still leads to the same file, which may have grown.
 */
import { fault } from '../../core/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import type { FileLocation } from '../../job/index.ts';
import { openInput } from '../open-input.ts';
import { HYDFS_INODE, type SourceIdentity, type SourceInput } from '../source-input.ts';
import { crcOfEnds, identifyByEnds } from '../text/text-identity.ts';

/** @throws SOURCE_MISSING, SOURCE_UNREADABLE, FILE_MISSING; so do its methods, and SOURCE_CHANGED */
export async function reopenedInput(location: FileLocation, fs: FileSystem): Promise<SourceInput> {
  const withInput = async <T>(use: (input: SourceInput) => Promise<T>): Promise<T> => {
    const input = await openInput(location, fs);
    try {
      return await use(input);
    } finally {
      await input.close();
    }
  };
  const { name, version, known } = await withInput(async (input) => {
    return { name: input.name, version: input.version, known: await identifyByEnds(input) };
  });
  return {
    name,
    version,
    identity: () => withInput((input) => input.identity()),
    read: (into, offset) =>
      withInput(async (input) => {
        const got = await input.read(into, offset);
        // checked afterwards, because the file may be truncated at any moment
        if (await isSameFile(input, known)) return got;
        throw fault('SOURCE_CHANGED', { source: name, how: 'it was modified or replaced' });
      }),
    close: () => Promise.resolve(),
  };
}

async function isSameFile(input: SourceInput, known: SourceIdentity): Promise<boolean> {
  const { inode, size, modifiedMs } = await input.identity();
  if (inode !== known.inode || size < known.size) return false;
  if (size === known.size || inode === HYDFS_INODE) return modifiedMs === known.modifiedMs;
  return (await crcOfEnds(input, known.size)) === known.ends;
}
