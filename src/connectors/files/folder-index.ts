import { readdir, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { Clock } from '../../core/index.ts';
import { isAbsent, type LogNeighbours } from './log-folder.ts';
import { logNamesOf } from './rotated-names.ts';

/** A folder may change again within the time that its own time tells. */
const MTIME_GRANULARITY_MS = 2000;

interface KnownFolder {
  readonly modifiedMs: number;
  /** by the paths of the logs that they may belong to */
  readonly rotated: ReadonlyMap<string, readonly string[]>;
  readonly isStable: boolean;
}

/** The rotated files of many logs in few folders, which are read again only when they have changed. */
export class FolderIndex implements LogNeighbours {
  readonly #clock: Clock;
  readonly #folders = new Map<string, KnownFolder>();
  readonly isOther: (path: string) => boolean;

  /** @param isOther tells paths that are logs of their own */
  constructor(clock: Clock, isOther: (path: string) => boolean) {
    this.#clock = clock;
    this.isOther = isOther;
  }

  async rotatedNames(log: string): Promise<readonly string[]> {
    const folder = dirname(log);
    try {
      const { mtimeMs } = await stat(folder);
      let known = this.#folders.get(folder);
      if (known?.modifiedMs !== mtimeMs || !known.isStable) {
        known = await this.#read(folder, mtimeMs);
        this.#folders.set(folder, known);
      }
      return known.rotated.get(log) ?? [];
    } catch (error) {
      if (isAbsent(error)) return [];
      throw error;
    }
  }

  async #read(folder: string, modifiedMs: number): Promise<KnownFolder> {
    const isStable = this.#clock.wall() - modifiedMs > MTIME_GRANULARITY_MS;
    const rotated = new Map<string, string[]>();
    for (const name of await readdir(folder)) {
      const { behind, inside } = logNamesOf(name);
      for (const log of [...behind, ...inside]) {
        const path = join(folder, log);
        rotated.set(path, [...(rotated.get(path) ?? []), name]);
      }
    }
    return { modifiedMs, rotated, isStable };
  }
}
