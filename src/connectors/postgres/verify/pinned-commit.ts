/**
 * Gives `verify --source` the rows that followed views have in PostgreSQL at one commit, and stops
 * the running job at the same commit, so that the two can be compared.
 *
 * It closes the job's *gate* (`commit-gate.ts`), which pauses the source, takes a snapshot, and
 * then lets the source read exactly up to that snapshot. `release` lets the job continue.
 */
import type { StoredView } from '../../../job/index.ts';
import { failed } from '../../external/errors.ts';
import type { CountedRow, PinnedCommit } from '../../pinned-rows.ts';
import { nameList } from '../../sql/statements.ts';
import { quoteTable, quoteText } from '../client/address.ts';
import { Connection, serverError } from '../client/connection.ts';
import { closeGate, openGate, setStop } from '../source/commit-gate.ts';
import { readView } from '../source/followed-view.ts';
import { formatLsn, parseLsn } from '../source/pgoutput.ts';
import type { SourceContext, TablePosition } from '../source/source-options.ts';
import { OUTPUT_SETTINGS, serverVersion, withoutTimeouts } from '../source/source-sessions.ts';
import { countedRows } from './counted-rows.ts';

/** The job's results stand still while the snapshot waits for open transactions. */
const LOCK_TIMEOUT_S = 20;
const LOCK_NOT_AVAILABLE = '55P03';
/** How far the server's clock may be behind the job's. */
const SKEW_S_MAX = 5;

export async function pinCommit(
  context: SourceContext,
  views: readonly StoredView[],
): Promise<PinnedCommit> {
  // This session keeps the database's own settings, on which the result of a view may depend.
  const connection = await Connection.open(context, { isReplication: true });
  await connection.query(withoutTimeouts('SESSION', await serverVersion(connection)));
  const { lsn, relations } = await takeSnapshot(context, connection, views).catch((error) => {
    if (serverError(error)?.code !== LOCK_NOT_AVAILABLE) throw error;
    const problem = `the snapshot has waited ${LOCK_TIMEOUT_S} s for an open transaction or a lock`;
    throw failed(context, `${problem}; try again once that has ended`, error);
  });
  const settings = OUTPUT_SETTINGS.map((name) => `current_setting('${name}') AS "${name}"`);
  const [formats] = await connection.query(`SELECT ${settings}`);

  async function* rows(view: StoredView): AsyncGenerator<CountedRow> {
    await checkDefinition(context, view);
    yield* countedRows(connection, relations[views.indexOf(view)], view);
  }
  return {
    commit: lsn,
    formats,
    isAt(position) {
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
  views: readonly StoredView[],
): Promise<{ lsn: string; relations: string[] }> {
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
  const relations: string[] = [];
  for (const view of views) {
    const relation = await relationOf(context, connection, view);
    // This locks the tables: a later TRUNCATE would empty them for this snapshot too.
    await connection.query(`SELECT FROM ${relation} LIMIT 0`);
    relations.push(relation);
  }
  return { lsn: formatLsn(lsn), relations };
}

/**
 * What to select the view's rows from. A materialized view has only the rows of its last refresh,
 * so its query takes its place.
 */
async function relationOf(
  context: SourceContext,
  connection: Connection,
  view: StoredView,
): Promise<string> {
  const name = quoteTable({ schema: view.schema, table: view.name });
  const [found] = await connection.query(
    `SELECT relkind, rtrim(pg_get_viewdef(oid), ';') AS query FROM pg_class
     WHERE oid = to_regclass(${quoteText(name)}) AND relkind IN ('v', 'm')`,
  );
  if (found === undefined) throw redefined(context, view);
  const columns = nameList(view.columns.map((column) => column.name));
  return found.relkind === 'v' ? name : `(${found.query}) AS definition (${columns})`;
}

async function checkDefinition(context: SourceContext, view: StoredView): Promise<void> {
  const state = await readView(context, { schema: view.schema, table: view.name });
  if (state.kind !== 'found' || state.view.digest !== view.digest) throw redefined(context, view);
}

function redefined(context: SourceContext, { name }: StoredView): Error {
  const problem = `the view ${name} no longer has the definition that the job follows`;
  return failed(context, `${problem}; try again once the job has been rebuilt`);
}
