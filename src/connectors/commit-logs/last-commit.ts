/**
 * Tells a reader whether the log is still the one that it has read. A table that is dropped and
 * written again reuses the names of its commits, and often their sizes, so only the content shows
 * it.
 */
import { crc32 } from '../../core/index.ts';
import type { Folder } from './commit-log.ts';

export class LastCommit {
  #read: { readonly name: string; readonly size: number; readonly crc: number } | null = null;
  /** The data files and the files of the log at the previous check. */
  #names: ReadonlySet<string> = new Set();

  note(name: string, content: Buffer): void {
    this.#read = { name, size: content.length, crc: crc32(content) };
  }

  /**
   * Whether the last commit that was read has other content now. It is read again only if a new
   * name has appeared in the log or among the data files `paths`, so a quiet table costs no
   * request.
   */
  async hasChanged(log: Folder, paths: readonly string[]): Promise<boolean> {
    const names = [...paths, ...log.names];
    const hasNewFiles = names.some((name) => !this.#names.has(name));
    this.#names = new Set(names);
    if (this.#read === null || !log.names.includes(this.#read.name)) return false;
    const { name, size, crc } = this.#read;
    if ((await log.sizeOf(name)) !== size) return true;
    return hasNewFiles && crc32(await log.read(name)) !== crc;
  }
}
