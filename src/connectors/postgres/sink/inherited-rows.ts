/**
 * A sink never deletes from the inheritance children of its table, since their rows may be a user's. Readers of the table
 * see those rows, though, and a trigger may have moved results there. So a deletion that would miss one is rejected.
 */
import { quoteName } from '../../sql/statements.ts';
import { RowRejected } from '../../types/row.ts';
import { quoteTable } from '../client/address.ts';
import type { TableDefinition } from '../client/catalog.ts';
import type { Connection } from '../client/connection.ts';
import type { Values } from './upsert.ts';

/**
 * @param deleted the key of each row. Default: all rows.
 * @throws RowRejected
 */
export async function checkInheritedRows(
  connection: Connection,
  table: TableDefinition,
  keys: readonly string[] = [],
  deleted: Values = [[]],
): Promise<void> {
  const problem = await inheritedRowsProblem(connection, table, keys, deleted);
  if (problem !== null) throw new RowRejected(problem);
}

/** The reason with which `checkInheritedRows` would reject the deletion, or null. */
export async function inheritedRowsProblem(
  connection: Connection,
  table: TableDefinition,
  keys: readonly string[] = [],
  deleted: Values = [[]],
): Promise<string | null> {
  if (!table.hasChildren) return null;
  for (const key of deleted) {
    let number = 0;
    const tests = key.map(
      (value, i) => ` AND ${quoteName(keys[i])} ${value === null ? 'IS NULL' : `= $${++number}`}`,
    );
    const [found] = await connection.query(
      `SELECT tableoid::regclass AS child FROM ${quoteTable(table)}
       WHERE tableoid <> ${table.oid}${tests.join('')} LIMIT 1`,
      key.filter((value) => value !== null),
    );
    if (found === undefined) continue;
    return `rows that must be deleted are in the inheritance child ${found.child}; delete them there, or use a partitioned table`;
  }
  return null;
}
