/**
 * Carries out the deletions from one table in one transaction, without harming the tables that refer to it.
 *
 * A foreign key acts on a deletion at once: deleting a customer cascades to the orders, even if the
 * same transaction writes that customer again. So deletions from such a parent table can be "pending"
 * until `finish`, and writing a row cancels the pending deletion of its key.
 *
 * A truncation makes the deletion of every row pending, so that the "new copy" after it changes only the rows that differ.
 * A table with a key must do so if a row of a child table refers to it. Mirrors and changing queries do so anyway. But an old
 * row can be in the way of a new one, as by a unique value. After any rejection, they therefore begin again and empty the table.
 *
 * A row of a new copy inherits no value that the job has written. If a field first appears after rows that lack it, those have
 * kept their old values, so the transaction begins again.
 */
import { JSON_NULL, NULL, type Row, RowRejected } from '../types/row.ts';
import { BeginAgain, type OptionalColumn, type SqlTable } from './sql-table.ts';
import type { WrittenColumns } from './written-columns.ts';

export const USE_NO_ACTION = 'declare the foreign key DEFERRABLE, without ON DELETE or ON UPDATE';
export const KEYLESS_CASCADE = `without a key, rows are replaced by deleting them, so ON DELETE would change another table; ${USE_NO_ACTION}`;

/** What all transactions of one batch share, for all of its tables. */
export interface NewCopies {
  /** Whether a table that could be emptied keeps its rows: it `may`, one `does`, or none does after a rejection. */
  keepsRows: 'may' | 'does' | 'never';
}

export interface DeletionRules {
  readonly keys: readonly string[];
  /** The sink is a mirror or a changing query. */
  readonly isExact: boolean;
  readonly copies: NewCopies;
  readonly written: WrittenColumns;
}

export class Deletions {
  /** Whether deletions by key wait for `finish`, because a child table is written later. */
  postpones = false;
  /** The ids of the tables that this transaction has emptied. The tables of a group share it. */
  emptied = new Set<string>();
  readonly #table: SqlTable;
  readonly #keys: readonly string[];
  readonly #isExact: boolean;
  readonly #copies: NewCopies;
  readonly #written: WrittenColumns;
  #hasPending = false;
  /** The columns that a row has lacked while they counted as the user's. Null unless the table has kept its rows for a new copy. */
  #leftAlone: Set<string> | null = null;

  constructor(table: SqlTable, { keys, isExact, copies, written }: DeletionRules) {
    this.#written = written;
    this.#table = table;
    this.#keys = keys;
    this.#isExact = isExact;
    this.#copies = copies;
  }

  /** Whether a put may cancel a deletion. */
  get hasPending(): boolean {
    return this.#hasPending;
  }

  /** As in `Writing`. */
  get isCopy(): boolean {
    return this.#leftAlone !== null;
  }

  /** @param alter gives the table the columns of the new copy; the table may still have rows */
  async truncate({ hasOneRow = false, alter = async () => {} } = {}): Promise<void> {
    const table = this.#table;
    const isKeyed = this.#keys.length > 0;
    this.#written.beginCopy();
    const mayKeep = isKeyed && (await this.#mayKeepRows());
    if (mayKeep) this.#copies.keepsRows = 'does';
    if (mayKeep || (isKeyed && (await this.#isReferenced()))) {
      await alter();
      await table.pending.addAll();
      this.#hasPending = true;
      this.#leftAlone = new Set();
      return;
    }
    await this.#yielding(async () => {
      if (!isKeyed && (await this.#isReferenced()) && (await this.#wouldCascade())) throw keyless();
      await table.deleteAll({ hasOneRow });
    });
    this.emptied.add(table.id);
    await alter();
  }

  /** Call it before a row is rejected. @throws BeginAgain if the row may fit once the old ones are gone */
  async yieldOldRows(): Promise<void> {
    if (this.#copies.keepsRows !== 'does') return;
    this.#copies.keepsRows = 'never';
    await this.#table.query('ROLLBACK');
    throw new BeginAgain();
  }

  /** Call it before `rows` are written. A row of a new copy must not inherit a field that it lacks from the old row. */
  async resetLacking(rows: readonly Row[]): Promise<void> {
    this.noteFields(rows);
    if (this.#leftAlone === null) return;
    for (const column of this.#table.optionalColumns) {
      const lacking = rows.filter((row) => !column.isIn(row));
      if (lacking.length === 0) continue;
      if (this.#mayBeOfUser(column) && !this.#written.has(column.name)) {
        this.#leftAlone.add(column.name);
        continue;
      }
      if (this.#mayBeOfUser(column)) await this.#written.beforeReset(column.name);
      await this.#table.pending.reset(lacking, column.name);
    }
  }

  /** Notes the columns that these rows write. */
  noteFields(rows: readonly Row[]): void {
    const table = this.#table;
    if (!table.exists) return;
    for (const { name, hasDefault, isIn } of table.optionalColumns) {
      const isNew = (hasDefault || !table.isOwn) && !this.#written.isNoted(name);
      if (isNew && rows.some(isIn)) this.#written.add(name);
    }
  }

  async delete(rows: readonly Row[]): Promise<void> {
    if (!this.postpones && !this.#hasPending) return this.#table.delete(rows);
    if (this.#keys.length === 0 && (await this.#wouldCascade())) throw keyless();
    // Only a truncation makes a key with a null pending.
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
    if (this.#hasPending) await this.#table.pending.cancel(rows);
  }

  /** Call it before the commit, for children before their parents. @throws RowRejected, or BeginAgain */
  async finish(): Promise<void> {
    if (this.#leftAlone?.values().some((name) => this.#written.has(name))) {
      await this.#table.query('ROLLBACK');
      throw new BeginAgain();
    }
    if (this.#hasPending) await this.#yielding(() => this.#table.pending.apply());
    await this.#written.store();
  }

  /** Any other column is the job's, whether or not a row has had it. A load replaces whole rows. */
  #mayBeOfUser({ hasDefault }: OptionalColumn): boolean {
    return hasDefault || (this.#isExact && !this.#table.isOwn);
  }

  async #yielding(work: () => Promise<void>): Promise<void> {
    try {
      await work();
    } catch (error) {
      if (error instanceof RowRejected) await this.yieldOldRows();
      throw error;
    }
  }

  /** An empty table is loaded faster without comparisons. */
  async #mayKeepRows(): Promise<boolean> {
    if (!this.#isExact || this.#copies.keepsRows === 'never') return false;
    return (await this.#table.canCompareRows?.()) !== false && this.#hasRows();
  }

  async #hasRows(): Promise<boolean> {
    return (await this.#table.query(`SELECT 1 FROM ${this.#table.name} LIMIT 1`)).length > 0;
  }

  /** Whether a row of another table refers to this one by a foreign key that acts before the commit. */
  async #isReferenced(): Promise<boolean> {
    const table = this.#table;
    const children = await table.children();
    if (!children.some(({ id, isImmediate }) => isImmediate && !this.emptied.has(id))) return false;
    return (await this.#hasRows()) && table.isReferredTo('isImmediate');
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
