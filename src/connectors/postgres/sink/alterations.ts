/**
 * Alters the columns of a table in the transaction whose rows need it.
 *
 * For example, row 500 of a batch may need a wider type, for which PostgreSQL rewrites the table.
 * The sink then rolls back, begins again, and runs that ALTER TABLE "early": before the first row.
 *
 * 1. A statement must run early if it rewrites the table (`frozen-rows.ts`), or if rows of the
 *    transaction await a deferred check.
 * 2. An early statement may fail, because the committed rows do not fit its type or the column has
 *    changed. It then runs at the row that needs it.
 * 3. The job warns if a reader with an older snapshot may still see wrong rows after a rewrite.
 */
import { present, warning } from '../../../core/index.ts';
import type { ConnectorContext } from '../../connector.ts';
import { BeginAgain, type EarlyAlterations } from '../../sql/sql-table.ts';
import { quoteTable, type TableName } from '../client/address.ts';
import { describeTable, type TableColumn } from '../client/catalog.ts';
import { type Connection, serverError } from '../client/connection.ts';
import { classOf } from '../client/sqlstate.ts';
import { runUnlimited } from './delete-rows.ts';
import { awaitReaders, canFreeze, freezeRows } from './frozen-rows.ts';
import { type Alter, type Lock, lockDefinition } from './own-table.ts';

type Context = Pick<ConnectorContext<unknown, unknown>, 'id' | 'url' | 'clock' | 'signal' | 'warn'>;

/** Maps the SQL of each statement to its column before the change; undefined for a new column. */
type Statements = Map<string, TableColumn | undefined>;

const SEEN_EMPTY = 'sees it empty';
const SEEN_NEWER = 'may see newer rows in it';

/** Whether ALTER TABLE has failed because rows of this transaction await a deferred check. */
export function awaitsCheck(error: unknown): boolean {
  return serverError(error)?.routine === 'CheckTableNotInUse';
}

export class Alterations implements EarlyAlterations {
  readonly #context: Context;
  readonly #session: { readonly connection: Connection };
  readonly #name: TableName;
  readonly #lock: Lock;
  /** The statements that run early, in their order. */
  readonly #early: Statements = new Map();
  /** Whether all older transactions have ended; null until the sink has waited for them. */
  #haveReadersEnded: boolean | null = null;

  constructor(
    context: Context,
    session: { readonly connection: Connection },
    name: TableName,
    lock: Lock,
  ) {
    this.#lock = lock;
    this.#context = context;
    this.#session = session;
    this.#name = name;
  }

  /**
   * Gives `work` a function that runs its statements, and notices if they must run early.
   * The table must have been created by an earlier transaction.
   * @throws BeginAgain
   */
  async watch<T>(work: (alter: Alter) => Promise<T>): Promise<T> {
    const statements: Statements = new Map();
    let file: string | undefined;
    const result = await work(async (sql, before) => {
      file ??= await this.#file();
      statements.set(sql, before);
      await runUnlimited(this.#session.connection, sql);
    }).catch(async (error: unknown) => {
      if (awaitsCheck(error)) await this.#beginAgainWith(statements);
      throw error;
    });
    const isRewritten = file !== undefined && file !== (await this.#file());
    if (!isRewritten) return result;
    await this.#beginAgainWith(statements);
    await this.#warn(SEEN_EMPTY);
    return result;
  }

  /** Runs the early statements, at the start of a transaction. */
  async apply(): Promise<void> {
    if (this.#early.size === 0) return;
    const { connection } = this.#session;
    await lockDefinition(connection, this.#name);
    const file = await this.#file();
    for (const [sql, before] of this.#early) await this.#tryEarly(sql, before);
    const isRewritten = file !== (await this.#file());
    if (!isRewritten) return;
    const table = present(await describeTable(connection, this.#name), 'it has been altered');
    if (!(await canFreeze(connection, table))) return this.#warn(SEEN_EMPTY);
    await freezeRows(connection, table);
    if (!this.#haveReadersEnded) await this.#warn(SEEN_NEWER);
  }

  clear(): void {
    this.#early.clear();
    this.#haveReadersEnded = null;
  }

  /** Does nothing if the column has changed, or if the committed rows do not fit (2). */
  async #tryEarly(sql: string, before: TableColumn | undefined): Promise<void> {
    const { connection } = this.#session;
    const table = await describeTable(connection, this.#name);
    const now = table?.columns.find(({ name }) => name === before?.name);
    if (now?.sqlType !== before?.sqlType) return;
    await this.#lock(before?.name);
    await connection.query('SAVEPOINT altered');
    try {
      await runUnlimited(connection, sql);
    } catch (error) {
      const server = serverError(error);
      if (server === null || classOf(server) !== 'other') throw error;
      await connection.query('ROLLBACK TO altered');
    }
    await connection.query('RELEASE altered');
  }

  /** Rolls back and throws BeginAgain, unless all of the statements have been tried early (2). */
  async #beginAgainWith(statements: Statements): Promise<void> {
    if ([...statements.keys()].every((sql) => this.#early.has(sql))) return;
    for (const [sql, before] of statements) this.#early.set(sql, before);
    const { connection } = this.#session;
    await connection.query('ROLLBACK');
    this.#haveReadersEnded ??= await awaitReaders(connection, this.#context);
    throw new BeginAgain();
  }

  /** The number of the table's file on the server, which changes with each rewrite. */
  async #file(): Promise<string> {
    const sql = 'SELECT pg_relation_filenode(to_regclass($1)) AS file';
    const [{ file }] = await this.#session.connection.queryCatalog(sql, [quoteTable(this.#name)]);
    return file;
  }

  async #warn(effect: string): Promise<void> {
    const { id, url, warn } = this.#context;
    const message = warning('TABLE_REWRITTEN', { url, effect });
    await warn?.({ topic: `${id} rewritten ${effect}`, message });
  }
}
