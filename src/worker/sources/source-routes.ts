/**
 * Which tasks get the next records of a source.
 *
 * An attempt that re-reads records routes them as its predecessor did: by the previous slot table
 * up to the record where the newest one came into force, and by the newest from there on.
 */
import { type JobPlan, sourceReaders } from '../../job/index.ts';
import type { TupleRoutes } from '../../kernels/index.ts';
import { type SlotAssignment, tablesAt, tupleRoutes } from '../channels/tuple-routes.ts';

export class SourceRoutes {
  readonly #plan: JobPlan;
  readonly #readers: readonly number[];
  #assigned: readonly SlotAssignment[];
  #current: TupleRoutes;
  /** The next record that is routed by other tables. */
  #until = 0;

  constructor(plan: JobPlan, source: number, assigned: readonly SlotAssignment[]) {
    this.#plan = plan;
    this.#readers = sourceReaders(plan.spec.stages, source);
    this.#assigned = assigned;
    this.#current = tupleRoutes(plan, 0, new Map(), this.#readers);
  }

  /** A live view of the current routes; readers copy it for each chunk that they cut. */
  get routes(): TupleRoutes {
    const current = (): TupleRoutes => this.#current;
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

  /** A new table comes into force at a record that has not been read yet. */
  repartition(assigned: readonly SlotAssignment[]): void {
    this.#assigned = assigned;
    this.#until = 0;
  }

  /** Selects the tables for record `line`; returns how many records they route from there on. */
  seek(line: number): number {
    if (line >= this.#until) {
      const { tables, until } = tablesAt(this.#assigned, line);
      this.#current = tupleRoutes(this.#plan, 0, tables, this.#readers);
      this.#until = until;
    }
    return this.#until - line;
  }
}
