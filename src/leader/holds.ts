/**
 * Keeps the sources of jobs from reading, so that their channels run empty.
 *
 * A hold is a lease that only this leader renews, and it is not in the control log. So a job continues by itself
 * when the leader dies, and no result may depend on a hold: a savepoint checks its cut against the tasks' logs.
 */
import type { Clock, Timer } from '../core/index.ts';
import type { Attempt } from '../job/index.ts';
import type { LeaderState, Order } from './state.ts';

const RENEW_MS = 1000;

export interface HoldsOptions {
  readonly clock: Clock;
  readonly state: () => LeaderState;
  readonly send: (node: string, order: Order) => void;
}

export class Holds {
  readonly #options: HoldsOptions;
  readonly #renewals = new Map<string, Timer>();

  constructor(options: HoldsOptions) {
    this.#options = options;
  }

  hold(job: string): void {
    this.#renewals.get(job)?.cancel();
    const renewal = this.#options.clock.timer(RENEW_MS, () => this.hold(job));
    this.#renewals.set(job, renewal);
    this.#orderAll(job, 'hold');
  }

  release(job: string): void {
    this.#renewals.get(job)?.cancel();
    this.#renewals.delete(job);
    this.#orderAll(job, 'release');
  }

  /** An attempt of a held job is held before it reads anything. */
  started(node: string, attempt: Attempt): void {
    if (this.#renewals.has(attempt.job)) this.#order(node, attempt, 'hold');
  }

  close(): void {
    for (const renewal of this.#renewals.values()) renewal.cancel();
    this.#renewals.clear();
  }

  #orderAll(job: string, mode: 'hold' | 'release'): void {
    for (const attempt of this.#options.state().runs.get(job)?.attempts.values() ?? []) {
      this.#order(attempt.node, { ...attempt, job }, mode);
    }
  }

  #order(node: string, { job, stage, index, epoch }: Attempt, mode: 'hold' | 'release'): void {
    const { term } = this.#options.state();
    this.#options.send(node, { kind: 'task-stop', term, job, stage, index, epoch, mode });
  }
}
