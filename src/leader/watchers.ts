/**
 * Those who look at jobs while they run.
 *
 * 1. A watcher sees the newest state at most every `WATCH_MS`; what lies between is skipped.
 * 2. A job coming to rest is shown at once and is the last thing shown.
 * 3. A view is made only to be shown: a change by itself costs the same for any number of tasks.
 * 4. Nothing is kept for a watcher but the number of changes it has seen.
 * 5. A job that rests only while something is done to it is shown at work.
 */
import type { JobState } from '../control/index.ts';
import { type Clock, fault, sleep } from '../core/index.ts';
import type { JobView } from './view-types.ts';
import { isResting } from './views.ts';

/** A few times a second is what a person can follow. */
export const WATCH_MS = 250;

interface Waiter {
  readonly job: string;
  readonly resolve: () => void;
  readonly reject: (reason: unknown) => void;
}

/** How jobs are looked at; null for a job that is not known. */
export interface Sight {
  view(job: string): JobView | null;
  state(job: string): JobState | null;
}

export class Watchers {
  readonly #clock: Clock;
  readonly #sight: Sight;
  readonly #changes = new Map<string, number>();
  readonly #waiters = new Set<Waiter>();
  /** Jobs whose rest is not shown (5), until when. */
  readonly #hidden = new Map<string, Promise<void>>();
  #ended: { readonly reason: unknown } | null = null;

  constructor(clock: Clock, sight: Sight) {
    this.#clock = clock;
    this.#sight = sight;
  }

  /** The view of `job` may have changed. */
  changed(job: string): void {
    if (this.#sight.state(job) === null) this.#changes.delete(job);
    else this.#changes.set(job, this.#seen(job) + 1);
    for (const waiter of [...this.#waiters]) {
      if (waiter.job !== job) continue;
      this.#waiters.delete(waiter);
      waiter.resolve();
    }
  }

  /** Whoever waits now or later is rejected with `reason`. */
  end(reason: unknown): void {
    this.#ended = { reason };
    for (const waiter of this.#waiters) waiter.reject(reason);
    this.#waiters.clear();
    this.#hidden.clear();
  }

  /** @throws Fault JOB_UNKNOWN */
  async whenResting(job: string): Promise<JobView> {
    for (;;) {
      if (this.#isAtRest(job)) return this.#known(job);
      await this.#change(job);
    }
  }

  /** Runs `work`, which has `job` rest and go on (5). */
  async hiding<T>(job: string, work: () => Promise<T>): Promise<T> {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#hidden.set(job, promise);
    try {
      return await work();
    } finally {
      if (this.#hidden.get(job) === promise) this.#hidden.delete(job);
      resolve();
      this.changed(job);
    }
  }

  /** Resolves when `job` is in the state that `watch` shows; requests for another state wait for that. */
  async whenShown(job: string): Promise<void> {
    for (let hidden = this.#hidden.get(job); hidden !== undefined; hidden = this.#hidden.get(job)) {
      await hidden;
    }
  }

  async *watch(job: string, signal: AbortSignal | undefined): AsyncGenerator<JobView> {
    while (!signal?.aborted) {
      const seen = this.#seen(job);
      const known = this.#known(job);
      const isHidden = this.#hidden.has(job) && isResting(known.state);
      const view: JobView = isHidden ? { ...known, state: 'suspending' } : known;
      yield view;
      if (isResting(view.state)) return;
      await this.#pause(job, signal);
      if (this.#seen(job) === seen && !signal?.aborted) await this.#change(job, signal);
    }
  }

  /** Waits for `WATCH_MS`, or until the job rests. */
  async #pause(job: string, signal: AbortSignal | undefined): Promise<void> {
    const rest = new AbortController();
    const either = signal === undefined ? rest.signal : AbortSignal.any([signal, rest.signal]);
    const slept = sleep(this.#clock, WATCH_MS, either);
    try {
      while (!either.aborted) {
        const changed = this.#change(job, either);
        await Promise.race([slept.then(() => rest.abort()), changed]);
        if (this.#isAtRest(job)) return;
      }
    } finally {
      rest.abort();
    }
  }

  #seen(job: string): number {
    return this.#changes.get(job) ?? 0;
  }

  /** @throws Fault JOB_UNKNOWN */
  #isAtRest(job: string): boolean {
    const state = this.#sight.state(job);
    if (state === null) throw fault('JOB_UNKNOWN', { job });
    return isResting(state);
  }

  #known(job: string): JobView {
    const view = this.#sight.view(job);
    if (view === null) throw fault('JOB_UNKNOWN', { job });
    return view;
  }

  /** Resolves at the next change of `job`, or when `signal` aborts. */
  #change(job: string, signal?: AbortSignal): Promise<void> {
    if (this.#ended !== null) return Promise.reject(this.#ended.reason);
    return new Promise((resolve, reject) => {
      const stop = (): void => {
        this.#waiters.delete(waiter);
        waiter.resolve();
      };
      const removeListener = (): void => signal?.removeEventListener('abort', stop);
      const waiter: Waiter = {
        job,
        resolve: () => {
          removeListener();
          resolve();
        },
        reject: (reason) => {
          removeListener();
          reject(reason);
        },
      };
      this.#waiters.add(waiter);
      signal?.addEventListener('abort', stop, { once: true });
      if (signal?.aborted) stop();
    });
  }
}
