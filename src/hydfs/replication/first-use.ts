/**
 * Says of fresh points that they are used, before the first file of each is made.
 *
 * U1 What is wanted while an answer is under way goes with the next request, so that many first files
 *    cost few decisions.
 * U2 Who asks is answered when the point is not fresh any more, as far as is known here. Where it
 *    remains fresh the version was not the right one: somebody else may hold the point by now.
 * U3 In the first seconds of a cluster the stores of a point are fewer than they are about to be. While
 *    the point is fresh the others get it without being filled, so the first file waits for them, for
 *    `copiesMs` at most.
 */
import { type Clock, reasonOf } from '../../core/index.ts';
import { notReady } from './faults.ts';
import type { ReplicaPlacement } from './options.ts';

/** A point, and the version under which this store is its primary. */
interface Use {
  readonly point: number;
  readonly version: number;
}

export interface FirstUseOptions {
  readonly placement: ReplicaPlacement;
  readonly clock: Clock;
  /** U3. */
  readonly copiesMs: number;
}

export class FirstUse {
  readonly #options: FirstUseOptions;
  readonly #placement: ReplicaPlacement;
  #wanted = new Map<number, Use>();
  #next: Promise<void> | null = null;
  #last: Promise<void> = Promise.resolve();

  constructor(options: FirstUseOptions) {
    this.#options = options;
    this.#placement = options.placement;
  }

  /** Before a file of `name` is made. @throws REPLICA_NOT_READY (U2) */
  async of(name: string, use: Use): Promise<void> {
    const { point } = use;
    if (!this.#placement.isFresh(point)) return;
    if (this.#placement.lacksCopies(point)) await this.#copies(point);
    this.#wanted.set(point, { point, version: use.version });
    this.#next ??= this.#say();
    const trouble = await this.#next.then(
      () => 'another configuration is active',
      (error: unknown) => reasonOf(error),
    );
    if (!this.#placement.isFresh(point)) return;
    this.#placement.refresh();
    throw notReady(name, `the first use of ring point ${point} is not committed yet: ${trouble}`);
  }

  /** U3. */
  #copies(point: number): Promise<void> {
    const { clock, copiesMs } = this.#options;
    const { promise, resolve } = Promise.withResolvers<void>();
    const timer = clock.timer(copiesMs, resolve);
    const off = this.#placement.onChange(() => {
      const waits = this.#placement.isFresh(point) && this.#placement.lacksCopies(point);
      if (!waits) resolve();
    });
    return promise.finally(() => {
      timer.cancel();
      off();
    });
  }

  /** U1. */
  #say(): Promise<void> {
    const said = this.#last.then(() => {
      const points = [...this.#wanted.values()];
      this.#wanted = new Map();
      this.#next = null;
      return this.#placement.use(points);
    });
    this.#last = said.catch(() => {});
    return said;
  }
}
