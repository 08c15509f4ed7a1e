/** The errors that connectors throw. Their texts are logged and shown, so they never hold a secret. */
import { type Fault, fault } from '../../core/index.ts';

interface Named {
  readonly url: string;
}

/** A failure that may pass by itself. It refuses a submission, but only pauses a running job. */
export function unavailable({ url }: Named, reason: string, cause?: unknown): Fault {
  return fault('CONNECTOR_UNAVAILABLE', { url, reason }, cause);
}

/** The same, when the system has said how long to wait. */
export function unavailableFor({ url }: Named, reason: string, pauseMs: number): Fault {
  const parameters = { url, reason, pauseMs };
  return fault('CONNECTOR_UNAVAILABLE', parameters);
}

/** A failure that needs a person, such as a wrong password. `problem` says why, and what to do. */
export function failed({ url }: Named, problem: string, cause?: unknown): Fault {
  return fault('CONNECTOR_FAILED', { url, problem }, cause);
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
