/**
 * The directory layout of a node's files.
 *
 *   <root>/files/<ring point, 4 hex>/<hash of the name, 32 hex>/   a file's log
 *   <root>/placing/<ring point>-<hash of the name>/                a complete log, about to move
 *   <root>/retired/<ring point>/<hash of the name>/                an outdated log, during a refill
 *   <root>/trash/<random>/                                         a file being deleted or installed
 *
 * X1 A directory is renamed into the trash before it is deleted, and out of the trash once an
 *    installed file is complete. So files appear and disappear atomically under `files`.
 * X2 Whatever a crash left in the trash is deleted at the next start.
 * X3 A replacement is complete and durable in `placing` before the old file is removed, so one of
 *    the two survives any crash. The next start finishes the move, or abandons it if the old file
 *    is still there.
 */
import { basename, dirname, join } from 'node:path';
import { type Random, randomId } from '../core/index.ts';
import { type Disk, diskFault, errorCode, peekLog } from '../storage/index.ts';
import { Malformed } from './bytes.ts';
import { nameInSnapshot } from './file-entry.ts';
import { placeOf, pointDir } from './file-name.ts';
import { RetiredPoints, type RetiredPointsOptions, type Retirement } from './retired-points.ts';

export interface FileDirsOptions extends RetiredPointsOptions {
  readonly random: Random;
}

export class FileDirs {
  readonly #disk: Disk;
  readonly #root: string;
  readonly #random: Random;
  readonly #retired: RetiredPoints;
  readonly #namesByDir = new Map<string, string>();
  /** Directories that a failure left in `placing` (X3); they must not revive a removed file. */
  readonly #stuck = new Set<string>();

  constructor(options: FileDirsOptions) {
    this.#disk = options.disk;
    this.#root = options.root;
    this.#random = options.random;
    this.#retired = new RetiredPoints(options);
  }

  /** Creates the fixed directories, finishes interrupted moves and empties the trash (X2, X3). */
  async prepare(): Promise<void> {
    const trash = join(this.#root, 'trash');
    try {
      const dirs = [join(this.#root, 'files'), trash, join(this.#root, 'placing')];
      await Promise.all(dirs.map((dir) => this.#disk.mkdir(dir)));
      await this.#endPlacing();
      for (const name of await this.#disk.list(trash)) await this.#disk.rmdir(join(trash, name));
    } catch (error) {
      throw diskFault(error, 'opening', this.#root);
    }
  }

  /** The directory of the file `name`. */
  of(name: string): string {
    return join(this.#root, 'files', placeOf(name).path);
  }

  /** The directory of its retired copy. */
  retiredOf(name: string): string {
    return join(this.#root, 'retired', placeOf(name).path);
  }

  /** The ring points whose directory is not empty. */
  async points(): Promise<number[]> {
    const dirs = await this.#list('files');
    const inside = await Promise.all(dirs.map((name) => this.#list(join('files', name))));
    return dirs.filter((_, i) => inside[i].length > 0).map((name) => Number.parseInt(name, 16));
  }

  /** The directories of the files of a ring point. */
  async in(point: number): Promise<string[]> {
    const dir = join('files', pointDir(point));
    return (await this.#list(dir)).map((hash) => join(this.#root, dir, hash));
  }

  /** True when `dir` is not empty. */
  async occupied(dir: string): Promise<boolean> {
    try {
      return (await this.#disk.list(dir)).length > 0;
    } catch (error) {
      throw diskFault(error, 'listing', dir);
    }
  }

  /** The name of the file in `dir`; null when there is none or its name cannot be read. */
  async nameIn(dir: string): Promise<string | null> {
    const known = this.#namesByDir.get(dir);
    if (known !== undefined) return known;
    try {
      const name = await peekLog(this.#disk, dir, async ({ header }) => nameInSnapshot(header));
      if (name !== null) this.#namesByDir.set(dir, name);
      return name;
    } catch (error) {
      // it may have been removed in the meantime
      if (error instanceof Malformed || errorCode(error) === 'ENOENT') return null;
      throw diskFault(error, 'reading', dir);
    }
  }

  /** Creates the directory of a new file; false if it already exists, even if empty. */
  async make(dir: string): Promise<boolean> {
    try {
      await this.#unstick(dir);
      return await this.#disk.mkdir(dir);
    } catch (error) {
      throw diskFault(error, 'opening', dir);
    }
  }

  /** Makes a directory for a file that is being installed. */
  async makeDraft(): Promise<string> {
    const dir = this.#inTrash();
    await this.make(dir);
    return dir;
  }

  /** Moves a complete, durable draft to `dir`, replacing any existing file (X3). */
  async place(draft: string, dir: string): Promise<void> {
    this.#namesByDir.delete(dir);
    try {
      await this.#unstick(dir);
      await this.#disk.mkdir(dirname(dir));
      if ((await this.#disk.list(dir)).length > 0) return await this.#replace(draft, dir);
      await this.#disk.rename(draft, dir);
      await this.#disk.syncDir(dirname(dir));
      await this.#disk.syncDir(dirname(draft));
    } catch (error) {
      throw diskFault(error, 'installing', dir);
    }
  }

  /** Deletes an abandoned draft. */
  async forget(draft: string): Promise<void> {
    try {
      await this.#disk.rmdir(draft);
    } catch (error) {
      throw diskFault(error, 'removing', draft);
    }
  }

  /** Removes `dir` and its contents atomically (X1), unless it is empty or missing. */
  async discard(dir: string): Promise<void> {
    this.#namesByDir.delete(dir);
    try {
      await this.#unstick(dir);
      if ((await this.#disk.list(dir)).length > 0) await this.#delete(dir);
    } catch (error) {
      throw diskFault(error, 'removing', dir);
    }
  }

  /** Removes all files of a ring point atomically (X1), then its leftovers in `placing`. */
  async discardPoint(point: number): Promise<void> {
    const files = join(this.#root, 'files', pointDir(point));
    const dirs = await this.in(point);
    for (const dir of dirs) this.#namesByDir.delete(dir);
    try {
      if (dirs.length > 0) await this.#delete(files);
    } catch (error) {
      throw diskFault(error, 'removing', files);
    }
    for (const placing of this.#stuck) {
      const [of, hash] = basename(placing).split('-');
      if (of === pointDir(point)) await this.discard(join(files, hash));
    }
  }

  /** Like `discardPoint`, but keeps the files as a retired point. With `no-room`, nothing changes. */
  async retirePoint(point: number): Promise<Retirement> {
    const files = join(this.#root, 'files', pointDir(point));
    const dirs = await this.in(point);
    for (const dir of dirs) this.#namesByDir.delete(dir);
    let outcome: Retirement = 'retired';
    try {
      if (dirs.length > 0) outcome = await this.#retired.add(point, files);
    } catch (error) {
      throw diskFault(error, 'writing', files);
    }
    if (outcome !== 'no-room') await this.discardPoint(point);
    return outcome;
  }

  async loadRetired(): Promise<void> {
    try {
      await this.#retired.load();
    } catch (error) {
      throw diskFault(error, 'listing', this.#root);
    }
  }

  isRetired(point: number): boolean {
    return this.#retired.has(point);
  }

  async discardRetired(point: number): Promise<void> {
    try {
      await this.#retired.delete(point, (path) => this.#delete(path));
    } catch (error) {
      throw diskFault(error, 'removing', this.#root);
    }
  }

  /** Deletes atomically, by renaming into the trash first (X1). */
  async #delete(path: string): Promise<void> {
    const trash = this.#inTrash();
    await this.#disk.rename(path, trash);
    await this.#disk.syncDir(dirname(path));
    await this.#disk.syncDir(dirname(trash));
    await this.#disk.rmdir(trash);
  }

  #inTrash(): string {
    return join(this.#root, 'trash', randomId(this.#random));
  }

  /** Replaces a file by way of `placing`, so that one version survives a crash (X3). */
  async #replace(draft: string, dir: string): Promise<void> {
    const placing = this.#placing(dir);
    const old = this.#inTrash();
    this.#stuck.add(placing);
    await this.#disk.rename(draft, placing);
    await this.#disk.syncDir(dirname(placing));
    await this.#disk.rename(dir, old);
    await this.#disk.syncDir(dirname(dir));
    await this.#disk.rename(placing, dir);
    await this.#disk.syncDir(dirname(dir));
    this.#stuck.delete(placing);
    await this.#disk.syncDir(dirname(placing));
    await this.#disk.syncDir(dirname(draft));
    await this.#disk.rmdir(old);
  }

  #placing(dir: string): string {
    return join(this.#root, 'placing', `${basename(dirname(dir))}-${basename(dir)}`);
  }

  async #unstick(dir: string): Promise<void> {
    const placing = this.#placing(dir);
    if (!this.#stuck.has(placing)) return;
    if ((await this.#disk.list(placing)).length > 0) await this.#delete(placing);
    else await this.#disk.syncDir(dirname(placing));
    this.#stuck.delete(placing);
  }

  /** Finishes or abandons the replacements that a crash interrupted (X3). */
  async #endPlacing(): Promise<void> {
    const from = join(this.#root, 'placing');
    for (const name of await this.#disk.list(from)) {
      const dir = join(this.#root, 'files', ...name.split('-'));
      if ((await this.#disk.list(dir)).length > 0) {
        await this.#delete(join(from, name));
      } else {
        await this.#disk.mkdir(dirname(dir));
        await this.#disk.rename(join(from, name), dir);
        await this.#disk.syncDir(dirname(dir));
        await this.#disk.syncDir(from);
      }
    }
  }

  async #list(path: string): Promise<readonly string[]> {
    try {
      return await this.#disk.list(join(this.#root, path));
    } catch (error) {
      throw diskFault(error, 'listing', this.#root);
    }
  }
}
