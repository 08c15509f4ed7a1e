/**
 * A large mirror gets its primary key after its first rows, in the same transaction, because building an index is
 * faster than filling one. If those rows are more than a snapshot, the transaction begins again with the key in place.
 */
import { BeginAgain } from '../../sql/sql-table.ts';
import { quoteTable, type TableName } from '../client/address.ts';
import { type Connection, serverError } from '../client/connection.ts';
import { blamesRow } from '../client/sqlstate.ts';
import { runUnlimited } from './delete-rows.ts';
import { addKey } from './own-table.ts';

export class LateKey {
  isAllowed = true;
  readonly #session: { readonly connection: Connection; readonly transaction: number };
  #missingIn: number | null = null;

  constructor(session: { readonly connection: Connection; readonly transaction: number }) {
    this.#session = session;
  }

  get isMissing(): boolean {
    return this.#missingIn === this.#session.transaction;
  }

  postpone(): void {
    this.#missingIn = this.#session.transaction;
  }

  /** Call it before any row is looked up. @throws BeginAgain */
  async require(): Promise<void> {
    if (!this.isMissing) return;
    this.isAllowed = false;
    await this.#session.connection.query('ROLLBACK');
    throw new BeginAgain();
  }

  /** @throws BeginAgain */
  async add(table: TableName, keys: readonly string[]): Promise<void> {
    const sql = `ALTER TABLE ${quoteTable(table)} ${addKey({ keys })}, REPLICA IDENTITY DEFAULT`;
    await runUnlimited(this.#session.connection, sql).catch(async (error: unknown) => {
      const refusal = serverError(error);
      if (refusal !== null && blamesRow(refusal)) await this.require();
      throw error;
    });
    this.#missingIn = null;
  }
}
