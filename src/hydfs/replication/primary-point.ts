/**
 * Decides whether this store may act as the primary of one point of the hash ring.
 *
 * Each HyDFS file belongs to a point. The control log gives each point a versioned configuration,
 * which lists its replicas with the primary first. The phases are:
 *
 *   inactive      The configuration does not name this store first.
 *   surveying     It does, and this store asks the other replicas which entries they have.
 *   reconciling   All have answered, and it fetches the entries that it lacks.
 *   active        It serves clients. `point-copies.ts` replicates their entries.
 *   fenced        Another store has seen a newer configuration, which this one waits for.
 *
 * A1 Before a primary serves, every replica, and every store that may have become one (R1), has
 *    promised in a session to reject older primaries, and every acknowledged entry is local. Such
 *    an entry is on each replica of the previous configuration, and at least one of those is in
 *    this one.
 * A2 While active, this store alone decides the contents of the point's files. A replica whose
 *    session ends is surveyed again and brought up to date; clients see only a delay in requests
 *    that need it.
 * A3 A1 still holds if the next configuration names the same primary: no other primary can have
 *    existed between two consecutive versions.
 * A4 A primary that sees a newer version places and acknowledges nothing until it has that
 *    configuration.
 * A5 No file is created on a fresh point, whose first use the control log has not recorded yet: it
 *    may be reassigned to stores that do not fetch its files.
 * A6 A primary whose disk has failed stops serving. If it is not replaced after a delay (the last
 *    replica never is), it retries the inventory of its disk until that succeeds, and starts over.
 * A7 A primary whose copy of a file is shorter than expected starts over: either the disk lost the
 *    tail, or only a shorter copy of the file is readable (N5).
 */

import type { PointConfig } from '../../control/index.ts';
import { fault, reasonOf } from '../../core/index.ts';
import type { Payload } from '../../storage/index.ts';
import { isDiskFault, type ReplicaContext } from './context.ts';
import { notReady } from './faults.ts';
import type { Refusal } from './messages.ts';
import { PointCopies } from './point-copies.ts';
import type { PointHost } from './point-host.ts';
import { type Attempt, next, type PointPhase } from './point-phase.ts';
import type { PrimaryFile } from './primary-file.ts';
import { ReadyWaiters } from './ready-waiters.ts';
import type { ReplicaLink } from './replica-link.ts';
import type { FileExtent, StoredFile } from './stored-files.ts';
import { fetchMissing } from './takeover.ts';

/** Reasons why a file is not ready, for REPLICA_NOT_READY. */
const MENDING = 'a corrupt replica is being rebuilt';
const REMOVING = 'it is being removed';
const FRESH = 'its ring point may be reassigned until its first use is committed';

export class PrimaryPoint {
  readonly point: number;
  readonly #context: ReplicaContext;
  readonly #host: PointHost;
  readonly #copies: PointCopies;
  #config: PointConfig | null = null;
  #phase: PointPhase = { kind: 'inactive' };
  readonly #waiters: ReadyWaiters;

  constructor(context: ReplicaContext, host: PointHost, point: number) {
    this.#context = context;
    this.#host = host;
    this.#waiters = new ReadyWaiters(context.clock);
    this.point = point;
    this.#copies = new PointCopies(context, host, this);
  }

  get files(): ReadonlyMap<string, PrimaryFile> {
    return this.#copies.files;
  }

  get version(): number {
    return this.#config?.version ?? 0;
  }

  get active(): boolean {
    return this.#phase.kind === 'active' && this.#isNewest;
  }

  /** True when the configuration names this store first. */
  get isOurs(): boolean {
    return this.#config?.replicas[0] === this.#context.store;
  }

  /** The stores of the configuration, this one first. */
  get replicas(): readonly string[] {
    return this.#config?.replicas ?? [];
  }

  get links(): Iterable<ReplicaLink> {
    return this.#copies.links;
  }

  /** Applies the current configuration from the control log. */
  reconfigure(config: PointConfig | null): void {
    const before = this.#config;
    if (config?.version === before?.version) return;
    this.#config = config;
    if (config === null || !this.isOurs) return this.#deactivate();
    // Between consecutive versions there was no other primary, so no survey is needed (A3).
    const isNextVersion = config.version === (before?.version ?? 0) + 1;
    if (this.#phase.kind === 'active' && isNextVersion) this.#copies.goOn(config);
    else this.#startSurvey(config);
  }

  /** Stops serving on seeing a newer configuration version (A4). */
  overtaken(version: number): void {
    if (version <= this.version || this.#phase.kind === 'inactive') return;
    this.#fence(version);
  }

  #fence(version: number): void {
    if (this.#phase.kind === 'fenced' && this.#phase.version >= version) return;
    this.#context.log.warn('another node has a newer configuration; no longer serving this one', {
      point: this.point,
      version: this.version,
      newer: version,
    });
    this.#leaveService();
    this.#become({ kind: 'fenced', version });
    this.#context.placement.refresh();
  }

  /** Resolves when this store serves the point. @throws NOT_PRIMARY, REPLICA_NOT_READY */
  ready(): Promise<void> {
    if (this.active) return Promise.resolve();
    const { limits, placement } = this.#context;
    const config = placement.config(this.point);
    if (config !== null && config.replicas[0] !== this.#context.store) {
      return Promise.reject(this.#notPrimary());
    }
    return this.#waiters.wait(limits.readyMs, () => {
      return placement.config(this.point) === null ? this.#notPrimary() : this.#notReady();
    });
  }

  /**
   * Call before placing an entry, in the same tick.
   * @throws NOT_PRIMARY, REPLICA_NOT_READY unless this store serves the file
   */
  admit(stored: StoredFile): void {
    if (!this.active) {
      const willServe = this.isOurs && this.#phase.kind !== 'fenced';
      throw willServe ? this.#notReady() : this.#notPrimary();
    }
    const file = this.files.get(stored.state.name);
    if (file === undefined) {
      if (stored.nextIndex > 0) throw notReady(stored.state.name, REMOVING);
      if (this.#context.placement.isFresh(this.point)) throw notReady(stored.state.name, FRESH);
      return;
    }
    const { kind } = file.phase;
    if (kind !== 'open') throw notReady(file.name, kind === 'mending' ? MENDING : REMOVING);
    this.attach(file, stored);
  }

  /** Attaches the open file. @throws REPLICA_NOT_READY if it ends at an unexpected index (A7) */
  attach(file: PrimaryFile, stored: StoredFile): void {
    if (file.matches(stored)) return file.attach(stored);
    const { point, version } = this;
    const facts = { point, version, name: file.name, next: stored.nextIndex };
    this.#context.log.error(
      'entries were lost after a disk error; querying the other replicas again',
      facts,
    );
    if (this.#config !== null) this.#startSurvey(this.#config);
    throw this.#notReady();
  }

  /** Replicates a client's entry that was just placed. */
  placed(stored: StoredFile, index: number, payload: Payload): void {
    this.#copies.placed(stored, index, payload);
  }

  /** Resolves when the entries up to `index` are at every replica. @throws as `admit` */
  committed(name: string, index: number): Promise<void> {
    const file = this.files.get(name);
    if (file === undefined) return Promise.reject(this.#notPrimary());
    return file.reached(index + 1, { durable: false });
  }

  /** True while appends outpace a copy that is being filled. */
  isAhead(file: PrimaryFile): boolean {
    return this.#copies.isAhead(file);
  }

  /** Commits the entries that every required store has. */
  progress(file: PrimaryFile): void {
    this.#copies.progress(file);
  }

  // callbacks from links

  isJoining(store: string): boolean {
    return this.#config?.joining.includes(store) ?? false;
  }

  lost(link: ReplicaLink): void {
    link.ask();
    this.#host.survey(link);
    // commits no longer wait for the copies of a store that is not required
    if (!link.counts) for (const file of [...this.files.values()]) this.progress(file);
  }

  refused(link: ReplicaLink, refusal: Refusal): void {
    this.#host.sessionUsed(refusal.session);
    if (refusal.version > this.version) this.overtaken(refusal.version);
    else if (this.#phase.kind !== 'inactive' && this.#phase.kind !== 'fenced') this.lost(link);
  }

  /** The store of `link` has answered a survey. */
  surveyed(link: ReplicaLink, session: number, files: readonly FileExtent[]): void {
    if (!this.#copies.isCurrent(link) || !link.asking) return;
    const phase = this.#phase;
    if (phase.kind === 'active') {
      link.opened(session, files);
    } else if (phase.kind === 'surveying') {
      phase.attempt.found.set(link, { session, inventory: { store: link.store, files } });
      this.#maybeReconcile(phase.attempt);
    } else if (phase.kind === 'reconciling') {
      phase.attempt.found.set(link, { session, inventory: { store: link.store, files } });
    }
  }

  /** True when this store is the only replica, so no other can take over. */
  get isLast(): boolean {
    return this.isOurs && this.replicas.length === 1;
  }

  /**
   * Starts over after a disk failure (A6), unless only a read failed: other files are unaffected.
   */
  startOver(): void {
    const hasDiskFailed = this.active && this.#context.files.hasFailed(this.point);
    if (!hasDiskFailed || this.#config === null) return;
    this.#leaveService();
    const attempt: Attempt = { abort: new AbortController(), found: new Map(), own: null };
    this.#become({ kind: 'surveying', attempt });
    this.#startSurveyLater(attempt, this.#config);
  }

  /** Removes a file from all replicas; resolves when none has it. */
  remove(file: PrimaryFile): Promise<void> {
    return this.#copies.remove(file);
  }

  /** Ends replication on this store. */
  close(): void {
    this.#config = null;
    this.#deactivate();
  }

  get #isNewest(): boolean {
    if (this.#context.placement.config(this.point)?.version !== this.version) return false;
    return this.#host.promised(this.point) <= this.version;
  }

  /** Surveys every store that is or may be a replica, before serving (A1). */
  #startSurvey(config: PointConfig): void {
    this.#leaveService();
    const promised = this.#host.promised(this.point);
    if (promised > config.version) return this.#fence(promised);
    const attempt: Attempt = { abort: new AbortController(), found: new Map(), own: null };
    this.#become({ kind: 'surveying', attempt });
    const possibleReplicas = this.#host.called(config);
    for (const store of [...config.replicas.slice(1), ...possibleReplicas])
      this.#copies.addLink(store, null);
    this.#ownInventory().then(
      (own) => {
        attempt.own = own;
        if (!attempt.abort.signal.aborted) this.#maybeReconcile(attempt);
      },
      (error: unknown) => this.#failed(attempt, error),
    );
  }

  async #ownInventory(): Promise<readonly FileExtent[]> {
    const { occupied, files } = this.#context;
    await occupied.ready;
    return occupied.points.has(this.point) ? files.inventory(this.point) : [];
  }

  #maybeReconcile(attempt: Attempt): void {
    if (this.#phase.kind !== 'surveying' || attempt.own === null) return;
    for (const link of this.links) if (!attempt.found.has(link)) return;
    this.#become({ kind: 'reconciling', attempt });
    this.#fetchMissingEntries(attempt, attempt.own).then(
      (own) => {
        if (!attempt.abort.signal.aborted) this.#activate(attempt, own);
      },
      (error: unknown) => this.#failed(attempt, error),
    );
  }

  async #fetchMissingEntries(
    attempt: Attempt,
    own: readonly FileExtent[],
  ): Promise<readonly FileExtent[]> {
    const { point, version } = this;
    const fetched = await fetchMissing(this.#context, { attempt, own, point, version });
    return fetched ? this.#ownInventory() : own;
  }

  #activate(attempt: Attempt, own: readonly FileExtent[]): void {
    this.#become({ kind: 'active' });
    this.#context.log.debug('this store is now the primary of a ring point', {
      point: this.point,
      version: this.version,
      files: own.length,
      replicas: this.replicas.length,
    });
    this.#copies.open(attempt, own, this.#config?.joining ?? []);
    this.#waiters.served();
  }

  #failed(attempt: Attempt, error: unknown): void {
    if (attempt.abort.signal.aborted || this.#config === null) return;
    const { point, version } = this;
    const facts = { point, version, reason: reasonOf(error) };
    this.#context.log.warn('cannot become the primary of a ring point', facts);
    if (isDiskFault(error)) this.#context.replicaFailed(this.#context.store, point, version, error);
    this.#startSurveyLater(attempt, this.#config);
  }

  /** The delay keeps a persistent fault from causing a busy loop. */
  #startSurveyLater({ abort }: Attempt, config: PointConfig): void {
    const { clock, limits } = this.#context;
    clock.timer(limits.retryMsMax, () => {
      if (!abort.signal.aborted) this.#startSurvey(config);
    });
  }

  #leaveService(): void {
    const phase = this.#phase;
    if (phase.kind === 'surveying' || phase.kind === 'reconciling') {
      phase.attempt.abort.abort(new Error('the configuration changed'));
    }
    this.#copies.clear(() => this.#notPrimary());
  }

  #deactivate(): void {
    this.#leaveService();
    this.#become({ kind: 'inactive' });
    this.#waiters.refused(() => this.#notPrimary());
  }

  #become(phase: PointPhase): void {
    this.#phase = next(this.#phase, phase);
  }

  #notPrimary(): Error {
    const { point } = this;
    const version = Math.max(this.version, this.#context.placement.config(point)?.version ?? 0);
    return fault('NOT_PRIMARY', { point, version });
  }

  #notReady(): Error {
    return notReady(`ring point ${this.point}`, `its primary is ${this.#phase.kind}`);
  }
}
