import type { Clock, Timer } from '../../../src/core/index.ts';
import { coarseSteadyClock } from '../../helpers/steady-clock.ts';

/** The clock of this process, which can be set forward: so nobody waits for a pause that only has to pass. */
export class LeapingClock implements Clock {
  #ahead = 0;
  readonly #timers = new Set<{ readonly at: number; readonly fire: () => void }>();

  now(): number {
    return coarseSteadyClock.now() + this.#ahead;
  }

  wall(): number {
    return coarseSteadyClock.wall() + this.#ahead;
  }

  timer(delayMs: number, fire: () => void): Timer {
    const timer = {
      at: this.now() + delayMs,
      fire: () => {
        if (this.#timers.delete(timer)) fire();
      },
    };
    this.#timers.add(timer);
    const handle = coarseSteadyClock.timer(delayMs, timer.fire);
    return {
      cancel: () => {
        handle.cancel();
        this.#timers.delete(timer);
      },
    };
  }

  /** Timers that come due fire in their order. */
  leap(ms: number): void {
    this.#ahead += ms;
    const due = [...this.#timers].filter(({ at }) => at <= this.now());
    for (const { fire } of due.sort((a, b) => a.at - b.at)) fire();
  }
}
