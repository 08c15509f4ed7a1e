/**
 * Where tasks go.
 *
 * 1. Nodes stand in ring order, by the hash of their ids; each job begins at a place of its own.
 * 2. A task goes to the node with the fewest tasks for each of its cores, the next in ring order among
 *    equals: round-robin on an idle cluster, spread before stacked, and stacked where there is room.
 * 3. A node that could not reach what a task needs does not get it again while there is another.
 */
import { ringOrder, ringPointOf } from '../control/index.ts';

/** Hands out nodes for the tasks of one job, counting what it has handed out. */
export class TaskPlacement {
  readonly #ring: readonly string[];
  readonly #cores: ReadonlyMap<string, number>;
  readonly #load: Map<string, number>;

  /**
   * @param cores of each node that may have tasks
   * @param load tasks per node already, of every job
   */
  constructor(job: string, cores: ReadonlyMap<string, number>, load: ReadonlyMap<string, number>) {
    const ring = ringOrder(cores.keys());
    const first = ring.length === 0 ? 0 : ringPointOf(job) % ring.length;
    this.#ring = [...ring.slice(first), ...ring.slice(0, first)];
    this.#cores = cores;
    this.#load = new Map(load);
  }

  /** The node for the next task, or null. Each list, in order, rules out its nodes unless none would remain. */
  next(...avoided: readonly (readonly string[])[]): string | null {
    let candidates = this.#ring;
    for (const list of avoided) {
      const others = candidates.filter((node) => !list.includes(node));
      if (others.length > 0) candidates = others;
    }
    let best: string | null = null;
    for (const node of candidates) {
      if (best === null || this.#fullness(node) < this.#fullness(best)) best = node;
    }
    if (best !== null) this.#load.set(best, this.#loadOf(best) + 1);
    return best;
  }

  /** Tasks for each core. */
  #fullness(node: string): number {
    return this.#loadOf(node) / Math.max(1, this.#cores.get(node) ?? 1);
  }

  #loadOf(node: string): number {
    return this.#load.get(node) ?? 0;
  }
}
