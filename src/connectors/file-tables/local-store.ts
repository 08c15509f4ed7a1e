/**
 * The files below a local folder that match a pattern.
 *
 * 1. A folder is watched before it is listed, so no change falls between the two.
 * 2. A missing root is an outage, and never the deletion of all files: it may be an unmounted disk.
 * 3. Calls on a local disk are synchronous, which takes a third of the processor time. Other file systems may stall.
 */
import { type FSWatcher, readFileSync, type Stats, statSync, watch } from 'node:fs';
import { readdir, readFile, stat } from 'node:fs/promises';
import { basename, resolve } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { type Clock, type Logger, reasonOf, system } from '../../core/index.ts';
import { failed, unavailable } from '../external/errors.ts';
import { matcherOf } from '../paths/file-pattern.ts';
import {
  type ChangeListener,
  type FileStore,
  type StoredFile,
  UnreadableFile,
} from './file-store.ts';

/** After so many synchronous calls, other work gets a turn (3). */
const CALLS_PER_TURN = 256;
const MISSING = ['ENOENT', 'ENOTDIR', 'ELOOP'];
/** Node.js puts this character in the place of bytes that are not UTF-8. */
const REPLACEMENT = '\ufffd';
const MISNAMED = 'misnamed';

export interface LocalSelection {
  /** Empty, or with a final slash. */
  readonly root: string;
  /** Relative to the root. */
  readonly pattern: string;
}

export interface LocalStoreOptions extends LocalSelection {
  readonly url: string;
  readonly baseDir: string;
  readonly clock: Clock;
  readonly log: Logger;
  readonly settleMs: number;
  readonly isExcluded: (path: string) => boolean;
  /** Without it, nothing is watched. */
  readonly changed: ChangeListener | undefined;
}

export class LocalStore implements FileStore {
  readonly #options: LocalStoreOptions;
  readonly #matches: (name: string) => boolean;
  /** By folder, each with its final slash. */
  #watchers = new Map<string, FSWatcher>();
  #isLocalDisk = false;
  #calls = 0;

  constructor(options: LocalStoreOptions) {
    this.#options = options;
    this.#matches = matcherOf(options.pattern);
  }

  async list(): Promise<StoredFile[]> {
    const { root } = this.#options;
    await this.#requireRoot();
    this.#isLocalDisk = system().isLocalDisk(this.#absolute(root));
    const earlier = this.#watchers;
    this.#watchers = new Map();
    const files: StoredFile[] = [];
    try {
      await this.#visit(root, files);
    } finally {
      for (const watcher of earlier.values()) watcher.close();
    }
    await this.#requireRoot();
    return files;
  }

  async find(path: string): Promise<StoredFile | null> {
    const stats = await this.#stat(path);
    if (stats === null) await this.#requireRoot();
    const isFolder = stats?.isDirectory() === true && this.#enters(path, false);
    if (isFolder || this.#watchers.has(`${path}/`)) this.#options.changed?.(null);
    return stats?.isFile() && this.#selects(path) ? this.#described(path, stats) : null;
  }

  async read({ path, version }: StoredFile): Promise<Buffer | null> {
    if (version === MISNAMED) throw new UnreadableFile('its name is not UTF-8; rename it');
    const absolute = this.#absolute(path);
    let content: Buffer;
    try {
      content = this.#isLocalDisk ? readFileSync(absolute) : await readFile(absolute);
    } catch (error) {
      if (isMissing(error)) return null;
      if (codeOf(error) === 'EACCES') throw new UnreadableFile('this user may not read it');
      throw this.#unreadable(path, error);
    }
    const after = await this.#stat(path);
    return after !== null && versionOf(after) === version ? content : null;
  }

  close(): void {
    for (const watcher of this.#watchers.values()) watcher.close();
    this.#watchers.clear();
  }

  async #visit(folder: string, files: StoredFile[]): Promise<void> {
    this.#watch(folder);
    const entries = await readdir(this.#absolute(folder), { withFileTypes: true }).catch(
      (error: unknown) => {
        if (isMissing(error) && !folder.includes(REPLACEMENT)) return [];
        throw this.#unreadable(folder, error);
      },
    );
    for (const entry of entries) {
      const path = folder + entry.name;
      const isLink = entry.isSymbolicLink();
      const isFolder = isLink ? (await this.#stat(path))?.isDirectory() : entry.isDirectory();
      if (isFolder && this.#enters(path, isLink)) await this.#visit(`${path}/`, files);
      if (isFolder || !this.#selects(path)) continue;
      const stats = await this.#stat(path);
      if (stats?.isFile()) files.push(this.#described(path, stats));
      if (stats === null && path.includes(REPLACEMENT))
        files.push({ path, size: 0, modifiedMs: 0, version: MISNAMED, isSettled: true });
    }
  }

  #selects(path: string): boolean {
    const { root, isExcluded } = this.#options;
    return this.#matches(path.slice(root.length)) && !isExcluded(path);
  }

  /** `**` follows no link, which might lead back to a parent. */
  #enters(folder: string, isLink: boolean): boolean {
    const parts = this.#options.pattern.split('/');
    const names = folder.slice(this.#options.root.length).split('/');
    const deepFrom = parts.indexOf('**');
    if (deepFrom < 0 || names.length <= deepFrom)
      return names.length < parts.length && matchesFolder(parts, names);
    const isHidden = basename(folder).startsWith('.');
    return !isLink && (!isHidden || parts.slice(0, -1).some((part) => part.startsWith('.')));
  }

  /** A folder that cannot be watched, as when the user has run out of watches, is still listed from time to time. */
  #watch(folder: string): void {
    const { changed, log } = this.#options;
    if (changed === undefined) return;
    const absolute = this.#absolute(folder);
    try {
      const watcher = watch(absolute, { persistent: false }, (_, name) => {
        // An event of the folder itself has that folder's name.
        changed(name === null || name === basename(absolute) ? null : folder + name);
      });
      watcher.on('error', () => changed(null));
      this.#watchers.set(folder, watcher);
    } catch (error) {
      log.debug('cannot watch a folder', { folder, reason: reasonOf(error) });
    }
  }

  #described(path: string, stats: Stats): StoredFile {
    const { clock, settleMs } = this.#options;
    // The clock of a file server may be behind.
    const isSettled = this.#isLocalDisk && clock.wall() - stats.ctimeMs >= settleMs;
    const { size, mtimeMs: modifiedMs } = stats;
    return { path, size, modifiedMs, version: versionOf(stats), isSettled };
  }

  async #stat(path: string): Promise<Stats | null> {
    const absolute = this.#absolute(path);
    this.#calls += 1;
    if (this.#calls % CALLS_PER_TURN === 0) await nextTurn();
    try {
      return this.#isLocalDisk ? statSync(absolute) : await stat(absolute);
    } catch (error) {
      if (isMissing(error)) return null;
      throw this.#unreadable(path, error);
    }
  }

  async #requireRoot(): Promise<void> {
    const { root } = this.#options;
    if ((await this.#stat(root))?.isDirectory()) return;
    throw unavailable(this.#options, `the folder ${root} is missing`); // (2)
  }

  #absolute(path: string): string {
    return resolve(this.#options.baseDir, path);
  }

  #unreadable(path: string, error: unknown): Error {
    const problem = `cannot read ${path} (${reasonOf(error)})`;
    return failed(this.#options, `${problem}; fix that, and run the job again`, error);
  }
}

/** Whether the first parts of a pattern match the folder with these names. */
function matchesFolder(parts: readonly string[], names: readonly string[]): boolean {
  return matcherOf([...parts.slice(0, names.length), 'file'].join('/'))(`${names.join('/')}/file`);
}

/** A program can restore the time of modification, but not that of the last change. */
function versionOf({ size, ino, ctimeMs }: Stats): string {
  return `${size} ${ino} ${ctimeMs}`;
}

function codeOf(error: unknown): string {
  return (error as NodeJS.ErrnoException).code ?? '';
}

function isMissing(error: unknown): boolean {
  return MISSING.includes(codeOf(error));
}
