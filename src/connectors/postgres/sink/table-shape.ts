/** Knows the definition of a sink's table in the present transaction, and creates or alters the table. */
import { present } from '../../../core/index.ts';
import type { MirroredColumns } from '../../../job/index.ts';
import { failed } from '../../external/errors.ts';
import { TableObstacle, TransactionRejected } from '../../sql/sql-table.ts';
import type { Row } from '../../types/row.ts';
import { quoteTable, type TableName } from '../client/address.ts';
import { describeTable, type TableDefinition } from '../client/catalog.ts';
import { type Connection, serverError } from '../client/connection.ts';
import { type Alterations, awaitsCheck } from './alterations.ts';
import { changeTypes } from './column-types.ts';
import { type KeyedTable, runUnlimited } from './delete-rows.ts';
import { LateKey } from './late-key.ts';
import { createMirror } from './mirror-table.ts';
import { publicationProblem } from './object-problems.ts';
import {
  type Altering,
  adaptTable,
  allowNullKeys,
  isOwnTable,
  type Lock,
  mayAlterOwn,
  retypeMirror,
} from './own-table.ts';
import { addMissingKey, dropOldShape } from './reshape-table.ts';
import { type Session, type Target, throwRejection } from './sink-session.ts';
import type { TableLocks } from './table-locks.ts';
import { NO_OBJECTS, readObjects } from './table-objects.ts';
import { viewTypeProblems } from './view-types.ts';

export class TableShape {
  readonly lateKey: LateKey;
  definition: TableDefinition | null = null;
  objects = NO_OBJECTS;
  /** The transaction that has read `definition`, unless it has altered the table since. */
  #describedIn: number | null = null;
  /** The last transaction that has found no table, so that no reader has seen the one that it creates. */
  #missingIn: number | null = null;
  /** The transaction that has found no table or emptied it, and has loaded no key twice since. */
  emptyIn: number | null = null;
  readonly #session: Session;
  readonly #target: Target;
  readonly #alterations: Alterations;
  readonly #lock: Lock;

  constructor(session: Session, target: Target, alterations: Alterations, locks: TableLocks) {
    this.lateKey = new LateKey(session);
    this.#session = session;
    this.#target = target;
    this.#alterations = alterations;
    this.#lock = (column) => locks.take(target, column);
  }

  get keyed(): KeyedTable {
    const keys = this.lateKey.isMissing ? [] : this.#target.keys;
    return { table: present(this.definition, 'the table exists'), keys };
  }

  async describe(): Promise<void> {
    if (this.#describedIn === this.#session.transaction) return;
    this.definition = await this.cached('definition', describeTable);
    const table = this.definition;
    this.objects =
      table === null
        ? NO_OBJECTS
        : await this.cached('objects', (connection) => readObjects(connection, table));
    this.#describedIn = this.#session.transaction;
    if (this.definition === null) this.#missingIn = this.emptyIn = this.#session.transaction;
  }

  async addColumns(row: Row): Promise<void> {
    if (!isOwnTable(this.definition)) return;
    const missing = new Map(row);
    for (const { name } of this.definition?.columns ?? []) missing.delete(name);
    await this.adaptWithKey([missing]).catch((error: unknown) => this.reject(error));
  }

  async create(mirrored: MirroredColumns, { isLarge }: { isLarge: boolean }): Promise<void> {
    const { keys, isReshaped } = this.#target;
    const isLate = isLarge && keys.length > 0 && !isReshaped && this.lateKey.isAllowed;
    const target = isLate ? { ...this.#target, keys: [] } : this.#target;
    this.definition = await createMirror(this.#connection, target, mirrored);
    if (isLate && this.definition?.uniqueKeys?.length === 0) this.lateKey.postpone();
  }

  async addLateKey(): Promise<void> {
    if (!this.lateKey.isMissing) return;
    await this.lateKey.add(this.#target, this.#target.keys);
    this.#altered();
  }

  async retype(mirrored: MirroredColumns): Promise<void> {
    const { table } = this.keyed;
    if (!isOwnTable(table)) return;
    this.#altered();
    await this.#altering((how) => retypeMirror(this.#connection, table, mirrored, how)).catch(
      (error: unknown) => this.reject(error),
    );
    this.definition = await describeTable(this.#connection, this.#target);
  }

  cached<T>(
    fact: string,
    read: (connection: Connection, name: TableName) => Promise<T>,
  ): Promise<T> {
    return this.#session.catalog.get(quoteTable(this.#target), fact, () =>
      read(this.#connection, this.#target),
    );
  }

  async adaptWithKey(rows: readonly Row[]): Promise<void> {
    await this.adapt(rows);
    const { isReshaped, keys } = this.#target;
    if (isReshaped && keys.length > 0 && this.definition !== null)
      await addMissingKey(this.#connection, this.definition, this.#target, this.#lock);
  }

  async adapt(rows: readonly Row[]): Promise<void> {
    const known = this.definition;
    this.definition = await this.#altering((how) =>
      adaptTable(this.#connection, this.#target, known, rows, how),
    );
    if (this.definition !== known) this.#altered();
  }

  /** The server calls a deferred check a temporary obstacle, but the same transaction would meet it again. */
  async reject(error: unknown): Promise<never> {
    if (error instanceof TableObstacle) {
      await this.#connection.query('ROLLBACK');
      throw failed(this.#target.context, `${error.message}, and run the job again`);
    }
    if (!awaitsCheck(error)) throwRejection(error);
    await this.#connection.query('ROLLBACK');
    throw new TransactionRejected(
      `the table cannot be altered while its rows await a deferred constraint (${serverError(error)?.message})`,
    );
  }

  /** Not in `inspect`, because the first transaction may still give the table the view's types. */
  async checkViewTypes(): Promise<void> {
    const [table, { viewTypes }] = [this.definition, this.#target];
    if (table === null || viewTypes === undefined) return;
    const [problem] = await this.cached('view types', (connection) =>
      viewTypeProblems(connection, table, viewTypes),
    );
    if (problem !== undefined) await this.reject(new TableObstacle(problem));
  }

  /** Under a publication, PostgreSQL refuses to delete from a table without a replica identity, as earlier releases created them. */
  async allowDeletions(): Promise<void> {
    const problem = publicationProblem(this.objects);
    if (problem === null) return;
    if (!(await mayAlterOwn(this.#connection, this.keyed.table)))
      await this.reject(new TableObstacle(problem));
    await this.#lock();
    await this.#connection.query(`ALTER TABLE ${quoteTable(this.#target)} REPLICA IDENTITY FULL`);
    this.#altered();
    await this.describe();
  }

  /** Alters the sink's own table so that it takes these rows. */
  async makeRoomFor(rows: readonly Row[]): Promise<void> {
    await this.adaptWithKey(rows);
    const hasNullKey = (row: Row) => this.#target.keys.some((key) => row.get(key)?.kind === 'null');
    const hasPrimaryKey =
      this.#target.isReshaped || this.definition?.uniqueKeys?.some(({ isPrimary }) => isPrimary);
    if (isOwnTable(this.definition) && hasPrimaryKey && rows.some(hasNullKey))
      await allowNullKeys(this.#connection, this.#target, this.#lock);
  }

  /** The table must be empty. */
  async reshape(columns: readonly string[]): Promise<void> {
    const { table, keys } = this.keyed;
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

  #altered(): void {
    this.#describedIn = null;
    this.#session.catalog.forget(quoteTable(this.#target));
  }

  #altering<T>(work: (how: Altering) => Promise<T>): Promise<T> {
    const lock = this.#lock;
    if (this.#missingIn !== this.#session.transaction)
      return this.#alterations.watch((alter) => work({ lock, alter }));
    return work({ lock, alter: (sql) => runUnlimited(this.#connection, sql) });
  }

  get #connection(): Connection {
    return this.#session.connection;
  }
}
