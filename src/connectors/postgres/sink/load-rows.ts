/** Writes a run of puts with one statement, without an object for each field. */
import { conflictClause, nameList } from '../../sql/statements.ts';
import { quoteTable } from '../client/address.ts';
import type { TableColumn, TableDefinition } from '../client/catalog.ts';
import type { Connection } from '../client/connection.ts';
import { columnArrays } from './column-arrays.ts';
import { type Statement, typedNulls, updatable } from './upsert.ts';

/** The OIDs of built-in types are lower. */
const FIRST_OTHER_TYPE = 10_000;

/** Whether the values of each column can be the elements of an array. A box, or a type of an extension, has another delimiter. */
export function fitsArrays(columns: readonly TableColumn[]): boolean {
  return columns.every(
    ({ type, isArray, typeName }) => type < FIRST_OTHER_TYPE && !isArray && typeName !== 'box',
  );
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
  // Each array gets the type of its column without a cast, as in `upsert.ts`.
  const arrays = names.map((name, i) => `coalesce($${i + 1}, ARRAY[${typedNulls(table, [name])}])`);
  await connection.query(
    upsertOf(statement, `SELECT ${arrays.map((array) => `unnest(${array})`)}`),
    columnArrays(Buffer.concat(slices), names.length, places),
  );
}

function upsertOf(statement: Statement, select: string): string {
  const { table, columns, keys } = statement;
  return `INSERT INTO ${quoteTable(table)} (${nameList(columns.map(({ name }) => name))}) OVERRIDING SYSTEM VALUE
    ${select}${conflictClause(updatable(statement), keys)}`;
}
