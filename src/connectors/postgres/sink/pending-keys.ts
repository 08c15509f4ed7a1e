/**
 * Keeps the keys of the rows that a transaction deletes only at its end (`sql/deletions.ts`).
 *
 * `add` notes keys, `cancel` removes those whose rows are written again, and `apply` deletes the rest.
 * The keys are in a temporary table, because only the server knows which are equal, as 1.0 and 1.00 are.
 */
import { nameList, quoteName } from '../../sql/statements.ts';
import type { Connection } from '../client/connection.ts';
import { type KeyedTable, runUnlimited } from './delete-rows.ts';
import { checkInheritedRows } from './inherited-rows.ts';
import type { ReadBack } from './read-back.ts';
import { chunksOf, parameters, rowsOf, type Values } from './upsert.ts';

export class PendingKeys {
  readonly #connection: Connection;
  readonly #keyed: KeyedTable;
  /** The name of the temporary table. */
  readonly #name: string;
  /** The quoted names of the key columns, with commas. */
  readonly #keys: string;

  private constructor(connection: Connection, keyed: KeyedTable) {
    this.#connection = connection;
    this.#keyed = keyed;
    this.#name = `rainstorm_deleted_${keyed.table.oid}`;
    this.#keys = nameList(keyed.keys);
  }

  /** Creates the temporary table, unless this transaction has it. */
  static async open(connection: Connection, keyed: KeyedTable): Promise<PendingKeys> {
    const pending = new PendingKeys(connection, keyed);
    const name = pending.#name;
    const keys = pending.#keys;
    await connection.query(
      `CREATE TEMP TABLE IF NOT EXISTS ${name} ON COMMIT DROP AS SELECT ${keys} FROM ${rowsOf(keyed.table)} WITH NO DATA;
       CREATE INDEX IF NOT EXISTS ${name}_key ON ${name} (${keys})`,
    );
    return pending;
  }

  async add(values: Values): Promise<void> {
    await checkInheritedRows(this.#connection, this.#keyed.table, this.#keyed.keys, values);
    for (const chunk of chunksOf(values)) {
      const rows = parameters(chunk).map((row) => `(${row})`);
      await this.#connection.query(`INSERT INTO ${this.#name} VALUES ${rows}`, chunk.flat());
    }
  }

  /** Postpones the deletion of every row. A null key equals no other, so such rows are deleted now. */
  async addAll(): Promise<void> {
    await checkInheritedRows(this.#connection, this.#keyed.table);
    const table = rowsOf(this.#keyed.table);
    const keys = this.#keys;
    await runUnlimited(
      this.#connection,
      `DELETE FROM ${table} WHERE num_nulls(${keys}) > 0;
       INSERT INTO ${this.#name} SELECT ${keys} FROM ${table}; ANALYZE ${this.#name}`,
    );
  }

  /** Returns whether any of these keys was pending. */
  async cancel(values: Values): Promise<boolean> {
    const { table, keys } = this.#keyed;
    const types = keys.map((key) => table.columns.find(({ name }) => name === key)?.sqlType);
    // The casts round a key in the same way as its column did when the row was stored.
    const castParameters = (row: number): string[] =>
      types.map((type, column) => `$${row * keys.length + column + 1}::${type}`);
    let isFound = false;
    for (const chunk of chunksOf(values)) {
      const rows = chunk.map((_, row) => `(${castParameters(row)})`);
      const [{ count }] = await this.#connection.query(
        `WITH kept AS (
           DELETE FROM ${this.#name} AS t USING (VALUES ${rows}) AS given (${this.#keys})
           WHERE ${this.#matches} RETURNING 1)
         SELECT count(*) FROM kept`,
        chunk.flat(),
      );
      isFound ||= count !== '0';
    }
    return isFound;
  }

  async apply(readBack: ReadBack): Promise<void> {
    await runUnlimited(
      this.#connection,
      `ANALYZE ${this.#name};
       DELETE FROM ${rowsOf(this.#keyed.table)} AS t USING ${this.#name} AS given WHERE ${this.#matches}`,
    );
    await readBack.checkGone(
      `${rowsOf(this.#keyed.table)} AS t JOIN ${this.#name} AS given ON ${this.#matches}`,
    );
  }

  /** The condition that the rows `t` and `given` have the same key. */
  get #matches(): string {
    const equal = (key: string) => `t.${quoteName(key)} = given.${quoteName(key)}`;
    return this.#keyed.keys.map(equal).join(' AND ');
  }
}
