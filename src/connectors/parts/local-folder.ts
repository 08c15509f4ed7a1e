/**
 * Parts in a folder on the local disk. A part is drafted in a hidden folder, and renamed when it is durable.
 *
 * 1. The drafts are beside the sink's folder, because DuckDB's wildcards match hidden names too. Where that is
 *    impossible, as at a mount point, they are inside it, and only their extension hides them from DuckDB.
 * 2. Each attempt has its own drafts, and removes those that a crash has left.
 */
import {
  access,
  constants,
  mkdir,
  open,
  readdir,
  realpath,
  rename,
  rm,
  stat,
} from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import { failpoint, present, reasonOf } from '../../core/index.ts';
import { LOCAL_PATH_BYTES_MAX } from '../../job/index.ts';
import type { ConnectorContext } from '../connector.ts';
import { failed, invalid } from '../external/errors.ts';
import { openLocalInput } from '../local-input.ts';
import { isPartitionFolder } from '../paths/partitions.ts';
import type { SearchedStore } from './later-parts.ts';
import { PART_PREFIX, type PartStore, type StoredFile } from './part-store.ts';

/** NAME_MAX of Linux and macOS. */
const NAME_BYTES_MAX = 255;

type Context = Pick<ConnectorContext<unknown, unknown>, 'url' | 'baseDir' | 'id' | 'signal'>;

/** Listing a large archive would otherwise wait for the thread pool once for each part. */
const STATS_AT_ONCE = 64;

export class LocalFolder implements PartStore, SearchedStore {
  readonly noun = 'file';
  readonly #context: Context;
  readonly #root: string;
  /** Null unless it is prepared for writing. */
  #draftFolder: string | null = null;
  #drafts = 0;
  /** The folders whose entries may not be durable yet. */
  readonly #unsynced = new Set<string>();

  constructor(context: Context) {
    this.#context = context;
    this.#root = resolve(context.baseDir, context.url);
  }

  /** Changes nothing. @throws CONNECTOR_INVALID unless the folder can be written, or created */
  async checkWritable(): Promise<void> {
    try {
      let nearest = this.#root;
      while (!(await exists(nearest))) nearest = dirname(nearest);
      if (!(await stat(nearest)).isDirectory()) throw new Error(`${nearest} is a file`);
      await access(nearest, constants.W_OK | constants.X_OK);
    } catch (error) {
      const problem = `the folder cannot be written (${reasonOf(error)}); choose another path`;
      throw invalid(this.#context, problem);
    }
  }

  /** Creates the folder, and one for the drafts of this attempt. */
  async prepare(epoch: number): Promise<void> {
    await this.removeDrafts();
    await this.#reporting(async () => {
      const outermost = await mkdir(this.#root, { recursive: true });
      if (outermost !== undefined) this.#markUnsynced(this.#root, dirname(outermost));
      const name = `${this.#draftPrefix}${epoch}.tmp`;
      const inside = join(this.#root, name);
      const beside = join(dirname(await realpath(this.#root)), name);
      // It is made inside, so that the parts inherit the group and the default ACL of their folder.
      await mkdir(inside);
      this.#draftFolder = await rename(inside, beside).then(
        () => beside,
        () => inside, // the drafts stay inside if they cannot be beside the folder (1)
      );
    });
  }

  /** Removes the drafts of all attempts (2). */
  async removeDrafts(): Promise<void> {
    await this.#reporting(async () => {
      const root = (await realpath(this.#root).catch(nullIfMissing)) ?? this.#root;
      for (const folder of [root, dirname(root)]) {
        const names = await readdir(folder).catch((error: NodeJS.ErrnoException) =>
          error.code === 'EACCES' ? null : nullIfMissing(error),
        );
        for (const name of names ?? []) {
          if (name.startsWith(this.#draftPrefix)) await removeFolder(join(folder, name));
        }
      }
    });
  }

  async *list(): AsyncGenerator<StoredFile> {
    for await (const parts of this.#pathsByFolder()) {
      for (let at = 0; at < parts.length; at += STATS_AT_ONCE) {
        const paths = parts.slice(at, at + STATS_AT_ONCE);
        const files = await Promise.all(paths.map((path) => this.#describe(path)));
        yield* files.filter((file) => file !== null);
      }
    }
  }

  async hasPart(matches: (name: string) => boolean): Promise<boolean> {
    for await (const paths of this.#pathsByFolder()) {
      if (paths.some((path) => matches(basename(path)))) return true;
    }
    return false;
  }

  pathProblem(path: string): string | null {
    if (path.split('/').some((name) => Buffer.byteLength(name) > NAME_BYTES_MAX))
      return `needs a folder name of more than ${NAME_BYTES_MAX} bytes`;
    const isTooLong = Buffer.byteLength(join(this.#root, path)) >= LOCAL_PATH_BYTES_MAX;
    return isTooLong ? `needs a path of ${LOCAL_PATH_BYTES_MAX} bytes or more` : null;
  }

  async create(path: string, content: Buffer): Promise<void> {
    this.#context.signal.throwIfAborted();
    const target = join(this.#root, path);
    // An attempt that has stored the part may have died before it synced the folders.
    this.#markUnsynced(dirname(target), this.#root);
    this.#drafts += 1;
    const draft = join(present(this.#draftFolder, 'the folder is prepared'), `${this.#drafts}.tmp`);
    await this.#reporting(async () => {
      if (await exists(target)) return;
      await writeDurably(draft, content);
      failpoint('part.drafted');
      await mkdir(dirname(target), { recursive: true });
      await rename(draft, target);
    });
  }

  async sync(): Promise<void> {
    for (const folder of this.#unsynced) await this.#reporting(() => syncFolder(folder));
    this.#unsynced.clear();
  }

  async close(): Promise<void> {
    if (this.#draftFolder !== null) await removeFolder(this.#draftFolder);
  }

  get #draftPrefix(): string {
    return `.${PART_PREFIX}${this.#context.id}-`;
  }

  /** The paths of the parts in the folder itself, and then in each partition. */
  async *#pathsByFolder(): AsyncGenerator<string[]> {
    const folders = [''];
    for (const folder of folders) {
      const entries = await this.#reporting(() =>
        readdir(join(this.#root, folder), { withFileTypes: true }).catch(nullIfMissing),
      );
      const parts: string[] = [];
      for (const entry of entries ?? []) {
        const path = folder + entry.name;
        if (entry.isDirectory()) {
          if (isPartitionFolder(entry.name)) folders.push(`${path}/`);
        } else if (entry.name.startsWith(PART_PREFIX)) parts.push(path);
      }
      yield parts;
    }
  }

  /** Marks `folder` and its parents up to `top`. */
  #markUnsynced(folder: string, top: string): void {
    for (let at = folder; at !== top; at = dirname(at)) this.#unsynced.add(at);
    this.#unsynced.add(top);
  }

  /** Null if it was just removed. */
  async #describe(path: string): Promise<StoredFile | null> {
    const whole = join(this.#root, path);
    const found = await this.#reporting(() => stat(whole).catch(nullIfMissing));
    if (found === null) return null;
    const { size, mtimeMs: modifiedMs } = found;
    const shown = this.#context.url + path;
    return { path, shown, size, modifiedMs, open: () => openLocalInput(whole) };
  }

  async #reporting<T>(work: () => Promise<T>): Promise<T> {
    try {
      return await work();
    } catch (error) {
      const problem = `the folder cannot be written (${reasonOf(error)}); fix that, and run the command again`;
      throw failed(this.#context, problem, error);
    }
  }
}

function nullIfMissing(error: NodeJS.ErrnoException): null {
  if (error.code === 'ENOENT') return null;
  throw error;
}

async function exists(path: string): Promise<boolean> {
  return (await stat(path).catch(nullIfMissing)) !== null;
}

function removeFolder(path: string): Promise<void> {
  return rm(path, { recursive: true, force: true });
}

async function writeDurably(path: string, content: Buffer): Promise<void> {
  const handle = await open(path, 'wx');
  try {
    await handle.writeFile(content);
    await handle.sync();
  } finally {
    await handle.close();
  }
}

async function syncFolder(path: string): Promise<void> {
  const handle = await open(path, 'r');
  try {
    await handle.sync();
  } finally {
    await handle.close();
  }
}
