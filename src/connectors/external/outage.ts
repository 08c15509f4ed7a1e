/** Waiting for an external system: the reason that is shown, and the pauses between tries. */
import { type Clock, type Fault, fault, isFault, type Logger, sleep } from '../../core/index.ts';

const FIRST_PAUSE_MS = 100;
const LONGEST_PAUSE_MS = 5000;
const ASKED_PAUSE_MS_MAX = 300_000;

export interface OutageOptions {
  readonly clock: Clock;
  readonly log: Logger;
  /** Ends a pause early. */
  readonly signal: AbortSignal;
  /** Gets the reason for waiting, and null when the system works again. */
  readonly show: (reason: Fault | null) => void;
}

export class Outage {
  readonly #options: OutageOptions;
  #tries = 0;
  #shown: string | null = null;

  constructor(options: OutageOptions) {
    this.#options = options;
  }

  get isOngoing(): boolean {
    return this.#tries > 0;
  }

  /** Pauses before the next try. @throws `error` unless it is retryable and the attempt goes on */
  async wait(error: unknown): Promise<void> {
    const { clock, log, signal, show } = this.#options;
    if (!isFault(error, 'CONNECTOR_UNAVAILABLE') || signal.aborted) throw error;
    const { url, reason, pauseMs = 0 } = error.parameters;
    const waiting = fault('CONNECTOR_WAITING', { url, reason });
    if (waiting.message !== this.#shown) log.warn(waiting.message);
    this.#shown = waiting.message;
    show(waiting);
    const pause = Math.min(LONGEST_PAUSE_MS, FIRST_PAUSE_MS * 2 ** this.#tries);
    this.#tries += 1;
    await sleep(clock, Math.max(pause, Math.min(Number(pauseMs), ASKED_PAUSE_MS_MAX)), signal);
    signal.throwIfAborted();
  }

  /** A call has succeeded. */
  end(): void {
    if (!this.isOngoing) return;
    this.#tries = 0;
    this.#shown = null;
    this.#options.log.info('the external system is available again');
    this.#options.show(null);
  }
}

/** A source or destination, with the signal that its connector was given. */
export interface Connection<T> {
  readonly opened: T;
  /** Never rejects: a broken connection often cannot be closed in an orderly way. */
  close(): Promise<void>;
}

/** Opens with a signal that aborts on failure, after closing, and with `attempt`. */
export async function connect<T extends { close(): Promise<void> }>(
  { signal: attempt, log }: Pick<OutageOptions, 'signal' | 'log'>,
  open: (signal: AbortSignal) => Promise<T>,
): Promise<Connection<T>> {
  attempt.throwIfAborted();
  const stop = new AbortController();
  const abort = (): void => {
    attempt.removeEventListener('abort', abort);
    stop.abort();
  };
  attempt.addEventListener('abort', abort);
  try {
    const opened = await open(stop.signal);
    let closing: Promise<void> | null = null;
    const close = (): Promise<void> => {
      closing ??= opened
        .close()
        .catch((error: unknown) => log.debug('cannot close a connection', { error: String(error) }))
        .finally(abort);
      return closing;
    };
    return { opened, close };
  } catch (error) {
    abort();
    throw error;
  }
}
