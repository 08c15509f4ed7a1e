/**
 * Gives `verify --source` the rows that followed views have in PostgreSQL at one commit, and stops
 * the running job at the same commit, so that the two can be compared.
 *
 * It closes the job's *gate* (`commit-gate.ts`), which pauses the source, takes a snapshot, and
 * then lets the source read exactly up to that snapshot. `release` lets the job continue.
 */
import type { StoredView } from '../../../job/index.ts';
import { failed, temporary } from '../../external/errors.ts';
import type { CountedRow, PinnedCommit } from '../../pinned-rows.ts';
import { Connection, serverError } from '../client/connection.ts';
import { closeGate, openGate, setStop } from '../source/commit-gate.ts';
import { formatLsn, parseLsn } from '../source/pgoutput.ts';
import type { SourceContext, TablePosition } from '../source/source-options.ts';
import { OUTPUT_SETTINGS, serverVersion, withoutTimeouts } from '../source/source-sessions.ts';
import { countedRows } from './counted-rows.ts';
import { withSortedItems } from './open-orders.ts';
import { checkDefinition, readViewQuery, type ViewQuery } from './view-query.ts';

/** The job's results stand still while the snapshot waits for open transactions. */
const LOCK_TIMEOUT_S = 20;
const LOCK_NOT_AVAILABLE = '55P03';
/** How far the server's clock may be behind the job's. */
const SKEW_S_MAX = 5;

export async function pinCommit(
  context: SourceContext,
  views: readonly StoredView[],
): Promise<PinnedCommit> {
  const queries: ViewQuery[] = [];
  for (const view of views) queries.push(await readViewQuery(context, view));
  // This session keeps the database's own settings, on which the result of a view may depend.
  const { connection } = await Connection.openReplication(context);
  await connection.query(withoutTimeouts('SESSION', await serverVersion(connection)));
  const lsn = await takeSnapshot(context, connection, queries).catch((error) => {
    if (serverError(error)?.code !== LOCK_NOT_AVAILABLE) throw error;
    const problem = `the snapshot has waited ${LOCK_TIMEOUT_S} s for an open transaction or a lock`;
    throw failed(context, `${problem}; try again once that has ended`, error);
  });
  const settings = OUTPUT_SETTINGS.map((name) => `current_setting('${name}') AS "${name}"`);
  const [formats] = await connection.query(`SELECT ${settings}`);

  async function* rows(view: StoredView): AsyncGenerator<CountedRow> {
    await checkDefinition(context, view);
    const query = queries[views.indexOf(view)];
    yield* countedRows(connection, withSortedItems(query.rows, view, query.openOrders), view);
  }
  return {
    commit: lsn,
    formats,
    openOrders: (view) => queries[views.indexOf(view)].openOrders,
    isAt(position) {
      if (connection.isLost) throw temporary(context, 'the session of the snapshot has ended');
      const at = position as TablePosition | null;
      return at?.kind === 'changes' && at.stop === lsn;
    },
    release: () => openGate(connection),
    rows,
  };
}

/** Only a replication slot gives a snapshot that has exactly the commits before an LSN. */
async function takeSnapshot(
  context: SourceContext,
  connection: Connection,
  queries: readonly ViewQuery[],
): Promise<string> {
  await connection.query(`SET lock_timeout = '${LOCK_TIMEOUT_S}s'`);
  await closeGate(context, connection);
  // The job's clock never goes back, so wait until the server's now() has caught up with it.
  const skew = `${context.clock.wall() / 1000} - extract(epoch FROM clock_timestamp())`;
  const [{ slot }] = await connection.query(
    `SELECT 'rainstorm_verify_' || pg_backend_pid() AS slot, pg_sleep(least(${skew}, ${SKEW_S_MAX}))`,
  );
  await connection.query('BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY');
  const [{ consistent_point: point }] = await connection.query(
    `CREATE_REPLICATION_SLOT ${slot} TEMPORARY LOGICAL pgoutput USE_SNAPSHOT`,
  );
  const [{ micros }] = await connection.query(
    'SELECT round(extract(epoch FROM now()) * 1000000)::bigint AS micros',
  );
  const lsn = parseLsn(point);
  await setStop(context, connection, { lsn, micros: BigInt(micros) });
  // This locks the tables: a later TRUNCATE would empty them for this snapshot too.
  for (const { searchPath, rows } of queries)
    await connection.query(`${searchPath}; SELECT FROM ${rows} LIMIT 0`);
  return formatLsn(lsn);
}
