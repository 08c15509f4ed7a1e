/** Frees the space that a closed store spends on data which its cluster has deleted since. */
import { join } from 'node:path';
import { isFault } from '../core/index.ts';
import { FileDirs, type FileDirsOptions } from './file-dirs.ts';
import { fileCore } from './file-state.ts';
import type { FileSystem } from './file-system.ts';
import { type PeekedFile, peekFile } from './peek-file.ts';

type Cluster = Pick<FileSystem, 'stat'>;

export class ObsoleteCopies {
  readonly #options: FileDirsOptions;
  readonly #dirs: FileDirs;
  /** By directory. The files of a closed store do not change, so each is read once. */
  readonly #copies = new Map<string, PeekedFile | null>();

  constructor(options: FileDirsOptions) {
    this.#options = options;
    this.#dirs = new FileDirs(options);
  }

  /**
   * Deletes unfinished drafts, and each copy of which `cluster` no longer has a single byte.
   * The store must belong to that cluster, and be a replica of no point.
   * @returns the number of deleted copies
   */
  async discard(cluster: Cluster): Promise<number> {
    const { disk, root } = this.#options;
    let count = 0;
    await this.#dirs.prepare();
    for (const folder of [join(root, 'files'), join(root, 'retired')]) {
      for (const point of await disk.list(folder)) {
        count += await this.#discardIn(join(folder, point), cluster);
      }
    }
    return count;
  }

  async #discardIn(pointDir: string, cluster: Cluster): Promise<number> {
    const { disk } = this.#options;
    const hashes = await disk.list(pointDir);
    let count = 0;
    for (const hash of hashes) {
      const dir = join(pointDir, hash);
      const copy = this.#copies.get(dir) ?? (await this.#peek(dir));
      this.#copies.set(dir, copy);
      if (copy === null || !(await isObsolete(copy, cluster))) continue;
      await this.#dirs.discard(dir);
      count += 1;
    }
    if (count === hashes.length) await disk.rmdir(pointDir);
    return count;
  }

  async #peek(dir: string): Promise<PeekedFile | null> {
    try {
      return await peekFile({ disk: this.#options.disk, core: fileCore }, dir, '');
    } catch (error) {
      if (isFault(error, 'LOG_CORRUPT')) return null; // replication repairs it after the return
      throw error;
    }
  }
}

/** Whether the file was removed, replaced, or trimmed beyond the end of `copy`. */
async function isObsolete(copy: PeekedFile, cluster: Cluster): Promise<boolean> {
  try {
    const { createdAt, trimmedTo } = await cluster.stat(copy.name);
    return createdAt !== copy.createdAt || trimmedTo > copy.length;
  } catch (error) {
    if (isFault(error, 'FILE_MISSING')) return true;
    throw error;
  }
}
