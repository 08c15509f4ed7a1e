/**
 * Finds a session that keeps a table locked. A dry run must answer promptly, so it reports that
 * session instead of queueing behind a migration, as a real run would.
 */
import { sleep } from '../../../core/index.ts';
import type { TableDefinition } from './catalog.ts';
import type { Connection } from './connection.ts';
import type { PostgresContext } from './connection-options.ts';

const WAIT_MS = 3000;
const POLL_MS = 250;

/**
 * Sessions that keep out readers or, with `$2`, writers. One that only waits for its lock does that
 * too.
 */
const BLOCKERS = `WITH RECURSIVE tree (id) AS (
    SELECT $1::oid UNION SELECT inhrelid FROM tree JOIN pg_inherits ON inhparent = id)
  SELECT pid FROM pg_locks JOIN tree ON relation = id JOIN pg_database d ON d.oid = database
  WHERE datname = current_database() AND (mode = 'AccessExclusiveLock'
    OR $2 AND mode IN ('ExclusiveLock', 'ShareRowExclusiveLock', 'ShareLock'))
  ORDER BY granted DESC LIMIT 1`;

/**
 * Says who keeps the table locked; null if it is free within a moment, or if this is no dry run.
 */
export async function lastingLock(
  context: PostgresContext,
  connection: Connection,
  table: TableDefinition,
  purpose: 'read' | 'write',
): Promise<string | null> {
  if (!context.isDryRun) return null;
  for (let waitedMs = 0; ; waitedMs += POLL_MS) {
    const [blocker] = await connection.queryCatalog(BLOCKERS, [table.oid, purpose === 'write']);
    if (blocker === undefined) return null;
    if (waitedMs >= WAIT_MS) {
      const holder = blocker.pid === null ? 'a prepared transaction' : `the session ${blocker.pid}`;
      return `${holder} has locked ${table.table}, so a dry run cannot inspect it; try again when that transaction has ended`;
    }
    await sleep(context.clock, POLL_MS, context.signal);
  }
}
