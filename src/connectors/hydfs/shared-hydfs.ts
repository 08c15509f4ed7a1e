/** The HyDFS files of a source, as its readers see them. */
import { fault, isFault } from '../../core/index.ts';
import type { FileInfo, FileSystem } from '../../hydfs/index.ts';
import type { SharedFiles } from '../source-input.ts';

/** The time of its creation tells a file from a later one of the same name. */
export type HydfsVersion = Pick<FileInfo, 'name' | 'createdAt'>;

export function sharedHydfs(fs: FileSystem): SharedFiles {
  const closing = new AbortController();
  const { signal } = closing;
  const read: SharedFiles['read'] = async (version, from, to) => {
    const { name, createdAt } = version as HydfsVersion;
    const changed = (how: string, cause?: unknown): Error =>
      fault('SOURCE_CHANGED', { source: `hydfs:${name}`, how }, cause);
    try {
      const pieces: Uint8Array[] = [];
      for await (const piece of fs.read(name, { from, to, isOnce: true, signal }))
        pieces.push(piece);
      signal.throwIfAborted();
      // Only a check after the read proves that the bytes are from this version.
      if ((await fs.stat(name)).createdAt === createdAt) return Buffer.concat(pieces);
    } catch (error) {
      throw isFault(error, 'FILE_MISSING') ? changed('it was deleted', error) : error;
    }
    throw changed('it was replaced by another file');
  };
  return { read, close: () => closing.abort() };
}
