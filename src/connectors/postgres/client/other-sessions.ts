/** The statements with which one session of a source or sink inspects and ends the others. */
import { CATALOG_PATH } from './catalog-query.ts';
import { applicationPattern } from './client-config.ts';
import type { PostgresContext } from './connection-options.ts';

/**
 * A role that was set for the login may neither see what the login's sessions do nor end them. The
 * statements of one query share a transaction, so the role is back afterwards, and a pooler's
 * session is left as it was.
 */
const AS_LOGIN = `SET LOCAL ROLE NONE; ${CATALOG_PATH}`;
const IS_OTHER_SESSION = 'pid <> pg_backend_pid() AND usename = session_user';

/** The process ids that the server or pooler reported to the two sessions when they logged in. */
interface ProcessIds {
  readonly watched: number;
  readonly asking: number;
}

/**
 * Selects whether the watched session is doing anything but waiting for its client.
 *
 * A pooler makes up process ids. Then any session with the same tag as the asking one counts, or,
 * if the pooler replaces the names, any session without a tag.
 */
export function isWorkingSql(context: PostgresContext, { watched, asking }: ProcessIds): string {
  const ownEpoch = epochIn("current_setting('application_name')", context);
  const hasSameTag = `${epochIn('application_name', context)} IS NOT DISTINCT FROM ${ownEpoch}`;
  return `${AS_LOGIN}; SELECT EXISTS (SELECT FROM pg_stat_activity
    WHERE ${IS_OTHER_SESSION} AND datname = current_database()
      AND CASE WHEN pg_backend_pid() = ${asking} THEN pid = ${watched} ELSE ${hasSameTag} END
      AND wait_event_type IS DISTINCT FROM 'Client') AS working`;
}

/**
 * Ends the sessions up to `lastEpoch`, except for idle ones that do not replicate. Those hold
 * nothing, and may belong to a pooler that is about to serve another client.
 */
export function endSessionsSql(context: PostgresContext, lastEpoch: number): string {
  return `${AS_LOGIN}; SELECT pg_terminate_backend(pid) FROM pg_stat_activity
    WHERE ${IS_OTHER_SESSION} AND (state IS DISTINCT FROM 'idle' OR backend_type = 'walsender')
      AND ${epochIn('application_name', context)} <= ${lastEpoch}`;
}

/**
 * SQL for the epoch in an application name. It is null unless the name is of this source or sink.
 */
function epochIn(name: string, context: PostgresContext): string {
  return `substring(${name} FROM '${applicationPattern(context)}')::numeric`;
}
