/**
 * Lets clients follow a job as it changes, or wait until it is "resting": ended or suspended.
 *
 * 1. A watcher gets the newest state at most every `WATCH_MS`, and misses the states in between.
 * 2. A resting state is shown at once, and ends the watch.
 * 3. A change only increments a counter. A view is computed when a watcher needs it, so the cost of
 *    a change does not grow with the number of tasks.
 * 4. Nothing is queued for a watcher; it only remembers the counter that it last saw.
 * 5. A job that is suspended only for an internal operation is "hidden": it is shown as
 *    `suspending`, so that its watchers do not leave.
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

/** Reads the leader's state. Both methods return null for an unknown job. */
export interface JobReader {
  view(job: string): JobView | null;
  state(job: string): JobState | null;
}

export class Watchers {
  readonly #clock: Clock;
  readonly #jobs: JobReader;
  readonly #changes = new Map<string, number>();
  readonly #waiters = new Set<Waiter>();
  /** The hidden jobs (5), each with a promise that resolves when its operation is over. */
  readonly #hidden = new Map<string, Promise<void>>();
  #ended: { readonly reason: unknown } | null = null;

  constructor(clock: Clock, jobs: JobReader) {
    this.#clock = clock;
    this.#jobs = jobs;
  }

  /** The view of `job` may have changed. */
  changed(job: string): void {
    if (this.#jobs.state(job) === null) this.#changes.delete(job);
    else this.#changes.set(job, this.#changeCount(job) + 1);
    for (const waiter of [...this.#waiters]) {
      if (waiter.job !== job) continue;
      this.#waiters.delete(waiter);
      waiter.resolve();
    }
  }

  /** Rejects all present and future waits with `reason`. */
  end(reason: unknown): void {
    this.#ended = { reason };
    for (const waiter of this.#waiters) waiter.reject(reason);
    this.#waiters.clear();
    this.#hidden.clear();
  }

  /** @throws Fault JOB_UNKNOWN */
  async whenResting(job: string): Promise<JobView> {
    // The state of a leader that has ended lacks the decisions that its successor has committed.
    if (this.#ended !== null) throw this.#ended.reason;
    for (;;) {
      if (this.#isAtRest(job)) return this.#viewOf(job);
      await this.#nextChange(job);
    }
  }

  /** Runs `work`, which may suspend and resume `job`, while the job is hidden (5). */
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

  /** Resolves when `job` is not hidden. Requests that change its state wait for this. */
  async whenShown(job: string): Promise<void> {
    for (let hidden = this.#hidden.get(job); hidden !== undefined; hidden = this.#hidden.get(job)) {
      await hidden;
    }
  }

  async *watch(job: string, signal: AbortSignal | undefined): AsyncGenerator<JobView> {
    while (!signal?.aborted) {
      const seen = this.#changeCount(job);
      const known = this.#viewOf(job);
      const isHidden = this.#hidden.has(job) && isResting(known.state);
      const view: JobView = isHidden ? { ...known, state: 'suspending' } : known;
      yield view;
      if (isResting(view.state)) return;
      await this.#pause(job, signal);
      if (this.#changeCount(job) === seen && !signal?.aborted) await this.#nextChange(job, signal);
    }
  }

  /** Waits for `WATCH_MS`, or until the job rests. */
  async #pause(job: string, signal: AbortSignal | undefined): Promise<void> {
    const pauseOver = new AbortController();
    const either =
      signal === undefined ? pauseOver.signal : AbortSignal.any([signal, pauseOver.signal]);
    const slept = sleep(this.#clock, WATCH_MS, either);
    try {
      while (!either.aborted) {
        const changed = this.#nextChange(job, either);
        await Promise.race([slept.then(() => pauseOver.abort()), changed]);
        if (this.#isAtRest(job)) return;
      }
    } finally {
      pauseOver.abort();
    }
  }

  #changeCount(job: string): number {
    return this.#changes.get(job) ?? 0;
  }

  /** @throws Fault JOB_UNKNOWN */
  #isAtRest(job: string): boolean {
    const state = this.#jobs.state(job);
    if (state === null) throw fault('JOB_UNKNOWN', { job });
    return isResting(state);
  }

  #viewOf(job: string): JobView {
    const view = this.#jobs.view(job);
    if (view === null) throw fault('JOB_UNKNOWN', { job });
    return view;
  }

  /** Resolves at the next change of `job`, or when `signal` aborts. */
  #nextChange(job: string, signal?: AbortSignal): Promise<void> {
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
