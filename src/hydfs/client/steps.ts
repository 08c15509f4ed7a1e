/**
 * Iterates over a stream with bounded waits. When `signal` aborts, the next item rejects with its
 * reason. After `patienceMs` without an item, `late` is called, and may abort the signal.
 *
 * One timer and one listener serve the whole stream, and each wait has its own promise: racing
 * against the signal would leak memory for every item.
 */
import type { Clock, Timer } from '../../core/index.ts';
import { MOMENT_MS } from './options.ts';

export interface StepsOptions {
  readonly signal: AbortSignal;
  readonly clock: Clock;
  /** Null: no timeout. */
  readonly patienceMs: number | null;
  late(): void;
}

export class Steps<T> {
  readonly #iterator: AsyncIterator<T>;
  readonly #options: StepsOptions;
  readonly #stop: () => void;
  #waiting: ((reason: unknown) => void) | null = null;
  #since = 0;
  #timer: Timer | null = null;

  constructor(items: AsyncIterable<T>, options: StepsOptions) {
    this.#iterator = items[Symbol.asyncIterator]();
    this.#options = options;
    this.#stop = () => this.#waiting?.(options.signal.reason);
    options.signal.addEventListener('abort', this.#stop, { once: true });
    if (options.patienceMs !== null) this.#watch(options.patienceMs);
  }

  /** @throws the reason of the signal, or what the stream throws */
  next(): Promise<IteratorResult<T>> {
    const { signal, clock } = this.#options;
    return new Promise((resolve, reject) => {
      if (signal.aborted) return reject(signal.reason);
      this.#waiting = reject;
      this.#since = clock.now();
      this.#iterator.next().then((step) => {
        this.#waiting = null;
        resolve(step);
      }, reject);
    });
  }

  /** Releases the stream, which may still be running; its further results are ignored. */
  end(): void {
    this.#timer?.cancel();
    this.#timer = null;
    this.#waiting = null;
    this.#options.signal.removeEventListener('abort', this.#stop);
    this.#iterator.return?.().catch(() => 'it was given up');
  }

  #watch(patienceMs: number): void {
    const { clock, late } = this.#options;
    const from = this.#waiting === null ? clock.now() : this.#since;
    this.#timer = clock.timer(Math.max(MOMENT_MS, from + patienceMs - clock.now()), () => {
      const over = this.#waiting !== null && clock.now() - this.#since >= patienceMs;
      if (over) late();
      else this.#watch(patienceMs);
    });
  }
}
