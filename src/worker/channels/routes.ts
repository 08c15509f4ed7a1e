/** The addresses of each job's consumer tasks, as last reported by the leader. */
import type { Route } from './outbound-channel.ts';

/** The pseudo-address of a task that needs no more input. */
const FINISHED = 'finished';

export class Routes {
  readonly #stages = new Map<string, Map<number, string>>();

  /** Stores routes to the tasks of `stage`; a later route replaces an earlier one. */
  update(job: string, stage: number, routes: readonly (readonly [number, string])[]): void {
    const key = `${job}/${stage}`;
    const known = this.#stages.get(key) ?? new Map<number, string>();
    for (const [index, address] of routes) known.set(index, address);
    this.#stages.set(key, known);
  }

  find(job: string, stage: number, index: number): Route {
    const address = this.#stages.get(`${job}/${stage}`)?.get(index);
    if (address === undefined) return null;
    return address === FINISHED ? 'finished' : { address };
  }

  /** Drops everything about `job`. */
  forget(job: string): void {
    for (const key of this.#stages.keys()) {
      if (key.startsWith(`${job}/`)) this.#stages.delete(key);
    }
  }
}
