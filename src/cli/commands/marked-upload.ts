/** Uploads a new HyDFS file so that no job reads a part of it (`job/unfinished-uploads.ts`). */
import type { Service } from '../../api/index.ts';
import { fault, isFault } from '../../core/index.ts';
import { type FileInfo, lengthOf } from '../../hydfs/index.ts';
import { uploadMarkerOf } from '../../job/index.ts';
import type { Io } from '../io.ts';

type Files = Pick<Service, 'create' | 'remove' | 'stat'>;

/**
 * Creates `name`, and has `fill` append its content and return its length. A failure or Ctrl-C removes the file
 * again. After a kill or a lost connection, it stays marked.
 * @returns null if it was interrupted
 * @throws FILE_EXISTS, UPLOAD_UNFINISHED
 */
export async function uploadMarked(
  files: Files,
  name: string,
  io: Pick<Io, 'onInterrupt'>,
  fill: () => Promise<number>,
): Promise<FileInfo | null> {
  const interrupted = Promise.withResolvers<null>();
  const info = await createMarked(files, name);
  const release = io.onInterrupt(() => interrupted.resolve(null));
  let length: number | null;
  try {
    length = await Promise.race([fill(), interrupted.promise]).finally(release);
  } catch (error) {
    // The first error is the one to report, and what cannot be removed stays marked.
    await Promise.allSettled([removeWithMarker(files, name)]);
    throw error;
  }
  if (length === null) await removeWithMarker(files, name);
  else await files.remove(uploadMarkerOf(name));
  return length === null ? null : { ...info, length };
}

async function createMarked(files: Files, name: string): Promise<FileInfo> {
  const marker = uploadMarkerOf(name);
  if ((await lengthOf(files, name)) !== null) {
    const isMarked = (await lengthOf(files, marker)) !== null;
    throw fault(isMarked ? 'UPLOAD_UNFINISHED' : 'FILE_EXISTS', { name });
  }
  await files.create(marker).catch((error: unknown) => {
    throw isFault(error, 'FILE_EXISTS') ? fault('UPLOAD_UNFINISHED', { name }, error) : error;
  });
  return files.create(name).catch(async (error: unknown) => {
    // After any other error, the file may have been created.
    if (isFault(error, 'FILE_EXISTS')) await files.remove(marker);
    throw error;
  });
}

/** @throws FILE_MISSING if there is neither the file nor its marker */
export async function removeWithMarker(files: Files, name: string): Promise<void> {
  const marker = uploadMarkerOf(name);
  const isMarked = (await lengthOf(files, marker)) !== null;
  await files.remove(name).catch((error: unknown) => {
    if (!isMarked || !isFault(error, 'FILE_MISSING')) throw error;
  });
  if (isMarked) await files.remove(marker);
}
