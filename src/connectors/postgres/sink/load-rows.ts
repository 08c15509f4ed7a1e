/** Writes a run of puts with one statement, without an object for each field. */
import { conflictClause, nameList } from '../../sql/statements.ts';
import { quoteTable } from '../client/address.ts';
import type { TableColumn, TableDefinition } from '../client/catalog.ts';
import type { Connection } from '../client/connection.ts';
import { columnArrays } from './column-arrays.ts';
import { isOwnTable } from './own-table.ts';
import { type Statement, typedNulls, updatable } from './upsert.ts';

/** Whether the values of each column can be sent as one array. A box, for example, has another delimiter. */
export function fitsArrays(columns: readonly TableColumn[]): boolean {
  return columns.every(({ isElement, arrayType }) => isElement || arrayType);
}

/** Whether COPY does what INSERT does. It refuses views and row-level security, and ignores rules. */
export function takesCopy({ kind, hasRowSecurity, hasInsertRules }: TableDefinition): boolean {
  return (kind === 'r' || kind === 'p') && !hasRowSecurity && !hasInsertRules;
}

/** With `keys`, it fails if one of them exists. */
export async function copyRows(
  connection: Connection,
  statement: Statement,
  rows: AsyncIterable<Uint8Array>,
): Promise<void> {
  const { table, columns, keys } = statement;
  const names = columns.map(({ name }) => name);
  // Unlike COPY, an upsert fails if the key has lost its unique index.
  if (keys.length > 0)
    await connection.query(upsertOf(statement, `SELECT ${typedNulls(table, names)} WHERE false`));
  await connection.copyIn(`COPY ${quoteTable(table)} (${nameList(names)}) FROM STDIN`, rows);
}

export async function upsertRows(
  connection: Connection,
  statement: Statement,
  rows: AsyncIterable<Uint8Array>,
): Promise<void> {
  const { table, columns, keys } = statement;
  const names = columns.map(({ name }) => name);
  const slices: Uint8Array[] = [];
  for await (const slice of rows) slices.push(slice);
  const places = keys.map((key) => names.indexOf(key));
  // Each array gets the type of its column without a cast, as in `upsert.ts`. Arrays cannot nest, so those travel as text.
  const values = columns.map(({ name, arrayType }, i) =>
    arrayType
      ? `unnest($${i + 1}::text[])::${arrayType}`
      : `unnest(coalesce($${i + 1}, ARRAY[${typedNulls(table, [name])}]))`,
  );
  // In the order of the key, neighbours share pages, which halves the time. A user's table may depend on the given order.
  const order = isOwnTable(table) ? `ORDER BY ${places.map((place) => place + 1)}` : '';
  await connection.query(
    upsertOf(statement, `SELECT ${values} ${order}`),
    columnArrays(Buffer.concat(slices), names.length, places),
  );
}

function upsertOf(statement: Statement, select: string): string {
  const { table, columns, keys } = statement;
  return `INSERT INTO ${quoteTable(table)} (${nameList(columns.map(({ name }) => name))}) OVERRIDING SYSTEM VALUE
    ${select}${conflictClause(updatable(statement), keys)}`;
}
