/**
 * The tables into which one source task has the server compute its views, and what keeps others from writing them.
 *
 * 1. The task has a row in the progress table of each of their schemas. A new attempt ends the older sessions, and
 *    then raises the epoch in that row.
 * 2. Each refresh locks that row and the row of the table's owner, which the sink maintains (`table-owner.ts`). So
 *    neither an earlier attempt nor an earlier job commits after its successor has begun.
 */
import {
  isReadInTwoWays,
  type JobSink,
  type StoredView,
  sinkId,
  sinksOf,
  viewsOf,
} from '../../../job/index.ts';
import {
  claimTable,
  type RelationName,
  type ServerView,
  type Session,
} from '../../../views/index.ts';
import type { GroupMember } from '../../connector.ts';
import { failed, fenced } from '../../external/errors.ts';
import { PROGRESS_COLUMNS } from '../../sql/table-destination.ts';
import { holdsTable } from '../../sql/table-owner.ts';
import { PROGRESS_TABLE } from '../../sql/table-settings.ts';
import { quoteTable, type TableName } from '../client/address.ts';
import { Connection } from '../client/connection.ts';
import { tableOf } from '../client/sink-table.ts';
import { createSharedTable } from '../sink/own-table.ts';
import { baseTable } from '../source/followed-view.ts';
import type { PostgresSourceOptions } from '../source/source-options.ts';

/** One of the sources of the task. The first stands for all of them. */
export type Member = GroupMember<PostgresSourceOptions, TableName>;

export interface FencedTable extends ServerView {
  readonly stored: StoredView;
  readonly output: JobSink;
}

/** In the order of the job's sinks. */
export function fencedTables(members: readonly Member[]): FencedTable[] {
  const { plan } = members[0].task;
  const names = members.map(({ context }) => baseTable(context, context.checked).name);
  const urls = members.map(({ context }) => context.url);
  const all = viewsOf(plan.spec.queries);
  // A name has the address and options of submission, so it only tells apart views with one URL.
  const views = all.filter(({ tables: [{ name, path }] }) => {
    const [url] = path.split('?');
    return urls.includes(url) && (names.includes(name) || !isReadInTwoWays(all, url));
  });
  return sinksOf(plan).flatMap((output) => {
    const stored = views.find(({ path }) => path === output.sink.view);
    return stored === undefined ? [] : fencedTable(members[0], stored, output);
  });
}

/** As a task reports it. */
export function nameOf({ schema, table }: RelationName): string {
  return `${schema}.${table}`;
}

function fencedTable(lead: Member, stored: StoredView, output: JobSink): FencedTable {
  const { file: url } = output.sink;
  const table = tableOf(output);
  const progress = quoteTable({ ...table, table: PROGRESS_TABLE });
  const sink = { id: sinkId(output), jobName: output.spec.name, url, spec: output.sink };

  async function mayWrite(session: Session): Promise<boolean> {
    await checkEpoch(lead, session, progress);
    const query = (sql: string, values?: readonly unknown[]) => session.query(sql, values);
    return holdsTable(sink, { id: quoteTable(table), progress, forShare: 'FOR SHARE', query });
  }
  return { view: { schema: stored.schema, table: stored.name }, table, mayWrite, stored, output };
}

/** Fences the earlier attempts of the task (1), and claims the tables for `views --release`. @throws FENCED */
export async function raiseEpoch(lead: Member, tables: readonly FencedTable[]): Promise<void> {
  const { context } = lead;
  const { epoch = 0 } = lead.task;
  const connection = await Connection.open(context, { epoch });
  try {
    await connection.endOlderSessions();
    for (const schema of new Set(tables.map(({ table }) => table.schema))) {
      const progress = { schema, table: PROGRESS_TABLE };
      await createSharedTable(connection, progress, { kind: 'TABLE', columns: PROGRESS_COLUMNS });
      await connection.query(
        `INSERT INTO ${quoteTable(progress)} AS known (writer, job, epoch, delivered) VALUES ($1, $2, $3, 0)
         ON CONFLICT (writer) DO UPDATE SET epoch = excluded.epoch WHERE known.epoch < excluded.epoch`,
        [context.id, context.jobName, epoch],
      );
      await checkEpoch(lead, connection, quoteTable(progress));
    }
    for (const { table, output } of tables)
      await claimTable(connection, table, sinkId(output), { jobId: output.id });
  } finally {
    connection.close();
  }
}

async function checkEpoch(
  { context, task }: Member,
  session: Session,
  progress: string,
): Promise<void> {
  const { epoch = 0 } = task;
  const sql = `SELECT epoch FROM ${progress} WHERE writer = $1 FOR SHARE`;
  const [row] = await session.query(sql, [context.id]);
  if (row === undefined) {
    const problem = `this job's row in ${PROGRESS_TABLE} has been deleted`;
    throw failed(context, `${problem}; start over with --restart`);
  }
  const newest = Number(row.epoch);
  if (newest > epoch) throw fenced(context, { epoch, newest });
}
