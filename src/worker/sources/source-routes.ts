/**
 * Which tasks get the next records of a source.
 *
 * An attempt that reads records again deals them as the one before did: up to the record where the newest slot
 * table came into force by the table before it, from there on by that table.
 */
import { type JobPlan, sourceReaders } from '../../job/index.ts';
import type { TupleRoutes } from '../../kernels/index.ts';
import { type SlotAssignment, tablesAt, tupleRoutes } from '../channels/tuple-routes.ts';

export class SourceRoutes {
  readonly #plan: JobPlan;
  readonly #readers: readonly number[];
  #assigned: readonly SlotAssignment[];
  #current: TupleRoutes;
  /** The next record that goes by other tables. */
  #until = 0;

  constructor(plan: JobPlan, source: number, assigned: readonly SlotAssignment[]) {
    this.#plan = plan;
    this.#readers = sourceReaders(plan.spec.stages, source);
    this.#assigned = assigned;
    this.#current = tupleRoutes(plan, 0, new Map(), this.#readers);
  }

  /** The routes in force, whenever somebody looks at them: they are copied for each piece that is cut. */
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

  /** Another table is in force from a record on that was not read yet. */
  repartition(assigned: readonly SlotAssignment[]): void {
    this.#assigned = assigned;
    this.#until = 0;
  }

  /** Chooses the tables for record `line`; gives how many records go by them, from that one on. */
  seek(line: number): number {
    if (line >= this.#until) {
      const { tables, until } = tablesAt(this.#assigned, line);
      this.#current = tupleRoutes(this.#plan, 0, tables, this.#readers);
      this.#until = until;
    }
    return this.#until - line;
  }
}
