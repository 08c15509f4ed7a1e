/** Reads a sink's table as the source spells rows, but a page at a time. */
import { existsSync } from 'node:fs';
import type { RowChunk } from '../capabilities/rows.ts';
import { SqliteError, SqliteThread } from '../external/sqlite-thread.ts';
import { quoteName } from '../sql/statements.ts';
import { lineOf, linesIn, withEscapes } from './row-lines.ts';
import { parseAddress } from './sqlite-address.ts';
import { DESCRIBE_COLUMNS } from './sqlite-source.ts';

const PAGE_ROWS = 500;

export async function* tableRows(
  endpoint: { readonly url: string },
  path: string,
): AsyncGenerator<RowChunk> {
  if (!existsSync(path)) return;
  const { table } = parseAddress(endpoint);
  const thread = new SqliteThread(path, { readOnly: true });
  try {
    await thread.run('BEGIN');
    const names = (await thread.run(DESCRIBE_COLUMNS, [[table]])).map(({ name }) => String(name));
    if (names.length === 0) return;
    // A temporary copy keeps the read lock short, and has row numbers for the pages.
    const line = lineOf(names.map((name) => ({ name, value: quoteName(name) })));
    await thread.run(
      `CREATE TEMP TABLE rainstorm_rows AS SELECT ${line} AS line FROM main.${quoteName(table)}`,
    );
    await thread.run('COMMIT');
    const [{ encoding }] = await thread.run('PRAGMA encoding');
    const selected = encoding === 'UTF-8' ? 'CAST(line AS BLOB)' : 'line';
    for (let read = 0; ; read += PAGE_ROWS) {
      const pages = await thread.lines(
        `SELECT ${selected} FROM rainstorm_rows WHERE rowid > ${read} ORDER BY rowid LIMIT ${PAGE_ROWS}`,
      );
      if (pages.length === 0) return;
      yield { types: {}, rows: pages.map(withEscapes).flatMap(linesIn) };
    }
  } catch (error) {
    throw error instanceof SqliteError ? error.asFault(endpoint) : error;
  } finally {
    await thread.close();
  }
}
