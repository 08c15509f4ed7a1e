/**
 * A promoted standby continues the log on a new timeline, from the last record that it had received. If the job has read
 * further than that, it has processed transactions that no longer exist, and the same positions now hold others.
 */
import { failed } from '../../external/errors.ts';
import type { Replication } from '../client/connection.ts';
import { parseLsn } from './pgoutput.ts';
import { START_OVER } from './replication-slot.ts';
import type { ChangePosition, CheckedSource } from './source-options.ts';

/** Returns the server's timeline, if its history includes `from`. @throws CONNECTOR_FAILED */
export async function checkTimeline(
  context: CheckedSource,
  { connection, timeline: now }: Replication,
  { timeline: before, lsn, partial, copied }: ChangePosition,
): Promise<number> {
  if (before === undefined || before === now) return now;
  const [history] = now > before ? await connection.query(`TIMELINE_HISTORY ${now}`) : [];
  // Each line has an earlier timeline, the position at which it ended, and a reason.
  const end = new RegExp(`^${before}\\t(\\S+)`, 'm').exec(history?.content ?? '')?.[1];
  const read = partial === null ? parseLsn(lsn) : parseLsn(partial.commit) + 1n;
  const needed = [read, parseLsn(copied?.lsn ?? lsn)];
  if (end !== undefined && needed.every((position) => position <= parseLsn(end))) return now;
  throw failed(
    context,
    `the server was promoted or restored without the last transactions that the job had read; ${START_OVER}, and list the standby's slot in synchronized_standby_slots`,
  );
}
