import { join, resolve } from 'node:path';
import { PythonProcess } from '../python-process.ts';

const CLIENT = join(import.meta.dirname, 'client.py');
/** Concurrent calls get a process each, because one may wait for a lock. */
const idle: PythonProcess[] = [];

/**
 * Runs SQL with Python's own SQLite. Rows have `|` between the columns, and `NULL` for null.
 *
 * Use this to write beside a job that runs in the test's process. `DatabaseSync` would block the event loop while it waits
 * for the job's lock, so the job could never commit.
 */
export async function sqlite(path: string, text: string): Promise<string[]> {
  const client = idle.pop() ?? new PythonProcess('python3', [CLIENT]);
  try {
    return await client.call(resolve(path), text);
  } finally {
    idle.push(client);
  }
}
