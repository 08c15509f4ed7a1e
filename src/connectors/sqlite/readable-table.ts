/** Reads a sink's table for `sql/table-contents.ts`. */
import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import type { SinkSpec } from '../../job/index.ts';
import type { ConnectorContext } from '../connector.ts';
import { quoteName } from '../sql/statements.ts';
import type { ReadableTable } from '../sql/table-contents.ts';
import { parseAddress } from './sqlite-address.ts';
import { SqliteTable } from './sqlite-table.ts';

const PAGE_ROWS = 2000;

export async function readingTable<T>(
  context: ConnectorContext<unknown, SinkSpec>,
  path: string,
  use: (table: ReadableTable) => Promise<T>,
): Promise<T | null> {
  context.onAnswer?.(); // there is no server to wait for
  if (!existsSync(path)) return null;
  const table = new SqliteTable(context, { path, table: parseAddress(context).table });
  try {
    const columns = await columnsOf(table, table.id);
    if (columns.length === 0) return null;
    return await use({
      id: table.id,
      name: table.name,
      progress: (await columnsOf(table, table.progress)).length > 0 ? table.progress : null,
      columns,
      query: (sql, values) => table.query(sql, values),
      digest: (names) => digestOf(table, names),
    });
  } finally {
    await table.close();
  }
}

async function columnsOf(database: SqliteTable, table: string): Promise<string[]> {
  const columns = await database.query('SELECT name FROM pragma_table_info($1)', [table]);
  return columns.map(({ name }) => String(name));
}

/** SQLite has no hash function, so the rows are sorted into a temporary table and read in pages. */
async function digestOf(table: SqliteTable, columns: readonly string[]): Promise<string> {
  const line = concatenation(columns.map((name) => `quote(${quoteName(name)})`));
  await table.query(
    `CREATE TEMP TABLE rainstorm_lines AS SELECT ${line} AS line FROM ${table.name} ORDER BY 1`,
  );
  const hash = createHash('sha256');
  for (let read = 0; ; read += PAGE_ROWS) {
    const page = await table.query(
      `SELECT line FROM rainstorm_lines WHERE rowid > ${read} ORDER BY rowid LIMIT ${PAGE_ROWS}`,
    );
    if (page.length === 0) return hash.digest('hex');
    hash.update(page.map((row) => `${row.line}\n`).join(''));
  }
}

/** It is balanced, because SQLite allows more columns than levels of an expression. */
function concatenation(terms: readonly string[]): string {
  if (terms.length <= 1) return terms[0] ?? "''";
  const half = terms.length >> 1;
  return `(${concatenation(terms.slice(0, half))} || ',' || ${concatenation(terms.slice(half))})`;
}
