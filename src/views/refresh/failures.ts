/** Decides whether an error concerns one view or the whole connection. */
import { isFault, reasonOf } from '../../core/index.ts';
import type { Session } from '../session.ts';

/**
 * The server is stopping or unreachable, or it has become a standby. With the other codes of class
 * 08, a foreign table or `dblink` reports the loss of its own server.
 */
const OF_CONNECTION = /^(?:08P01|57P0[1-5]|25P03|25006|53300)/;
/** A serialization failure, a deadlock or a lock timeout. */
const OF_CONFLICT = /^(?:40|55P03)/;

/** Why a view cannot be refreshed, with the remedy. */
export class ViewProblem extends Error {}

/** A migration has overtaken the refresh, or its snapshot is gone. */
export class Conflict extends Error {}

export interface Failure {
  /** A conflict is likely to be over at the next try. */
  readonly kind: 'conflict' | 'problem';
  readonly message: string;
}

/** @throws `error` itself, if no view can continue */
export function failureOf(session: Session, error: unknown): Failure {
  if (error instanceof Conflict) return { kind: 'conflict', message: error.message };
  const server = session.serverError(error);
  if (server === null) {
    if (isFault(error)) throw error;
    return { kind: 'problem', message: reasonOf(error) };
  }
  if (OF_CONNECTION.test(server.code)) throw error;
  return { kind: OF_CONFLICT.test(server.code) ? 'conflict' : 'problem', message: server.message };
}
