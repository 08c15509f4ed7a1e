/** Writes rows to a PostgreSQL table: inserts with COPY, upserts with INSERT, and deletions. */
import { present } from '../../../core/index.ts';
import type { FieldTypes, MirroredColumns } from '../../../job/index.ts';
import type { KernelPool } from '../../../kernels/index.ts';
import {
  type Advanced,
  type ForeignKey,
  type KeyKind,
  type PendingDeletions,
  type ProgressStep,
  type Puts,
  type SelfReference,
  type SqlTable,
  TransactionRejected,
} from '../../sql/sql-table.ts';
import { groupRows, loadedColumns, nameList } from '../../sql/statements.ts';
import { PROGRESS_TABLE } from '../../sql/table-settings.ts';
import { jsonOf, NULL, type Row, RowRejected } from '../../types/row.ts';
import { quoteTable, type TableName } from '../client/address.ts';
import { describeTable, type TableColumn, type TableDefinition } from '../client/catalog.ts';
import { type Connection, serverError } from '../client/connection.ts';
import { blamesRow } from '../client/sqlstate.ts';
import { advanceProgress } from './advance-progress.ts';
import { type Alterations, awaitsCheck } from './alterations.ts';
import type { CatalogCache } from './catalog-cache.ts';
import { copyLine, rowInputs } from './column-input.ts';
import { changeTypes } from './column-types.ts';
import { CopiedRows } from './copied-rows.ts';
import { type CrashMarker, isUnlogged } from './crash-marker.ts';
import {
  deleteAll,
  deleteCopies,
  deleteRows,
  type KeyedTable,
  moveRow,
  runUnlimited,
} from './delete-rows.ts';
import type { DroppedOffsets } from './dropped-offsets.ts';
import { foreignKeys, isReferredTo } from './foreign-keys.ts';
import { copyRows, fitsArrays, takesCopy, upsertRows } from './load-rows.ts';
import { createMirror } from './mirror-table.ts';
import {
  type Altering,
  adaptTable,
  allowNullKeys,
  changesFor,
  isOwnTable,
  type Lock,
  retypeMirror,
  type Widening,
  widenedColumns,
} from './own-table.ts';
import { PendingKeys } from './pending-keys.ts';
import { addMissingKey, dropOldShape } from './reshape-table.ts';
import type { TableLocks } from './table-locks.ts';
import { upsert, type Values } from './upsert.ts';
import { BEGIN } from './write-transaction.ts';

/** The tables of a group share it. */
export interface Session {
  connection: Connection;
  /** The number of transactions that have begun. */
  transaction: number;
  /** The last transaction that has deferred its constraints. */
  deferredIn: number | null;
  readonly catalog: CatalogCache;
  reconnect(): Promise<Connection>;
}

export interface Target extends TableName, Widening {
  readonly keys: readonly string[];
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
  readonly #offsets: DroppedOffsets;
  #definition: TableDefinition | null = null;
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
    await this.query(BEGIN);
  }

  advance(steps: readonly ProgressStep[]): Promise<Advanced[]> {
    return advanceProgress(this.#connection, this.progress, steps);
  }

  async commit(): Promise<void> {
    await this.#connection.query('COMMIT').catch(throwRejection);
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
    this.#describedIn = this.#session.transaction;
    if (this.#definition === null) this.#missingIn = this.#emptyIn = this.#session.transaction;
  }

  accepts(field: string): boolean {
    const table = this.#definition;
    if (table === null || isOwnTable(table)) return true;
    return table.columns.some(({ name }) => name === field);
  }

  async write(rows: readonly Row[]): Promise<void> {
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
      await this.#writeRows(present(this.#definition, 'the table has been created'), rows);
    } catch (error) {
      await this.#reject(error);
    }
  }

  async load(puts: Puts): Promise<number> {
    const [{ table, keys }, target] = [this.#keyed, this.#target];
    if (!takesCopy(table)) return 0;
    const writable = table.columns.filter(({ isGenerated }) => !isGenerated);
    const fields = [...puts.typings.keys()];
    const columns = loadedColumns(fields, writable, keys, this.#isAlwaysSet(table));
    const inserts = keys.length === 0 || this.#emptyIn === this.#session.transaction;
    if (columns === null || !(inserts || fitsArrays(columns))) return 0;
    const isAdapted = isOwnTable(table);
    const rows = CopiedRows.of(puts, {
      columns,
      keys,
      isOwn: this.#isReplaced(table),
      isAdapted,
      checksFloats: isAdapted && (this.#isReplaced(table) || !target.hasSourceColumns),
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
    if (this.#target.keys.length === 0) return this.#deleteCopies(rows).catch(throwRejection);
    const { table, keys } = this.#keyed;
    const awaitsKey = keys.some((key) => table.columns.every(({ name }) => name !== key));
    if (this.#target.isReshaped && awaitsKey) return; // it is still empty
    await deleteRows(this.#connection, this.#keyed, this.#keysOf(rows)).catch(throwRejection);
  }

  async move(from: Row, to: Row): Promise<void> {
    // The new key may be the first value of a wider type.
    if (isOwnTable(this.#definition))
      await this.#adapt([to]).catch((error: unknown) => this.#reject(error));
    await moveRow(this.#connection, this.#keyed, this.#keysOf([from, to])).catch(throwRejection);
  }

  get name(): string {
    return quoteTable(this.#target);
  }

  get id(): string {
    return this.name;
  }

  async deleteAll(options?: { readonly hasOneRow: boolean }): Promise<void> {
    await deleteAll(this.#connection, this.#keyed.table, options).catch(throwRejection);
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
      add: (rows) => run((keys) => keys.add(this.#keysOf(rows))),
      addAll: () => run((keys) => keys.addAll()),
      cancel: (rows) => run((keys) => keys.cancel(this.#keysOf(rows))),
      apply: () => run((keys) => keys.apply()),
    };
  }

  async create(mirrored: MirroredColumns): Promise<void> {
    this.#definition = await createMirror(this.#connection, this.#target, mirrored);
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
    return { table: present(this.#definition, 'the table exists'), keys: this.#target.keys };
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
      await addMissingKey(this.#connection, this.#definition, keys, this.#lock);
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
    if (!awaitsCheck(error)) throwRejection(error);
    await this.query('ROLLBACK');
    throw new TransactionRejected(
      `the table cannot be altered while its rows await a deferred constraint (${serverError(error)?.message})`,
    );
  }

  async #deleteCopies(rows: readonly Row[]): Promise<void> {
    const { table } = this.#keyed;
    const writable = table.columns.filter(({ isGenerated }) => !isGenerated);
    for (const group of groupRows(rows, writable, () => false)) {
      const columns = writable.filter(({ name }) => group.columns.includes(name));
      if (columns.length === 0) throw new RowRejected('no field of the record has a column');
      await deleteCopies(
        this.#connection,
        { table, columns },
        rowInputs(group.rows, columns, false),
      );
    }
  }

  /** @throws RowRejected */
  #keysOf(rows: readonly Row[]): Values {
    const { table, keys } = this.#keyed;
    const columns = keys.map((key) => {
      const column = table.columns.find(({ name }) => name === key);
      if (column === undefined) throw new RowRejected(`the table has no column '${key}'`);
      return column;
    });
    const isOwn = this.#isReplaced(table);
    return rowInputs(rows, columns, isOwn);
  }

  /** Whether the results alone decide the columns, their types and their values. */
  #isReplaced(table: TableDefinition): boolean {
    return isOwnTable(table) && !this.#target.isMirror;
  }

  /** An upsert replaces a whole row only in the sink's own table. A view hides its defaults. */
  #isAlwaysSet(table: TableDefinition): (column: TableColumn) => boolean {
    const isTable = table.kind === 'r' || table.kind === 'p';
    const setsAll = isTable && (this.#isReplaced(table) || this.#target.keys.length === 0);
    return ({ hasDefault }) => setsAll && !hasDefault;
  }

  async #writeRows(table: TableDefinition, rows: readonly Row[]): Promise<void> {
    const { keys } = this.#target;
    const isOwn = this.#isReplaced(table);
    const isAlwaysSet = this.#isAlwaysSet(table);
    const writable = table.columns.filter(({ isGenerated }) => !isGenerated);
    const latest =
      keys.length === 0 ? rows : latestPerKey(rows, keys, writable.filter(isAlwaysSet));
    for (const group of groupRows(latest, writable, isAlwaysSet)) {
      const columns = writable.filter(({ name }) => group.columns.includes(name));
      const values = rowInputs(group.rows, columns, isOwn);
      if (columns.length === 0) throw new RowRejected('no field of the record has a column');
      if (keys.length > 0 || !takesCopy(table)) {
        await upsert(this.#connection, { table, columns, keys }, values);
      } else {
        const sql = `COPY ${quoteTable(table)} (${nameList(group.columns)}) FROM STDIN`;
        await this.#connection.copyIn(sql, values.map(copyLine).join(''));
      }
    }
    await this.#offsets.check(writable, rows);
  }
}

/** Throws `error`, as RowRejected if it belongs to a row. */
function throwRejection(error: unknown): never {
  const server = serverError(error);
  throw server !== null && blamesRow(server) ? new RowRejected(server.message) : error;
}

/**
 * Merges the rows of each key as consecutive upserts would, since one statement cannot update a row
 * twice. Keys that only the database considers equal make it fail, and bisection separates them.
 */
function latestPerKey(
  rows: readonly Row[],
  keys: readonly string[],
  replaced: readonly TableColumn[],
): Row[] {
  const replacedNames = new Set(replaced.map(({ name }) => name));
  const latest = new Map<string, Row>();
  for (const row of rows) {
    const key = JSON.stringify(keys.map((name) => jsonOf(row.get(name) ?? NULL)));
    const earlier = [...(latest.get(key) ?? [])];
    const kept = earlier.filter(([name]) => !row.has(name) && !replacedNames.has(name));
    latest.delete(key);
    latest.set(key, kept.length === 0 ? row : new Map([...kept, ...row]));
  }
  return [...latest.values()];
}
