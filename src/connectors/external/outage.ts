/**
 * The failure policy of all connectors, for the classes of errors in `errors.ts`.
 *
 * 1. A permanent error fails the job, which can be resumed.
 * 2. Any other error is shown, and retried with exponential backoff, or after the pause that the server asked for.
 * 3. While the server is down, there is no limit. While it answers, the job fails once it has made no progress for
 *    the retry limit. Time in which the server was down does not count, and does not restart the count either.
 */
import { type Clock, type Fault, fault, type Logger, sleep } from '../../core/index.ts';
import { formatDuration, parseDuration } from '../../job/index.ts';
import { asRetryable, invalid, type Retryable } from './errors.ts';

const FIRST_PAUSE_MS = 100;
const LONGEST_PAUSE_MS = 5000;
const RETRY_LIMIT_MS = 300_000;
/** One try can outlast the limit, such as the copy of a large table. */
const ANSWERS_MIN = 3;
/** Timers overflow after 24 days. */
const ASKED_PAUSE_MS_MAX = 86_400_000;
/** One request is repeated for this long, whatever the limit. A submission should name the cause within ten seconds. */
const BRIEF_RETRY_MS = 6500;

export interface RetryContext {
  readonly url: string;
  /** Holds `RAINSTORM_RETRY_LIMIT`. */
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly clock: Clock;
  readonly log: Logger;
  /** Ends a pause early. */
  readonly signal: AbortSignal;
  /** Gets the reason for waiting, and null when the system works again. Only a running task has it. */
  readonly waitsFor?: ((reason: Fault | null) => void) | undefined;
}

/** How long a server may answer without progress. @throws CONNECTOR_INVALID */
export function retryLimitMs(context: Pick<RetryContext, 'url' | 'env'>): number {
  const { RAINSTORM_RETRY_LIMIT: text = '' } = context.env;
  if (text === '') return RETRY_LIMIT_MS;
  const ms = text === 'none' ? Number.POSITIVE_INFINITY : parseDuration(text);
  if (ms !== null) return ms;
  throw invalid(
    context,
    `RAINSTORM_RETRY_LIMIT is '${text}'; set it to a duration such as 30m, or to none`,
  );
}

/** The failed tries since the last progress. */
export class Outage {
  readonly #context: RetryContext;
  readonly #firstPauseMs: number;
  readonly #limitMsMin: number;
  #tries = 0;
  /** The tries that the server answered. */
  #answers = 0;
  #failedAt = 0;
  /** The time that counts toward the retry limit (3). */
  #stalledMs = 0;
  #shown: string | null = null;

  constructor(context: RetryContext, { firstPauseMs = FIRST_PAUSE_MS, limitMsMin = 0 } = {}) {
    this.#limitMsMin = limitMsMin;
    this.#context = context;
    this.#firstPauseMs = firstPauseMs;
  }

  /** How long `wait` would pause after this error. */
  pauseMs({ pauseMs: asked }: Retryable): number {
    const backoff = Math.min(LONGEST_PAUSE_MS, this.#firstPauseMs * 2 ** this.#tries);
    const longest = Math.max(RETRY_LIMIT_MS, retryLimitMs(this.#context));
    return Math.max(backoff, Math.min(asked, longest, ASKED_PAUSE_MS_MAX));
  }

  /** Pauses before the next try. @throws `error` if it is permanent or the attempt is over, CONNECTOR_STALLED */
  async wait(error: unknown): Promise<void> {
    const { clock, signal } = this.#context;
    const failure = asRetryable(error);
    if (failure === null || signal.aborted) throw error;
    this.#count(failure);
    const pauseMs = this.pauseMs(failure);
    this.#tries += 1;
    // A healthy server needs a few very quick retries, which are not worth a message.
    if (pauseMs >= FIRST_PAUSE_MS) this.#show(failure);
    await sleep(clock, pauseMs, signal);
    signal.throwIfAborted();
  }

  /** The server is reachable again, but the job may still fail at the same place. */
  clearReason(): void {
    if (this.#shown === null) return;
    this.#shown = null;
    this.#context.log.info('the external system is available again');
    this.#context.waitsFor?.(null);
  }

  /** The next try differs from the earlier ones, so it gets the whole retry limit. */
  restart(): void {
    this.#tries = 0;
    this.#answers = 0;
    this.#stalledMs = 0;
  }

  /** The job has made progress. */
  end(): void {
    this.restart();
    this.clearReason();
  }

  #count({ kind, url, reason }: Retryable): void {
    const now = this.#context.clock.now();
    const isAnswering = kind !== 'unavailable';
    if (isAnswering && this.#tries > 0) this.#stalledMs += now - this.#failedAt;
    if (isAnswering) this.#answers += 1;
    this.#failedAt = now;
    const limitMs = retryLimitMs(this.#context);
    if (
      !isAnswering ||
      this.#answers < ANSWERS_MIN ||
      this.#stalledMs < Math.max(limitMs, this.#limitMsMin)
    )
      return;
    throw fault('CONNECTOR_STALLED', { url, reason, limit: formatDuration(limitMs) });
  }

  #show({ kind, url, reason }: Retryable): void {
    // By `kind`, the leader of a cluster decides whether to try another node.
    const parameters = { url, reason, kind };
    const waiting = fault('CONNECTOR_WAITING', parameters);
    if (waiting.message !== this.#shown) this.#context.log.warn(waiting.message);
    this.#shown = waiting.message;
    this.#context.waitsFor?.(waiting);
  }
}

export interface RetryOptions {
  /** For answers that a healthy server gives all the time, such as "the last transaction is still ending". */
  readonly firstPauseMs?: number;
  /** Chooses the errors to repeat. Default: all, except that a submission does not wait for a server that is down. */
  readonly when?: (error: unknown) => boolean;
}

/**
 * Repeats one request, which must be safe to repeat, so that a single error does not discard a whole connection.
 * In a running task, it does so up to the retry limit while the server answers. If the server is down, it soon throws,
 * and the engine opens the connector again. At submission, it throws after a few seconds.
 * @throws the request's last error, CONNECTOR_STALLED
 */
export async function retrying<T>(
  context: RetryContext,
  request: () => Promise<T>,
  { firstPauseMs = FIRST_PAUSE_MS, when }: RetryOptions = {},
): Promise<T> {
  const { clock } = context;
  const isInTask = context.waitsFor !== undefined;
  const outage = new Outage(context, { firstPauseMs, limitMsMin: BRIEF_RETRY_MS });
  let firstFailedAt: number | null = null;
  for (;;) {
    try {
      const result = await request();
      outage.end();
      return result;
    } catch (error) {
      const failure = asRetryable(error);
      const isDown = failure?.kind === 'unavailable';
      if (failure === null || !(when?.(error) ?? (isInTask || !isDown))) {
        outage.clearReason();
        throw error;
      }
      firstFailedAt ??= clock.now();
      const isLate = clock.now() + outage.pauseMs(failure) - firstFailedAt > BRIEF_RETRY_MS;
      if (isLate && (isDown || !isInTask)) throw error;
      await outage.wait(error);
    }
  }
}

/** Pauses after a request that succeeded with a throttle time. A long pause is shown as the reason for waiting. */
export async function throttle(context: RetryContext, pauseMs: number): Promise<void> {
  const { url, clock, signal, waitsFor } = context;
  if (pauseMs <= 0) return;
  const isLong = pauseMs >= LONGEST_PAUSE_MS;
  if (isLong)
    waitsFor?.(fault('CONNECTOR_WAITING', { url, reason: 'the server is throttling this client' }));
  await sleep(clock, Math.min(pauseMs, ASKED_PAUSE_MS_MAX), signal);
  signal.throwIfAborted();
  if (isLong) waitsFor?.(null);
}

/** A source or destination, with the signal that its connector was given. */
export interface Connection<T> {
  readonly opened: T;
  /** Never rejects: a broken connection often cannot be closed in an orderly way. */
  close(): Promise<void>;
}

/** Opens with a signal that aborts on failure, after closing, and with `attempt`. */
export async function connect<T extends { close(): Promise<void> }>(
  { signal: attempt, log }: Pick<RetryContext, 'signal' | 'log'>,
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
