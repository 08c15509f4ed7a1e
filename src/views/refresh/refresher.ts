/**
 * Keeps the tables of one database's views current. README.md explains the method. One *cycle*:
 *
 * 1. Exports a new snapshot, while the previous cycle's is still held.
 * 2. Takes the changes that this snapshot sees from the slot.
 * 3. Adds the keys that they affect to each view. After a migration or a new slot, that is all keys.
 * 4. Starts the refreshes that are due, and releases the old snapshot. Those of views with keys run
 *    at the new one.
 *
 * Refreshes run in two *lanes* beside the cycles, so that quick views do not wait for slow ones.
 * While the slow lane is busy, a view of unknown or middling cost tries the quick one. A refresh
 * that overstays there is canceled, and waits for the slow lane.
 */
import { sleep } from '../../core/index.ts';
import { affectedKeys } from './affected-keys.ts';
import { readDatabaseVersion, readViewVersions } from './catalog-versions.ts';
import { ChangeCapture } from './change-capture.ts';
import { LoadBudget } from './load-budget.ts';
import type { TableChange } from './pending-changes.ts';
import { pinKey, readPinRequests } from './pins.ts';
import { methodOf } from './refresh-method.ts';
import { SessionPool } from './session-pool.ts';
import { Snapshot } from './snapshot.ts';
import type { RefreshOptions, ViewStatus } from './types.ts';
import {
  type Cycle,
  IDLE_CYCLE_MS,
  INTERVAL_MS,
  QUICK_LANE_MS_MAX,
  ViewState,
} from './view-state.ts';
import { type Refresh, ViewWriter } from './view-writer.ts';

/** The pause after a cycle that has started nothing, at the least. */
const PAUSE_MS_MIN = 10;
/** The budget's account for the cycles' own queries. */
const CYCLES = Symbol('cycles');

type Lane = 'quick' | 'slow';

interface View {
  readonly state: ViewState;
  readonly writer: ViewWriter;
  /** Its definition must be read again before its next refresh. */
  isOutdated: boolean;
  pinRequest: string | undefined;
  /** The method and the problem that `onStatus` last got. */
  reported: string;
}

interface Started {
  readonly view: View;
  readonly refresh: Omit<Refresh, 'onWritten'>;
}

export class Refresher {
  readonly #options: RefreshOptions;
  readonly #pool: SessionPool;
  readonly #capture: ChangeCapture;
  readonly #budget = new LoadBudget();
  readonly #views: readonly View[];
  readonly #busyLanes = new Set<Lane>();
  readonly #ended = Promise.withResolvers<void>();
  #waiters: { readonly cycle: number; resolve(): void }[] = [];
  #cycle: Cycle = { number: 0, at: Number.NEGATIVE_INFINITY };
  #previous: Snapshot | null = null;
  #settings: string | null = null;
  #generation = 0;
  #pausedUntil = 0;
  /** The number of cycles in a row that have taken none of the slot's pending changes. */
  #fruitlessCycles = 0;
  #resting = new AbortController();
  #isClosed = false;

  constructor(options: RefreshOptions) {
    this.#options = options;
    this.#pool = new SessionPool(() => options.connect());
    this.#capture = new ChangeCapture(options, this.#pool, () => this.#resting.abort());
    this.#views = options.views.map((view) => ({
      state: new ViewState(this.#budget, options.clock.now()),
      writer: new ViewWriter(view, this.#pool),
      isOutdated: true,
      pinRequest: undefined,
      reported: '',
    }));
  }

  /** Runs until `close`. @throws the faults of connections, and what `mayWrite` throws */
  run(): Promise<void> {
    this.#loop().catch(this.#ended.reject);
    return this.#ended.promise.finally(() => this.close());
  }

  statuses(): ViewStatus[] {
    return this.#views.map(({ state }) => state.status(this.#now));
  }

  /** Resolves once each table reflects all earlier commits or is stale. It ignores the budget. */
  catchUp(): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#waiters.push({ cycle: this.#cycle.number + 1, resolve });
    this.#pausedUntil = 0;
    this.#resting.abort();
    return Promise.race([promise, this.#ended.promise]);
  }

  close(): void {
    this.#isClosed = true;
    this.#ended.resolve();
    this.#resting.abort();
    this.#capture.close();
    this.#pool.close();
  }

  get #now(): number {
    return this.#options.clock.now();
  }

  async #loop(): Promise<void> {
    while (!this.#isClosed) {
      this.#resting = new AbortController();
      await this.#report();
      const restMs = this.#nextCycleAt() - this.#now;
      if (restMs > 0) await sleep(this.#options.clock, restMs, this.#resting.signal);
      else await this.#runCycle();
    }
    this.#capture.close();
  }

  #nextCycleAt(): number {
    const dueTimes = this.#views.map((view) => this.#dueAt(view, this.#hasChanges(view)));
    const isLimited = this.#options.freshnessMs() === null && this.#waiters.length === 0;
    const freeAt = isLimited ? this.#budget.freeAt(CYCLES, this.#now) : 0;
    const dueAt = Math.max(Math.min(...dueTimes), this.#pausedUntil, freeAt);
    return Math.min(dueAt, this.#cycle.at + IDLE_CYCLE_MS);
  }

  #hasChanges({ writer }: View): boolean {
    return writer.tables.some(({ oid }) => this.#capture.hasChanges(oid));
  }

  #dueAt({ state, writer, pinRequest }: View, hasChanges: boolean): number {
    if (writer.isPinned || this.#busyLanes.has(this.#laneOf(state)))
      return Number.POSITIVE_INFINITY;
    const mayPin = pinRequest !== undefined && !state.hasFailed;
    const isAwaited = mayPin || this.#waiters.some(({ cycle }) => cycle > state.settledCycle);
    const freshnessMs = this.#options.freshnessMs();
    return state.dueAt({ now: this.#now, freshnessMs, hasChanges, isAwaited });
  }

  #laneOf(state: ViewState): Lane {
    const prefersQuick = state.isQuick || this.#busyLanes.has('slow');
    return prefersQuick && state.mayFitQuickLane ? 'quick' : 'slow';
  }

  async #runCycle(): Promise<void> {
    this.#cycle = { number: this.#cycle.number + 1, at: this.#now };
    await this.#readDefinitions();
    // A refresh must see the rows of the one before it, which a running one has not committed.
    const idle = this.#views.filter(({ state }) => !state.isRunning);
    // A slot that opens after the snapshot counts only for the next cycle.
    const { generation } = this.#capture;
    if (generation !== this.#generation) for (const { state } of this.#views) state.add('all');
    this.#generation = generation;

    const beganAt = this.#now;
    const snapshot = await Snapshot.take(this.#pool, { hasSlot: this.#capture.hasSlot });
    await this.#noticeMigrations(snapshot, idle);
    await this.#noticePinRequests(snapshot, idle);
    await this.#pollTables(snapshot);
    this.#budget.charge(CYCLES, this.#now - beganAt, this.#now);
    const changes = await this.#capture.takeVisible(snapshot);
    for (const view of this.#views) {
      if (this.#capture.generation !== generation) view.state.add('all');
      await this.#addKeys(view, changes, snapshot);
    }
    for (const { state } of idle) state.passed(this.#cycle);
    const hasStarted = this.#startRefreshes(idle, snapshot);
    for (const { state } of this.#views) state.endCycle(this.#now);
    const isFruitless = changes.length === 0 && this.#views.some((view) => this.#hasChanges(view));
    this.#fruitlessCycles = isFruitless ? this.#fruitlessCycles + 1 : 0;
    this.#pausedUntil = hasStarted ? 0 : this.#now + this.#pauseMs(changes);

    await this.#previous?.release();
    const needsSnapshot = this.#views.some(({ state }) => state.method?.kind === 'key');
    this.#previous = needsSnapshot ? snapshot : null;
    if (!needsSnapshot) await snapshot.release();
  }

  /** Changes that have started no refresh must not cause a cycle each. */
  #pauseMs(changes: readonly TableChange[]): number {
    if (this.#waiters.length > 0) return PAUSE_MS_MIN;
    // A commit stays invisible for as long as it waits for a synchronous standby.
    if (changes.length === 0)
      return Math.min(PAUSE_MS_MIN * 2 ** this.#fruitlessCycles, INTERVAL_MS);
    return Math.max(
      PAUSE_MS_MIN,
      Math.min(this.#options.freshnessMs() ?? INTERVAL_MS, INTERVAL_MS),
    );
  }

  /** Reads each outdated definition, and captures the changes of the tables that they now read. */
  async #readDefinitions(): Promise<void> {
    let needsUpdate = this.#capture.retryAt <= this.#now;
    for (const view of this.#views) {
      const { state, writer } = view;
      needsUpdate ||= view.isOutdated;
      // The cause may lie outside the catalog rows that we watch, as a privilege does.
      const isRetried = state.hasFailed && this.#dueAt(view, false) <= this.#now;
      if (state.isRunning || !(view.isOutdated || isRetried)) continue;
      await this.#pool.use(async (session) => {
        await writer.prepare(session);
        if (writer.definitionVersion === null) await writer.prepare(session);
      });
      state.add('all');
      view.isOutdated = false;
      needsUpdate = true;
    }
    if (needsUpdate) await this.#capture.update(this.#views.flatMap(({ writer }) => writer.tables));
  }

  async #noticeMigrations({ session }: Snapshot, idle: readonly View[]): Promise<void> {
    const database = await readDatabaseVersion(session, this.#options.publication.name);
    const hasNewSettings = database.settings !== (this.#settings ?? database.settings);
    this.#settings = database.settings;
    if (hasNewSettings) this.#pool.renew();
    this.#capture.checkPublication(database.publication);
    const versions = await readViewVersions(
      session,
      this.#views.map(({ writer }) => writer.dependencies),
    );
    for (const [i, view] of this.#views.entries()) {
      const { state, writer } = view;
      if (hasNewSettings || versions[i].definition !== writer.definitionVersion)
        view.isOutdated = true;
      const hasOtherTable = idle.includes(view) && versions[i].table !== writer.tableVersion;
      if (hasOtherTable) writer.tableVersion = versions[i].table;
      if (view.isOutdated || hasOtherTable) state.add('all');
    }
  }

  async #noticePinRequests({ session }: Snapshot, idle: readonly View[]): Promise<void> {
    const requests = await readPinRequests(session);
    for (const view of idle) {
      view.pinRequest = requests.get(pinKey(view.writer.target.table));
      await view.writer.keepPinFor(view.pinRequest);
    }
  }

  async #pollTables(snapshot: Snapshot): Promise<void> {
    const changed = await this.#capture.polled.poll(snapshot);
    for (const { state, writer } of this.#views)
      if (writer.tables.some(({ oid }) => changed.has(oid))) state.add('all');
  }

  async #addKeys(
    { state, writer }: View,
    changes: readonly TableChange[],
    snapshot: Snapshot,
  ): Promise<void> {
    if (writer.definition.kind !== 'prepared') return;
    const { view } = writer.definition;
    const method = methodOf(
      view,
      writer.tables.map(({ oid }) => this.#capture.trackingOf(oid)),
    );
    if (method.kind !== state.method?.kind) state.add('all');
    if (!this.#capture.isRestarting) state.method = method;
    for (const { oid, keyQuery } of writer.tables) {
      const leaves = new Set(this.#capture.reportedAs(oid));
      const own = changes.filter(({ table }) => leaves.has(table));
      if (own.length === 0) continue;
      const beganAt = this.#now;
      if (
        keyQuery === null ||
        this.#previous === null ||
        !state.wantsKeys(beganAt, this.#options.freshnessMs())
      )
        return state.add('all');
      state.add(await affectedKeys(view, keyQuery, own, [this.#previous, snapshot]));
      state.noteKeyQueries(this.#now - beganAt);
    }
  }

  #startRefreshes(idle: readonly View[], snapshot: Snapshot): boolean {
    if (this.#capture.isRestarting) return false;
    const due = idle
      .filter((view) => !view.isOutdated && this.#dueAt(view, false) <= this.#now)
      .sort((a, b) => a.state.startedAt - b.state.startedAt || estimateOf(a) - estimateOf(b));
    for (const [lane, views] of Map.groupBy(due, ({ state }) => this.#laneOf(state))) {
      // A second slow view would hold this snapshot while it waits, so it takes a later one.
      const quick = lane === 'quick' ? views.filter(({ state }) => state.isQuick) : [];
      const slow = views.filter((view) => !quick.includes(view)).slice(0, 1);
      const limitMs = lane === 'quick' && this.#views.length > 1 ? QUICK_LANE_MS_MAX : null;
      const started = [...quick, ...slow].map((view) => {
        const keys = view.state.start(this.#cycle);
        // Only a view with keys depends on the cycle's snapshot. Any other takes a later one, so
        // that a pooler's single connection can serve the cycle and the refresh in turn.
        const isBound = keys !== 'all' || view.state.method?.kind === 'key';
        const at = isBound ? snapshot.retain() : null;
        return { view, refresh: { keys, snapshot: at, pinRequest: view.pinRequest, limitMs } };
      });
      this.#runLane(lane, started).catch(this.#ended.reject);
    }
    return due.length > 0;
  }

  async #runLane(lane: Lane, started: readonly Started[]): Promise<void> {
    this.#busyLanes.add(lane);
    for (const { view, refresh } of started) {
      const beganAt = this.#now;
      // The commit may wait for a synchronous standby, which is no load on the server.
      let workMs = 0;
      const onWritten = (): void => {
        workMs = this.#now - beganAt;
      };
      const outcome = await view.writer.refresh({ ...refresh, onWritten });
      const now = this.#now;
      if (outcome.kind === 'written') view.state.succeed(outcome.rows, workMs, now);
      else if (outcome.kind === 'canceled') view.state.cancel(now - beganAt);
      else view.state.fail(outcome, now - beganAt, now);
      if (view.writer.definition.kind === 'conflict') view.isOutdated = true;
    }
    this.#busyLanes.delete(lane);
    this.#resting.abort();
  }

  async #report(): Promise<void> {
    const settled = Math.min(...this.#views.map(({ state }) => state.settledCycle));
    for (const view of this.#views) {
      const status = view.state.status(this.#now);
      const summary = JSON.stringify([status.method, status.problem]);
      if (summary === view.reported || this.#cycle.number === 0) continue;
      view.reported = summary;
      await this.#options.onStatus(view.writer.target, status);
    }
    for (const waiter of this.#waiters) if (waiter.cycle <= settled) waiter.resolve();
    this.#waiters = this.#waiters.filter(({ cycle }) => cycle > settled);
  }
}

function estimateOf({ writer: { definition } }: View): number {
  return definition.kind === 'prepared' ? definition.view.estimatedCost : 0;
}
