/**
 * The one loop that writes a log.
 *
 * C1 Batches are written one after the other, synced one after the other, and acknowledged in that order.
 *    One is acknowledged before the next is written, unless that is early (B4): then it is
 *    acknowledged before the next is synced.
 * C2 The loop runs while there is a batch and never waits for a timer: the batch that gathers while
 *    another is being synced is taken as soon as the disk is free.
 * C3 A batch that begins a segment is written after everything in older segments is durable, in
 *    every sync mode, and acknowledged after the directory is synced.
 * C4 The first failure ends the loop for good: its batch and all later ones are rejected with the
 *    same fault, nothing is written after it and no sync is tried again, because the kernel forgets
 *    the pages that a failed sync could not write.
 * C5 Of the logs that rest, those that were written last have their file open: there are more files than a
 *    process may have descriptors. (With `os` the file stays open, as it is synced before the next one.)
 */
import {
  type Fault,
  failpoint,
  failpointDuring,
  failpointsArmed,
  fault,
  type Logger,
  PieceReader,
  reasonOf,
  writeWhole,
} from '../core/index.ts';
import type { Batch } from './batch.ts';
import type { Disk, DiskFile } from './disk.ts';
import { diskFault } from './disk-fault.ts';
import type { Progress } from './progress.ts';
import type { Segment } from './segment.ts';

/** When an append counts as done: after a sync of its own, a shared sync, or the write alone. */
export type SyncMode = 'always' | 'group' | 'os';

export interface CommitterOptions {
  readonly disk: Disk;
  readonly dir: string;
  readonly sync: SyncMode;
  readonly log: Logger;
  readonly progress: Progress;
  /** Called when every batch that was submitted has been written and acknowledged. */
  readonly rested: () => void;
}

const DONE: Promise<void> = Promise.resolve();

/** Logs that rest and have their file open, the oldest first (C5). */
const resting = new Set<Committer>();
const RESTING_MAX = 256;

export class Committer {
  /** The fault after which the log takes nothing more, if any. */
  failure: Fault | null = null;
  readonly #options: CommitterOptions;
  readonly #queue: Batch[] = [];
  #open: { readonly file: DiskFile; readonly segment: Segment } | null = null;
  #running: Promise<void> | null = null;
  /** Whether a batch is written and not acknowledged, and when it is, or has failed. */
  #isSyncing = false;
  #synced: Promise<void> = DONE;
  #submitted: PromiseWithResolvers<void> | null = null;

  constructor(options: CommitterOptions) {
    this.#options = options;
  }

  submit(batch: Batch): void {
    this.#queue.push(batch);
    this.#submitted?.resolve();
    resting.delete(this);
    this.#running ??= this.#run();
  }

  /** Resolves when all batches are settled and the file is closed. */
  async close(): Promise<void> {
    await this.#running;
    resting.delete(this);
    const open = this.#open;
    this.#open = null;
    await open?.file.close();
  }

  async #run(): Promise<void> {
    await null; // appends of the same turn join the first batch
    while (this.#queue.length > 0 || this.#isSyncing) {
      const next = this.#queue.at(0);
      if (next === undefined) {
        // one that comes before the end of the sync may be early
        this.#submitted = Promise.withResolvers();
        await Promise.race([this.#synced, this.#submitted.promise]);
      } else if (this.#isSyncing && !next.early) {
        await this.#synced;
      } else {
        this.#queue.shift();
        await this.#commit(next);
      }
    }
    this.#running = null;
    this.#submitted = null;
    this.#synced = DONE;
    this.#options.rested();
    if (this.#open !== null && this.#options.sync !== 'os') resting.add(this);
    for (const oldest of resting) {
      if (resting.size <= RESTING_MAX) break;
      resting.delete(oldest);
      oldest.#letGo();
    }
  }

  /** C5. Everything in the file is durable, or the log has failed. */
  #letGo(): void {
    const open = this.#open;
    this.#open = null;
    open?.file.close(true).catch((error: unknown) => {
      this.#options.log.warn('cannot close a file', { reason: reasonOf(error) });
    });
  }

  async #commit(batch: Batch): Promise<void> {
    try {
      const file = await this.#write(batch);
      await this.#synced;
      if (this.failure === null) this.#synced = this.#acknowledge(batch, file);
      else batch.reject(this.failure);
    } catch (error) {
      await this.#synced;
      if (this.failure === null) this.#fail(batch, error);
      else batch.reject(this.failure);
    }
  }

  async #write(batch: Batch): Promise<DiskFile> {
    const { sync } = this.#options;
    const { segment } = batch;
    const parts = batch.take();
    const file = await this.#fileOf(segment, batch.start === 0);
    failpoint('storage.before-write');
    if (failpointsArmed()) {
      await failpointDuring({
        failpointName: 'storage.half-written',
        last: () =>
          file.writev(new PieceReader(parts).take(Math.ceil(batch.bytes / 2)), batch.start),
      });
    }
    const bulk = batch.isBulk && sync !== 'os';
    const write: typeof file.writev = (rest, at) => writeSome(file, rest, at, bulk);
    const whole = await writeWhole(parts, batch.start, write);
    if (!whole) throw fault('DISK_FULL', { path: file.path });
    failpoint('storage.written-not-synced');
    return file;
  }

  async #acknowledge(batch: Batch, file: DiskFile): Promise<void> {
    const { sync, progress } = this.#options;
    const { segment } = batch;
    this.#isSyncing = true;
    try {
      const synced = sync === 'os' ? DONE : syncFile(file);
      await Promise.all([synced, batch.start === 0 ? this.#rolled(segment) : DONE]);
      failpoint('storage.synced-not-acked');
      segment.durableEnd = batch.start + batch.bytes;
      batch.acknowledged = true;
      progress.advance(batch.nextIndex);
      batch.resolve();
    } catch (error) {
      this.#fail(batch, error);
    }
    this.#isSyncing = false;
  }

  async #fileOf(segment: Segment, create: boolean): Promise<DiskFile> {
    if (this.#open?.segment === segment) return this.#open.file;
    if (this.#open !== null) {
      const { file } = this.#open;
      if (this.#options.sync === 'os') await syncFile(file);
      this.#open = null;
      await file.close();
    }
    try {
      const file = await this.#options.disk.open(segment.path, create ? 'create' : 'write');
      this.#open = { file, segment };
      return file;
    } catch (error) {
      throw diskFault(error, 'opening', segment.path);
    }
  }

  async #rolled(segment: Segment): Promise<void> {
    try {
      await this.#options.disk.syncDir(this.#options.dir);
    } catch (error) {
      throw diskFault(error, 'syncing the directory of', segment.path);
    }
    failpoint('storage.rolled');
  }

  #fail(batch: Batch, error: unknown): void {
    const reason = diskFault(error, 'writing', batch.segment.path);
    const { log, progress } = this.#options;
    log.error(reason.message, { code: reason.code, path: batch.segment.path });
    this.failure = reason;
    for (const waiting of [batch, ...this.#queue.splice(0)]) {
      waiting.take();
      waiting.reject(reason);
    }
    progress.end(reason);
  }
}

async function syncFile(file: DiskFile): Promise<void> {
  try {
    await file.datasync();
  } catch (error) {
    // Even "no space" is final here (delayed allocation): what was written is not known any more.
    throw diskFault(error, 'syncing', file.path);
  }
}

async function writeSome(
  file: DiskFile,
  parts: readonly Uint8Array[],
  position: number,
  bulk: boolean,
): Promise<number> {
  try {
    return await file.writev(parts, position, bulk);
  } catch (error) {
    throw diskFault(error, 'writing', file.path);
  }
}
