/**
 * Asks the SQLite catalog of a local warehouse which metadata files are current. A writer stores its file before it
 * commits that to the catalog, so the newest file may be one whose commit has failed.
 */
import { existsSync } from 'node:fs';
import { basename, resolve } from 'node:path';
import { SqliteError, SqliteThread } from '../external/sqlite-thread.ts';

/** The name that RainStorm's sink gives it, and the one in pyiceberg's guide. */
const CATALOG_FILES = ['catalog.db', 'pyiceberg_catalog.db'];

/**
 * The names of the current metadata files of all tables in the warehouse, if it has such a catalog. They are unique.
 * @param log the folder WAREHOUSE/NAMESPACE/TABLE/metadata
 * @throws SqliteError if a catalog stays locked
 */
export async function committedMetadata(log: string): Promise<Set<string>> {
  const names = new Set<string>();
  const catalogs = CATALOG_FILES.map((name) => resolve(log, '../../..', name));
  for (const path of catalogs.filter(existsSync)) {
    const database = new SqliteThread(path, { readOnly: true });
    try {
      for (const row of await database.run('SELECT metadata_location FROM iceberg_tables'))
        names.add(basename(String(row.metadata_location)));
    } catch (error) {
      // A file that cannot be read as a catalog confirms nothing, so the table is refused as if it had none.
      if (!(error instanceof SqliteError) || error.isTemporary) throw error;
    } finally {
      await database.close();
    }
  }
  return names;
}
