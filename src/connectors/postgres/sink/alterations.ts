/**
 * Alters the columns of a table in the transaction whose rows need it.
 *
 * 1. Some statements must come before any row is written: one that rewrites the table (`frozen-rows.ts`), and any while
 *    rows await a deferred check. The transaction then begins again, and runs them first.
 * 2. A statement may fail there, because the committed rows do not fit its type or the column has changed. It then runs where it is needed.
 * 3. The job warns if a rewrite can mislead a reader all the same.
 */
import { present } from '../../../core/index.ts';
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

/** Each with the column as it expects it. */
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
  /** Those that come first, in their order. */
  readonly #early: Statements = new Map();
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

  /** Gives `work` the function that runs its statements. The table must have been committed. @throws BeginAgain */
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
    if (file === undefined || file === (await this.#file())) return result;
    await this.#beginAgainWith(statements);
    await this.#warn(SEEN_EMPTY);
    return result;
  }

  async apply(): Promise<void> {
    if (this.#early.size === 0) return;
    const { connection } = this.#session;
    await lockDefinition(connection, this.#name);
    const file = await this.#file();
    for (const [sql, before] of this.#early) {
      const table = await describeTable(connection, this.#name);
      const now = table?.columns.find(({ name }) => name === before?.name);
      // If the column has changed, the statement runs later, where it is needed (2).
      if (now?.sqlType !== before?.sqlType) continue;
      await this.#lock(before?.name);
      await connection.query('SAVEPOINT altered');
      await runUnlimited(connection, sql).catch(async (error: unknown) => {
        const server = serverError(error);
        if (server === null || classOf(server) !== 'other') throw error;
        // The committed rows may not fit, so the statement runs later, where it is needed (2).
        await connection.query('ROLLBACK TO altered');
      });
      await connection.query('RELEASE altered');
    }
    if (file === (await this.#file())) return;
    const table = present(await describeTable(connection, this.#name), 'it has been altered');
    if (!(await canFreeze(connection, table))) return this.#warn(SEEN_EMPTY);
    await freezeRows(connection, table);
    if (!this.#haveReadersEnded) await this.#warn(SEEN_NEWER);
  }

  clear(): void {
    this.#early.clear();
    this.#haveReadersEnded = null;
  }

  /** Returns only if all of them have already been tried at the beginning (2). */
  async #beginAgainWith(statements: Statements): Promise<void> {
    if ([...statements.keys()].every((sql) => this.#early.has(sql))) return;
    for (const [sql, before] of statements) this.#early.set(sql, before);
    const { connection } = this.#session;
    await connection.query('ROLLBACK');
    this.#haveReadersEnded ??= await awaitReaders(connection, this.#context);
    throw new BeginAgain();
  }

  async #file(): Promise<string> {
    const sql = 'SELECT pg_relation_filenode(to_regclass($1)) AS file';
    const [{ file }] = await this.#session.connection.query(sql, [quoteTable(this.#name)]);
    return file;
  }

  async #warn(effect: string): Promise<void> {
    const { id, url, warn } = this.#context;
    const message = `${url} is rewritten for a new column type, so a REPEATABLE READ transaction that began earlier ${effect}`;
    await warn?.({ topic: `${id} rewritten ${effect}`, message });
  }
}
