/**
 * Distinguishes a slow server from a lost one while a request waits for its answer.
 *
 * 1. A statement may take any time, and the server sends nothing while it runs. So the limit is on the time
 *    without a sign of life, not on the request.
 * 2. Traffic on the connection is such a sign. Without any, a probe asks the server whether the session is working.
 * 3. Time is counted in ticks, so that a stall of this process is not blamed on the server.
 */
import type { Clock, Timer } from '../../../core/index.ts';

export const TICK_MS = 1000;
/** Several probes fit into the limit, so one that fails or is late ends nothing. */
export const PROBE_AFTER_MS = 10_000;
export const SILENCE_MS_MAX = 60_000;

export interface WatchOptions {
  readonly clock: Clock;
  readonly limitMs: number;
  /** Whether there has been traffic since the last call. */
  readonly hasTraffic?: () => boolean;
  /** Resolves with whether the session may be working, and never rejects. */
  readonly probe?: (signal: AbortSignal) => Promise<boolean>;
  /** Gets true when a probe has found a sign of life, and false when that wait is over. */
  readonly onBusy?: (isBusy: boolean) => void;
  readonly onSilent: () => void;
}

export class SilenceWatch {
  readonly #options: WatchOptions;
  #timer: Timer;
  #silentMs = 0;
  #probing: AbortController | null = null;
  #isBusy = false;

  constructor(options: WatchOptions) {
    this.#options = options;
    this.#timer = options.clock.timer(TICK_MS, () => this.#tick());
  }

  stop(): void {
    this.#timer.cancel();
    this.#endSilence();
  }

  #tick(): void {
    const { clock, limitMs, hasTraffic, onSilent } = this.#options;
    if (hasTraffic?.()) this.#endSilence();
    else this.#silentMs += TICK_MS;
    if (this.#silentMs >= limitMs) {
      this.stop();
      onSilent();
      return;
    }
    this.#timer = clock.timer(TICK_MS, () => this.#tick());
    const isProbeDue = this.#silentMs > 0 && this.#silentMs % PROBE_AFTER_MS === 0;
    if (isProbeDue && this.#probing === null) void this.#probe();
  }

  async #probe(): Promise<void> {
    const { probe, onBusy } = this.#options;
    if (probe === undefined) return;
    const probing = new AbortController();
    this.#probing = probing;
    const isWorking = await probe(probing.signal);
    if (probing.signal.aborted) return;
    this.#probing = null;
    if (!isWorking) return;
    this.#silentMs = 0;
    this.#isBusy = true;
    onBusy?.(true);
  }

  #endSilence(): void {
    this.#silentMs = 0;
    this.#probing?.abort();
    this.#probing = null;
    if (this.#isBusy) this.#options.onBusy?.(false);
    this.#isBusy = false;
  }
}
