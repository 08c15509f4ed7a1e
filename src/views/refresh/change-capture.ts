/**
 * Collects the changes of the views' tables through one publication and one temporary slot.
 *
 * 1. The slot is created after its tables are published. An older slot may miss the changes of a
 *    table that was added during a transaction, so a new table gets a new slot.
 * 2. Changes before a new slot are unknown, and `generation` tells the views so.
 * 3. A new slot waits for the server's open transactions. If that takes long, or if the server
 *    refuses, the views are refreshed on a timer meanwhile.
 * 4. Only one slot is created at a time, or a long transaction would let us use up the server's.
 * 5. Nothing is published until a replication connection has been opened.
 */
import { isFault, reasonOf, sleep } from '../../core/index.ts';
import type { InputTable } from '../keys/analysis.ts';
import type { Session } from '../session.ts';
import { readDatabaseVersion } from './catalog-versions.ts';
import { failureOf } from './failures.ts';
import { PendingChanges, type TableChange } from './pending-changes.ts';
import { PolledTables } from './polled-tables.ts';
import {
  type Leaf,
  needsPolling,
  publish,
  readLeaves,
  serverObstacle,
  tableObstacle,
} from './publication.ts';
import type { SessionPool } from './session-pool.ts';
import type { Snapshot } from './snapshot.ts';
import type { ChangedRow, ChangeFeed, RefreshOptions, Tracking } from './types.ts';

/** How long the views wait for a new slot (3). */
const SLOT_WAIT_MS = 10_000;
const RETRY_MS = 10_000;

/** The slot gets only what the server has flushed, and this commit flushes all that precedes it. */
const BARRIER = `SET LOCAL synchronous_commit = local;
  SELECT pg_logical_emit_message(true, 'rainstorm', '') AS lsn`;

type Slot =
  | { readonly kind: 'open'; readonly feed: ChangeFeed }
  | { readonly kind: 'opening' | 'closed'; readonly obstacle: string };

const NO_SLOT: Slot = { kind: 'closed', obstacle: 'the job has no replication slot' };

export class ChangeCapture {
  /** Grows with each new slot (2). */
  generation = 0;
  /** When `update` should try again to overcome an obstacle. */
  retryAt = Number.POSITIVE_INFINITY;
  readonly polled = new PolledTables();
  readonly #options: RefreshOptions;
  readonly #pool: SessionPool;
  readonly #onFirstChange: () => void;
  readonly #pending = new PendingChanges();
  #slot = NO_SLOT;
  /** The latest call of `#openSlot`, until it ends (4). */
  #opening: Promise<void> | null = null;
  #leaves = new Map<number, Leaf[]>();
  /** For each table in the feed, the columns by which key queries find its rows. */
  #rowColumns = new Map<number, readonly string[] | null>();
  #serverObstacle: string | null = null;
  #publishingFailure = '';
  #publicationVersion: string | null = null;

  /** @param onFirstChange called when a table without pending changes gets one */
  constructor(options: RefreshOptions, pool: SessionPool, onFirstChange: () => void) {
    this.#options = options;
    this.#pool = pool;
    this.#onFirstChange = onFirstChange;
  }

  /** The slot has been dropped, and the next cycle creates another. */
  get isRestarting(): boolean {
    return this.retryAt === Number.NEGATIVE_INFINITY;
  }

  get hasSlot(): boolean {
    return this.#slot.kind === 'open';
  }

  /** If anyone else has altered the publication, it may have lacked a table for a while. */
  checkPublication(version: string): void {
    if (version === this.#publicationVersion) return;
    this.close();
    this.retryAt = Number.NEGATIVE_INFINITY;
  }

  trackingOf(table: number): Tracking {
    return { obstacle: this.#obstacleOf(table), isPolled: this.polled.has(table) };
  }

  #obstacleOf(table: number): string | null {
    if (this.#serverObstacle !== null) return this.#serverObstacle;
    const leaves = this.#leaves.get(table) ?? [];
    const silent = leaves.find(({ reportedAs }) => reportedAs === null);
    if (silent !== undefined) {
      const failure = `${silent.name} is not published yet (${this.#publishingFailure})`;
      return tableObstacle(leaves, this.#options.publication) ?? failure;
    }
    return this.#slot.kind === 'open' || leaves.length === 0 ? null : this.#slot.obstacle;
  }

  /** The OIDs that the changes of the table's rows have. */
  reportedAs(table: number): number[] {
    return (this.#leaves.get(table) ?? []).flatMap((leaf) => leaf.reportedAs ?? []);
  }

  hasChanges(table: number): boolean {
    return this.reportedAs(table).some((oid) => this.#pending.has(oid));
  }

  /** Captures the changes of exactly these tables from now on, as far as the server allows. */
  async update(tables: readonly InputTable[]): Promise<void> {
    const oids = tables.map(({ oid }) => oid);
    const leaves = await this.#pool.use((session) => this.#publish(session, oids));
    this.#leaves = Map.groupBy(leaves, ({ root }) => root);
    const { publication } = this.#options;
    this.polled.watch(
      tables.filter(({ oid }) => needsPolling(this.#leaves.get(oid) ?? [], publication)),
    );
    const before = this.#rowColumns;
    this.#rowColumns = new Map();
    for (const { oid, keyQuery } of tables) {
      for (const leaf of this.reportedAs(oid))
        this.#rowColumns.set(leaf, keyQuery?.rowColumns ?? this.#rowColumns.get(leaf) ?? null);
    }
    const hasNewTable = [...this.#rowColumns.keys()].some((leaf) => !before.has(leaf));
    const needsSlot = this.#rowColumns.size > 0;
    if (hasNewTable || !needsSlot) this.close();
    if (needsSlot && this.#slot.kind === 'closed') await this.#awaitSlot();
  }

  /** All changes that the snapshot sees and no earlier call has returned. */
  async takeVisible(snapshot: Snapshot): Promise<TableChange[]> {
    const slot = this.#slot;
    if (slot.kind === 'open') {
      await slot.feed.confirm(snapshot.session);
      try {
        await slot.feed.reach(snapshot.flushedLsn ?? (await this.#writeBarrier()));
      } catch (error) {
        if (!isFault(error)) throw error;
        this.#giveUp(`the replication slot has failed (${reasonOf(error.cause ?? error)})`);
      }
    }
    return this.#pending.take(snapshot.sees);
  }

  /** Drops the slot. The next `update` creates another. */
  close(): void {
    if (this.#slot.kind === 'open') this.#slot.feed.close();
    this.#slot = NO_SLOT;
  }

  async #writeBarrier(): Promise<string> {
    const [{ lsn }] = await this.#pool.use((session) => session.query(BARRIER));
    return lsn;
  }

  async #publish(session: Session, tables: readonly number[]): Promise<Leaf[]> {
    const { publication, clock } = this.#options;
    const readVersion = async () =>
      (await readDatabaseVersion(session, publication.name)).publication;
    this.checkPublication(await readVersion());
    this.retryAt = Number.POSITIVE_INFINITY;
    this.#serverObstacle = await serverObstacle(session, publication);
    // Only a server that can report changes gets a publication (5).
    if (this.#slot.kind === 'closed' && tables.length > 0)
      this.#serverObstacle ??= await this.#options.replicationObstacle().catch(reasonOf);
    if (this.#serverObstacle !== null) this.retryAt = clock.now() + RETRY_MS;
    const captured = this.#serverObstacle === null ? tables : [];
    if (publication.isOwn) {
      try {
        await publish(session, await readLeaves(session, captured, publication), publication.name);
      } catch (error) {
        const { kind, message } = failureOf(session, error);
        this.#publishingFailure = message;
        this.retryAt = clock.now() + (kind === 'conflict' ? RETRY_MS / 5 : RETRY_MS);
      }
    }
    this.#publicationVersion = await readVersion();
    return readLeaves(session, captured, publication);
  }

  async #awaitSlot(): Promise<void> {
    const opened = new AbortController();
    const earlier = this.#opening;
    const opening = this.#openSlot(earlier).then(() => {
      if (this.#opening === opening) this.#opening = null;
      opened.abort();
    });
    this.#opening = opening;
    // The views have already waited for the earlier slot in vain.
    if (earlier === null) await sleep(this.#options.clock, SLOT_WAIT_MS, opened.signal);
  }

  async #openSlot(earlier: Promise<void> | null): Promise<void> {
    const obstacle = "the replication slot is waiting for the server's open transactions";
    const opening: Slot = { kind: 'opening', obstacle };
    this.#slot = opening;
    await earlier;
    if (this.#slot !== opening) return;
    const feed = await this.#options.openFeed((row) => this.#add(row)).catch(reasonOf);
    if (this.#slot !== opening) {
      if (typeof feed !== 'string') feed.close();
    } else if (typeof feed === 'string') {
      this.#giveUp(`the job cannot create a replication slot (${feed})`);
    } else {
      this.#slot = { kind: 'open', feed };
      this.generation += 1;
    }
  }

  #giveUp(obstacle: string): void {
    this.close();
    this.#slot = { kind: 'closed', obstacle };
    this.retryAt = this.#options.clock.now() + RETRY_MS;
  }

  #add(row: ChangedRow): void {
    const columns = this.#rowColumns.get(row.table);
    if (columns === undefined) return;
    const isFirst = !this.#pending.has(row.table);
    this.#pending.add(row, columns);
    if (isFirst) this.#onFirstChange();
  }
}
