/**
 * Keeps the other stores' copies of a point's files up to date, and commits what all required stores have.
 * `primary-point.ts` decides whether this store may do so, and states the invariants.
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

/** What depends on the configuration and the phase of the point. */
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
      if (link === undefined) this.addLink(store, this.#fillNumber());
      else this.#host.complete(link);
    }
    for (const file of this.files.values()) this.progress(file);
  }

  /** Keeps serving under the next version (A3): drops the stores that left and syncs new ones. */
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
      const link = this.#links.get(store) ?? this.addLink(store, this.#fillNumber());
      // still joining: it is reported again below, once it has caught up
      link.counts = false;
    }
    for (const file of [...this.files.values()]) {
      for (const link of this.#links.values()) link.pump(file);
      this.progress(file);
    }
    for (const file of [...this.#removing]) this.#removedEverywhere(file);
    for (const link of [...this.#links.values()]) this.advanced(link);
  }

  /** Replicates a client's entry that was just placed. */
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
    this.#removedEverywhere(file);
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

  // callbacks from links

  isJoining(store: string): boolean {
    return this.#primary.isJoining(store);
  }

  progress(file: PrimaryFile): void {
    let counted = file.nextIndex;
    let passed = file.nextIndex;
    for (const link of this.#links.values()) {
      const acked = link.acked(file);
      if (link.countsFor(file)) counted = Math.min(counted, acked);
      passed = Math.min(passed, acked);
    }
    const before = file.committedIndex;
    file.everywhere(counted);
    file.kept.passed(Math.min(passed, file.durableIndex));
    if (file.committedIndex < file.everywhereIndex) this.#whenDurable(file);
    if (file.committedIndex === before) return;
    for (const link of this.#links.values()) if (!link.counts) link.pump(file);
  }

  advanced(link: ReplicaLink): void {
    for (const file of [...this.#removing]) this.#removedEverywhere(file);
    if (!link.counts && link.complete) {
      // it may become a replica at any time, so it is required from this tick on (R1)
      link.counts = true;
      this.#host.complete(link);
    }
  }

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
  #whenDurable(file: PrimaryFile): void {
    const links = (): ReplicaLink[] => [...this.#links.values()].filter((link) => !link.counts);
    if (links().length === 0) return;
    this.#syncWaiters.until(file, () => {
      for (const link of links()) {
        link.pump(file);
        this.advanced(link);
      }
    });
  }

  #fillNumber(): number {
    return Number.parseInt(randomId(this.#context.random, 48), 16);
  }

  #addFile(extent: FileExtent): PrimaryFile {
    const { clock, limits } = this.#context;
    const file = new PrimaryFile({ clock, limits, extent });
    this.files.set(extent.name, file);
    return file;
  }

  /** The primary removes its copy last, so the file is not reported missing before it is gone. */
  #removedEverywhere(file: PrimaryFile): void {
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
