/**
 * A source with one row for each file of a store. Followed, it sends the changes of that table.
 *
 * A file is *pending* while it differs from the version that was sent. A *round* sends the pending files that are due.
 *
 * 1. A change is due once the file has stayed so for `settleMs`, and a read counts only if the version is the same
 *    afterwards. That keeps out a file that is being written, and the gap in which an editor replaces one.
 * 2. A round is one transaction. The first round of an attempt compares a whole listing with the position, so it
 *    has all that has changed meanwhile, and it ends any transaction that an earlier attempt has left open.
 * 3. Notifications only make it faster. The kernel may drop some, so the store is also listed from time to time.
 * 4. A file that cannot be read is a dead letter, and has no row, as it would have none in a new job.
 * 5. Without `follow`, each file is sent once, so there are no updates and deletions.
 */
import { type Clock, fault, sleep, type Timer } from '../../core/index.ts';
import { parseDuration } from '../../job/index.ts';
import { routeLines } from '../external/route-lines.ts';
import type { RejectedRecord, Source, SourceOptions, SourceStep } from '../source.ts';
import { type RowOptions, readRow } from './file-rows.ts';
import {
  type ChangeListener,
  type FileStore,
  type StoredFile,
  UnreadableFile,
} from './file-store.ts';
import { type FilesPosition, FileVersions } from './file-versions.ts';

const STEP_BYTES = 1024 * 1024;
const STEP_FILES = 1000;
/** Without the option `poll`, listings are this far apart, or further if they would take over 1% of the time. */
const POLL_MS_MIN = 5000;
const POLL_PER_LISTING = 100;

type Task = Pick<
  SourceOptions,
  'plan' | 'index' | 'kernels' | 'routes' | 'clock' | 'from' | 'arrived'
>;

interface Pending {
  /** Null if it is gone. */
  readonly file: StoredFile | null;
  readonly dueAt: number;
}

export interface FileTableOptions {
  readonly url: string;
  readonly options: RowOptions;
  readonly settleMs: number;
  readonly signal: AbortSignal;
  /** @param changed is undefined unless the table is followed */
  readonly openStore: (changed: ChangeListener | undefined) => FileStore;
}

export class FileTable implements Source {
  readonly name: string;
  readonly isReplayable = false;
  position: FilesPosition;
  bytesRead = 0;
  isPastFirstEnd = false;
  readonly #task: Task;
  readonly #clock: Clock;
  readonly #table: FileTableOptions;
  readonly #isFollowed: boolean;
  readonly #store: FileStore;
  readonly #versions: FileVersions;
  readonly #pending = new Map<string, Pending>();
  readonly #notified = new Set<string>();
  /** The rest of the round, last path first; null between two rounds. */
  #round: string[] | null = null;
  #hasSent: boolean;
  #listAt = 0;
  #timer: Timer | null = null;

  private constructor(task: Task, table: FileTableOptions) {
    const from = task.from as FilesPosition | null;
    this.name = table.url;
    this.position = from ?? { places: [], isPartial: false, isInTransaction: false };
    this.#task = task;
    this.#clock = task.clock;
    this.#table = table;
    this.#isFollowed = task.plan.spec.sources[task.index].follow;
    this.#versions = new FileVersions(from, table.options.maxBytes);
    this.#hasSent = from !== null;
    this.#store = table.openStore(this.#isFollowed ? (path) => this.#notify(path) : undefined);
  }

  static async open(task: Task, table: FileTableOptions): Promise<FileTable> {
    const source = new FileTable(task, table);
    try {
      await source.#list({ trustsAge: true });
      // A mistyped pattern would otherwise empty the job's sinks.
      if (!source.#isFollowed && task.from === null && source.#pending.size === 0)
        throw fault('SOURCE_NO_MATCH', { source: table.url, orOptions: '' });
      const isUnsettled = source.#due().length < source.#pending.size;
      if (isUnsettled) await sleep(task.clock, table.settleMs, table.signal);
      source.#beginRound([...source.#pending.keys()]); // (2)
    } catch (error) {
      await source.close();
      throw error;
    }
    return source;
  }

  get isInTransaction(): boolean {
    return this.position.isInTransaction;
  }

  async take(first: number, most: number): Promise<SourceStep> {
    if (this.#round === null) {
      await this.#look();
      const due = this.#due();
      if (due.length > 0) this.#beginRound(due);
    }
    if (this.#round !== null) return this.#step(this.#round, first, most);
    if (!this.#isFollowed && this.#pending.size === 0) return { kind: 'end' };
    this.#wakeWhenDue();
    return { kind: 'waiting' };
  }

  async unreadBytes(): Promise<number> {
    return this.#pending.values().reduce((sum, { file }) => sum + (file?.size ?? 0), 0);
  }

  async unreadRecords(): Promise<number> {
    return this.#pending.size;
  }

  async confirm(): Promise<void> {}

  async close(): Promise<void> {
    this.#timer?.cancel();
    this.#store.close();
  }

  #notify(path: string | null): void {
    if (path === null) this.#listAt = 0;
    else this.#notified.add(path);
    this.#task.arrived();
  }

  async #look(): Promise<void> {
    const paths = [...this.#notified];
    this.#notified.clear();
    const found = [];
    for (const path of paths) found.push([path, await this.#store.find(path)] as const);
    const dueAt = this.#clock.now() + this.#table.settleMs;
    for (const [path, file] of found) this.#observe(path, { file, dueAt });
    if (this.#isFollowed && this.#clock.now() >= this.#listAt)
      await this.#list({ trustsAge: false });
  }

  /** @param trustsAge an old file is due at once. Otherwise both names of a renamed file are due together. */
  async #list({ trustsAge }: { readonly trustsAge: boolean }): Promise<void> {
    const startedAt = this.#clock.now();
    this.#listAt = Number.POSITIVE_INFINITY; // a notification during the listing resets it
    const files = await this.#store.list();
    const now = this.#clock.now();
    const dueAt = now + this.#table.settleMs;
    const gone = new Set([...this.#versions.paths(), ...this.#pending.keys()]);
    for (const file of files) {
      gone.delete(file.path);
      this.#observe(file.path, { file, dueAt: trustsAge && file.isSettled ? now : dueAt });
    }
    for (const path of gone) this.#observe(path, { file: null, dueAt });
    const usualMs = Math.max(POLL_MS_MIN, POLL_PER_LISTING * (this.#clock.now() - startedAt));
    const pollMs = parseDuration(this.#table.options.poll ?? '') ?? usualMs;
    this.#listAt = Math.min(this.#listAt, now + pollMs);
  }

  #observe(path: string, seen: Pending): void {
    const version = seen.file?.version ?? null;
    const isSentOnce = !this.#isFollowed && this.#versions.has(path); // (5)
    const earlier = this.#pending.get(path);
    if (isSentOnce || this.#versions.isCurrent(path, version)) this.#pending.delete(path);
    else if (earlier === undefined || (earlier.file?.version ?? null) !== version)
      this.#pending.set(path, seen);
  }

  #due(): string[] {
    const now = this.#clock.now();
    return [...this.#pending].filter(([, { dueAt }]) => dueAt <= now).map(([path]) => path);
  }

  #beginRound(paths: readonly string[]): void {
    this.#round = paths.toSorted().reverse();
  }

  #wakeWhenDue(): void {
    const listAt = this.#isFollowed ? this.#listAt : Number.POSITIVE_INFINITY;
    const wakeAt = this.#pending.values().reduce((at, { dueAt }) => Math.min(at, dueAt), listAt);
    const delayMs = this.#notified.size > 0 ? 0 : Math.max(0, wakeAt - this.#clock.now());
    this.#timer?.cancel();
    this.#timer = this.#clock.timer(delayMs, this.#task.arrived);
  }

  async #step(round: string[], first: number, most: number): Promise<SourceStep> {
    const lines: Buffer[] = [];
    const rejected: RejectedRecord[] = [];
    let bytes = 0;
    for (let left = Math.min(most, STEP_FILES); left > 0 && bytes < STEP_BYTES; left--) {
      const path = round.pop();
      if (path === undefined) break;
      const record = await this.#recordOf(path, rejected);
      if (record === null) continue;
      const line = Buffer.from(record);
      lines.push(line);
      bytes += line.length;
    }
    const hasEnded = round.length === 0;
    const beginsSnapshot = !this.#hasSent && this.#table.options.envelope === true;
    if (hasEnded) this.#round = null;
    this.isPastFirstEnd ||= hasEnded;
    this.#hasSent = true;
    this.bytesRead += bytes;
    this.position = this.#versions.next(bytes, !hasEnded);
    const records = await routeLines(this.#task, first, lines);
    return { ...records, rejected, transaction: { hasEnded, beginsSnapshot } };
  }

  /** Takes a pending file, and returns its row or its change, if it has one. */
  async #recordOf(path: string, rejected: RejectedRecord[]): Promise<string | null> {
    const file = this.#pending.get(path)?.file ?? null;
    const hadRow = this.#versions.hasRow(path);
    const deletion = hadRow
      ? JSON.stringify({ op: 'delete', before: { path }, after: null })
      : null;
    this.#pending.delete(path);
    if (file === null) {
      if ((await this.#store.find(path)) !== null) return this.#postpone(path);
      this.#versions.set(path, null);
      return deletion;
    }
    try {
      const row = await readRow(this.#store, file, this.#table.options);
      if (row === null) return this.#postpone(path);
      this.#versions.set(path, file.version);
      if (!this.#table.options.envelope) return row;
      return `{"op":"${hadRow ? 'update' : 'insert'}","before":null,"after":${row}}`;
    } catch (error) {
      if (!(error instanceof UnreadableFile)) throw error;
      rejected.push({ id: path, value: path, reason: `cannot read ${path}: ${error.message}` });
      this.#versions.reject(path, file.version);
      return deletion; // (4)
    }
  }

  /** The file has changed again, and needs more time to settle (1). */
  #postpone(path: string): null {
    this.#notified.add(path);
    return null;
  }
}
