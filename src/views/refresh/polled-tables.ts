/**
 * Notices changes of small tables that cannot be published, by reading them in each cycle.
 *
 * Every write gives a row a new position and a new `xmin`, so a checksum of those covers all columns.
 * It does not identify the changed rows, so a change affects all keys.
 */
import type { InputTable } from '../keys/analysis.ts';
import { type Catalog, quoteRelation } from '../session.ts';
import { failureOf } from './failures.ts';
import type { Snapshot } from './snapshot.ts';

/** Reading this many rows takes a few milliseconds. */
export const POLLED_ROWS_MAX = 10_000;
/** All views wait for the poll, so it does not wait for a migration. */
const SETTINGS = "SET LOCAL lock_timeout = '1ms'; SET LOCAL statement_timeout = '2s'";

/** It returns no row for a table that is too large. */
function checksumSql(table: InputTable): string {
  return `SELECT coalesce(sum(hashtextextended(concat(tableoid, ctid, xmin), 0)), 0) AS checksum
    FROM (SELECT tableoid, ctid, xmin FROM ${quoteRelation(table)} LIMIT ${POLLED_ROWS_MAX + 1}) AS r
    HAVING count(*) <= ${POLLED_ROWS_MAX}`;
}

export async function isSmallEnough(catalog: Catalog, table: InputTable): Promise<boolean> {
  const rows = await catalog.query(`SET LOCAL lock_timeout = '500ms'; ${checksumSql(table)}`);
  return rows.length > 0;
}

export class PolledTables {
  /** By OID. The checksum is null while it is unknown. */
  #tables = new Map<number, { readonly table: InputTable; checksum: string | null }>();

  has(oid: number): boolean {
    return this.#tables.has(oid);
  }

  watch(tables: readonly InputTable[]): void {
    const before = this.#tables;
    this.#tables = new Map();
    for (const table of tables)
      this.#tables.set(table.oid, { table, checksum: before.get(table.oid)?.checksum ?? null });
  }

  /**
   * The tables that may have changed since the last call. A table that is too large or cannot be
   * read is dropped from the set, which puts its views on a timer.
   */
  async poll(snapshot: Snapshot): Promise<Set<number>> {
    const changed = new Set<number>();
    for (const [oid, polled] of this.#tables) {
      const before = polled.checksum;
      polled.checksum = null;
      try {
        const sql = checksumSql(polled.table);
        const [row] = await snapshot.read<{ checksum: string }>(SETTINGS, sql, []);
        if (row === undefined) this.#tables.delete(oid);
        else polled.checksum = row.checksum;
      } catch (error) {
        if (failureOf(snapshot.session, error).kind === 'problem') this.#tables.delete(oid);
      }
      if (before === null || before !== polled.checksum) changed.add(oid);
    }
    return changed;
  }
}
