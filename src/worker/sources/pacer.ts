/**
 * Limits the rate of a source: record i is due at start + i / rate.
 *
 * A source that was stalled by backpressure or a pause catches up on at most `CATCH_UP_MS`, so that
 * a long stall is not followed by a burst.
 */
import type { Clock } from '../../core/index.ts';
import type { JobSpec } from '../../job/index.ts';

const CATCH_UP_MS = 1000;
/** Records due within this interval are sent together; one block per record would cost too much. */
const TICK_MS = 2;
/** The platform's longest timer; a slower source sets another when it fires. */
const TIMER_MS_MAX = 2 ** 31 - 1;

export class Pacer {
  readonly #clock: Clock;
  readonly #perMs: number;
  #origin: number;
  #emitted = 0;

  /** @param rate records per second; 0 = no limit */
  constructor(clock: Clock, rate: number) {
    this.#clock = clock;
    this.#perMs = rate / 1000;
    this.#origin = clock.now();
  }

  /** When record 0 was due, on the given clock. */
  get origin(): number {
    return this.#origin;
  }

  /** Record 0 is due now. */
  begin(): void {
    this.#origin = this.#clock.now();
    this.#emitted = 0;
  }

  /** How many records may be sent now. */
  due(): number {
    if (this.#perMs === 0) return Number.MAX_SAFE_INTEGER;
    const now = this.#clock.now();
    const behind = (now - this.#origin) * this.#perMs - this.#emitted;
    const most = Math.max(1, CATCH_UP_MS * this.#perMs);
    if (behind > most) this.#origin += (behind - most) / this.#perMs;
    return Math.max(0, Math.floor((now - this.#origin) * this.#perMs) + 1 - this.#emitted);
  }

  /** `count` records have been sent. */
  emitted(count: number): void {
    this.#emitted += count;
  }

  /** Milliseconds until the next record is due. */
  wait(): number {
    const next = this.#origin + this.#emitted / this.#perMs;
    return Math.min(TIMER_MS_MAX, Math.max(TICK_MS, next - this.#clock.now()));
  }
}

/**
 * Records per second for each source of a job; 0 = no limit. No source exceeds its own rate, and
 * their sum does not exceed the job's. Sources that need less than an even share leave the rest to
 * the others.
 */
export function sourceRates({ rate, sources }: Pick<JobSpec, 'rate' | 'sources'>): number[] {
  const own = sources.map((source) => source.rate);
  if (rate === 0) return own;
  const rates = own.map(() => 0);
  const wish = (i: number): number => (own[i] === 0 ? Number.POSITIVE_INFINITY : own[i]);
  let left = rate;
  let waiting = own.length;
  const order = (a: number, b: number): number =>
    Number(wish(a) > wish(b)) - Number(wish(a) < wish(b));
  for (const i of [...own.keys()].sort(order)) {
    rates[i] = Math.min(wish(i), left / waiting);
    left -= rates[i];
    waiting -= 1;
  }
  return rates;
}
