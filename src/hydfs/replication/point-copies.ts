/**
 * The primary's side of replication for one point of the hash ring.
 *
 * Each HyDFS file belongs to a point, and several stores hold copies of a point's files. The
 * primary has a link to each of the others. It sends ("pumps") new entries over the links, and an
 * entry is committed once every required store has acknowledged it. A replica is always required
 * (`link.counts`). A joining store is first filled with the existing files, and becomes required
 * when it has caught up. Each link begins with a survey, which asks its store what it already has.
 *
 * `primary-point.ts` decides whether this store is the primary, and states the invariants A1 to A7.
 * R1 is in `replica-link.ts`.
 */
import type { PointConfig } from '../../control/index.ts';
import { assert, fault, randomId, reasonOf } from '../../core/index.ts';
import type { Payload } from '../../storage/index.ts';
import { isDamage, isDiskFault, type ReplicaContext } from './context.ts';
import type { Refusal } from './messages.ts';
import type { PointHost } from './point-host.ts';
import type { Attempt } from './point-phase.ts';
import { PrimaryFile } from './primary-file.ts';
import { type LinkOwner, ReplicaLink } from './replica-link.ts';
import type { FileExtent, StoredFile } from './stored-files.ts';
import { SyncWaiters } from './sync-waiters.ts';

/** The callbacks of a link that `PrimaryPoint` answers, because they depend on its phase. */
type Primary = Pick<LinkOwner, 'point' | 'version' | 'isJoining' | 'lost' | 'refused'>;

export class PointCopies implements LinkOwner {
  readonly point: number;
  readonly files = new Map<string, PrimaryFile>();
  readonly #context: ReplicaContext;
  readonly #host: PointHost;
  readonly #primary: Primary;
  readonly #links = new Map<string, ReplicaLink>();
  readonly #removing = new Set<PrimaryFile>();
  /** Files whose next entries go to a joining store once they are durable locally. */
  readonly #syncWaiters = new SyncWaiters();

  constructor(context: ReplicaContext, host: PointHost, primary: Primary) {
    this.#context = context;
    this.#host = host;
    this.#primary = primary;
    this.point = primary.point;
  }

  get version(): number {
    return this.#primary.version;
  }

  get links(): Iterable<ReplicaLink> {
    return this.#links.values();
  }

  /** False for a link of an earlier configuration or attempt. */
  isCurrent(link: ReplicaLink): boolean {
    return this.#links.get(link.store) === link;
  }

  /** @param fill identifies this attempt to fill a joining store; null for a replica */
  addLink(store: string, fill: number | null): ReplicaLink {
    const link = new ReplicaLink(this.#context, { owner: this, store, fill });
    this.#links.set(store, link);
    this.#host.survey(link);
    return link;
  }

  /** Starts to replicate the files of this store, given what the survey has found at the others. */
  open(attempt: Attempt, own: readonly FileExtent[], joining: readonly string[]): void {
    for (const extent of own) this.#addFile(extent);
    for (const link of this.#links.values()) {
      const found = attempt.found.get(link);
      if (found !== undefined) link.opened(found.session, found.inventory.files);
    }
    for (const store of joining) {
      const link = this.#links.get(store);
      if (link === undefined) this.addLink(store, this.#newFillId());
      else this.#host.complete(link);
    }
    for (const file of this.files.values()) this.progress(file);
  }

  /** Adopts the next configuration with the same primary (A3): drops old stores and adds new ones. */
  goOn(config: PointConfig): void {
    for (const link of [...this.#links.values()]) {
      const stays = config.replicas.includes(link.store) || config.joining.includes(link.store);
      if (stays) continue;
      link.close();
      this.#links.delete(link.store);
    }
    for (const store of config.replicas.slice(1)) {
      const link = this.#links.get(store) ?? this.addLink(store, null);
      link.counts = true;
    }
    for (const store of config.joining) {
      const link = this.#links.get(store) ?? this.addLink(store, this.#newFillId());
      // still joining: it is reported again below, once it has caught up
      link.counts = false;
    }
    for (const file of [...this.files.values()]) {
      for (const link of this.#links.values()) link.pump(file);
      this.progress(file);
    }
    for (const file of [...this.#removing]) this.#finishRemoval(file);
    for (const link of [...this.#links.values()]) this.advanced(link);
  }

  /** Replicates a client's entry, which has just been given `index` in the local log. */
  placed(stored: StoredFile, index: number, payload: Payload): void {
    const { name, createdAt, length } = stored.state;
    const known = this.files.get(name);
    assert(known !== undefined || index === 0, 'a file that is not known is a new one');
    const file = known ?? this.#addFile({ name, createdAt, firstIndex: 0, nextIndex: 0 });
    file.placed(index, payload, { length, kept: this.#links.size > 0 });
    file.attach(stored);
    for (const link of this.#links.values()) {
      if (known === undefined) link.add(file);
      else link.pump(file);
    }
    this.#context.occupied.points.add(this.point);
    this.progress(file);
  }

  /** True while appends outpace a copy that is being filled. */
  isAhead(file: PrimaryFile): boolean {
    for (const link of this.#links.values()) if (link.fallsBehind(file)) return true;
    return false;
  }

  /** Removes a file from all replicas; resolves when none has it. */
  remove(file: PrimaryFile): Promise<void> {
    if (file.phase.kind === 'removing') return file.phase.removed.promise;
    const removed = Promise.withResolvers<void>();
    removed.promise.catch(() => {});
    file.phase = { kind: 'removing', removed };
    this.#removing.add(file);
    for (const link of this.#links.values()) link.remove(file.name);
    this.#finishRemoval(file);
    return removed.promise;
  }

  /** Drops all links and files, and fails the requests that wait for them. */
  clear(notPrimary: () => Error): void {
    for (const link of this.#links.values()) link.close();
    this.#links.clear();
    const files = [...this.files.values()];
    this.files.clear();
    this.#removing.clear();
    for (const file of files) {
      const reason = notPrimary();
      if (file.phase.kind === 'removing') file.phase.removed.reject(reason);
      file.end(reason);
    }
  }

  // The links call the following methods.

  isJoining(store: string): boolean {
    return this.#primary.isJoining(store);
  }

  /** Commits the entries that all required stores have, and frees those that every store has. */
  progress(file: PrimaryFile): void {
    let ackedByRequired = file.nextIndex;
    let ackedByAll = file.nextIndex;
    for (const link of this.#links.values()) {
      const acked = link.acked(file);
      if (link.countsFor(file)) ackedByRequired = Math.min(ackedByRequired, acked);
      ackedByAll = Math.min(ackedByAll, acked);
    }
    const committedBefore = file.committedIndex;
    file.everywhere(ackedByRequired);
    file.kept.passed(Math.min(ackedByAll, file.durableIndex));
    const awaitsLocalSync = file.committedIndex < file.everywhereIndex;
    if (awaitsLocalSync) this.#resumeFillsWhenDurable(file);
    if (file.committedIndex === committedBefore) return;
    // The newly committed entries can now go to the stores that are being filled.
    for (const link of this.#links.values()) if (!link.counts) link.pump(file);
  }

  /** Finishes the removals that waited for `link`, and reports a joining store that has caught up. */
  advanced(link: ReplicaLink): void {
    for (const file of [...this.#removing]) this.#finishRemoval(file);
    if (!link.counts && link.complete) {
      // it may become a replica at any time, so it is required from this tick on (R1)
      link.counts = true;
      this.#host.complete(link);
    }
  }

  /** Handles a failed read of the local copy. Unless the copy is corrupt, the links retry later. */
  unreadable(file: PrimaryFile, error: unknown): void {
    const facts = { point: this.point, name: file.name, reason: reasonOf(error) };
    this.#context.log.error('cannot read a file that another replica requested', facts);
    if (isDamage(error)) return this.#host.damaged(file, error);
    if (isDiskFault(error)) {
      this.#context.replicaFailed(this.#context.store, this.point, this.version, error);
    }
    const { clock, limits } = this.#context;
    clock.timer(limits.retryMsMax, () => {
      for (const link of this.#links.values()) link.retry(file);
    });
  }

  lost(link: ReplicaLink): void {
    if (this.isCurrent(link)) this.#primary.lost(link);
  }

  refused(link: ReplicaLink, refusal: Refusal): void {
    if (this.isCurrent(link)) this.#primary.refused(link, refusal);
  }

  /** Resumes fills once the entries that every required replica has are durable locally too. */
  #resumeFillsWhenDurable(file: PrimaryFile): void {
    const links = (): ReplicaLink[] => [...this.#links.values()].filter((link) => !link.counts);
    if (links().length === 0) return;
    this.#syncWaiters.until(file, () => {
      for (const link of links()) {
        link.pump(file);
        this.advanced(link);
      }
    });
  }

  #newFillId(): number {
    return Number.parseInt(randomId(this.#context.random, 48), 16);
  }

  #addFile(extent: FileExtent): PrimaryFile {
    const { clock, limits } = this.#context;
    const file = new PrimaryFile({ clock, limits, extent });
    this.files.set(extent.name, file);
    return file;
  }

  /**
   * Removes the local copy if no required store has the file any more. The primary goes last, so
   * that the file is not reported missing before it is gone.
   */
  #finishRemoval(file: PrimaryFile): void {
    if (file.phase.kind !== 'removing' || this.files.get(file.name) !== file) return;
    for (const link of this.#links.values()) {
      if (link.counts && !link.lacks(file.name)) return;
    }
    const { removed } = file.phase;
    this.files.delete(file.name);
    this.#removing.delete(file);
    this.#context.files.discard(file.name).then(
      () => removed.resolve(),
      (error: unknown) => {
        if (isDiskFault(error)) {
          this.#context.replicaFailed(this.#context.store, this.point, this.version, error);
        }
        removed.reject(error);
      },
    );
    file.end(fault('FILE_MISSING', { name: file.name }));
  }
}
