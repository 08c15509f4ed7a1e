/** Finds a server and an encryption that work, in the order in which libpq tries them. */
import { reasonOf } from '../../../core/index.ts';
import { asRetryable, temporary } from '../../external/errors.ts';
import { type Login, loginsFor, serversOf } from './client-config.ts';
import { isTlsError, NO_TLS, serverError } from './connection-errors.ts';
import { effectiveOptions, type PostgresContext } from './connection-options.ts';

/**
 * The SQLSTATEs with which servers, poolers and proxies refuse a login, perhaps for its encryption.
 */
const REFUSED = /^(?:28|08P01|XX000)/;
const IS_READ_ONLY = "current_setting('transaction_read_only')::boolean";
const SESSION_CONDITIONS = {
  'read-write': `NOT ${IS_READ_ONLY}`,
  'read-only': IS_READ_ONLY,
  primary: 'NOT pg_is_in_recovery()',
  standby: 'pg_is_in_recovery()',
};

interface Session {
  query(sql: string): Promise<Record<string, string>[]>;
  close(): void;
}

/** Connects to the first server that is up and meets `target_session_attrs`. */
export async function connectToAny<S extends Session>(
  context: PostgresContext,
  logIn: (login: Login) => Promise<S>,
): Promise<S> {
  const options = effectiveOptions(context);
  const { target_session_attrs: wanted = 'any' } = options;
  const rounds = wanted === 'prefer-standby' ? (['standby', 'any'] as const) : [wanted];
  let failure: unknown;
  for (const kind of rounds) {
    for (const server of serversOf(context)) {
      let session: S | undefined;
      try {
        session = await withFallback(await loginsFor(context, options, server), logIn);
        if (kind === 'any') return session;
        const [{ suits }] = await session.query(`SELECT ${SESSION_CONDITIONS[kind]} AS suits`);
        if (suits === 't') return session;
        throw temporary(context, `${server.host} does not meet target_session_attrs=${kind}`);
      } catch (error) {
        session?.close();
        if (asRetryable(error) === null) throw error;
        // A server that is down may be the suitable one, so that is the failure to wait for.
        if (asRetryable(failure)?.kind !== 'unavailable') failure = error;
      }
    }
  }
  throw failure;
}

async function withFallback<S>(
  [preferred, fallback]: readonly Login[],
  logIn: (login: Login) => Promise<S>,
): Promise<S> {
  try {
    return await logIn(preferred);
  } catch (first) {
    const isRefused = isTlsError(first) || REFUSED.test(serverError(first)?.code ?? '');
    if (fallback === undefined || !isRefused) throw first;
    return logIn(fallback).catch((second: unknown) => {
      throw relevance(second) > relevance(first) ? second : first;
    });
  }
}

/**
 * Ranks the errors of two logins. A wrong password says more than a refusal of optional encryption.
 */
function relevance(error: unknown): number {
  if (reasonOf(error).includes(NO_TLS)) return 0;
  const server = serverError(error);
  const isOfEncryption = server?.code === '28000' || /SSL|insecure/.test(server?.message ?? '');
  return isOfEncryption || isTlsError(error) ? 1 : 2;
}
