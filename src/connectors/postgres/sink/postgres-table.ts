/** Writes rows to a PostgreSQL table: inserts with COPY, upserts with INSERT, and deletions. */
import { present } from '../../../core/index.ts';
import type { FieldTypes, MirroredColumns, SinkSpec } from '../../../job/index.ts';
import type { KernelPool } from '../../../kernels/index.ts';
import type { ConnectorContext } from '../../connector.ts';
import { failed } from '../../external/errors.ts';
import {
  type Advanced,
  BeginAgain,
  type ForeignKey,
  type KeyKind,
  type PendingDeletions,
  type ProgressStep,
  type Puts,
  type SelfReference,
  type SqlTable,
  TableObstacle,
  TransactionRejected,
} from '../../sql/sql-table.ts';
import { loadedColumns } from '../../sql/statements.ts';
import { PROGRESS_TABLE } from '../../sql/table-settings.ts';
import { type Row, RowRejected } from '../../types/row.ts';
import { quoteTable, type TableName } from '../client/address.ts';
import { describeTable, type TableDefinition } from '../client/catalog.ts';
import { type Connection, serverError } from '../client/connection.ts';
import { blamesRow } from '../client/sqlstate.ts';
import { advanceProgress } from './advance-progress.ts';
import { type Alterations, awaitsCheck } from './alterations.ts';
import type { CatalogCache } from './catalog-cache.ts';
import { changeTypes } from './column-types.ts';
import { CopiedRows } from './copied-rows.ts';
import { type CrashMarker, isUnlogged } from './crash-marker.ts';
import { deleteAll, type KeyedTable, runUnlimited } from './delete-rows.ts';
import type { DroppedOffsets } from './dropped-offsets.ts';
import { foreignKeys, isReferredTo } from './foreign-keys.ts';
import { LateKey } from './late-key.ts';
import { copyRows, fitsArrays, takesCopy, upsertRows } from './load-rows.ts';
import { createMirror } from './mirror-table.ts';
import { publicationProblem } from './object-problems.ts';
import {
  type Altering,
  adaptTable,
  allowNullKeys,
  changesFor,
  isOwnTable,
  type Lock,
  mayAlterOwn,
  retypeMirror,
  type TableKey,
  type Widening,
  widenedColumns,
} from './own-table.ts';
import { PendingKeys } from './pending-keys.ts';
import { ReadBack } from './read-back.ts';
import { addMissingKey, dropOldShape } from './reshape-table.ts';
import { RowWriter } from './row-writer.ts';
import { inspectWhileRunning, isExact } from './table-inspection.ts';
import type { TableLocks } from './table-locks.ts';
import { commitIfUnchanged, NO_OBJECTS, readObjects, type TableObjects } from './table-objects.ts';
import { rowsOf } from './upsert.ts';
import { viewTypeProblems } from './view-types.ts';
import { BEGIN } from './write-transaction.ts';

/** The tables of a group share it. */
export interface Session {
  connection: Connection;
  /** The number of transactions that have begun. */
  transaction: number;
  /** The last transaction that has deferred its constraints. */
  deferredIn: number | null;
  readonly catalog: CatalogCache;
  /** By table, what the transaction relies on to keep it equal to its results. */
  readonly inspected: Map<string, TableObjects>;
  reconnect(): Promise<Connection>;
}

export interface Target extends TableName, TableKey, Widening {
  readonly context: ConnectorContext<unknown, SinkSpec>;
  /** The other tables of its group. */
  readonly others: readonly TableName[];
  readonly isUpsert?: boolean;
  /** The job has dropped the table's old key, and the first rows bring the new one. */
  readonly isReshaped?: boolean;
  readonly isOfNewVersion?: boolean;
  readonly newTypes?: FieldTypes | undefined;
  readonly kernels?: KernelPool | undefined;
}

export class PostgresTable implements SqlTable {
  readonly progress: string;
  readonly forShare = 'FOR SHARE';
  readonly chunkRows = 10_000;
  readonly alterations: Alterations;
  readonly locks: TableLocks;
  readonly #lock: Lock = (column) => this.locks.take(this.#target, column);
  readonly #session: Session;
  readonly #marker: CrashMarker;
  readonly #target: Target;
  readonly #lateKey: LateKey;
  readonly #offsets: DroppedOffsets;
  #definition: TableDefinition | null = null;
  #objects = NO_OBJECTS;
  /** The transaction that has read `#definition`, unless it has altered the table since. */
  #describedIn: number | null = null;
  /** The last transaction that has found no table, so that no reader has seen the one that it creates. */
  #missingIn: number | null = null;
  /** The transaction that has found no table or emptied it, and has loaded no key twice since. */
  #emptyIn: number | null = null;

  constructor(
    session: Session,
    target: Target,
    marker: CrashMarker,
    offsets: DroppedOffsets,
    { alterations, locks }: Pick<PostgresTable, 'alterations' | 'locks'>,
  ) {
    this.locks = locks;
    this.alterations = alterations;
    this.#offsets = offsets;
    this.#session = session;
    this.#marker = marker;
    this.#target = target;
    this.#lateKey = new LateKey(session);
    this.progress = quoteTable({ schema: target.schema, table: PROGRESS_TABLE });
  }

  get exists(): boolean {
    return this.#definition !== null;
  }

  get isVolatile(): boolean {
    return this.#marker.isSet;
  }

  async refresh(ids: readonly string[]): Promise<void> {
    await this.#reconnectIfLost();
    await this.#session.catalog.refresh(this.#connection, ids);
  }

  async checkStorage(delivered: number): Promise<void> {
    await this.#reconnectIfLost();
    const needsMarker = await this.#cached('unlogged', isUnlogged);
    await this.#marker.check(this.#connection, delivered, needsMarker);
  }

  query(sql: string, values?: readonly (string | number)[]): Promise<Record<string, string>[]> {
    return this.#connection.query(sql, values);
  }

  async begin(): Promise<void> {
    this.#session.transaction += 1;
    this.#session.catalog.begun();
    this.#session.inspected.clear();
    await this.query(BEGIN);
  }

  advance(steps: readonly ProgressStep[]): Promise<Advanced[]> {
    return advanceProgress(this.#connection, this.progress, steps);
  }

  async commit(): Promise<void> {
    const inspected = [...this.#session.inspected.values()];
    if (!(await commitIfUnchanged(this.#connection, inspected).catch(throwRejection))) {
      await this.query('ROLLBACK');
      throw new BeginAgain();
    }
    this.#session.catalog.committed();
  }

  async rehearseCommit(): Promise<void> {
    const check = this.#connection.query('SET CONSTRAINTS ALL IMMEDIATE');
    await check.catch(async (error: unknown) => {
      if (serverError(error) !== null && !this.#connection.isLost) await this.query('ROLLBACK');
      throwRejection(error);
    });
    await this.query('ROLLBACK');
  }

  async describe(): Promise<void> {
    if (this.#describedIn === this.#session.transaction) return;
    this.#definition = await this.#cached('definition', describeTable);
    const table = this.#definition;
    this.#objects =
      table === null
        ? NO_OBJECTS
        : await this.#cached('objects', (connection) => readObjects(connection, table));
    this.#describedIn = this.#session.transaction;
    if (this.#definition === null) this.#missingIn = this.#emptyIn = this.#session.transaction;
  }

  async inspect(): Promise<void> {
    const { context, others } = this.#target;
    if (isExact(context.spec)) this.#session.inspected.set(this.id, this.#objects);
    await this.#cached('inspected', () => inspectWhileRunning(context, this.#objects, others));
  }

  accepts(field: string): boolean {
    const table = this.#definition;
    if (table === null || isOwnTable(table)) return true;
    return table.columns.some(({ name }) => name === field);
  }

  async write(rows: readonly Row[]): Promise<void> {
    await this.#checkViewTypes();
    try {
      if (isOwnTable(this.#definition)) {
        await this.#adaptWithKey(rows);
        const hasNullKey = (row: Row) =>
          this.#target.keys.some((key) => row.get(key)?.kind === 'null');
        const hasPrimaryKey =
          this.#target.isReshaped ||
          this.#definition?.uniqueKeys?.some(({ isPrimary }) => isPrimary);
        if (isOwnTable(this.#definition) && hasPrimaryKey && rows.some(hasNullKey))
          await allowNullKeys(this.#connection, this.#target, this.#lock);
      }
      const writer = this.#rows;
      await writer.write(rows);
      await this.#offsets.check(writer.writable, rows);
    } catch (error) {
      await this.#reject(error);
    }
  }

  async load(puts: Puts): Promise<number> {
    const [{ table, keys }, target] = [this.#keyed, this.#target];
    if (!takesCopy(table)) return 0;
    await this.#checkViewTypes();
    const { writable, isAlwaysSet, isReplaced } = this.#rows;
    const fields = [...puts.typings.keys()];
    const named = table.columns.filter(({ name }) => fields.includes(name));
    if (this.#readBack.checksRowsWith(named)) return 0;
    const columns = loadedColumns(fields, writable, keys, isAlwaysSet);
    const inserts = keys.length === 0 || this.#emptyIn === this.#session.transaction;
    if (columns === null || !(inserts || fitsArrays(columns))) return 0;
    const isAdapted = isOwnTable(table);
    const rows = CopiedRows.of(puts, {
      columns,
      keys,
      isOwn: isReplaced,
      isAdapted,
      checksFloats: isAdapted && (isReplaced || !target.hasSourceColumns),
      kernels: target.kernels,
      needsChange: (row) => isAdapted && changesFor(table, [row], target).length > 0,
    });
    if (rows === null) return 0;
    try {
      if (isAdapted) await this.#adaptWithKey([]);
      const write = inserts ? copyRows : upsertRows;
      await write(this.#connection, { table, columns, keys }, rows.slices());
    } catch (error) {
      this.#emptyIn = null;
      await this.#reject(error);
    }
    await this.#offsets.check(columns, rows.unusual);
    return rows.count;
  }

  async addColumns(row: Row): Promise<void> {
    if (!isOwnTable(this.#definition)) return;
    const missing = new Map(row);
    for (const { name } of this.#definition?.columns ?? []) missing.delete(name);
    await this.#adaptWithKey([missing]).catch((error: unknown) => this.#reject(error));
  }

  async delete(rows: readonly Row[]): Promise<void> {
    await this.#lateKey.require();
    const { table, keys } = this.#keyed;
    const awaitsKey = keys.some((key) => table.columns.every(({ name }) => name !== key));
    if (this.#target.isReshaped && awaitsKey) return; // it is still empty
    await this.#allowDeletions();
    await this.#rows.delete(rows).catch(throwRejection);
  }

  async move(from: Row, to: Row): Promise<void> {
    await this.#lateKey.require();
    // The new key may be the first value of a wider type.
    if (isOwnTable(this.#definition))
      await this.#adapt([to]).catch((error: unknown) => this.#reject(error));
    await this.#rows.move(from, to).catch(throwRejection);
  }

  get name(): string {
    return quoteTable(this.#target);
  }

  get id(): string {
    return this.name;
  }

  async deleteAll(options?: { readonly hasOneRow: boolean }): Promise<void> {
    await this.#allowDeletions();
    await deleteAll(this.#connection, this.#keyed.table, options).catch(throwRejection);
    await this.#readBack.checkGone(rowsOf(this.#keyed.table));
    this.#emptyIn = this.#session.transaction;
  }

  async reshape(columns: readonly string[]): Promise<void> {
    const { table, keys } = this.#keyed;
    await this.deleteAll();
    if (!isOwnTable(table)) return;
    const { isUpsert, isOfNewVersion } = this.#target;
    const shape = { keys: isUpsert ? keys : null, columns, keepsViewed: !isOfNewVersion };
    await dropOldShape(this.#connection, table, shape, this.#lock);
    const types = this.#target.newTypes ?? {};
    await this.#altering((how) =>
      changeTypes(this.#connection, table, types, how, this.#target.viewTypes),
    );
    this.#altered();
    await this.describe();
  }

  get pending(): PendingDeletions {
    const run = <T>(action: (keys: PendingKeys) => Promise<T>): Promise<T> =>
      PendingKeys.open(this.#connection, this.#keyed).then(action).catch(throwRejection);
    return {
      add: (rows) => run((keys) => keys.add(this.#rows.keysOf(rows))),
      addAll: () => run((keys) => keys.addAll()),
      cancel: (rows) => run((keys) => keys.cancel(this.#rows.keysOf(rows))),
      apply: () => run((keys) => keys.apply(this.#readBack)),
    };
  }

  async create(mirrored: MirroredColumns, { isLarge }: { isLarge: boolean }): Promise<void> {
    const { keys, isReshaped } = this.#target;
    const isLate = isLarge && keys.length > 0 && !isReshaped && this.#lateKey.isAllowed;
    const target = isLate ? { ...this.#target, keys: [] } : this.#target;
    this.#definition = await createMirror(this.#connection, target, mirrored);
    if (isLate && this.#definition?.uniqueKeys?.length === 0) this.#lateKey.postpone();
  }

  async addLateKey(): Promise<void> {
    if (!this.#lateKey.isMissing) return;
    await this.#lateKey.add(this.#target, this.#target.keys);
    this.#altered();
  }

  async retype(mirrored: MirroredColumns): Promise<void> {
    const { table } = this.#keyed;
    if (!isOwnTable(table)) return;
    this.#altered();
    await this.#altering((how) => retypeMirror(this.#connection, table, mirrored, how)).catch(
      (error: unknown) => this.#reject(error),
    );
    this.#definition = await describeTable(this.#connection, this.#target);
  }

  async widen(mirrored: MirroredColumns): Promise<void> {
    await this.retype(widenedColumns(this.#keyed.table, mirrored));
  }

  async deferConstraints({ evenIfOwn = false } = {}): Promise<void> {
    const session = this.#session;
    if (session.deferredIn === session.transaction) return;
    if (!evenIfOwn && isOwnTable(this.#definition)) return;
    await this.query('SET CONSTRAINTS ALL DEFERRED');
    session.deferredIn = session.transaction;
  }

  parents(): Promise<ForeignKey[]> {
    return this.#cached('parents', (connection, name) => foreignKeys(connection, name, 'parents'));
  }

  children(): Promise<ForeignKey[]> {
    return this.#cached('children', (connection, name) =>
      foreignKeys(connection, name, 'children'),
    );
  }

  async isReferredTo(by: KeyKind): Promise<boolean> {
    if (await isReferredTo(this.#connection, this.#target, by)) return true;
    // A row that refers to this table cannot be added between the check and the deletion.
    await this.query(`LOCK TABLE ${this.name} IN EXCLUSIVE MODE`);
    return isReferredTo(this.#connection, this.#target, by);
  }

  async selfReferences(): Promise<SelfReference[]> {
    const names = (numbers: string) =>
      `ARRAY(SELECT attname FROM pg_attribute WHERE attrelid = conrelid AND attnum = ANY (${numbers})
             ORDER BY array_position(${numbers}, attnum))`;
    const keys = await this.query(
      `SELECT json_build_object('columns', ${names('conkey')}, 'referenced', ${names('confkey')}) AS json
       FROM pg_constraint WHERE contype = 'f' AND conrelid = to_regclass($1) AND confrelid = conrelid`,
      [quoteTable(this.#target)],
    );
    return keys.map(({ json }) => JSON.parse(json));
  }

  async watchDeferred(): Promise<() => Promise<void>> {
    return async () => {
      const check = 'SET CONSTRAINTS ALL IMMEDIATE; SET CONSTRAINTS ALL DEFERRED';
      await this.query(check).catch(throwRejection);
    };
  }

  async close(): Promise<void> {
    this.#connection.close();
  }

  get #connection(): Connection {
    return this.#session.connection;
  }

  get #keyed(): KeyedTable {
    const keys = this.#lateKey.isMissing ? [] : this.#target.keys;
    return { table: present(this.#definition, 'the table exists'), keys };
  }

  get #readBack(): ReadBack {
    const options = { objects: this.#objects, isExact: isExact(this.#target.context.spec) };
    return new ReadBack(this.#connection, this.#keyed, options);
  }

  get #rows(): RowWriter {
    const options = { isMirror: this.#target.isMirror, readBack: this.#readBack };
    return new RowWriter(this.#connection, this.#keyed, options);
  }

  /** Servers and poolers end idle sessions, which is no outage. The progress row guards the new one. */
  async #reconnectIfLost(): Promise<void> {
    if (this.#connection.isLost) this.#session.connection = await this.#session.reconnect();
  }

  #cached<T>(
    fact: string,
    read: (connection: Connection, name: TableName) => Promise<T>,
  ): Promise<T> {
    return this.#session.catalog.get(this.id, fact, () => read(this.#connection, this.#target));
  }

  #altered(): void {
    this.#describedIn = null;
    this.#session.catalog.forget(this.id);
  }

  async #adaptWithKey(rows: readonly Row[]): Promise<void> {
    await this.#adapt(rows);
    const { isReshaped, keys } = this.#target;
    if (isReshaped && keys.length > 0 && this.#definition !== null)
      await addMissingKey(this.#connection, this.#definition, this.#target, this.#lock);
  }

  async #adapt(rows: readonly Row[]): Promise<void> {
    const known = this.#definition;
    this.#definition = await this.#altering((how) =>
      adaptTable(this.#connection, this.#target, known, rows, how),
    );
    if (this.#definition !== known) this.#altered();
  }

  #altering<T>(work: (how: Altering) => Promise<T>): Promise<T> {
    const lock = this.#lock;
    if (this.#missingIn !== this.#session.transaction)
      return this.alterations.watch((alter) => work({ lock, alter }));
    return work({ lock, alter: (sql) => runUnlimited(this.#connection, sql) });
  }

  /** The server calls a deferred check a temporary obstacle, but the same transaction would meet it again. */
  async #reject(error: unknown): Promise<never> {
    if (error instanceof TableObstacle) {
      await this.query('ROLLBACK');
      throw failed(this.#target.context, `${error.message}, and run the job again`);
    }
    if (!awaitsCheck(error)) throwRejection(error);
    await this.query('ROLLBACK');
    throw new TransactionRejected(
      `the table cannot be altered while its rows await a deferred constraint (${serverError(error)?.message})`,
    );
  }

  /** Not in `inspect`, because the first transaction may still give the table the view's types. */
  async #checkViewTypes(): Promise<void> {
    const [table, { viewTypes }] = [this.#definition, this.#target];
    if (table === null || viewTypes === undefined) return;
    const [problem] = await this.#cached('view types', (connection) =>
      viewTypeProblems(connection, table, viewTypes),
    );
    if (problem !== undefined) await this.#reject(new TableObstacle(problem));
  }

  /** Under a publication, PostgreSQL refuses to delete from a table without a replica identity, as earlier releases created them. */
  async #allowDeletions(): Promise<void> {
    const problem = publicationProblem(this.#objects);
    if (problem === null) return;
    if (!(await mayAlterOwn(this.#connection, this.#keyed.table)))
      await this.#reject(new TableObstacle(problem));
    await this.#lock();
    await this.query(`ALTER TABLE ${this.name} REPLICA IDENTITY FULL`);
    this.#altered();
    await this.describe();
  }
}

/** Throws `error`, as RowRejected if it belongs to a row. */
function throwRejection(error: unknown): never {
  const server = serverError(error);
  throw server !== null && blamesRow(server) ? new RowRejected(server.message) : error;
}
