/** Chooses the cluster key for the hosts, and creates one if none was named. */
import { readFile } from 'node:fs/promises';
import { ensureKeyFile, parseKeyFile, readKeyFile } from '../transport/index.ts';

/** A key file as it is brought to the hosts. */
export interface ClusterKeyFile {
  readonly path: string;
  readonly bytes: Uint8Array;
  /** it was made just now */
  readonly made: boolean;
}

export interface KeyChoice {
  /** the file that the user has named, if any */
  readonly given: string | null;
  /** the file that is used otherwise, and created if it is absent */
  readonly usual: string;
}

/** @throws KEY_FILE_* */
export async function chooseKey({ given, usual }: KeyChoice): Promise<ClusterKeyFile> {
  const path = given ?? usual;
  const made = given === null && (await ensureKeyFile(usual));
  await readKeyFile(path);
  const bytes = await readFile(path);
  parseKeyFile(bytes, path);
  return { path, bytes, made };
}
