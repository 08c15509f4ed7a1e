/**
 * Reads the tables of one database: first a stored snapshot, then, if they are followed, the changes after it. They
 * share one slot and one publication, which are named after the first table's source.
 *
 * After opening a connection, an attempt fences the snapshot file; it then terminates the sessions of
 * older attempts. So a zombie is either fenced or disconnected before it can touch the slot.
 *
 * If a table that only mirrors and queries read has changed in a way that PostgreSQL does not report, it is truncated
 * and copied again. Other tables keep the slot, and continue where they were. The copy is ahead of them, so its changes
 * are skipped until they reach it, and all of that is one transaction. `migration-gap.ts` has the rule for `lookup()`.
 */
import type { FileWriter } from '../../../hydfs/index.ts';
import type { GroupMember } from '../../connector.ts';
import { OpenAgain } from '../../external/errors.ts';
import {
  joinRecords,
  type Source,
  type SourceEnd,
  type SourceIntake,
  type SourceOptions,
  type SourcePosition,
  type SourceStep,
  type TableRecords,
} from '../../source.ts';
import { Connection } from '../client/connection.ts';
import { ChangeStream } from './change-stream.ts';
import { dueCopy, MigrationGap } from './migration-gap.ts';
import { parseLsn } from './pgoutput.ts';
import { checkSlot, enableFailover, unpublishOthers, whenSlotIsFree } from './replication-slot.ts';
import { takeSavedSlot } from './slot-handover.ts';
import {
  type SnapshotFile,
  storeFollowedSnapshot,
  storeSnapshot,
  storeStaleTables,
} from './snapshot.ts';
import { SnapshotSteps, snapshotEnd } from './snapshot-steps.ts';
import type {
  ChangePosition,
  CheckedSource,
  PostgresSourceOptions,
  SnapshotPosition,
  StartPosition,
  TablePosition,
} from './source-options.ts';
import { ControlSession, readingSettings, serverVersion } from './source-sessions.ts';
import { SourceTable, type Taken } from './source-table.ts';
import type { FoundTable } from './table-state.ts';
import { DatabaseWatch, type WatchedSessions } from './table-watch.ts';

/** The snapshot file is trimmed after this much has been read. */
const TRIM_BYTES = 4 * 1024 * 1024;

type Member = GroupMember<PostgresSourceOptions, FoundTable>;

type Phase =
  /** Connecting or copying in the background. */
  | { readonly kind: 'preparing' }
  /** A copy has been stored, and is logged before its gap is examined. */
  | { readonly kind: 'copied'; readonly position: StartPosition }
  | { readonly kind: 'snapshot'; readonly steps: SnapshotSteps }
  | { readonly kind: 'changes'; readonly stream: ChangeStream }
  | { readonly kind: 'ended' }
  | { readonly kind: 'failed'; readonly error: unknown };

export class DatabaseSource implements Source {
  readonly name: string;
  readonly isReplayable = false;
  position: TablePosition;
  bytesRead = 0;
  copying: number | undefined;
  readonly #tables: readonly SourceTable[];
  /** Of the first table. */
  readonly #context: CheckedSource;
  readonly #task: SourceOptions;
  readonly #file: string;
  readonly #closed = new AbortController();
  #phase: Phase = { kind: 'preparing' };
  #trimmedTo = 0;

  static async open(members: readonly Member[]): Promise<DatabaseSource> {
    const source = new DatabaseSource(members);
    await source.#start().catch(async (error: unknown) => {
      await source.close();
      throw error;
    });
    return source;
  }

  private constructor(members: readonly Member[]) {
    const [{ context, task }] = members;
    const signal = AbortSignal.any([context.signal, this.#closed.signal]);
    this.#tables = members.map((one) => new SourceTable({ ...one.context, signal }, one.task));
    this.#context = this.#tables[0].context;
    this.#task = task;
    this.#file = `jobs/${task.plan.id}/snapshot-${task.index}`;
    this.name = context.url;
    this.position = (task.from as TablePosition | null) ?? { kind: 'start' };
  }

  /** The source is not idle while it copies a snapshot, or while the server decodes a backlog. */
  get isReachable(): boolean {
    const phase = this.#phase;
    return phase.kind === 'changes' ? !phase.stream.isBehind : phase.kind !== 'preparing';
  }

  get checkedAt(): number {
    return this.#phase.kind === 'changes' ? this.#phase.stream.checkedAt : 0;
  }

  get intake(): SourceIntake | undefined {
    return this.#phase.kind === 'changes' ? this.#phase.stream.intake : undefined;
  }

  get isInTransaction(): boolean {
    const at = this.position;
    if (at.kind === 'start') return false;
    if (at.copied !== undefined) return true;
    if (at.kind === 'changes') return at.partial !== null;
    return at.offset < snapshotEnd(at) && this.#tables.some(({ context }) => context.isMirrored);
  }

  get isPastFirstEnd(): boolean {
    return this.#phase.kind === 'changes';
  }

  async unreadBytes(): Promise<number> {
    const [phase, position] = [this.#phase, this.position];
    if (phase.kind === 'snapshot') return snapshotEnd(phase.steps.at) - phase.steps.at.offset;
    if (phase.kind !== 'changes' || position.kind !== 'changes') return 0;
    return Math.max(0, Number(phase.stream.serverLsn - parseLsn(position.lsn)));
  }

  async findEnd(wall: number): Promise<SourceEnd | null> {
    const phase = this.#phase;
    if (phase.kind !== 'changes') return null;
    const { isReached, ...end } = await phase.stream.findEnd(wall);
    return { ...end, isReached: (hasWaited) => this.#phase === phase && isReached(hasWaited) };
  }

  async take(first: number, most: number): Promise<SourceStep> {
    const phase = this.#phase;
    if (phase.kind === 'failed') throw phase.error;
    if (phase.kind === 'ended') return { kind: 'end' };
    if (phase.kind === 'preparing') return { kind: 'waiting' };
    let taken: Taken | null;
    if (phase.kind === 'copied') taken = this.#reopenAt(phase.position);
    else if (phase.kind === 'changes') taken = await this.#takeChanges(phase.stream, most);
    else taken = await this.#takeRows(phase.steps, most);
    if (taken === null) return this.#phase === phase ? { kind: 'waiting' } : this.take(first, most);
    const shares = taken.shares.length > 0 ? taken.shares : [{ table: this.#tables[0] }];
    const tables: TableRecords[] = [];
    let next = first;
    for (const share of shares) {
      const records = await share.table.recordsOf(share, next);
      next += records.count;
      tables.push(records);
    }
    const step = joinRecords(tables);
    this.position = taken.position;
    this.bytesRead += step.bytes;
    return { ...step, tables, rejected: tables.flatMap(({ rejected = [] }) => rejected) };
  }

  committed(durable: SourcePosition): void {
    const position = durable as TablePosition;
    if (position.kind === 'changes' && this.#phase.kind === 'changes') {
      this.#phase.stream.confirm(position);
    }
    if (position.kind !== 'snapshot') return;
    if (position.offset < Math.min(snapshotEnd(position), this.#trimmedTo + TRIM_BYTES)) return;
    this.#trimmedTo = position.offset;
    this.#task.fs.trim(this.#file, position.offset).catch((error: unknown) => this.#fail(error));
  }

  async confirm(): Promise<void> {}

  async close(): Promise<void> {
    const phase = this.#phase;
    this.#closed.abort();
    this.#phase = { kind: 'failed', error: this.#closed.signal.reason };
    if (phase.kind === 'changes') phase.stream.close();
    if (phase.kind === 'snapshot') await phase.steps.close();
  }

  async #takeChanges(stream: ChangeStream, most: number): Promise<Taken | null> {
    const { position } = this;
    if (position.kind === 'changes' && dueCopy(this.#tables, position))
      return this.#reopenAt(position);
    if (position.kind !== 'changes' || this.isInTransaction) return stream.take(most);
    const stale = this.#tables.filter((table) => table.staleness(position) !== undefined);
    if (stale.length === 0) return stream.take(most);
    for (const table of stale) {
      const message = `${table.staleness(position)}, so the table is copied again`;
      await table.warn({ topic: message, message });
    }
    // The source drops its slot only if no table needs it.
    const kept = stale.length < this.#tables.length && { changes: position };
    return this.#reopenAt({ kind: 'start', isRepeated: true, ...kept });
  }

  /** The source is opened again once `position` is durable. */
  #reopenAt(position: TablePosition): Taken {
    this.#fail(new OpenAgain());
    return { shares: [], position };
  }

  async #start(): Promise<void> {
    const { position } = this;
    if (this.#task.until !== null) this.#enter({ kind: 'ended' });
    else if (position.kind !== 'start') await this.#continueAt(position);
    else if (position.changes && position.copy)
      await this.#crossGap(position.changes, position.copy);
    else {
      const { sessions, writer } = await this.#connect();
      this.copying = 0;
      const onRows = (count: number): void => {
        this.copying = (this.copying ?? 0) + count;
      };
      this.#store(position, sessions, { fs: this.#task.fs, writer, onRows })
        .finally(() => {
          this.copying = undefined;
          sessions.data.close();
          sessions.control.close();
        })
        .then((stored) => this.#stored(position, stored))
        .catch((error: unknown) => this.#fail(error));
    }
  }

  async #continueAt(at: SnapshotPosition | ChangePosition): Promise<void> {
    if (at.kind === 'snapshot') return this.#readSnapshot(at);
    this.position = at;
    const copy = dueCopy(this.#tables, at);
    if (copy === null) await this.#follow(at);
    else this.#readSnapshot(copy);
  }

  #stored(from: StartPosition, copy: SnapshotPosition): void {
    if (from.changes && new MigrationGap(this.#tables, from.changes).mayHaveRows)
      this.#enter({ kind: 'copied', position: { ...from, copy } });
    else this.#readSnapshot(copy);
  }

  async #crossGap(from: ChangePosition, copy: SnapshotPosition): Promise<void> {
    const gap = new MigrationGap(this.#tables, from);
    const { control, data } = (await this.#connect()).sessions;
    control.close();
    const next = await gap.next(data, copy).finally(() => data.close());
    await this.#continueAt(next);
  }

  #store(
    { changes }: StartPosition,
    sessions: WatchedSessions,
    file: SnapshotFile,
  ): Promise<SnapshotPosition> {
    if (changes !== undefined) return storeStaleTables(this.#tables, changes, sessions, file);
    const store = this.#context.spec.follow ? storeFollowedSnapshot : storeSnapshot;
    return store(
      this.#tables.map(({ context }) => context),
      sessions,
      file,
    );
  }

  #readSnapshot(at: SnapshotPosition): void {
    const [from, to] = [at.offset, snapshotEnd(at)];
    const chunks = from === to ? [] : this.#task.fs.read(this.#file, { from, to });
    this.#enter({ kind: 'snapshot', steps: new SnapshotSteps(this.#tables, at, chunks) });
  }

  async #takeRows(steps: SnapshotSteps, most: number): Promise<Taken | null> {
    const from = this.position;
    const isRepeated = from.kind !== 'start' || from.isRepeated === true;
    const begun = from.kind === 'snapshot' ? null : steps.begin(isRepeated);
    const taken = begun ?? (await steps.take(most));
    if (taken !== null) return taken;
    const { lsn, timeline, marks, otherMarks, copied } = steps.at;
    if (lsn === null) {
      this.#enter({ kind: 'ended' });
      return null;
    }
    // Even an empty snapshot is logged, so that the next attempt keeps the slot.
    const known = { timeline, marks, ...(otherMarks && { otherMarks }), ...(copied && { copied }) };
    const position: ChangePosition = { kind: 'changes', lsn, partial: null, ...known };
    this.#enter({ kind: 'preparing' });
    this.#follow(position).catch((error: unknown) => this.#fail(error));
    return { shares: [], position };
  }

  async #follow(from: ChangePosition): Promise<void> {
    const { sessions } = await this.#connect();
    if (this.#task.plan.spec.savepoint !== undefined) {
      const contexts = this.#tables.map(({ context }) => context);
      await sessions.control.run(async (connection) => {
        // Without the slot, the publication belongs to another restore.
        await checkSlot(this.#context, connection, parseLsn(from.lsn));
        await unpublishOthers(contexts, connection);
      });
      await enableFailover(this.#context, sessions);
    }
    const stream = await ChangeStream.open(this.#tables, sessions, from, {
      arrived: this.#task.arrived,
      failed: (error) => this.#fail(error),
    });
    if (this.#closed.signal.aborted) stream.close();
    else this.#enter({ kind: 'changes', stream });
  }

  async #connect(): Promise<{ sessions: WatchedSessions; writer: FileWriter }> {
    const context = this.#context;
    const { follow } = context.spec;
    const { fs, epoch = 0 } = this.#task;
    const fence = () => fs.openWriter(this.#file, 'snapshot', epoch, { create: true });
    const control = new ControlSession(context, epoch);
    const version = await control.run(async (connection) => {
      await fence();
      await connection.endOlderSessions();
      if (follow) await whenSlotIsFree(context, () => takeSavedSlot(context, connection));
      return serverVersion(connection);
    });
    if (!follow) control.close();
    const data = await Connection.open(context, { epoch, isReplication: follow });
    if (follow) await data.query(readingSettings('SESSION', version));
    const writer = await fence();
    const isResuming = this.#task.from !== null;
    const watch = new DatabaseWatch(this.#tables, { version, isResuming });
    return { sessions: { control, data, version, watch }, writer };
  }

  #enter(phase: Phase): void {
    if (this.#closed.signal.aborted) return;
    this.#phase = phase;
    this.#task.arrived();
  }

  #fail(error: unknown): void {
    if (this.#phase.kind === 'changes') this.#phase.stream.close();
    this.#enter({ kind: 'failed', error });
    this.#closed.abort();
  }
}
