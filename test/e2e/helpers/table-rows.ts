import { existsSync } from 'node:fs';
import { DatabaseSync } from 'node:sqlite';

/** The rows of a SQLite table, ordered by its first column. A table that does not exist yet has none. */
export function tableRows(path: string, table: string): Record<string, unknown>[] {
  if (!existsSync(path)) return [];
  using database = new DatabaseSync(path, { timeout: 30_000 });
  const exists = database.prepare('SELECT 1 FROM sqlite_schema WHERE name = ?').get(table);
  if (exists === undefined) return [];
  const rows = database.prepare(`SELECT * FROM ${table} ORDER BY 1`).all();
  return rows.map((row) => ({ ...row }));
}
