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

/** @param refusal makes the error for a pool without room */
export async function requireSessions(
  context: PostgresContext,
  count: number,
  refusal: (problem: string) => Error,
): Promise<void> {
  const problem = `it needs ${count} sessions at once, and has not got them within ${WAIT_SECONDS} s`;
  const late = (): Error =>
    refusal(`${problem}; enlarge the pool, or give the job a direct connection`);
  const connections: Connection[] = [];
  try {
    while (connections.length < count) connections.push(await Connection.open(context));
    const begun = Promise.all(connections.map((connection) => connection.query('BEGIN')));
    await withTimeout(begun, { clock: context.clock, ms: WAIT_SECONDS * 1000, late });
    await Promise.all(connections.map((connection) => connection.query('ROLLBACK')));
  } finally {
    for (const connection of connections) connection.close();
  }
}
