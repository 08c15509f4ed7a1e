/**
 * Proves that several transactions can be open at once. A pooler accepts any number of clients, and makes
 * their transactions wait for a session. Work that holds one while it waits for another would stall for
 * ever, and so would the application that shares the pool.
 */
import { withTimeout } from '../../../core/index.ts';
import { Connection } from './connection.ts';
import type { PostgresContext } from './connection-options.ts';

/** The pool's other clients may have to wait this long too. */
const WAIT_SECONDS = 5;

class NoRoom extends Error {}

/** What is wrong if the pool has no room, with the remedy; otherwise null. */
export async function lackOfSessions(
  context: PostgresContext,
  count: number,
): Promise<string | null> {
  const late = (): Error => new NoRoom();
  const connections: Connection[] = [];
  try {
    while (connections.length < count) connections.push(await Connection.open(context));
    const begun = Promise.all(connections.map((connection) => connection.query('BEGIN')));
    await withTimeout(begun, { clock: context.clock, ms: WAIT_SECONDS * 1000, late });
    await Promise.all(connections.map((connection) => connection.query('ROLLBACK')));
    return null;
  } catch (error) {
    if (!(error instanceof NoRoom)) throw error;
    const problem = `it needs ${count} sessions at once, and has not got them within ${WAIT_SECONDS} s`;
    return `${problem}; enlarge the pool, or give the job a direct connection`;
  } finally {
    for (const connection of connections) connection.close();
  }
}
