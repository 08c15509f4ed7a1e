/** The user's own cluster key, which nodes and commands use unless --key-file names another. */
import { existsSync } from 'node:fs';
import { link, mkdir, unlink } from 'node:fs/promises';
import { homedir } from 'node:os';
import { dirname, join } from 'node:path';
import { fault, randomId, reasonOf, systemRandom } from '../core/index.ts';
import { makeKeyFile } from './key-file.ts';

export function ownerKeyFile(): string {
  return join(homedir(), '.config', 'rainstorm', 'cluster.key');
}

/**
 * Creates the key file `path` unless it exists. It appears complete, because several nodes may start at once.
 * @returns whether this call has created it
 * @throws KEY_FILE_UNWRITABLE
 */
export async function ensureKeyFile(path: string): Promise<boolean> {
  if (existsSync(path)) return false;
  const unwritable = (error: unknown): never => {
    throw fault('KEY_FILE_UNWRITABLE', { path, reason: reasonOf(error) }, error);
  };
  await mkdir(dirname(path), { recursive: true, mode: 0o700 }).catch(unwritable);
  const draft = `${path}.${randomId(systemRandom)}`;
  await makeKeyFile(draft);
  try {
    await link(draft, path);
    return true;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EEXIST' ? false : unwritable(error);
  } finally {
    await unlink(draft);
  }
}
