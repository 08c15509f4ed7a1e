/**
 * A node's files on disk: each is a log in its own directory (see `file-dirs.ts`).
 *
 * S1 A name never becomes part of a path; it is stored in the snapshots of the file's log.
 * S2 A log is opened once, on first use, and stays open. An idle one costs only its state and a few
 *    objects: no descriptor (C5 of `committer.ts`) and no buffer.
 * S3 Creating, loading, installing and removing are serialized per name, and discarding a ring
 *    point excludes them all. No such step waits for a replica: replicas receive data through the
 *    same steps, so they would deadlock.
 * S4 A file whose log has failed is reopened from disk at the next inventory of its point. Entries
 *    that were durable must still be there; otherwise the file is corrupt and is not truncated.
 * S5 Inventories and listings read at most `READ_FILES_MAX` files at a time, across all points.
 */
import { ringPointOf } from '../control/index.ts';
import {
  fault,
  isFault,
  type Logger,
  present,
  type Random,
  reasonOf,
  systemRandom,
} from '../core/index.ts';
import { type Disk, SegmentedLog, type SyncMode } from '../storage/index.ts';
import { FileDirs } from './file-dirs.ts';
import { FileDraft } from './file-draft.ts';
import { decodeSnapshot, readable } from './file-entry.ts';
import { checkName } from './file-name.ts';
import { emptyFile, type FileCore, type FileState, fileCore } from './file-state.ts';
import { OpenFile, type OpenFileOptions } from './open-file.ts';
import { OpenFiles } from './open-files.ts';
import { PointTurns } from './point-turns.ts';
import { Semaphore } from './replication/semaphore.ts';
import type {
  FileExtent,
  ReplicaGate,
  StoredDraft,
  StoredFile,
} from './replication/stored-files.ts';

export interface FileStoreOptions {
  readonly disk: Disk;
  /** A directory that this process owns (see `lockDataDir`). */
  readonly root: string;
  readonly log: Logger;
  /** Default `group`. */
  readonly sync?: SyncMode;
  /** Default 16 MiB. */
  readonly segmentBytes?: number;
  readonly random?: Random;
  /** The free space of the disk, which limits retired points. Default: unlimited. */
  readonly freeBytes?: () => Promise<number>;
  /** The rules; tests may substitute faulty ones. */
  readonly core?: FileCore;
}

/** Files read concurrently; each holds a descriptor (S5). */
const READ_FILES_MAX = 32;

/** A closed, durable file in a temporary directory. */
interface Aside {
  readonly dir: string;
  /** The index that its next entry will have. */
  readonly nextIndex: number;
}

interface Found {
  readonly file: OpenFile;
  readonly isNew: boolean;
  /** Resolves when the creation commits; null if it already has. */
  readonly created: Promise<void> | null;
}

export class FileStore {
  readonly #options: FileStoreOptions;
  readonly #random: Random;
  readonly #dirs: FileDirs;
  readonly #reads = new Semaphore(READ_FILES_MAX);
  readonly #retirements = new Semaphore(READ_FILES_MAX);
  readonly #open = new OpenFiles();
  /** The durable index of each file whose log failed, until it is reopened (S4). */
  readonly #durable = new Map<string, number>();
  readonly #turns = new PointTurns();
  /** Files whose first entry is not committed yet. */
  readonly #creating = new Map<string, Promise<void>>();
  #gateOf: ((file: StoredFile) => ReplicaGate) | null = null;
  #closed = false;

  protected constructor(options: FileStoreOptions) {
    this.#options = options;
    this.#random = options.random ?? systemRandom;
    const { disk, root, freeBytes } = options;
    this.#dirs = new FileDirs({ disk, root, freeBytes, random: this.#random });
  }

  /** Creates the store's directories and finishes interrupted operations. Call it first. */
  protected prepare(): Promise<void> {
    return this.#dirs.prepare();
  }

  async openFile(name: string): Promise<OpenFile> {
    const open = this.#open.get(name);
    if (open !== undefined) return open;
    checkName(name);
    const file = await this.#inTurn(name, () => this.#load(name));
    if (file === null) throw fault('FILE_MISSING', { name });
    return file;
  }

  /** Opens the file `name`, or creates it and waits for the creation to commit. */
  protected async openOrCreate(
    name: string,
    creation: { readonly token: string; readonly createdAt: number },
  ): Promise<{ readonly file: OpenFile; readonly isNew: boolean }> {
    checkName(name);
    const step = (): Promise<Found> => this.#loadOrCreate(name, creation);
    const { file, isNew, created } = await this.#inTurn(name, step);
    // all callers await the same promise, so they resume in call order
    if (created !== null) await created;
    return { file, isNew };
  }

  /** @throws FILE_MISSING */
  protected async removeFile(name: string): Promise<void> {
    checkName(name);
    await this.#inTurn(name, async () => {
      // Loading a closed file would read and sync its log, only to delete it.
      const isClosed = this.#open.get(name) === undefined;
      if (isClosed && (await this.nameIn(this.#dirs.of(name))) === name) return this.#drop(name);
      const found = await this.#load(name).catch((error: unknown) => {
        if (!isFault(error, 'LOG_CORRUPT')) throw error; // a damaged file can still be removed
      });
      if (found === null) throw fault('FILE_MISSING', { name });
      await this.#drop(name);
    });
  }

  /** Removes the file `name`, if there is one, unless `check` throws. */
  protected async discardIf(name: string, check: (state?: FileState) => void): Promise<void> {
    checkName(name);
    await this.#inTurn(name, async () => {
      check((await this.#load(name))?.state);
      await this.#drop(name);
    });
  }

  /**
   * Calls `read` for each file, with its directory and, if it is open, the file. Returns the
   * non-null results in no particular order.
   */
  protected async readAll<T>(
    read: (dir: string, file: OpenFile | null) => Promise<T | null>,
  ): Promise<T[]> {
    const inPoint = async (point: number): Promise<(T | null)[]> => {
      const open = new Map(this.#open.in(point).map(([name, file]) => [this.#dirs.of(name), file]));
      const dirs = await this.#dirs.in(point);
      const all = dirs.map((dir) => this.#reads.run(() => read(dir, open.get(dir) ?? null)));
      return Promise.all(all);
    };
    const found = await Promise.all((await this.pointsWithFiles()).map(inPoint));
    return found.flat().filter((value) => value !== null);
  }

  /** The name of the file in `dir`; null when there is none or its name cannot be read. */
  protected nameIn(dir: string): Promise<string | null> {
    return this.#dirs.nameIn(dir);
  }

  async inventory(point: number): Promise<readonly FileExtent[]> {
    this.#refuseIfClosed();
    const names = new Map(this.#open.in(point).map(([name]) => [this.#dirs.of(name), name]));
    for (const dir of await this.#dirs.in(point)) {
      const known = names.get(dir) ?? (await this.#reads.run(() => this.#dirs.nameIn(dir)));
      if (known !== null) names.set(dir, known);
      else if (await this.#dirs.occupied(dir)) this.#reportDamage(dir, 'its name cannot be read');
    }
    const extents: FileExtent[] = [];
    for (const name of names.values()) {
      const extent = await this.#reads.run(() => this.#extent(name));
      if (extent !== null) extents.push(extent);
    }
    return extents;
  }

  hasFailed(point: number): boolean {
    return this.#open.in(point).some(([, { failed }]) => failed);
  }

  pointsWithFiles(): Promise<readonly number[]> {
    this.#refuseIfClosed();
    return this.#dirs.points();
  }

  wipePoint(point: number): Promise<void> {
    return this.#withPointClosed(point, () => this.#dirs.discardPoint(point));
  }

  async retirePoint(point: number): Promise<boolean> {
    const outcome = await this.#withPointClosed(point, () =>
      this.#retirements.run(() => this.#dirs.retirePoint(point)),
    );
    return outcome !== 'no-room';
  }

  loadRetired(): Promise<void> {
    return this.#dirs.loadRetired();
  }

  isRetired(point: number): boolean {
    return this.#dirs.isRetired(point);
  }

  async readRetired<T>(name: string, read: (file: StoredFile) => Promise<T>): Promise<T | null> {
    this.#refuseIfClosed();
    if (!this.isRetired(ringPointOf(name))) return null;
    const dir = this.#dirs.retiredOf(name);
    const file = await OpenFile.load({ ...this.#fileOptions(name), dir, durableIndex: 0 });
    try {
      return file && (await read(file));
    } finally {
      await file?.close();
    }
  }

  async discardRetired(point: number): Promise<void> {
    this.#refuseIfClosed();
    await this.#dirs.discardRetired(point);
  }

  async #withPointClosed<T>(point: number, step: () => Promise<T>): Promise<T> {
    this.#refuseIfClosed();
    return this.#turns.ofPoint(point, async () => {
      for (const [name] of this.#open.in(point)) await this.#close(name);
      for (const name of this.#durable.keys()) {
        if (ringPointOf(name) === point) this.#durable.delete(name);
      }
      return step();
    });
  }

  async install(name: string, snapshot: Uint8Array, firstIndex: number): Promise<StoredFile> {
    const state = this.#stateIn(name, snapshot);
    return this.#inTurn(name, async () => {
      if (firstIndex > 0) {
        const dir = await this.#beginAside(snapshot, firstIndex);
        return this.#place(name, { dir, nextIndex: firstIndex });
      }
      await this.#close(name);
      this.#durable.delete(name);
      const dir = this.#dirs.of(name);
      if (!(await this.#dirs.make(dir))) {
        await this.#dirs.discard(dir);
        await this.#dirs.make(dir);
      }
      return this.#begin(name, state);
    });
  }

  async draft(name: string, snapshot: Uint8Array, firstIndex: number): Promise<StoredDraft> {
    this.#refuseIfClosed();
    const state = this.#stateIn(name, snapshot);
    const isWhole = firstIndex === 0;
    const dir = await (isWhole ? this.#dirs.makeDraft() : this.#beginAside(snapshot, firstIndex));
    const options = { ...this.#fileOptions(name), dir, durableIndex: isWhole ? 0 : firstIndex };
    const begun = isWhole ? OpenFile.begin(options, state) : await OpenFile.load(options);
    const file = present(begun, 'a draft was made durable before it is opened');
    const place = (signal?: AbortSignal): Promise<StoredFile> => {
      const { nextIndex } = file;
      return this.#inTurn(name, () => this.#place(name, { dir, nextIndex }, signal));
    };
    return new FileDraft({ file, place, discard: () => this.#dirs.forget(dir) });
  }

  async discard(name: string): Promise<void> {
    checkName(name);
    await this.#inTurn(name, () => this.#drop(name));
  }

  setGate(gateOf: ((file: StoredFile) => ReplicaGate) | null): void {
    this.#gateOf = gateOf;
    for (const file of this.#open.all()) this.#setGateOf(file);
  }

  async close(): Promise<void> {
    this.#closed = true;
    await this.#turns.whenIdle();
    for (const file of this.#open.all()) await file.close();
    this.#open.clear();
  }

  /** Serializes the steps that create, load, install or remove one name (S3). */
  #inTurn<T>(name: string, step: () => Promise<T>): Promise<T> {
    this.#refuseIfClosed();
    return this.#turns.ofFile(name, step);
  }

  async #load(name: string): Promise<OpenFile | null> {
    const open = this.#open.get(name);
    if (open !== undefined) return open;
    const file = await OpenFile.load(this.#fileOptions(name));
    if (file === null) return null;
    if (file.nextIndex === 0) {
      // its creation was interrupted before the first entry, so it was never acknowledged
      await file.close();
      await this.#dirs.discard(this.#dirs.of(name));
      return null;
    }
    this.#durable.delete(name);
    this.#setGateOf(file);
    this.#open.set(name, file);
    return file;
  }

  /** Starts the file `name` in its empty directory, without writing its first entry. */
  #begin(name: string, state: FileState): OpenFile {
    const file = OpenFile.begin(this.#fileOptions(name), state);
    this.#setGateOf(file);
    this.#open.set(name, file);
    return file;
  }

  async #loadOrCreate(
    name: string,
    { token, createdAt }: { readonly token: string; readonly createdAt: number },
  ): Promise<Found> {
    const dir = this.#dirs.of(name);
    if (this.#open.has(name) || !(await this.#dirs.make(dir))) {
      const known = await this.#load(name);
      if (known !== null && known.nextIndex > 0) {
        return { file: known, isNew: false, created: this.#creating.get(name) ?? null };
      }
      if (known !== null) await this.#drop(name); // a copy that was begun and never had an entry
      await this.#dirs.make(dir);
    }
    const file = this.#begin(name, emptyFile(name, createdAt));
    const created = this.#whenCreated(name, file, file.create(token));
    this.#creating.set(name, created);
    const end = (): void => {
      if (this.#creating.get(name) === created) this.#creating.delete(name);
    };
    created.then(end, end);
    return { file, isNew: true, created };
  }

  /** If the creation fails, closes the file or leaves it to its primary's next inventory (S4). */
  async #whenCreated(name: string, file: OpenFile, created: Promise<void>): Promise<void> {
    try {
      await created;
    } catch (error) {
      await this.#inTurn(name, async () => {
        const isGone = file.nextIndex === 0 || (file.failed && !file.gated);
        if (isGone && this.#open.get(name) === file) await this.#close(name);
      });
      throw error;
    }
  }

  /** Decodes a snapshot of the file `name`. @throws LOG_CORRUPT if invalid or of another file */
  #stateIn(name: string, snapshot: Uint8Array): FileState {
    checkName(name);
    const path = this.#dirs.of(name);
    const state = readable(path, snapshot, decodeSnapshot);
    if (state.name === name) return state;
    const reason = 'its replacement has a different name';
    throw fault('LOG_CORRUPT', { path, offset: 0, reason });
  }

  /** Creates, in a temporary directory, a durable log that starts at an index above 0. */
  async #beginAside(snapshot: Uint8Array, firstIndex: number): Promise<string> {
    const dir = await this.#dirs.makeDraft();
    const { disk, log } = this.#options;
    const header = (): Uint8Array => snapshot;
    const options = { disk, dir, log, sync: 'group', random: this.#random } as const;
    const draft = SegmentedLog.create({ ...options, firstIndex, header });
    try {
      await draft.begin();
    } finally {
      await draft.close();
    }
    return dir;
  }

  #setGateOf(file: OpenFile): void {
    file.gate = this.#gateOf?.(file) ?? null;
  }

  /** The durable extent of a file; null when it is missing or corrupt. */
  async #extent(name: string): Promise<FileExtent | null> {
    try {
      const file = await this.#inTurn(name, () => this.#loadWorking(name));
      await file?.whenDurable();
      if (file === null || file.durableIndex === 0) return null;
      const { createdAt } = file.state;
      const { firstIndex, durableIndex } = file;
      return { name, createdAt, firstIndex, nextIndex: durableIndex };
    } catch (error) {
      if (!isFault(error, 'LOG_CORRUPT')) throw error;
      this.#reportDamage(name, reasonOf(error));
      return null;
    }
  }

  /** Loads a file, reopening it from disk if its log has failed (S4). */
  async #loadWorking(name: string): Promise<OpenFile | null> {
    const file = await this.#load(name);
    if (file === null || !(await file.fails())) return file;
    this.#durable.set(name, file.durableIndex);
    await this.#close(name);
    return this.#load(name);
  }

  #reportDamage(what: string, reason: string): void {
    this.#options.log.error('ignoring a corrupt file', { what, reason });
  }

  async #close(name: string): Promise<void> {
    const file = this.#open.get(name);
    this.#open.delete(name);
    await file?.close();
  }

  async #drop(name: string): Promise<void> {
    await this.#close(name);
    this.#durable.delete(name);
    await this.#dirs.discard(this.#dirs.of(name));
  }

  /** Moves a file from its temporary directory into place, replacing any existing one. */
  async #place(name: string, { dir, nextIndex }: Aside, signal?: AbortSignal): Promise<OpenFile> {
    signal?.throwIfAborted();
    await this.#close(name);
    this.#durable.delete(name);
    await this.#dirs.place(dir, this.#dirs.of(name));
    this.#durable.set(name, nextIndex);
    return present(await this.#load(name), 'a draft has an entry or a snapshot');
  }

  #fileOptions(name: string): OpenFileOptions {
    const { disk, sync = 'group', segmentBytes, log, core = fileCore } = this.#options;
    const dir = this.#dirs.of(name);
    const limit = segmentBytes === undefined ? {} : { segmentBytes };
    const durableIndex = this.#durable.get(name) ?? 0;
    return { disk, dir, sync, ...limit, log, random: this.#random, core, durableIndex };
  }

  #refuseIfClosed(): void {
    if (this.#closed) throw fault('LOG_CLOSED', { path: this.#options.root });
  }
}
