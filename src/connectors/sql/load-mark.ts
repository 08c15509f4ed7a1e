/**
 * Records beside a table how far a scheduled load has come, so that its next run notices if the two no longer agree.
 *
 * The mark is an extra row of the progress table. Its `epoch` is the number of the latest run, which is ahead of a data
 * directory that was restored from a backup. Its `delivered` is 1 if that run has left rows, and 0 otherwise.
 */
import { isUpsert, keepsState, ownsRows, type SinkSpec } from '../../job/index.ts';
import type { ConnectorContext } from '../connector.ts';
import type { LoadMark } from '../sink-contents.ts';
import type { SqlTable } from './sql-table.ts';
import type { TableFindings } from './table-findings.ts';

type Context = ConnectorContext<unknown, SinkSpec>;

interface MarkedTable {
  readonly id: string;
  readonly progress: string | null;
  query(sql: string, values?: string[]): Promise<readonly Record<string, unknown>[]>;
}

/** Call it in the transaction that creates the sink's progress row. */
export async function markRun(context: Context, table: SqlTable): Promise<void> {
  const load = context.job?.spec.load;
  if (load === undefined) return;
  const { hasRows }: TableFindings = context.spec.connector?.checked ?? {};
  await table.query(
    `INSERT INTO ${table.progress} (writer, job, epoch, delivered) VALUES ($1, $2, $3, $4)
     ON CONFLICT (writer) DO UPDATE SET epoch = excluded.epoch, delivered = excluded.delivered`,
    [rowOf(table, load.id), context.jobName, load.run, hasRows ? 1 : 0],
  );
}

/** Call it at the end of each transaction. Only a run with state relies on the rows that it has upserted. */
export async function markRows({ job, spec }: Context, table: SqlTable): Promise<void> {
  if (job?.spec.load === undefined || !table.exists) return;
  if (!keepsState(job.spec) || !(isUpsert(spec) || ownsRows(spec))) return;
  await table.query(
    `UPDATE ${table.progress} SET delivered = (SELECT count(*) FROM (SELECT 1 FROM ${table.name} LIMIT 1) AS first_row)
     WHERE writer = $1`,
    [rowOf(table, job.spec.load.id)],
  );
}

/** Null if no run of the load has written the table. */
export async function readLoadMark(table: MarkedTable, load: string): Promise<LoadMark | null> {
  if (table.progress === null) return null;
  const sql = `SELECT epoch, delivered FROM ${table.progress} WHERE writer = $1`;
  const [row] = await table.query(sql, [rowOf(table, load)]);
  return row === undefined ? null : { run: Number(row.epoch), hasRows: Number(row.delivered) > 0 };
}

function rowOf({ id }: Pick<MarkedTable, 'id'>, load: string): string {
  return `${id} in load ${load}`;
}
