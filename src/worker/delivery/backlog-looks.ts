/**
 * Paces a task's polls ("looks") of how much its sink has yet to deliver. They are frequent while
 * results are under way, and rare otherwise, so that an idle sink costs almost nothing.
 */
import { type Clock, sleep, type Timer } from '../../core/index.ts';

/** The interval while results are under way. */
const LOOK_MS = 200;
/** The extra wait while idle. It is finite, because other tasks may append to the output log. */
const IDLE_MS = 2000;

export class BacklogLooks {
  readonly #clock: Clock;
  readonly #signal: AbortSignal;
  #hasNews = false;
  #idle: { readonly timer: Timer; readonly resolve: () => void } | null = null;

  /** @param signal ends every wait */
  constructor(clock: Clock, signal: AbortSignal) {
    this.#clock = clock;
    this.#signal = signal;
    signal.addEventListener('abort', () => this.wake(), { once: true });
  }

  /** The next look may find something new. */
  wake(): void {
    this.#hasNews = true;
    this.#idle?.timer.cancel();
    this.#idle?.resolve();
    this.#idle = null;
  }

  /** Resolves when the next look is due. @param isIdle the last one found nothing to wait for */
  async next(isIdle: boolean): Promise<void> {
    if (isIdle && !this.#hasNews) {
      await new Promise<void>((resolve) => {
        this.#idle = { timer: this.#clock.timer(IDLE_MS, () => this.wake()), resolve };
      });
    }
    await sleep(this.#clock, LOOK_MS, this.#signal);
    this.#hasNews = false;
  }
}
