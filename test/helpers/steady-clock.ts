/**
 * The machine's clock without the moments in which this process got no processor. Both ends of what a test has in
 * its process stand still together, and none of them is late for the other.
 */
import { type Clock, systemClock, type Timer } from '../../src/core/index.ts';

/** A tick that is later than this was held up. */
const LATE_MS = 30;

export const steadyClock = tickingClock(20);
/** For whole jobs, whose timeouts take seconds. It wakes an idle process less often. */
export const coarseSteadyClock = tickingClock(100);

/** It ticks from its first use on. */
function tickingClock(tickMs: number): Clock {
  let passed = 0;
  let seenAt = systemClock.now();
  let ticker: NodeJS.Timeout | undefined;

  function now(): number {
    if (ticker === undefined) ticker = setInterval(now, tickMs).unref();
    const real = systemClock.now();
    passed += Math.min(real - seenAt, tickMs + LATE_MS);
    seenAt = real;
    return passed;
  }

  function timer(delayMs: number, fire: () => void): Timer {
    const due = now() + delayMs;
    let pending: Timer;
    const wait = (ms: number): void => {
      pending = systemClock.timer(ms, () => {
        const left = due - now();
        if (left > 0) wait(left);
        else fire();
      });
    };
    wait(delayMs);
    return { cancel: () => pending.cancel() };
  }

  return { now, wall: () => systemClock.wall(), timer };
}
