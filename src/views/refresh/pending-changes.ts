/**
 * The changed rows that no cycle has taken yet.
 *
 * The slot may report a transaction before a snapshot sees it. Its rows must then wait for a later
 * cycle, whose key queries can find them.
 */
import type { ChangedRow } from './types.ts';

/** Bounds the memory. Further changes stand for any row of their table. */
export const PENDING_ROWS_MAX = 20_000;

export type TableChange =
  | { readonly kind: 'any'; readonly table: number }
  | {
      readonly kind: 'rows';
      readonly table: number;
      readonly columns: readonly string[];
      /** The values of `columns` in each row, as JSON. */
      readonly rows: Set<string>;
    };

export class PendingChanges {
  readonly #byTransaction = new Map<number, Map<number, TableChange>>();
  readonly #tables = new Set<number>();
  #rowCount = 0;

  has(table: number): boolean {
    return this.#tables.has(table);
  }

  /** @param columns those that identify the row; null if no view needs to know it */
  add(row: ChangedRow, columns: readonly string[] | null): void {
    const { table, xid } = row;
    const changes = this.#byTransaction.get(xid) ?? new Map<number, TableChange>();
    this.#byTransaction.set(xid, changes);
    this.#tables.add(table);
    const change =
      changes.get(table) ??
      (columns ? { kind: 'rows', table, columns, rows: new Set() } : { kind: 'any', table });
    changes.set(table, change);
    if (change.kind === 'any') return;

    const values = change.columns.map((column) => row.textOf(column));
    this.#rowCount -= change.rows.size;
    if (values.includes(null) || this.#rowCount + change.rows.size >= PENDING_ROWS_MAX) {
      changes.set(table, { kind: 'any', table });
      return;
    }
    change.rows.add(JSON.stringify(values));
    this.#rowCount += change.rows.size;
  }

  /** Removes and returns the changes of the transactions that a snapshot sees. */
  take(isVisible: (xid: number) => boolean): TableChange[] {
    const taken: TableChange[] = [];
    this.#tables.clear();
    for (const [xid, changes] of this.#byTransaction) {
      if (isVisible(xid)) {
        taken.push(...changes.values());
        this.#byTransaction.delete(xid);
      } else {
        for (const table of changes.keys()) this.#tables.add(table);
      }
    }
    for (const change of taken) if (change.kind === 'rows') this.#rowCount -= change.rows.size;
    return taken;
  }
}
