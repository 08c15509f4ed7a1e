/**
 * The backup side of replication: how a store handles requests from the primaries of its points.
 *
 * B1 Every request is validated twice (see `held-points.ts`): on arrival, and again in the tick in
 *    which it takes effect, since a newer session may begin while a file is being opened.
 * B2 Requests for one file take effect in arrival order, and entries are accepted only at the end
 *    of the file. Whatever is acknowledged is durable.
 * B3 A session begins only after everything placed by older sessions is durable or has failed for
 *    good, so that its inventory cannot become stale.
 * B4 Discarding a point is serialized with its other operations. It happens for a fill, or when the
 *    newest known configuration omits this store. The data of a store that is in no configuration
 *    is never used, so a late discard only costs space.
 * B5 A rebuilt copy is written to a draft while the existing copy is longer, and is abandoned when
 *    its session ends. From the entry that completes it, nothing is acknowledged until the draft
 *    has replaced the old copy.
 * B6 An outdated copy stays on disk until the point has all its copies, or this store has a current
 *    one. A fill therefore retires the old files instead of deleting them, and is postponed
 *    while the disk has no room for both.
 */
import { failpoint, inOnePiece, isFault, PieceReader, reasonOf } from '../../core/index.ts';
import { Assembly, type Bundle, entriesOf, undivide } from './bundle.ts';
import { isDamage, isDiskFault, type ReplicaContext } from './context.ts';
import { type HeldPoint, isIn, refusalOf } from './held-points.ts';
import { KeyedMutex } from './keyed-mutex.ts';
import type {
  CopiesParams,
  CopyParams,
  PieceParams,
  Refusal,
  RemoveParams,
  Reply,
  RetiredParams,
  RetiredReply,
  ReuseParams,
  Stamp,
  TrimParams,
  Why,
} from './messages.ts';
import { readRun } from './retired-entries.ts';
import type { FileExtent, StoredDraft, StoredFile } from './stored-files.ts';

export interface SessionStart extends Stamp {
  readonly fill: number | null;
}

interface FileStamp extends Stamp {
  readonly name: string;
}

/** The pieces of an entry received so far. */
interface Pieces {
  readonly point: number;
  readonly session: number;
  readonly entry: Assembly;
}

/** A copy being rebuilt within one session. */
interface Draft {
  readonly point: number;
  readonly session: number;
  /** The draft replaces the old copy once it has the entries before this index. */
  readonly wholeAt: number;
  readonly copy: StoredDraft;
  placed: boolean;
}

/** A request's entries, and the index at which a rebuilt copy is complete. */
interface Taken extends Bundle {
  readonly wholeAt: number;
}

export class Backup {
  readonly #context: ReplicaContext;
  /** Called when a request may reveal a newer configuration than the local one. */
  readonly #overtaken: (point: number, version: number) => void;
  readonly #held = new Map<number, HeldPoint>();
  readonly #points = new KeyedMutex<number>();
  readonly #files = new KeyedMutex<string>();
  /** Entries arriving in pieces, by file name. */
  readonly #assemblies = new Map<string, Pieces>();
  readonly #drafts = new Map<string, Draft>();

  constructor(context: ReplicaContext, overtaken: (point: number, version: number) => void) {
    this.#context = context;
    this.#overtaken = overtaken;
  }

  /** The newest configuration version of `point` seen in a request. */
  versionOf(point: number): number {
    return this.#held.get(point)?.version ?? 0;
  }

  /** Begins a session immediately; resolves with its inventory once that is stable (B3). */
  begin(start: SessionStart): Promise<readonly FileExtent[] | Refusal | 'postponed'> {
    const refusal = this.#refusal(start, true);
    if (refusal !== null) return Promise.resolve(refusal);
    const held = this.#point(start.point);
    held.version = start.version;
    held.session = start.session;
    for (const [name, { point }] of this.#assemblies) {
      if (point === start.point) this.#assemblies.delete(name);
    }
    this.#overtaken(start.point, start.version);
    return this.#points.run(start.point, async () => {
      await this.#files.whenIdle((name) => name.startsWith(prefixOf(start.point)));
      await this.#dropDrafts(start.point);
      if (start.fill !== null && start.fill !== held.fill) {
        const late = this.#refusal(start);
        if (late !== null) return late;
        const isEmpty = await this.#clear(start.point, `replica sync ${start.fill} is starting`);
        if (!isEmpty) return 'postponed';
      }
      held.fill = start.fill;
      const { files, occupied } = this.#context;
      await occupied.ready;
      const found = occupied.points.has(start.point) ? await files.inventory(start.point) : [];
      return this.#refusal(start) ?? found;
    });
  }

  /** Discards the files of a point when its newest configuration does not name this store (B4). */
  async leave(point: number): Promise<void> {
    await this.#points.run(point, async () => {
      const { placement, store } = this.#context;
      const config = placement.config(point);
      const held = this.#point(point);
      if (config === null || isIn(config, store) || held.version > config.version) return;
      held.version = config.version;
      held.fill = null;
      await this.#files.whenIdle((name) => name.startsWith(prefixOf(point)));
      await this.#dropDrafts(point);
      if (!placement.hasAllCopies(point)) return; // the files may be needed for a recovery (B6)
      await this.#clear(point, `configuration ${config.version} does not name this store`);
    });
  }

  /** Deletes the retired files of a point, if they are no longer needed (B6). */
  async discardRetired(point: number): Promise<void> {
    await this.#points.run(point, async () => {
      const { placement, store, files } = this.#context;
      const config = placement.config(point);
      if (config === null || this.versionOf(point) > config.version) return;
      const isReplaced = config.replicas.includes(store) || placement.hasAllCopies(point);
      if (isReplaced && files.isRetired(point)) await files.discardRetired(point);
    });
  }

  async copy(params: CopyParams, data: readonly Uint8Array[]): Promise<Reply> {
    const refusal = this.#refusal(params);
    if (refusal !== null) return refusal;
    const payloads = undivide(params, data, this.#compares(params.point));
    if (payloads === null || payloads.length === 0) return this.#broken(params);
    const { index, install, wholeAt } = params;
    return this.#take(params, { index, install, wholeAt, payloads });
  }

  /** Like `copy`, for several files of a point at once. */
  async copies(
    { copies, ...stamp }: CopiesParams,
    data: readonly Uint8Array[],
  ): Promise<{ readonly replies: readonly Reply[] }> {
    const reader = new PieceReader(data);
    const taken = copies.map((copy) => {
      const bytes = copy.sizes.reduce((sum, size) => sum + size, 0);
      return this.copy({ ...stamp, ...copy }, reader.take(Math.min(bytes, reader.left)));
    });
    return { replies: await Promise.all(taken) };
  }

  piece(params: PieceParams, data: readonly Uint8Array[]): Promise<Reply> {
    const refusal = this.#refusal(params);
    if (refusal !== null) return Promise.resolve(refusal);
    const { name, index, offset, session } = params;
    if (offset === 0) {
      const { point } = params;
      this.#assemblies.set(name, { point, session, entry: new Assembly(params) });
    }
    const assembly = this.#assemblies.get(name);
    if (assembly?.session !== session || !assembly.entry.add(params, data)) {
      return Promise.resolve(this.#broken(params));
    }
    if (!assembly.entry.complete) return Promise.resolve({ kind: 'done', next: index });
    this.#assemblies.delete(name);
    const bundle = assembly.entry.bundle(this.#compares(params.point));
    if (bundle === null) return Promise.resolve(this.#broken(params));
    return this.#take(params, { ...bundle, wholeAt: params.wholeAt });
  }

  async retired(params: RetiredParams): Promise<RetiredReply> {
    const extent = await this.#readRetired(params, async (file) => {
      return { from: file.firstIndex, until: file.durableIndex };
    });
    return extent ?? { from: 0, until: 0 };
  }

  /** Appends entries of the retired copy, if they are those of the primary (U1 in `retired-entries.ts`). */
  async reuse(params: ReuseParams): Promise<Reply> {
    const refusal = this.#refusal(params);
    if (refusal !== null) return refusal;
    const { index, count, bytes, wholeAt } = params;
    const run = await this.#readRetired(params, async (file) => {
      if (index < file.firstIndex || index >= file.durableIndex) return null;
      return readRun(file.rawEntries(index), { until: index + count, bytesMax: bytes });
    });
    if (run === null || !this.isProven(run.digest, params)) return { kind: 'done', next: index };
    return this.#take(params, { index, install: false, wholeAt, payloads: run.payloads });
  }

  isProven(digest: string, params: ReuseParams): boolean {
    return digest === params.digest;
  }

  /** Null if there is no readable copy. The point's turn keeps it from being discarded meanwhile. */
  #readRetired<T>(
    { point, name }: RetiredParams,
    read: (file: StoredFile) => Promise<T | null>,
  ): Promise<T | null> {
    return this.#points.run(point, async () => {
      try {
        return await this.#context.files.readRetired(name, read);
      } catch (error) {
        if (!isDamage(error) && !isDiskFault(error)) throw error;
        this.#context.log.warn('cannot read a retired file', { name, reason: reasonOf(error) });
        return null;
      }
    });
  }

  remove(params: RemoveParams): Promise<Reply> {
    return this.#inTurn(params, async () => {
      const refusal = this.#refusal(params);
      if (refusal !== null) return refusal;
      await this.#dropDraft(params.name);
      await this.#context.files.discard(params.name);
      failpoint('hydfs.copy-removed');
      return { kind: 'done', next: 0 };
    });
  }

  async trim(params: TrimParams): Promise<Reply> {
    const file = await this.file(params);
    if ('kind' in file) return file;
    await file.trim(params.beforeOffset);
    return { kind: 'done', next: file.nextIndex };
  }

  /** Opens a file for reading, on behalf of the primary of the current session. */
  async file(stamp: FileStamp): Promise<StoredFile | Refusal> {
    const refusal = this.#refusal(stamp);
    if (refusal !== null) return refusal;
    const file = await this.#open(stamp.name);
    return file ?? this.#refused(stamp, 'missing');
  }

  /** True if this store verifies checksums: unless a later replica in the configuration does. */
  #compares(point: number): boolean {
    const { placement, store } = this.#context;
    const { replicas = [] } = placement.config(point) ?? {};
    return !replicas.includes(store) || replicas.at(-1) === store;
  }

  /** Revalidates the request (B1), appends in order and acknowledges once durable (B2). */
  async #take(stamp: FileStamp, taken: Taken): Promise<Reply> {
    const next = taken.index + entriesOf(taken);
    const placed = await this.#inTurn(stamp, async () => {
      const early = this.#refusal(stamp);
      if (early !== null) return early;
      const { index, install, payloads } = taken;
      const file = install ? await this.#install(stamp, taken) : await this.#current(stamp);
      if (file === null) return this.#refused(stamp, 'missing');
      const refusal = this.#refusal(stamp);
      if (refusal !== null) return refusal;
      if (file.nextIndex !== index) return this.#refused(stamp, 'index');
      const entries = install ? payloads.slice(1) : payloads;
      const durable = entries.length > 0 ? file.copyIn(index, entries) : Promise.resolve();
      // awaited below; until then a rejection must not count as unhandled
      durable.catch(() => {});
      return { durable, draft: this.#draftOf(stamp) };
    });
    if ('kind' in placed) return placed;
    await placed.durable;
    const { draft } = placed;
    const refusal = draft && next >= draft.wholeAt ? await this.#placeDraft(stamp, draft) : null;
    if (refusal !== null) return refusal;
    failpoint('hydfs.copy-durable');
    return { kind: 'done', next };
  }

  /** Starts rebuilding a copy; in a draft if the existing copy is longer. */
  async #install(
    stamp: FileStamp,
    { index, wholeAt, payloads }: Taken,
  ): Promise<StoredFile | StoredDraft> {
    const { files, occupied } = this.#context;
    const { point, session, name } = stamp;
    const snapshot = inOnePiece(payloads[0].parts);
    await this.#dropDraft(name);
    occupied.points.add(point);
    if (wholeAt <= index) return files.install(name, snapshot, index);
    const copy = await files.draft(name, snapshot, index);
    this.#drafts.set(name, { point, session, wholeAt, copy, placed: false });
    return copy;
  }

  /** The copy being rebuilt in this session, if any. */
  #draftOf({ name, session }: FileStamp): Draft | null {
    const draft = this.#drafts.get(name);
    return draft?.session === session ? draft : null;
  }

  /** The draft or file that receives this session's entries. */
  #current(stamp: FileStamp): Promise<StoredFile | null> | StoredDraft {
    return this.#draftOf(stamp)?.copy ?? this.#open(stamp.name);
  }

  /** Moves a complete draft into place. Later entries also wait for this (B5). */
  #placeDraft(stamp: FileStamp, draft: Draft): Promise<Refusal | null> {
    return this.#inTurn(stamp, async () => {
      if (draft.placed) return null;
      const refusal = this.#refusal(stamp);
      if (refusal !== null) return refusal;
      if (this.#draftOf(stamp) !== draft) return this.#refused(stamp, 'missing');
      this.#drafts.delete(stamp.name);
      await draft.copy.place();
      draft.placed = true;
      return null;
    });
  }

  async #dropDraft(name: string): Promise<void> {
    const draft = this.#drafts.get(name);
    this.#drafts.delete(name);
    await draft?.copy.discard();
  }

  async #dropDrafts(point: number): Promise<void> {
    const names = [...this.#drafts].filter(([, draft]) => draft.point === point);
    for (const [name] of names) await this.#dropDraft(name);
  }

  /** Null when the file is missing or corrupt. */
  async #open(name: string): Promise<StoredFile | null> {
    try {
      return await this.#context.files.openFile(name);
    } catch (error) {
      if (isFault(error, 'FILE_MISSING')) return null;
      if (!isDamage(error)) throw error;
      this.#context.log.error('a file is corrupt', { name, reason: reasonOf(error) });
      return null;
    }
  }

  #inTurn<T>(stamp: FileStamp, step: () => Promise<T>): Promise<T> {
    return this.#files.run(prefixOf(stamp.point) + stamp.name, step);
  }

  /** Empties a point, or returns false. Its files are deleted only if it has all its copies (B6). */
  async #clear(point: number, why: string): Promise<boolean> {
    const { files, occupied, placement, log } = this.#context;
    await occupied.ready;
    if (!occupied.points.has(point)) return true;
    const isCurrent = this.versionOf(point) <= (placement.config(point)?.version ?? 0);
    if (isCurrent && placement.hasAllCopies(point)) {
      log.info('discarding the files of a ring point', { point, why });
      await files.wipePoint(point);
    } else {
      if (!(await files.retirePoint(point))) return false;
      log.info('retired the files of a ring point', { point, why });
    }
    occupied.points.delete(point);
    return true;
  }

  #broken(stamp: FileStamp): Refusal {
    const { name } = stamp;
    this.#context.log.warn('entries were corrupted in transit', { name });
    return this.#refused(stamp, 'index');
  }

  #refused({ point }: Stamp, why: Why): Refusal {
    const { version, session } = this.#point(point);
    return { kind: 'refused', point, why, version, session };
  }

  #refusal(stamp: Stamp, begins = false): Refusal | null {
    const { placement, store } = this.#context;
    const held = this.#point(stamp.point);
    const config = placement.config(stamp.point);
    const refusal = refusalOf(held, config, stamp, { store, begins });
    if (refusal === null && !begins && stamp.version > held.version) {
      held.version = stamp.version;
      this.#overtaken(stamp.point, stamp.version);
    }
    return refusal;
  }

  #point(point: number): HeldPoint {
    const known = this.#held.get(point);
    if (known !== undefined) return known;
    const held = { point, version: 0, session: 0, fill: null };
    this.#held.set(point, held);
    return held;
  }
}

function prefixOf(point: number): string {
  return `${point}/`;
}
