/**
 * The cluster's files, as seen from one node.
 *
 * E1  Every call ends: with a result, with the file's own fault, or, after `patienceMs` without
 *     progress, with FILES_UNREACHABLE, which names what it last waited for. In that case it is
 *     unknown whether the last attempt took effect.
 * E2  Appends are retried with the same writer, epoch and sequence number, and take effect once.
 *     Opening, trimming and merging are idempotent.
 * E3  A retried creation carries the same token, which the file stores, so it does not conflict
 *     with its own first attempt, even on another primary. A file that another client removed
 *     between two attempts is created again.
 * E4  A retried removal that finds no file succeeds.
 * E5  This client reads its own writes: each request carries the newest version under which it was
 *     acknowledged, and a node with an older version refuses (T3 of `routes.ts`).
 */

import { ringPointOf } from '../../control/index.ts';
import { fault, isFault, randomId, reasonOf } from '../../core/index.ts';
import { damagedFile } from '../damaged-file.ts';
import { checkName } from '../file-name.ts';
import {
  type AppendData,
  type FileEntry,
  type FileInfo,
  type FileSystem,
  type FileWriter,
  givenPieces,
  type ReadRange,
  type Replacer,
  type WriterEntry,
  type WriterOptions,
  type WriterPosition,
} from '../file-system.ts';
import type { MergeOutcome, PrimaryInfo, WriterAppend } from '../replication/index.ts';
import { Semaphore } from '../replication/semaphore.ts';
import { type AppendDone, AppendLane } from './append-lane.ts';
import { BlockCache } from './block-cache.ts';
import { FileReader } from './file-reader.ts';
import { Flow } from './flow.ts';
import { type ClusterFilesOptions, defaultClientLimits } from './options.ts';
import { listFiles } from './point-lists.ts';
import { Routes, type Try } from './routes.ts';
import { SharedWriters } from './shared-writers.ts';

/** Concurrent `stat` calls for files whose attributes a listing lacks. */
const STATS_MAX = 64;

/** The replicas of a file. */
export interface FileReplicas {
  /** The ring point. */
  readonly fileId: number;
  readonly version: number;
  /** The primary first; `address` is null when the store's node is not running. */
  readonly replicas: readonly { readonly store: string; readonly address: string | null }[];
}

export class ClusterFiles implements FileSystem {
  readonly #options: ClusterFilesOptions;
  readonly #routes: Routes;
  readonly #flow: Flow;
  readonly #reader: FileReader;
  readonly #shared: SharedWriters;
  readonly #lanes = new Map<string, AppendLane>();

  constructor(options: ClusterFilesOptions) {
    const { clock, random, log, store } = options;
    const limits = { ...defaultClientLimits, ...options.limits };
    this.#options = options;
    this.#routes = new Routes(options, limits);
    this.#flow = new Flow({ requests: limits.primaryRequests, bytes: limits.primaryBytes });
    const cache = new BlockCache(limits.cacheBytes);
    const stat = (name: string, signal?: AbortSignal): Promise<PrimaryInfo> =>
      this.#stat(name, signal);
    this.#reader = new FileReader({ routes: this.#routes, random, cache, log, stat });
    this.#shared = new SharedWriters({
      writer: `appends/${store ?? randomId(random)}`,
      clock,
      open: (name, writer, epoch) => this.#open(name, { writer, epoch, create: false }),
      append: (name, append) => this.#append(name, append),
    });
  }

  async create(name: string, token = randomId(this.#options.random)): Promise<FileInfo> {
    checkName(name);
    const info = await this.#routes.ask(name, ({ access, asked, signal }) =>
      access.create(asked, token, signal),
    );
    return this.#shown(info);
  }

  async openWriter(
    name: string,
    writer: string,
    epoch: number,
    options: WriterOptions = {},
  ): Promise<FileWriter> {
    const position = await this.#open(name, { writer, epoch, ...options });
    const append = async ({ seq, parts, crc, meta }: WriterEntry): Promise<void> => {
      const numbers = { writer, epoch, seq, parts, crc };
      await this.#append(name, meta === undefined ? numbers : { ...numbers, meta: meta.slice() });
    };
    return { name, position, append };
  }

  async append(name: string, data: AppendData): Promise<{ readonly length: number }> {
    checkName(name);
    const { length } = await this.#shared.append(name, givenPieces(data));
    return { length };
  }

  async stat(name: string): Promise<FileInfo> {
    return this.#shown(await this.#stat(name));
  }

  /** The names that begin with `prefix`, across all nodes, sorted. */
  async list(prefix = ''): Promise<readonly string[]> {
    return [...(await listFiles(this.#routes, prefix)).keys()].sort();
  }

  async statAll(prefix = ''): Promise<readonly FileInfo[]> {
    const stats = new Semaphore(STATS_MAX);
    const files = [...(await listFiles(this.#routes, prefix))];
    const all = files.map(([name, facts]) => {
      if (facts === null) return stats.run(() => this.#statOrDamage(name));
      const fileId = ringPointOf(name);
      const { version } = this.#routes.replicas(fileId);
      return this.#shown({ name, fileId, version, ...facts });
    });
    const found = (await Promise.all(all)).filter((info) => info !== null);
    return found.sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  async remove(name: string, replacer?: Replacer): Promise<void> {
    checkName(name);
    await this.#routes.ask(name, async ({ access, asked, signal, ambiguous }) => {
      try {
        await access.remove({ ...asked, ...(replacer && { replacer }) }, signal);
      } catch (error) {
        if (!ambiguous || !isFault(error, 'FILE_MISSING')) throw error;
      }
    });
  }

  read(name: string, range: ReadRange = {}): AsyncIterable<Uint8Array> {
    checkName(name);
    return this.#reader.read(name, range);
  }

  tail(
    name: string,
    options: { readonly from?: number; readonly signal: AbortSignal },
  ): AsyncIterable<Uint8Array> {
    checkName(name);
    return this.#reader.tail(name, options);
  }

  entries(
    name: string,
    options: { readonly fromOffset?: number; readonly signal?: AbortSignal } = {},
  ): AsyncIterable<FileEntry> {
    checkName(name);
    return this.#reader.entries(name, options);
  }

  async trim(name: string, beforeOffset: number): Promise<void> {
    checkName(name);
    await this.#routes.ask(name, ({ access, asked, signal }) =>
      access.trim(asked, beforeOffset, signal),
    );
  }

  /** Waits until all replicas of a file hold the same bytes; repairs those that differ. */
  merge(name: string): Promise<MergeOutcome> {
    checkName(name);
    const { mergeMs: workMs } = this.#routes.limits;
    return this.#routes.ask(name, ({ access, asked, signal }) => access.merge(asked, signal), {
      workMs,
    });
  }

  /** The replicas of the name's ring point, whether or not the file exists. */
  replicas(name: string): FileReplicas {
    checkName(name);
    const fileId = ringPointOf(name);
    const { version, stores } = this.#routes.replicas(fileId);
    const { placement } = this.#options;
    const replicas = stores.map((store) => ({ store, address: placement.address(store) }));
    return { fileId, version, replicas };
  }

  /** Reads the replica at `address`. @throws REPLICA_NOT_READY when that node is not a replica */
  async *readFrom(address: string, name: string, signal: AbortSignal): AsyncGenerator<Uint8Array> {
    const { length, trimmedTo, version } = await this.#stat(name, signal);
    const own = this.#routes.own;
    const isOwn = own !== null && this.#routes.addressOf(own.store) === address;
    const access = isOwn ? own.access : await this.#routes.accessTo(address, signal);
    yield* access.copy(name, { from: trimmedTo, to: length, version, signal });
  }

  /** Fails all pending appends and requests. The files are not changed. */
  async close(): Promise<void> {
    this.#routes.close();
    const closed = fault('LOG_CLOSED', { path: 'of HyDFS at this node' });
    for (const lane of [...this.#lanes.values()]) lane.fail(closed);
  }

  #open(
    name: string,
    opening: WriterOptions & { readonly writer: string; readonly epoch: number },
  ): Promise<WriterPosition> {
    checkName(name);
    return this.#routes.ask(name, ({ access, asked, signal }) =>
      access.open({ ...asked, ...opening }, signal),
    );
  }

  #append(name: string, append: WriterAppend): Promise<AppendDone> {
    let lane = this.#lanes.get(name);
    if (lane === undefined) {
      const made = new AppendLane({
        name,
        routes: this.#routes,
        flow: this.#flow,
        idle: () => {
          if (this.#lanes.get(name) === made) this.#lanes.delete(name);
        },
      });
      this.#lanes.set(name, made);
      lane = made;
    }
    return lane.append(append);
  }

  #stat(name: string, signal?: AbortSignal): Promise<PrimaryInfo> {
    checkName(name);
    const step = async ({ access, asked, signal: over }: Try): Promise<PrimaryInfo> => {
      const info = await access.stat(asked, over);
      this.#routes.heard(name, info.version);
      return info;
    };
    return this.#routes.ask(name, step, { signal });
  }

  /** For a listing: null when the file was removed meanwhile. */
  async #statOrDamage(name: string): Promise<FileInfo | null> {
    try {
      return await this.stat(name);
    } catch (error) {
      if (isFault(error, 'FILE_MISSING')) return null;
      if (!isFault(error, 'FILES_UNREACHABLE')) throw error;
      return damagedFile(name, reasonOf(error));
    }
  }

  #shown<T extends Omit<FileInfo, 'replicas'>>(info: T): T & FileInfo {
    const { stores } = this.#routes.replicas(info.fileId);
    return { ...info, replicas: stores.map((store) => this.#routes.addressOf(store)) };
  }
}
