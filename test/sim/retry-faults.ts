/**
 * Faults at the moments of a dead-letter retry that faults at random times hardly ever meet.
 *
 * 1. The server dies after the retry is written to its file, and before the control log has it.
 * 2. The server dies when one task has finished its part of a retry, and others have not.
 * 3. The leader cannot reach the nodes when tasks finish. Their attempts miss the order to stop, and are still there
 *    when the leader reconnects after a retry.
 */
import type { ControlLog } from '../../src/control/index.ts';
import { type Random, unit } from '../../src/core/index.ts';
import { isResting } from '../../src/leader/index.ts';
import { JOB } from './worker-jobs.ts';
import { SERVER, type Site } from './worker-site.ts';

/** So that the job ends. */
const KILLS_MAX = 4;
/** Long enough for the job to end and for the user to retry. */
const CUT_MS = 400;
const WATCH_MS = 2;

export class RetryFaults {
  readonly #site: Site;
  readonly #random: Random;
  #kills = 0;
  #doneTasks = 0;
  #wasResting = false;

  constructor(site: Site, random: Random) {
    this.#site = site;
    this.#random = random;
    this.#watch();
  }

  /** The control log for a retry (1). */
  wrap(control: ControlLog): ControlLog {
    const propose: ControlLog['propose'] = (command) =>
      this.#maybeKill(0.3) ? Promise.reject(new Error('killed')) : control.propose(command);
    return new Proxy(control, {
      get: (target, name) => (name === 'propose' ? propose : Reflect.get(target, name)),
    });
  }

  #watch(): void {
    const { time, server, network } = this.#site;
    time.events.plan(WATCH_MS, () => this.#watch());
    const job = server?.control.state.jobs.get(JOB);
    if (job === undefined) return;
    const doneTasks = [...job.tasks.values()].filter(({ done }) => done !== null).length;
    if (job.retries > 0 && doneTasks > this.#doneTasks) this.#maybeKill(0.5); // 2
    if (job.retries === 0 && doneTasks > 0 && this.#doneTasks === 0) this.#cutOrders(); // 3
    if (isResting(job.state) && !this.#wasResting) network.breakAll();
    this.#doneTasks = doneTasks;
    this.#wasResting = isResting(job.state);
  }

  #cutOrders(): void {
    const { time, network, nodes } = this.#site;
    for (const address of nodes.keys()) network.cut(SERVER, address);
    time.events.plan(CUT_MS, () => network.heal());
  }

  #maybeKill(chance: number): boolean {
    if (this.#kills === KILLS_MAX || unit(this.#random) >= chance) return false;
    this.#kills += 1;
    this.#site.killServer();
    return true;
  }
}
