import { type Clock, sleep } from '../../core/index.ts';

/**
 * Limits average bytes per second with a token bucket whose capacity is one burst. Callers that
 * need more tokens than are available wait in arrival order.
 */
export class Rate {
  readonly #clock: Clock;
  readonly #bytesPerSecond: number;
  readonly #burstBytes: number;
  #tokens: number;
  #filledAt: number;
  #turn: Promise<void> = Promise.resolve();

  constructor(clock: Clock, bytesPerSecond: number, burstBytes: number) {
    this.#clock = clock;
    this.#bytesPerSecond = bytesPerSecond;
    this.#burstBytes = burstBytes;
    this.#tokens = burstBytes;
    this.#filledAt = clock.now();
  }

  /** Resolves when `bytes` may be sent, or `signal` aborts. */
  take(bytes: number, signal?: AbortSignal): Promise<void> {
    const taken = this.#turn.then(() => this.#take(bytes, signal));
    this.#turn = taken;
    return taken;
  }

  /** Bytes beyond one burst become a debt, which is repaid before the next caller proceeds. */
  async #take(bytes: number, signal: AbortSignal | undefined): Promise<void> {
    while (!signal?.aborted) {
      this.#fill();
      const missing = Math.min(bytes, this.#burstBytes) - this.#tokens;
      if (missing <= 0) break;
      await sleep(this.#clock, Math.ceil((missing / this.#bytesPerSecond) * 1000), signal);
    }
    if (!signal?.aborted) this.#tokens -= bytes;
  }

  #fill(): void {
    const now = this.#clock.now();
    const more = ((now - this.#filledAt) / 1000) * this.#bytesPerSecond;
    this.#tokens = Math.min(this.#burstBytes, this.#tokens + more);
    this.#filledAt = now;
  }
}
