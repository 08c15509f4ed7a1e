/**
 * Lets the calls of one round (`external/round.ts`) share sessions, so that a job with many tables
 * or views does not log in for each. No session outlives its round, because only a new one has the
 * present settings of the database. Outside of a round, each call has a session of its own.
 */
import { canonicalJson } from '../../../job/index.ts';
import { Connection } from './connection.ts';
import { connectionOptions, type PostgresContext } from './connection-options.ts';

/** What a round has for one database and login. */
interface Shared {
  readonly idle: Connection[];
  hasReplication: boolean;
}

const rounds = new WeakMap<AbortSignal, Map<string, Shared>>();

/** A session until `giveBack`. Nothing may outlast a transaction in it. */
export async function borrow(context: PostgresContext): Promise<Connection> {
  const { idle } = sharedOf(context);
  for (let connection = idle.pop(); connection !== undefined; connection = idle.pop()) {
    connection.handOver(context);
    if (connection.isLost) continue;
    context.onAnswer?.();
    return connection;
  }
  return Connection.open(context);
}

export function giveBack(context: PostgresContext, connection: Connection): void {
  const { round } = context;
  if (round === undefined || !connection.isIdle) {
    connection.close();
    return;
  }
  connection.handOver({ ...context, signal: round });
  sharedOf(context).idle.push(connection);
}

/** @throws what `Connection.openReplication` throws */
export async function checkReplication(context: PostgresContext): Promise<void> {
  const shared = sharedOf(context);
  if (shared.hasReplication) return;
  const { connection } = await Connection.openReplication(context);
  connection.close();
  shared.hasReplication = true;
}

function sharedOf(context: PostgresContext): Shared {
  const empty: Shared = { idle: [], hasReplication: false };
  if (context.round === undefined) return empty;
  const logins = rounds.get(context.round) ?? new Map<string, Shared>();
  rounds.set(context.round, logins);
  const key = loginKey(context);
  const shared = logins.get(key) ?? empty;
  logins.set(key, shared);
  return shared;
}

function loginKey({ url, options }: PostgresContext): string {
  const ofConnection = Object.entries(options).filter(([name]) => name in connectionOptions.shape);
  return canonicalJson([url.slice(0, url.lastIndexOf('/')), Object.fromEntries(ofConnection)]);
}
