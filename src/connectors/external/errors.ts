/**
 * The classes of errors that connectors throw; `outage.ts` decides what happens then. Their messages are logged and
 * shown, so they never hold a secret.
 */
import { Fault, fault, isFault } from '../../core/index.ts';

interface Named {
  readonly url: string;
}

/**
 * The server is down: there is no connection, or it reports that it is starting or stopping. This refuses a
 * submission, and a running job waits for as long as it takes.
 */
export function unavailable(named: Named, reason: string, cause?: unknown, pauseMs = 0): Fault {
  return retryable(named, { kind: 'unavailable', reason, pauseMs }, cause);
}

/**
 * The server answered, but not as asked, and may do so next time. It is retried up to the retry limit.
 * @param options.pauseMs how long the server asked to be left alone
 */
export function temporary(
  named: Named,
  reason: string,
  { pauseMs = 0, cause }: { readonly pauseMs?: number; readonly cause?: unknown } = {},
): Fault {
  return retryable(named, { kind: 'temporary', reason, pauseMs }, cause);
}

/** A temporary error of a request that took too long, by either side's limit. Delivery splits such a batch. */
export function timedOut(named: Named, reason: string, cause?: unknown): Fault {
  return retryable(named, { kind: 'timeout', reason, pauseMs: 0 }, cause);
}

/** Nothing has failed, but the source continues only once it is opened again at its position. */
export class OpenAgain extends Error {}

export interface Retryable {
  readonly kind: 'unavailable' | 'temporary' | 'timeout';
  readonly url: string;
  readonly reason: string;
  readonly pauseMs: number;
}

/** The three kinds share one error code, which scripts may rely on. */
function retryable({ url }: Named, details: Omit<Retryable, 'url'>, cause: unknown): Fault {
  const parameters = { url, ...details };
  return fault('CONNECTOR_UNAVAILABLE', parameters, cause);
}

/** Null if `error` is permanent. */
export function asRetryable(error: unknown): Retryable | null {
  if (!isFault(error, 'CONNECTOR_UNAVAILABLE')) return null;
  const { kind, url, reason, pauseMs = 0 } = error.parameters;
  return {
    kind: kind === 'temporary' || kind === 'timeout' ? kind : 'unavailable',
    url: String(url),
    reason: String(reason),
    pauseMs: Number(pauseMs),
  };
}

/** A permanent error, such as a wrong password. `problem` says why, and what to do. */
export function failed({ url }: Named, problem: string, cause?: unknown): Fault {
  return fault('CONNECTOR_FAILED', { url, problem }, cause);
}

/** A permanent error that concerns only this table, one of several that share a connection. */
export function tableFailed(table: Named, problem: string): Fault {
  return naming(table, failed(table, problem));
}

function naming({ url }: Named, error: Fault): Fault {
  return new Fault(error.code, { ...error.parameters, url, table: url }, error.cause);
}

/** Runs work that concerns only `table`. A permanent error is then as from `tableFailed`. */
export function ofTable<T>(table: Named, work: () => Promise<T>): Promise<T> {
  return work().catch(asErrorOf(table));
}

export function asErrorOf(table: Named): (error: unknown) => never {
  return (error) => {
    throw isFault(error, 'CONNECTOR_FAILED') ? naming(table, error) : error;
  };
}

/** A mistake in the URL or the options. `problem` says why, and what to do. */
export function invalid({ url }: Named, problem: string): Fault {
  return fault('CONNECTOR_INVALID', { url, problem });
}

/** The destination has been opened with the epoch `newest`, which is higher than `epoch`. */
export function fenced(
  { url, id }: Named & { readonly id: string },
  epochs: { readonly epoch: number; readonly newest: number },
): Fault {
  return fault('FENCED', { writer: id, name: url, ...epochs });
}
