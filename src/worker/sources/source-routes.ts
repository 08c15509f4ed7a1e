/**
 * Which tasks get the next records of a source.
 *
 * An attempt that re-reads records routes them as its predecessor did: by the previous slot table
 * up to the record where the newest one came into force, and by the newest from there on.
 */
import { bundledStageOf, consumersOf, type JobPlan, sourceReaders } from '../../job/index.ts';
import type { TupleRoutes } from '../../kernels/index.ts';
import { evenSlots } from '../../tuples/index.ts';
import {
  type SlotAssignment,
  type SlotTables,
  tablesAt,
  tupleRoutes,
} from '../channels/tuple-routes.ts';

export class SourceRoutes {
  readonly #plan: JobPlan;
  readonly #source: number;
  #assigned: readonly SlotAssignment[];
  #tables: SlotTables = new Map();
  /** By source, for `#tables`. */
  readonly #current = new Map<number, TupleRoutes>();
  /** The next record that is routed by other tables. */
  #until = 0;

  constructor(plan: JobPlan, source: number, assigned: readonly SlotAssignment[]) {
    this.#plan = plan;
    this.#source = source;
    this.#assigned = assigned;
  }

  /** A live view of the current routes; readers copy it for each chunk that they cut. */
  get routes(): TupleRoutes {
    return this.of(this.#source);
  }

  /** The same for any source that the task reads. */
  of(source: number): TupleRoutes {
    const current = (): TupleRoutes => {
      const known = this.#current.get(source) ?? this.#routesOf(source);
      this.#current.set(source, known);
      return known;
    };
    const routes: TupleRoutes = {
      consumers: current().consumers,
      keyBy: current().keyBy ?? [],
      isPython: current().isPython ?? false,
      isSkipped: current().isSkipped ?? false,
      get slots() {
        return current().slots;
      },
    };
    if (current().also === undefined) return routes;
    return Object.defineProperty(routes, 'also', { enumerable: true, get: () => current().also });
  }

  /** Everything for a bundled stage goes to its first task, and `bundles.ts` distributes it. */
  #routesOf(source: number): TupleRoutes {
    const plan = this.#plan;
    const routes = tupleRoutes(plan, 0, this.#tables, sourceReaders(plan.spec.stages, source));
    const bundled = bundledStageOf(plan, source);
    if (bundled === null) return routes;
    const { also = [], ...first } = routes;
    const stages = [first, ...also];
    const place = consumersOf(plan, 0).indexOf(bundled);
    const slots = evenSlots(1, 1).tasks;
    const firstTask = { consumers: 1, slots };
    const otherTasks = { consumers: stages[place].consumers - 1, slots, isSkipped: true };
    const [head, ...tail] = stages.toSpliced(place, 1, firstTask, otherTasks);
    return { ...head, also: tail };
  }

  /** A new table comes into force at a record that has not been read yet. */
  repartition(assigned: readonly SlotAssignment[]): void {
    this.#assigned = assigned;
    this.#until = 0;
  }

  /** Selects the tables for record `line`; returns how many records they route from there on. */
  seek(line: number): number {
    if (line >= this.#until) {
      const { tables, until } = tablesAt(this.#assigned, line);
      this.#tables = tables;
      this.#current.clear();
      this.#until = until;
    }
    return this.#until - line;
  }
}
