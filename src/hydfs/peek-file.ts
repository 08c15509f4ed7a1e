import { fault } from '../core/index.ts';
import { type Disk, errorCode, peekLog } from '../storage/index.ts';
import { Malformed } from './bytes.ts';
import { decodeEntry, decodeSnapshot, nameInSnapshot } from './file-entry.ts';
import type { FileCore } from './file-state.ts';

/** A file's attributes in a listing, other than its name and location. */
export interface FileFacts {
  /** Logical data bytes. */
  readonly length: number;
  /** Bytes below this offset were trimmed. */
  readonly trimmedTo: number;
  /** Milliseconds since 1970. */
  readonly createdAt: number;
  readonly writers: number;
}

export interface PeekedFile extends FileFacts {
  readonly name: string;
}

/**
 * Reads the attributes of the closed file in `dir`; null when there is none or its name does not
 * begin with `prefix`. This avoids opening it, which would sync its last entries.
 * @throws LOG_CORRUPT
 */
export async function peekFile(
  options: { readonly disk: Disk; readonly core: FileCore },
  dir: string,
  prefix: string,
): Promise<PeekedFile | null> {
  const { disk, core } = options;
  try {
    return await peekLog(disk, dir, async ({ header, entries, oldestHeader }) => {
      const name = nameInSnapshot(header);
      if (!name.startsWith(prefix)) return null;
      const state = decodeSnapshot(header);
      let index = 0;
      for await (const payload of entries()) {
        core.apply(state, decodeEntry(state, payload).request, index);
        index += 1;
      }
      const oldest = await oldestHeader();
      const trimmedTo = oldest === null ? 0 : decodeSnapshot(oldest).length;
      const { length, createdAt, writers } = state;
      return { name, length, trimmedTo, createdAt, writers: writers.size };
    });
  } catch (error) {
    if (errorCode(error) === 'ENOENT') return null; // it was removed meanwhile
    if (!(error instanceof Malformed)) throw error;
    throw fault('LOG_CORRUPT', { path: dir, offset: 0, reason: error.message }, error);
  }
}
