import { readdir, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { Clock } from '../../core/index.ts';
import { isAbsent, type LogNeighbours } from './log-folder.ts';
import { logNamesOf } from './rotated-names.ts';

/** A folder can change again within this interval without its mtime changing. */
const MTIME_GRANULARITY_MS = 2000;

interface KnownFolder {
  readonly modifiedMs: number;
  /** rotated file names, by the path of the log that they may belong to */
  readonly rotated: ReadonlyMap<string, readonly string[]>;
  readonly isStable: boolean;
}

/** Caches the rotated files of many logs by folder; a folder is re-read only if it has changed. */
export class FolderIndex implements LogNeighbours {
  readonly #clock: Clock;
  readonly #folders = new Map<string, KnownFolder>();
  readonly isOther: (path: string) => boolean;

  /** @param isOther whether a path is a log of its own */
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
