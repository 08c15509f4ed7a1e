/**
 * Proves that a connection is a replication connection, for `Connection.openReplication`.
 *
 * Some poolers answer a request for one with an ordinary session, which they later pass on to the
 * application. Only a real one understands IDENTIFY_SYSTEM, and that is never shared. So it is the
 * only kind of session on which a setting or a lock may outlast a transaction.
 */
import { isFault } from '../../../core/index.ts';
import { asRetryable, failed } from '../../external/errors.ts';
import { serverError } from './connection-errors.ts';
import type { PostgresContext } from './connection-options.ts';

/** How a pooler refuses a replication connection, and how an ordinary session refuses its commands. */
const PROTOCOL_VIOLATION = '08P01';
const SYNTAX_ERROR = '42601';

export interface ServerIdentity {
  /** The system identifier, which a cluster shares with its standbys and physical backups. */
  readonly systemId: string;
  readonly timeline: number;
}

interface Session {
  query(sql: string): Promise<Record<string, string>[]>;
}

export async function identifySystem(session: Session): Promise<ServerIdentity> {
  const [{ systemid, timeline }] = await session.query('IDENTIFY_SYSTEM');
  return { systemId: systemid, timeline: Number(timeline) };
}

/** Why a pooler has given no replication connection; null for any other error. */
export function poolerRefusal(error: unknown): string | null {
  const server = serverError(error);
  if (server === null || asRetryable(error) !== null) return null;
  if (server.code === PROTOCOL_VIOLATION) return server.message;
  return server.code === SYNTAX_ERROR ? 'an ordinary session was opened instead' : null;
}

/** Adds the remedy to a pooler's refusal. */
export function withPoolerRemedy(context: PostgresContext, error: unknown): unknown {
  const refusal = poolerRefusal(error);
  if (refusal === null) return error;
  const problem = `following needs a replication connection (${refusal})`;
  const remedy = 'connect to the server itself instead of a pooler';
  return failed(context, `${problem}; ${remedy}`, isFault(error) ? error.cause : error);
}
