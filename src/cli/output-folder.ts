/** Creates the missing folders of the file that `-o` names. A refused job and a preview leave none behind. */
import { mkdir, rmdir } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { fault, reasonOf } from '../core/index.ts';
import { namesLocalFolder, parseLocation } from '../job/index.ts';
import { errorCode, nodeDisk } from '../storage/index.ts';
import type { Flags } from './options.ts';

/** An unexpanded `~/`, or a URL that has lost a slash, as in `s3:/bucket`. Creating it would hide the mistake. */
const MISTAKEN_FOLDER = /^(?:~[^/]*|[a-z][a-z0-9+.-]*:)\//i;

interface FolderOptions extends Partial<Pick<Flags, 'output' | 'detach'>> {
  readonly cwd: string;
  /** A preview needs the folder too, to check that the file can be written. */
  readonly isPreview: boolean;
}

/** @throws DESTINATION_UNWRITABLE */
export async function withOutputFolder<T>(
  { output, detach, cwd, isPreview }: FolderOptions,
  use: () => Promise<T>,
): Promise<T> {
  // A detached job writes only to HyDFS, and an archive creates its own folder.
  if (output === undefined || detach || namesLocalFolder(output)) return use();
  const location = parseLocation(output);
  if (location.kind !== 'local' || MISTAKEN_FOLDER.test(output)) return use();
  const created = await createFoldersOf(resolve(cwd, location.path));
  const result = await use().catch(async (error: unknown) => {
    await removeEmpty(created);
    throw error;
  });
  if (isPreview) await removeEmpty(created);
  return result;
}

/** Returns the new folders, innermost first. */
async function createFoldersOf(file: string): Promise<string[]> {
  try {
    const outermost = await mkdir(dirname(file), { recursive: true });
    if (outermost === undefined) return [];
    const created: string[] = [];
    for (let folder = dirname(file); folder.length >= outermost.length; folder = dirname(folder)) {
      created.push(folder);
      await nodeDisk.syncDir(dirname(folder));
    }
    return created;
  } catch (error) {
    throw fault('DESTINATION_UNWRITABLE', { destination: file, reason: reasonOf(error) }, error);
  }
}

async function removeEmpty(folders: readonly string[]): Promise<void> {
  for (const folder of folders) {
    await rmdir(folder).catch((error: unknown) => {
      if (errorCode(error) !== 'ENOTEMPTY' && errorCode(error) !== 'ENOENT') throw error;
    });
  }
}
