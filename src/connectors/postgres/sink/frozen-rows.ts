/**
 * Keeps a rewritten table visible to older snapshots. ALTER TABLE stamps the rows that it rewrites with its own
 * transaction, so those snapshots see an empty table (PostgreSQL manual, "Caveats" of MVCC). Neither a lock nor a second
 * column helps, because a reader takes its snapshot before its locks and always uses the newest catalog.
 *
 * Rows that COPY FREEZE loads are visible to every snapshot. They are the right ones for those taken since the last commit.
 */
import { type Clock, sleep } from '../../../core/index.ts';
import { nameList, quoteName } from '../../sql/statements.ts';
import { quoteTable } from '../client/address.ts';
import { holds, type TableDefinition } from '../client/catalog.ts';
import type { Connection } from '../client/connection.ts';
import { copyLine } from './column-input.ts';
import { runUnlimited } from './delete-rows.ts';

/** COPY reads only from a client, so the rows pass through this process, about so many at a time. */
const PAGE_BYTES = 4 * 1024 * 1024;
/** As long as the sink waits for a lock. */
const READERS_WAIT_MS = 5000;
const READERS_POLL_MS = 50;

/** Whether the table can be emptied and loaded again without any other effect. A foreign key has triggers. */
export function canFreeze(connection: Connection, { oid }: TableDefinition): Promise<boolean> {
  return holds(
    connection,
    `(SELECT relkind = 'r' AND NOT row_security_active(c.oid)
        AND has_table_privilege(c.oid, 'TRUNCATE') AND has_database_privilege(current_database(), 'TEMPORARY')
        AND NOT EXISTS (SELECT FROM pg_trigger WHERE tgrelid = c.oid)
        AND NOT EXISTS (SELECT FROM pg_inherits WHERE c.oid IN (inhrelid, inhparent))
        AND NOT EXISTS (SELECT FROM pg_publication_tables WHERE schemaname = nspname AND tablename = relname)
      FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace WHERE c.oid = $1)`,
    [oid],
  );
}

/** Call it before the transaction changes any row of the table. */
export async function freezeRows(connection: Connection, table: TableDefinition): Promise<void> {
  const [quoted, saved] = [quoteTable(table), 'pg_temp.rainstorm_saved_rows'];
  const names = table.columns.filter(({ isGenerated }) => !isGenerated).map(({ name }) => name);
  const texts = names
    .map(quoteName)
    .map((column) => `CASE num_nulls(${column}) WHEN 0 THEN concat(${column}) END`);
  await runUnlimited(
    connection,
    `SET LOCAL extra_float_digits = 3; SET LOCAL DateStyle = ISO;
     CREATE TEMP TABLE ${saved} AS
       SELECT line, sum(octet_length(line)) OVER (ROWS UNBOUNDED PRECEDING) / ${PAGE_BYTES} AS page
       FROM (SELECT pg_catalog.to_json(ARRAY[${texts}])::text AS line FROM ${quoted}) AS lines;
     CREATE INDEX ON ${saved} (page); ANALYZE ${saved}; TRUNCATE ${quoted}`,
  );
  const next = `SELECT page, line FROM ${saved} WHERE page = (SELECT min(page) FROM ${saved} WHERE page > $1)`;
  let rows = await connection.query(next, [-1]);
  while (rows.length > 0) {
    const lines = rows.map(({ line }) => copyLine(JSON.parse(line)));
    await connection.copyIn(
      `COPY ${quoted} (${nameList(names)}) FROM STDIN (FREEZE)`,
      lines.join(''),
    );
    rows = await connection.query(next, [rows[0].page]);
  }
  await connection.query(`DROP TABLE ${saved}`);
}

/** Waits briefly for the transactions that have a snapshot now, and returns whether all have ended. Hold no lock meanwhile. */
export async function awaitReaders(
  connection: Connection,
  { clock, signal }: { readonly clock: Clock; readonly signal: AbortSignal },
): Promise<boolean> {
  // Autovacuum has no user.
  const readers = async (): Promise<string[]> => {
    const found = await connection.queryCatalog(
      `SELECT virtualxid FROM pg_locks JOIN pg_stat_activity USING (pid)
       WHERE locktype = 'virtualxid' AND granted AND datname = current_database()
         AND backend_xmin IS NOT NULL AND usesysid IS NOT NULL AND pid <> pg_backend_pid()`,
    );
    return found.map(({ virtualxid }) => virtualxid);
  };
  const deadline = clock.now() + READERS_WAIT_MS;
  let older = await readers();
  while (older.length > 0 && clock.now() < deadline) {
    await sleep(clock, READERS_POLL_MS, signal);
    const open = await readers();
    older = older.filter((id) => open.includes(id));
  }
  return older.length === 0;
}
