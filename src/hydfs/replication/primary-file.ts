/**
 * One file at its primary: which entries are on every replica, and the callers waiting for that.
 *
 * P1 An entry is committed when it is durable on every required replica, and then so are all
 *    earlier entries. A commit is never undone.
 * P2 Everything that clients see of the file (length, bytes, existence) is committed and locally
 *    durable, so a reader never sees what a failure could roll back.
 * P3 Every wait is bounded: each has a deadline, and all are rejected when the store stops being
 *    primary.
 */
import { assert, type Clock, type Timer } from '../../core/index.ts';
import type { Payload } from '../../storage/index.ts';
import { notReady } from './faults.ts';
import { KeptEntries } from './kept-entries.ts';
import type { ReplicaLimits } from './options.ts';
import type { FileExtent, StoredFile } from './stored-files.ts';

/** `removing`: the file stays until every other replica has removed it. */
export type FilePhase =
  | { readonly kind: 'open' }
  | { readonly kind: 'mending' }
  | { readonly kind: 'removing'; readonly removed: PromiseWithResolvers<void> }
  | { readonly kind: 'gone'; readonly reason: Error };

interface Waiter {
  /** Waits until the entries before this index are committed. */
  readonly index: number;
  readonly deadline: number;
  readonly durable: boolean;
  readonly resolve: () => void;
  readonly reject: (reason: unknown) => void;
}

/** The file's length after the entries before `index`. */
interface Mark {
  readonly index: number;
  readonly length: number;
}

export interface PrimaryFileOptions {
  readonly clock: Clock;
  readonly limits: ReplicaLimits;
  readonly extent: FileExtent;
}

export class PrimaryFile {
  readonly name: string;
  readonly createdAt: number;
  readonly kept: KeptEntries;
  phase: FilePhase = { kind: 'open' };
  nextIndex: number;
  /** Replies wait for the entries before this index: an earlier primary may have exposed them. */
  readonly inheritedIndex: number;
  /** Created on first use of `ended`. */
  #ended: AbortController | null = null;
  readonly #clock: Clock;
  readonly #limits: ReplicaLimits;
  /** The oldest entry, while the file is not open. */
  readonly #firstIndex: number;
  #stored: StoredFile | null = null;
  /**
   * The file's end when this store became primary; an earlier primary may have exposed that much.
   */
  readonly #foundIndex: number;
  /** Entries before this index are on every required replica. */
  #everywhere = 0;
  #marks: Mark[] = [];
  #waiters: Waiter[] = [];
  #timer: Timer | null = null;
  #isAwaitingSync = false;
  #moved: PromiseWithResolvers<void> | null = null;

  constructor({ clock, limits, extent }: PrimaryFileOptions) {
    this.name = extent.name;
    this.createdAt = extent.createdAt;
    this.#clock = clock;
    this.#limits = limits;
    this.#firstIndex = extent.firstIndex;
    this.nextIndex = extent.nextIndex;
    this.#foundIndex = extent.nextIndex;
    this.inheritedIndex = Math.max(1, extent.nextIndex);
    this.kept = new KeptEntries(limits.keptBytes, extent.nextIndex);
  }

  get firstIndex(): number {
    return this.#stored?.firstIndex ?? this.#firstIndex;
  }

  get stored(): StoredFile | null {
    return this.#stored;
  }

  /** Aborts when this primary stops serving the file. */
  get ended(): AbortSignal {
    this.#ended ??= new AbortController();
    if (this.phase.kind === 'gone' && !this.#ended.signal.aborted) {
      this.#ended.abort(this.phase.reason);
    }
    return this.#ended.signal;
  }

  /** Entries before this index are on every required replica. */
  get everywhereIndex(): number {
    return this.#everywhere;
  }

  /** Only entries before this index may have been exposed, by this primary or an earlier one. */
  get exposedIndex(): number {
    return Math.max(this.#everywhere, this.#foundIndex);
  }

  get durableIndex(): number {
    return this.#stored?.durableIndex ?? this.nextIndex;
  }

  /** Entries before this index may be exposed to clients (P2). */
  get committedIndex(): number {
    return Math.min(this.#everywhere, this.durableIndex);
  }

  /** The length that clients may see; null when it is not known yet. */
  get committedLength(): number | null {
    const index = this.committedIndex;
    let known = -1;
    while (known + 1 < this.#marks.length && this.#marks[known + 1].index <= index) known += 1;
    if (known < 0) return null;
    if (known > 0) this.#marks.splice(0, known);
    return this.#marks[0].length;
  }

  /** The length including uncommitted entries; 0 while the file is not open. */
  get placedLength(): number {
    return this.#marks.at(-1)?.length ?? 0;
  }

  /** False when the local disk has lost placed entries, so this primary cannot continue. */
  matches(stored: StoredFile): boolean {
    return this.#stored === stored || stored.nextIndex === this.nextIndex;
  }

  /** Call when the file is opened, before any entry is placed, and after it is rebuilt. */
  attach(stored: StoredFile): void {
    if (this.#stored === stored) return;
    assert(stored.nextIndex === this.nextIndex, 'a file is attached before an entry is placed');
    const first = this.#stored === null;
    this.#stored = stored;
    if (!first) return;
    this.#marks.push({ index: this.nextIndex, length: stored.state.length });
  }

  /** Records a newly placed entry; `length` includes it. */
  placed(
    index: number,
    payload: Payload,
    options: { readonly length: number; readonly kept: boolean },
  ): void {
    const { length, kept } = options;
    assert(index === this.nextIndex, 'entries are placed one after the other');
    this.nextIndex = index + 1;
    if (kept) this.kept.add(payload, this.durableIndex);
    else this.kept.passOver();
    this.#marks.push({ index: index + 1, length });
  }

  /** Resolves when another replica makes progress, or the file is no longer served. */
  moved(): Promise<void> {
    this.#moved ??= Promise.withResolvers();
    return this.#moved.promise;
  }

  /** Records that every required replica has the entries before `index`. */
  everywhere(index: number): void {
    this.#moved?.resolve();
    this.#moved = null;
    if (index <= this.#everywhere) return;
    this.#everywhere = index;
    this.#wake();
  }

  /**
   * Resolves when the entries before `index` are committed; with `durable`, also synced locally.
   */
  reached(
    index: number,
    options: { readonly durable: boolean; readonly ms?: number },
  ): Promise<void> {
    if (this.phase.kind === 'gone') return Promise.reject(this.phase.reason);
    if (this.#has(index, options.durable)) return Promise.resolve();
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const deadline = this.#clock.now() + (options.ms ?? this.#limits.commitMs);
    this.#waiters.push({ index, deadline, durable: options.durable, resolve, reject });
    this.#timer ??= this.#clock.timer(deadline - this.#clock.now(), () => this.#expire());
    if (this.#isLate(index, options.durable)) this.#awaitSync();
    return promise;
  }

  /** Stops serving the file and rejects all waiters. */
  end(reason: Error): void {
    if (this.phase.kind === 'gone') return;
    this.phase = { kind: 'gone', reason };
    this.#timer?.cancel();
    this.#moved?.resolve();
    for (const waiter of this.#waiters.splice(0)) waiter.reject(reason);
    this.#ended?.abort(reason);
  }

  #has(index: number, durable: boolean): boolean {
    return index <= (durable ? this.committedIndex : this.#everywhere);
  }

  #wake(): void {
    let late = false;
    const waiting = this.#waiters.filter((waiter) => {
      if (this.#has(waiter.index, waiter.durable)) {
        waiter.resolve();
        return false;
      }
      late ||= this.#isLate(waiter.index, waiter.durable);
      return true;
    });
    this.#waiters = waiting;
    if (waiting.length === 0) {
      this.#timer?.cancel();
      this.#timer = null;
    }
    if (late) this.#awaitSync();
  }

  /** True when only the local sync is outstanding. */
  #isLate(index: number, durable: boolean): boolean {
    return durable && index <= this.#everywhere && index > this.durableIndex;
  }

  /** Rechecks the waiters when the local disk has caught up with the replicas. */
  #awaitSync(): void {
    if (this.#isAwaitingSync || this.#stored === null) return;
    this.#isAwaitingSync = true;
    const again = (): void => {
      this.#isAwaitingSync = false;
      this.#wake();
    };
    // a log failure is reported to the appender; these waiters time out
    this.#stored.whenDurable().then(again, () => {});
  }

  #expire(): void {
    const now = this.#clock.now();
    this.#timer = null;
    const waiting: Waiter[] = [];
    for (const waiter of this.#waiters) {
      if (waiter.deadline > now) waiting.push(waiter);
      else waiter.reject(notReady(this.name, 'a replica has not answered in time'));
    }
    this.#waiters = waiting;
    const [next] = waiting;
    if (next !== undefined)
      this.#timer = this.#clock.timer(next.deadline - now, () => this.#expire());
  }
}
