import { createReadStream } from 'node:fs';
import { stat } from 'node:fs/promises';
import { resolve } from 'node:path';
import { APPEND_BYTES_MAX, APPENDS_AHEAD } from '../api/index.ts';
import { type FaultCode, fault, isFault, mapConcurrent, reasonOf } from '../core/index.ts';
import type { FileSystem } from '../hydfs/index.ts';
import type { Share } from '../transport/index.ts';

/** What ends a wait for an answer: whoever was asked may have done it, or may do it yet. */
const unanswered: ReadonlySet<FaultCode> = new Set<FaultCode>([
  'FILES_UNREACHABLE',
  'LOG_CLOSED', // the node is shutting down
  'PEER_LOST',
  'PEER_SILENT',
  'PEER_SLOW',
  'PEER_CLOSED',
]);

/** `error` of an append for whoever would repeat it: APPEND_UNSURE when there was no answer. */
export function appendTrouble(name: string, error: unknown): unknown {
  if (!isFault(error) || !unanswered.has(error.code)) return error;
  return fault('APPEND_UNSURE', { name, reason: reasonOf(error) }, error);
}

/**
 * Appends the file at `path` of this machine, in pieces between which appends of others may lie, and of
 * which, when one fails, none is there without those before it: they have numbers of one writer. A
 * relative path begins at the directory in which this process was started. Gives the bytes; `onProgress` is
 * given how many of them are there, and how many the file had at the start.
 * @throws SOURCE_UNREADABLE; what appending throws
 */
export async function appendFile(
  fs: FileSystem,
  name: string,
  path: string,
  onProgress: (share: Share) => void,
): Promise<number> {
  const source = resolve(path);
  const unreadable = (reason: string, cause?: unknown): Error =>
    fault('SOURCE_UNREADABLE', { source, reason }, cause);
  const found = await stat(source).catch((error: unknown) => {
    throw unreadable(reasonOf(error), error);
  });
  if (!found.isFile()) throw unreadable('it is not a regular file');
  const { size: total } = found;
  let appended = 0;
  onProgress({ done: 0, total });
  const pieces = createReadStream(source, { highWaterMark: APPEND_BYTES_MAX });
  pieces.once('error', (error) => pieces.destroy(unreadable(reasonOf(error), error)));
  const append = async (piece: Uint8Array): Promise<number> => {
    await fs.append(name, piece);
    return piece.length;
  };
  for await (const bytes of mapConcurrent(pieces, APPENDS_AHEAD, append)) {
    appended += bytes;
    onProgress({ done: appended, total });
  }
  return appended;
}
