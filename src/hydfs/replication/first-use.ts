/**
 * Marks fresh ring points as used in the control log, before their first file is created.
 *
 * U1 Points requested while a proposal is in flight are batched into the next one, so that many
 *    first files need few proposals.
 * U2 A caller succeeds once the point is no longer fresh in the local state. If it stays fresh, the
 *    version was stale: another store may hold the point by now.
 * U3 In a cluster's first seconds, a point has fewer stores than it soon will. Stores added while
 *    it is fresh need no fill, so the first file waits for them, for at most `copiesMs`.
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
  /** The longest wait for a fresh point to get all its stores (U3). */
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

  /**
   * Call before creating the file `name`. @throws REPLICA_NOT_READY if its point stays fresh (U2)
   */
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

  /** Waits until a fresh point has all its stores, for at most `copiesMs` (U3). */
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

  /** Proposes all requested points at once, after the proposal in flight (U1). */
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
