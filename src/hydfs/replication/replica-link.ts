/**
 * The primary's link to one other store of a ring point.
 *
 *   asking --surveyed--> open --failed, refused--> asking
 *
 * R1 A replica is required (`counts`): nothing is acknowledged without it. A joining store becomes
 *    required once it has every entry that may have been exposed and the point keeper is asked to
 *    promote it, because from then on it may become a replica at any time. A store stays required
 *    until the configuration changes, even if the primary starts over. The copy of a single file
 *    becomes required, for the rest of the session, once it is close to the end of the file (T4).
 *    So each copy catches up at any append rate, and eventually the store does.
 * R2 While a joining store is not required, each survey carries its fill number. After that it is
 *    never asked to discard anything.
 * R3 The primary's set of files is authoritative: any other file is removed.
 */
import { isFault, reasonOf } from '../../core/index.ts';
import { isDamage, isDiskFault, type ReplicaContext } from './context.ts';
import { FileSender, type SenderSession } from './file-sender.ts';
import { GatheredCopies } from './gathered-copies.ts';
import { METHODS, type Refusal, replySchema, type Stamp } from './messages.ts';
import type { PrimaryFile } from './primary-file.ts';
import { continues } from './reconcile.ts';
import type { FileExtent } from './stored-files.ts';

/** Shared: a joining node ends hundreds of sessions, and stack traces took most of that time. */
const SESSION_ENDED = new Error('the session has ended');

type LinkPhase =
  | { readonly kind: 'asking' }
  | {
      readonly kind: 'open';
      readonly session: number;
      readonly abort: AbortController;
      readonly senders: Map<string, FileSender>;
      /** What the senders share. */
      readonly sender: SenderSession;
      /** Files that are being removed there. */
      readonly removing: Set<string>;
    }
  | { readonly kind: 'closed' };

/** What a link needs of its point. */
export interface LinkOwner {
  readonly point: number;
  readonly version: number;
  readonly files: ReadonlyMap<string, PrimaryFile>;
  isJoining(store: string): boolean;
  progress(file: PrimaryFile): void;
  /** A joining store may have caught up, or a removal may have finished. */
  advanced(link: ReplicaLink): void;
  /** A file cannot be read here. */
  unreadable(file: PrimaryFile, error: unknown): void;
  /** The session has ended and a new one is needed. */
  lost(link: ReplicaLink): void;
  /** The store rejected a request: this primary's view may be stale. */
  refused(link: ReplicaLink, refusal: Refusal): void;
}

export class ReplicaLink {
  readonly store: string;
  /** The fill number; null for a replica. */
  readonly fill: number | null;
  /** True when this store is required: nothing is acknowledged without it (R1). */
  counts: boolean;
  /** Sessions that failed since the store last accepted entries. */
  troubles = 0;
  readonly #context: ReplicaContext;
  readonly #owner: LinkOwner;
  #phase: LinkPhase = { kind: 'asking' };
  /** Files whose copies must be rebuilt when the next session begins. */
  readonly #damaged = new Set<string>();
  /** The last file found to lag; no other file is checked until it has caught up. */
  #behind: PrimaryFile | null = null;

  constructor(
    context: ReplicaContext,
    options: { readonly owner: LinkOwner; readonly store: string; readonly fill: number | null },
  ) {
    this.#context = context;
    this.#owner = options.owner;
    this.store = options.store;
    this.fill = options.fill;
    this.counts = options.fill === null;
  }

  get owner(): LinkOwner {
    return this.#owner;
  }

  /** True for a joining store that has caught up and awaits promotion to replica. */
  get waitsForPlace(): boolean {
    return this.counts && this.#phase.kind !== 'closed' && this.#owner.isJoining(this.store);
  }

  get asking(): boolean {
    return this.#phase.kind === 'asking';
  }

  get open(): boolean {
    return this.#phase.kind === 'open';
  }

  get session(): number {
    return this.#phase.kind === 'open' ? this.#phase.session : 0;
  }

  get stamp(): Stamp {
    const { point, version } = this.#owner;
    return { point, version, session: this.session };
  }

  /** Where the store's copy of `file` ends; -1 while that is unknown or it is being rebuilt. */
  acked(file: PrimaryFile): number {
    if (this.#phase.kind !== 'open') return -1;
    return this.#phase.senders.get(file.name)?.acked ?? -1;
  }

  /** True when sending `file` has stopped because the missing entries cannot be read locally. */
  isStuck(file: PrimaryFile): boolean {
    return this.#phase.kind === 'open' && this.#phase.senders.get(file.name)?.stuck === true;
  }

  /** True when no entry of `file` is acknowledged without this store (R1). */
  countsFor(file: PrimaryFile): boolean {
    if (this.counts) return true;
    return this.#phase.kind === 'open' && this.#phase.senders.get(file.name)?.counts === true;
  }

  /** True when appends to `file` outpace its fill. */
  fallsBehind(file: PrimaryFile): boolean {
    if (this.counts || this.#phase.kind !== 'open') return false;
    return this.#phase.senders.get(file.name)?.fallsBehind === true;
  }

  /** Opens a session from the store's inventory, and sends everything that it lacks. */
  opened(session: number, inventory: readonly FileExtent[]): void {
    const abort = new AbortController();
    const phase: LinkPhase = {
      kind: 'open',
      session,
      abort,
      senders: new Map<string, FileSender>(),
      sender: this.#senderSession(abort.signal),
      removing: new Set<string>(),
    };
    this.#phase = phase;
    const found = new Map(inventory.map((extent) => [extent.name, extent]));
    for (const file of this.#owner.files.values()) {
      const copy = found.get(file.name);
      if (file.phase.kind === 'removing') {
        this.remove(file.name); // an unreadable copy exists but is not in the inventory
      } else {
        const isGood = copy !== undefined && !this.#damaged.has(file.name);
        const have = isGood ? whereItEnds(file, copy) : null;
        const replaces = have === null && (this.counts || copy !== undefined);
        this.#addSender(file, { have, replaces });
      }
    }
    this.#damaged.clear();
    for (const { name } of inventory) if (!this.#owner.files.has(name)) this.remove(name);
    for (const file of this.#owner.files.values()) this.#owner.progress(file);
    this.#owner.advanced(this);
  }

  /** Starts replicating a newly created file. */
  add(file: PrimaryFile): void {
    // no store has any of it yet, so its copy is required from the start
    const options = { have: null, replaces: true, counts: true };
    if (this.#phase.kind === 'open') this.#addSender(file, options);
  }

  pump(file: PrimaryFile): void {
    if (this.#phase.kind === 'open') this.#phase.senders.get(file.name)?.pump();
  }

  /** Resumes sending after a failed local read. */
  retry(file: PrimaryFile): void {
    if (this.#phase.kind === 'open') this.#phase.senders.get(file.name)?.retry();
  }

  /** A hint; losing it is harmless. */
  trim(name: string, beforeOffset: number): void {
    if (this.#phase.kind !== 'open') return;
    const { signal } = this.#phase.abort;
    const params = { ...this.stamp, name, beforeOffset };
    const request = {
      store: this.store,
      method: METHODS.trim,
      params,
      answer: replySchema,
      signal,
    };
    this.#context.peers.call(request).catch((error: unknown) => {
      const facts = { name, store: this.store, reason: reasonOf(error) };
      this.#context.log.debug('cannot ask a replica to trim a file', facts);
    });
  }

  /** Rebuilds the store's copy. */
  restart(file: PrimaryFile): void {
    if (this.#phase.kind === 'open') this.#phase.senders.get(file.name)?.restart();
    else this.#damaged.add(file.name);
  }

  /** True when the store is known not to have the file. */
  lacks(name: string): boolean {
    if (this.#phase.kind !== 'open') return false;
    return !this.#phase.senders.has(name) && !this.#phase.removing.has(name);
  }

  /** Removes a file from the store, after the requests already sent for it. */
  remove(name: string): void {
    const phase = this.#phase;
    if (phase.kind !== 'open' || phase.removing.has(name)) return;
    phase.senders.get(name)?.end();
    phase.senders.delete(name);
    phase.removing.add(name);
    const removed = this.#context.peers.call({
      store: this.store,
      method: METHODS.remove,
      params: { ...this.stamp, name },
      answer: replySchema,
      signal: phase.abort.signal,
    });
    removed.then(
      (reply) => {
        if (phase !== this.#phase) return;
        if (reply.kind === 'refused') return this.refused(reply);
        phase.removing.delete(name);
        this.#owner.advanced(this);
      },
      (error: unknown) => this.#failed(phase, error),
    );
  }

  /** Ends the current session, if any, and waits for a new one. */
  ask(): void {
    this.#endSession();
    this.#phase = { kind: 'asking' };
  }

  /** Ends the link for good. */
  close(): void {
    this.#endSession();
    this.#phase = { kind: 'closed' };
  }

  /** True when the store has everything that may have been exposed to clients. */
  get complete(): boolean {
    const phase = this.#phase;
    if (phase.kind !== 'open' || phase.removing.size > 0) return false;
    if (this.#behind !== null && this.#isBehind(this.#behind)) return false;
    this.#behind = null;
    for (const file of this.#owner.files.values()) {
      if (!this.#isBehind(file)) continue;
      this.#behind = file;
      return false;
    }
    return true;
  }

  #isBehind(file: PrimaryFile): boolean {
    if (file.phase.kind === 'removing' || file.phase.kind === 'gone') return false;
    return this.acked(file) < file.exposedIndex;
  }

  refused(refusal: Refusal): void {
    this.#context.log.debug('a replica refused a request', {
      point: refusal.point,
      store: this.store,
      why: refusal.why,
      version: refusal.version,
      session: refusal.session,
    });
    this.troubles += 1;
    this.#owner.refused(this, refusal);
  }

  #addSender(
    file: PrimaryFile,
    {
      counts = false,
      ...copy
    }: { readonly have: number | null; readonly replaces: boolean; readonly counts?: boolean },
  ): void {
    const phase = this.#phase;
    if (phase.kind !== 'open') return;
    const options = { session: phase.sender, file, ...copy, counts };
    const sender = new FileSender(this.#context, options);
    phase.senders.set(file.name, sender);
    sender.pump();
  }

  #senderSession(signal: AbortSignal): SenderSession {
    const session = {
      store: this.store,
      signal,
      stamp: () => this.stamp,
      failed: (error: unknown) => {
        if (!signal.aborted) this.#failed(this.#phase, error);
      },
    };
    return {
      ...session,
      copies: new GatheredCopies(this.#context, session),
      counts: () => this.counts,
      progress: (file) => {
        this.troubles = 0;
        this.#owner.progress(file);
        if (!this.counts) this.#owner.advanced(this);
      },
      unreadable: (file, error) => this.#owner.unreadable(file, error),
      refused: (reply) => {
        if (!signal.aborted) this.refused(reply);
      },
    };
  }

  #failed(phase: LinkPhase, error: unknown): void {
    if (phase !== this.#phase) return;
    this.troubles += 1;
    const { point, version } = this.#owner;
    const facts = { point, store: this.store, reason: reasonOf(error) };
    this.#context.log.warn('a replica is not accepting entries', facts);
    if (isDiskFault(error) || isDamage(error))
      this.#context.replicaFailed(this.store, point, version, error);
    if (isFault(error, 'PEER_UNREACHABLE')) this.#context.placement.refresh();
    this.#owner.lost(this);
  }

  #endSession(): void {
    if (this.#phase.kind !== 'open') return;
    for (const sender of this.#phase.senders.values()) sender.end();
    this.#phase.abort.abort(SESSION_ENDED);
  }
}

/** Null when the copy is not a prefix of this file, or the entries after it were trimmed. */
function whereItEnds(file: PrimaryFile, copy: FileExtent): number | null {
  const { name, createdAt, firstIndex, nextIndex } = file;
  if (copy.nextIndex > nextIndex) return null;
  return continues(copy, { name, createdAt, firstIndex, nextIndex }) ? copy.nextIndex : null;
}
