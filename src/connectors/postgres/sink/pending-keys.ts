/** Keeps the keys of postponed deletions in a temporary table, so that the server compares them. */
import { nameList, quoteName } from '../../sql/statements.ts';
import type { Connection } from '../client/connection.ts';
import { type KeyedTable, runUnlimited } from './delete-rows.ts';
import { checkInheritedRows } from './inherited-rows.ts';
import type { ReadBack } from './read-back.ts';
import { PARAMETERS_MAX, parameters, rowsOf, type Values } from './upsert.ts';

export class PendingKeys {
  readonly #connection: Connection;
  readonly #keyed: KeyedTable;
  readonly #name: string;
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
    const [name, keys] = [pending.#name, pending.#keys];
    await connection.query(
      `CREATE TEMP TABLE IF NOT EXISTS ${name} ON COMMIT DROP AS SELECT ${keys} FROM ${rowsOf(keyed.table)} WITH NO DATA;
       CREATE INDEX IF NOT EXISTS ${name}_key ON ${name} (${keys})`,
    );
    return pending;
  }

  async add(values: Values): Promise<void> {
    await checkInheritedRows(this.#connection, this.#keyed.table, this.#keyed.keys, values);
    for (const chunk of this.#chunks(values)) {
      const rows = parameters(chunk).map((row) => `(${row})`);
      await this.#connection.query(`INSERT INTO ${this.#name} VALUES ${rows}`, chunk.flat());
    }
  }

  /** A null key equals no other, so such rows are deleted now. */
  async addAll(): Promise<void> {
    await checkInheritedRows(this.#connection, this.#keyed.table);
    const [table, keys] = [rowsOf(this.#keyed.table), this.#keys];
    await runUnlimited(
      this.#connection,
      `DELETE FROM ${table} WHERE num_nulls(${keys}) > 0;
       INSERT INTO ${this.#name} SELECT ${keys} FROM ${table}; ANALYZE ${this.#name}`,
    );
  }

  /** The casts round a key as its column has. */
  async cancel(values: Values): Promise<boolean> {
    const { table, keys } = this.#keyed;
    const types = keys.map((key) => table.columns.find(({ name }) => name === key)?.sqlType);
    let isFound = false;
    for (const chunk of this.#chunks(values)) {
      const rows = chunk.map(
        (_, i) => `(${types.map((type, j) => `$${i * keys.length + j + 1}::${type}`)})`,
      );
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

  get #matches(): string {
    const equal = (key: string) => `t.${quoteName(key)} = given.${quoteName(key)}`;
    return this.#keyed.keys.map(equal).join(' AND ');
  }

  *#chunks(values: Values): Generator<Values> {
    const size = Math.floor(PARAMETERS_MAX / this.#keyed.keys.length);
    for (let first = 0; first < values.length; first += size)
      yield values.slice(first, first + size);
  }
}
