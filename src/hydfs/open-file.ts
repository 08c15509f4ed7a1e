/**
 * An open HyDFS file on this node's disk.
 *
 * The file is a log of requests: its creation, each writer's open, and each append. The "core"
 * (`file-state.ts`) decides whether a request is new, a duplicate, or from a fenced writer, and
 * this class logs the new ones. Each segment of the log begins with a snapshot of the file's state.
 * On a cluster's primary, a "gate" replicates each entry and reports when the replicas have it.
 *
 * O1 A request is decided, placed (given its log index) and applied synchronously, so entries are
 *    in call order and a new segment's snapshot never includes that segment's first entry.
 * O2 The state runs ahead of the disk and the replicas. Clients see only committed entries: durable
 *    in the log and confirmed by the gate, if any. A duplicate is acknowledged only once the
 *    writer's last entry is committed, and an open once everything before it is.
 * O3 Followers get new entries from memory (`recent-entries.ts`), but only once they are committed.
 * O4 A request is decided the same way at replay and on every replica, or the log is corrupt.
 * O5 A request passes the gate in the tick in which it is placed (G1, G2 of `stored-files.ts`).
 *    "Inherited" entries, which were replayed or copied in, bypassed it, so the first caller to
 *    need them awaits their commit.
 */
import { assert, failpoint, fault, type Logger, orAborted, type Random } from '../core/index.ts';
import {
  type Disk,
  type Payload,
  payloadAfter,
  SegmentedLog,
  type SyncMode,
} from '../storage/index.ts';
import { blockSums } from './block-sums.ts';
import { CommittedPosition, type LogPosition } from './committed-position.ts';
import { EntryReader } from './entry-reader.ts';
import {
  type DecodedEntry,
  decodeParts,
  decodeSnapshot,
  encodeRequest,
  encodeSnapshot,
  readable,
} from './file-entry.ts';
import {
  type AppendRequest,
  emptyFile,
  type FileCore,
  type FileRequest,
  type FileState,
  type Outcome,
} from './file-state.ts';
import type { FileEntry, WriterPosition } from './file-system.ts';
import type { BlockSum, RawEntry, ReplicaGate, StoredFile } from './replication/stored-files.ts';
import { SegmentOffsets } from './segment-offsets.ts';

export interface OpenFileOptions {
  readonly disk: Disk;
  readonly dir: string;
  readonly sync: SyncMode;
  readonly segmentBytes?: number;
  readonly log: Logger;
  readonly random: Random;
  readonly core: FileCore;
  /** Entries below this index were durable when it was last open. */
  readonly durableIndex?: number;
}

interface Parts {
  readonly log: SegmentedLog;
  readonly state: FileState;
  /** The byte offset at which each segment begins, by the index of its first entry. */
  readonly offsets: Map<number, number>;
}

export class OpenFile implements StoredFile {
  readonly state: FileState;
  readonly #dir: string;
  readonly #log: SegmentedLog;
  readonly #core: FileCore;
  readonly #offsets: SegmentOffsets;
  readonly #reader: EntryReader;
  readonly #committed = new CommittedPosition();
  #gate: ReplicaGate | null = null;
  /** Entries before this index were not placed under the current gate. */
  #inheritedEnd = 0;

  /** Opens the file in `dir`; null when there is none (its creation may have been interrupted). */
  static async load(options: OpenFileOptions): Promise<OpenFile | null> {
    if ((await options.disk.list(options.dir)).length === 0) return null;
    const offsets = new Map<number, number>();
    let state: FileState = emptyFile('', 0);
    const header = (): Uint8Array => segmentHeader(state, offsets, log.nextIndex);
    const log: SegmentedLog = await SegmentedLog.open({ ...options, header });
    if (log.header === null) {
      await log.close();
      return null;
    }
    try {
      state = readable(options.dir, log.header, decodeSnapshot);
      const file = new OpenFile(options, { log, state, offsets });
      await file.#replay();
      return file;
    } catch (error) {
      await log.close();
      throw error;
    }
  }

  /**
   * Starts a new file in the existing, empty `dir`, without its first entry. The file exists only
   * once that entry is durable.
   */
  static begin(options: OpenFileOptions, state: FileState): OpenFile {
    const offsets = new Map<number, number>();
    const header = (): Uint8Array => segmentHeader(state, offsets, log.nextIndex);
    const log: SegmentedLog = SegmentedLog.create({ ...options, header });
    return new OpenFile(options, { log, state, offsets });
  }

  private constructor(options: OpenFileOptions, parts: Parts) {
    this.#core = options.core;
    this.#dir = options.dir;
    this.#log = parts.log;
    this.state = parts.state;
    this.#offsets = new SegmentOffsets(parts.log, parts.offsets);
    this.#reader = new EntryReader({
      log: parts.log,
      state: parts.state,
      offsets: this.#offsets,
      committedIndex: () => this.#committedNow().index,
      inherited: () => this.inherited(),
      news: (index, signal) => this.#news(index, signal),
    });
  }

  /** Committed data bytes. */
  get length(): number {
    return this.#committedNow().length;
  }

  get firstIndex(): number {
    return this.#log.firstIndex;
  }

  get nextIndex(): number {
    return this.#log.nextIndex;
  }

  get durableIndex(): number {
    return this.#log.durableIndex;
  }

  /** True when the log accepts no more entries. */
  get failed(): boolean {
    return this.#log.failure !== null;
  }

  /** Waits for the placed entries to be written; true if the log has failed. */
  async fails(): Promise<boolean> {
    await this.whenDurable().catch(() => {});
    return this.failed;
  }

  get gated(): boolean {
    return this.#gate !== null;
  }

  /** Sets the gate for subsequent entries. */
  set gate(gate: ReplicaGate | null) {
    this.#gate = gate;
    this.#inheritedEnd = this.#log.nextIndex;
  }

  /** Places the create entry; resolves when it is committed. @throws the gate's faults */
  async create(token: string): Promise<void> {
    this.#gate?.admit();
    await this.#place({ kind: 'create', token }, []);
  }

  /** True when all inherited entries are committed (O5). */
  get hasInherited(): boolean {
    return this.#committed.now.index >= this.#inheritedEnd && this.#committed.now.index > 0;
  }

  /** Resolves when all inherited entries are committed, which is usually at once (O5). */
  async inherited(): Promise<void> {
    this.#committedNow();
    if (this.hasInherited) return;
    await this.#whenCommitted(this.#lastInheritedIndex);
  }

  /** The create entry, at index 0, always counts as inherited. */
  get #lastInheritedIndex(): number {
    return Math.max(this.#inheritedEnd, 1) - 1;
  }

  /** Logs a writer's new epoch and returns its position. @throws FENCED */
  async openWriter(writer: string, epoch: number): Promise<WriterPosition> {
    this.#gate?.admit();
    const outcome = this.#core.decide(this.state, { kind: 'open', writer, epoch });
    const row = this.state.writers.get(writer);
    const position = { epoch, seq: row?.seq ?? 0, meta: row?.meta ?? new Uint8Array(0) };
    if (outcome.kind === 'repeat') await this.#whenCommitted(outcome.index);
    else if (outcome.kind === 'logged') await this.#place({ kind: 'open', writer, epoch }, []);
    else throw await this.#refusal(outcome, { writer, epoch, seq: 0 });
    failpoint('hydfs.writer-opened');
    return position;
  }

  /** Appends, or awaits a duplicate's original. @throws FENCED, WRITER_GAP, WRITER_NOT_OPEN */
  async append(request: AppendRequest, parts: readonly Uint8Array[], crc?: number): Promise<void> {
    this.#gate?.admit();
    const outcome = this.#core.decide(this.state, request);
    if (outcome.kind === 'logged') return this.#place(request, parts, crc);
    if (outcome.kind === 'repeat') return this.#whenCommitted(outcome.index);
    throw await this.#refusal(outcome, request);
  }

  /** Appends entries that were copied from another replica, and waits until they are durable. */
  async copyIn(index: number, payloads: readonly Payload[]): Promise<void> {
    assert(index === this.#log.nextIndex, 'copies are placed where the file ends');
    let durable = Promise.resolve();
    for (const payload of payloads) {
      const entry = this.#decodeAccepted(payload.parts, this.#log.nextIndex);
      durable = this.#log.place(payload).durable;
      this.#applyCopied(entry);
    }
    this.#inheritedEnd = this.#log.nextIndex;
    this.#committed.join(this.#log.durableIndex);
    await durable;
    if (this.#gate === null) this.#committedNow();
  }

  rawEntries(
    from: number,
    options: { readonly signal?: AbortSignal | undefined } = {},
  ): AsyncGenerator<RawEntry> {
    return this.#reader.rawEntries(from, options.signal);
  }

  bytes(from: number, to: number, signal?: AbortSignal): AsyncGenerator<Uint8Array> {
    return this.#reader.bytes(from, to, signal);
  }

  async snapshotAt(firstIndex: number): Promise<Uint8Array> {
    const { name, createdAt } = this.state;
    if (firstIndex === 0) return encodeSnapshot(emptyFile(name, createdAt));
    if (firstIndex < this.#log.nextIndex) await this.#whenEntryDurable(firstIndex);
    return this.#log.headerOf(firstIndex);
  }

  /** Checksums of the entries from index `from` to `to`, by which replicas are compared. */
  async *sums(from: number, to: number, signal?: AbortSignal): AsyncGenerator<BlockSum> {
    await this.whenDurable();
    const end = Math.min(to, this.#log.durableIndex);
    await this.#log.checkHeaders(from, end);
    yield* blockSums(this.rawEntries(from, { signal }), end);
  }

  async whenDurable(): Promise<void> {
    const { nextIndex, durableIndex, failure } = this.#log;
    if (failure !== null) throw failure;
    if (nextIndex > durableIndex) await this.#whenEntryDurable(nextIndex - 1);
  }

  /** Bytes below this offset were trimmed. */
  trimmedTo(): Promise<number> {
    return this.#offsets.offsetOf(this.#log.firstIndex);
  }

  /** Frees the segments that end at or before byte `beforeOffset`. */
  trim(beforeOffset: number): Promise<void> {
    return this.#offsets.trim(beforeOffset);
  }

  /** The committed opens and appends from byte `from` on; with `follow`, new ones too. */
  entries(
    from: number,
    options: { readonly follow: boolean; readonly signal: AbortSignal | undefined },
  ): AsyncGenerator<FileEntry> {
    return this.#reader.entries(from, options);
  }

  close(): Promise<void> {
    this.#reader.closing();
    return this.#log.close();
  }

  /** The current committed position (O2). */
  #committedNow(): LogPosition {
    const { durableIndex } = this.#log;
    const everywhere = this.#gate === null ? durableIndex : this.#gate.committedIndex;
    return this.#committed.upTo(Math.min(durableIndex, everywhere));
  }

  /** Waits until entry `index` is committed. @throws the gate's faults, or the log's */
  async #whenCommitted(index: number): Promise<void> {
    const gate = this.#gate;
    if (gate === null) return this.#whenEntryDurable(index);
    // -1 stands for an entry before the replayed ones, which is therefore inherited
    const last = index < 0 ? this.#lastInheritedIndex : index;
    await Promise.all([this.#whenEntryDurable(last), gate.committed(last)]);
    this.#committed.upTo(last + 1);
  }

  /** True once entry `index` is committed; false if `signal` aborts or the log closes first. */
  async #news(index: number, signal: AbortSignal | undefined): Promise<boolean> {
    if (!(await this.#log.waitFor(index, signal))) return false;
    if (this.#gate !== null) await orAborted(this.#whenCommitted(index), signal);
    return signal?.aborted !== true;
  }

  async #replay(): Promise<void> {
    for await (const { index, payload } of this.#log.replay()) {
      const { request } = this.#decodeAccepted([payload], index);
      this.#offsets.note(index, this.state.length);
      this.#core.apply(this.state, request, index);
    }
    this.#inheritedEnd = this.#log.nextIndex;
    this.#committed.mark({ index: this.#log.nextIndex, length: this.state.length });
  }

  /**
   * Decodes and validates an entry accepted earlier, here or elsewhere (O4). @throws LOG_CORRUPT
   */
  #decodeAccepted(payload: readonly Uint8Array[], index: number): DecodedEntry {
    const entry = readable(this.#dir, payload, (parts) => decodeParts(this.state, parts));
    const outcome = this.#core.decide(this.state, entry.request);
    if (outcome.kind === 'logged') return entry;
    const reason = `entry ${index} would not have been accepted (${outcome.kind})`;
    throw fault('LOG_CORRUPT', { path: this.#dir, offset: 0, reason });
  }

  /** Places an accepted request (O1); resolves when it is committed (O2). */
  async #place(request: FileRequest, parts: readonly Uint8Array[], crc?: number): Promise<void> {
    const payload = payloadAfter(encodeRequest(this.state, request), parts, crc);
    const { index, durable } = this.#log.place(payload);
    const offset = this.state.length;
    this.#core.apply(this.state, request, index);
    this.#committed.mark({ index: index + 1, length: this.state.length });
    this.#offsets.note(index, offset);
    this.#reader.remember(request, parts, { index, offset });
    const gate = this.#gate;
    if (gate === null) {
      await durable;
    } else {
      gate.placed(index, payload);
      await Promise.all([durable, gate.committed(index)]);
    }
    this.#committed.upTo(index + 1);
  }

  /** Applies an entry that was just copied in from another replica. */
  #applyCopied({ request, data }: DecodedEntry): void {
    const index = this.#log.nextIndex - 1;
    const offset = this.state.length;
    this.#core.apply(this.state, request, index);
    this.#committed.mark({ index: index + 1, length: this.state.length });
    this.#offsets.note(index, offset);
    this.#reader.remember(request, data, { index, offset });
  }

  async #whenEntryDurable(index: number): Promise<void> {
    if (await this.#log.waitFor(index)) return;
    throw fault('LOG_CLOSED', { path: this.state.name });
  }

  /**
   * The fault for a rejected request. After a failed write the state includes entries that never
   * became durable, so that failure is returned. Fencing is reported only once committed (O2).
   */
  async #refusal(
    outcome: Exclude<Outcome, { kind: 'logged' } | { kind: 'repeat' }>,
    request: { readonly writer: string; readonly epoch: number; readonly seq: number },
  ): Promise<Error> {
    if (this.#log.failure !== null) return this.#log.failure;
    const { name } = this.state;
    const { writer, epoch, seq } = request;
    switch (outcome.kind) {
      case 'fenced':
        await this.#whenCommitted(this.state.writers.get(writer)?.lastIndex ?? -1);
        return fault('FENCED', { writer, name, epoch, newest: outcome.newest });
      case 'gap':
        return fault('WRITER_GAP', { writer, name, seq, expected: outcome.expected });
      case 'not-open':
        return fault('WRITER_NOT_OPEN', { writer, name, epoch, newest: outcome.newest });
    }
  }
}

/** Encodes the header of a new segment, and records the byte offset at which that begins. */
function segmentHeader(
  state: FileState,
  offsets: Map<number, number>,
  nextIndex: number,
): Uint8Array {
  offsets.set(nextIndex, state.length);
  return encodeSnapshot(state);
}
