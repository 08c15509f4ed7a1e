/**
 * Carries out the deletions from one table in one transaction, without harming the tables that refer to it.
 *
 * A foreign key acts on a deletion at once: deleting a customer cascades to the orders, even if the
 * same transaction writes that customer again. So deletions from such a parent table can be "pending"
 * until `finish`, and writing a row cancels the pending deletion of its key.
 *
 * A truncation makes the deletion of every row pending, if a row of a child table refers to any.
 */
import { JSON_NULL, NULL, type Row, RowRejected } from '../types/row.ts';
import type { SqlTable } from './sql-table.ts';

export const USE_NO_ACTION = 'declare the foreign key DEFERRABLE, without ON DELETE or ON UPDATE';
export const KEYLESS_CASCADE = `without a key, rows are replaced by deleting them, so ON DELETE would change another table; ${USE_NO_ACTION}`;

export class Deletions {
  /** Whether deletions by key wait for `finish`, because a child table is written later. */
  postpones = false;
  /** The ids of the tables that this transaction has emptied. The tables of a group share it. */
  emptied = new Set<string>();
  readonly #table: SqlTable;
  readonly #keys: readonly string[];
  #hasPending = false;

  constructor(table: SqlTable, keys: readonly string[]) {
    this.#table = table;
    this.#keys = keys;
  }

  /** Whether a put may cancel a deletion. */
  get hasPending(): boolean {
    return this.#hasPending;
  }

  async truncate({ hasOneRow = false } = {}): Promise<void> {
    const table = this.#table;
    const isReferenced = await this.#isReferenced();
    if (isReferenced && this.#keys.length > 0) {
      this.#hasPending = true;
      return table.pending.addAll();
    }
    if (isReferenced && (await this.#wouldCascade())) throw keyless();
    await table.deleteAll({ hasOneRow });
    this.emptied.add(table.id);
  }

  async delete(rows: readonly Row[]): Promise<void> {
    if (!this.postpones && !this.#hasPending) return this.#table.delete(rows);
    if (this.#keys.length === 0 && (await this.#wouldCascade())) throw keyless();
    // A pending key is matched with `=`, which finds no null.
    const { later = [], now = [] } = Object.groupBy(rows, (row) =>
      hasKey(row, this.#keys) ? 'later' : 'now',
    );
    if (now.length > 0) await this.#table.delete(now);
    if (later.length === 0) return;
    this.#hasPending = true;
    await this.#table.pending.add(later);
  }

  /** Changes the key of a row. If a row with the new key awaits its deletion, it is deleted now. */
  async move(from: Row, to: Row): Promise<void> {
    const takesDeletedKey = this.#hasPending && (await this.#table.pending.cancel([to]));
    if (takesDeletedKey && (await this.#cascades())) {
      throw new RowRejected(
        `the row takes the key of a deleted one, so ON DELETE could change the wrong rows; ${USE_NO_ACTION}`,
      );
    }
    await this.#table.move(from, to);
  }

  /** Cancels the pending deletions of rows that have just been written. */
  async keep(rows: readonly Row[]): Promise<void> {
    if (this.#hasPending)
      await this.#table.pending.cancel(rows.filter((row) => hasKey(row, this.#keys)));
  }

  /** Call it before the commit, for children before their parents. @throws RowRejected */
  async finish(): Promise<void> {
    if (this.#hasPending) await this.#table.pending.apply();
  }

  /** Whether a row of another table refers to this one by a foreign key that acts before the commit. */
  async #isReferenced(): Promise<boolean> {
    const table = this.#table;
    const children = await table.children();
    if (!children.some(({ id, isImmediate }) => isImmediate && !this.emptied.has(id))) return false;
    const rows = await table.query(`SELECT 1 FROM ${table.name} LIMIT 1`);
    return rows.length > 0 && table.isReferredTo('isImmediate');
  }

  /** Whether ON DELETE has any rows of a child table to act on. */
  async #wouldCascade(): Promise<boolean> {
    return (await this.#cascades()) && this.#table.isReferredTo('actsOnDelete');
  }

  /** Whether any foreign key to this table has an ON DELETE action. */
  async #cascades(): Promise<boolean> {
    return (await this.#table.children()).some(({ actsOnDelete }) => actsOnDelete);
  }
}

/** Whether `=` is sure to find the row by its key. A table may store JSON's null as NULL. */
export function hasKey(row: Row, keys: readonly string[]): boolean {
  const isValue = (field = NULL): boolean => field.kind !== 'null' && field !== JSON_NULL;
  return keys.length > 0 && keys.every((key) => isValue(row.get(key)));
}

function keyless(): RowRejected {
  return new RowRejected(KEYLESS_CASCADE);
}
