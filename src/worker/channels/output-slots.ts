/**
 * The slot tables by which a task deals its outputs, and what waits since one of them has changed.
 *
 * When the leader decides another table, keys move from some tasks of a stage to others while tuples flow. Say
 * task 0 hands the key `oslo` to task 1, and 500 tuples of it still queue at task 0: tuple 501 may not reach
 * the results before them.
 *
 * Invariants
 *   E1  Whoever hears of a table knows that the one before it is in force at every producer. So nothing waits for
 *       that one any more.
 *   E2  The log of the task has a table before anything is dealt by it. So a successor deals each tuple to the
 *       task that has it already.
 *   E3  Tuples for a task that gains slots wait until every task that loses some has said that all it got by
 *       earlier tables, from every producer, has taken effect. A finished one has.
 *       Where states go with the keys, ends wait as well: the task may get some without any tuple (`state-moves.ts`).
 *       In a keyed part, all of that also waits for the tasks that lose slots: a watermark would fire timers and close
 *       windows that have to move first.
 *   E4  The consumers are told of a change when it is in the log, and again each time that a channel is opened.
 *       One that was told too early would take for all what a successor adds to.
 */
import { present } from '../../core/index.ts';
import {
  canMoveState,
  consumersOf,
  isElastic,
  type JobPlan,
  stageSpecOf,
  type TaskRef,
  tasksOf,
} from '../../job/index.ts';
import type { TupleRoutes } from '../../kernels/index.ts';
import { takesTimes } from '../../old-formats/index.ts';
import { decodeSlots, encodeSlots } from '../../tuples/index.ts';
import type { SlotVersions } from '../counts.ts';
import type { ChannelPort } from './output-port.ts';
import { firstSlots, type SlotAssignment, type SlotTables, tupleRoutes } from './tuple-routes.ts';

/** A slot table that the leader has decided for a stage. */
export interface SlotChange {
  readonly stage: number;
  readonly version: number;
  readonly table: Uint16Array;
}

/** What a task deals to one stage that consumes its outputs. */
interface StageRouting {
  readonly ports: readonly ChannelPort[];
  /** null: by the first table */
  readonly assigned: SlotAssignment | null;
  readonly losing: readonly ChannelPort[];
  /** E3 */
  readonly waiting: readonly ChannelPort[];
}

export interface OutputSlotsOptions {
  readonly plan: JobPlan;
  readonly stage: number;
  /** one for each of `consumerTasks` */
  readonly ports: readonly ChannelPort[];
  /** what the log of the task says */
  readonly assigned: readonly SlotAssignment[];
}

export class OutputSlots {
  readonly #plan: JobPlan;
  readonly #stage: number;
  /** By consumer stage. */
  readonly #routings = new Map<number, StageRouting>();
  /** The newest tables of this attempt. Several stages may have one that is not in the log yet. */
  readonly #taken = new Map<number, Uint16Array>();
  #routes: TupleRoutes;

  constructor({ plan, stage, ports, assigned }: OutputSlotsOptions) {
    this.#plan = plan;
    this.#stage = stage;
    let first = 0;
    for (const consumer of consumersOf(plan, stage)) {
      const own = ports.slice(first, first + tasksOf(plan, consumer).length);
      first += own.length;
      const known = assigned.find((each) => each.stage === consumer);
      this.#routings.set(consumer, { ports: own, assigned: null, losing: [], waiting: [] });
      if (known !== undefined) this.#begin(known);
    }
    this.#routes = tupleRoutes(plan, stage, this.#tables());
    this.sendTurns();
  }

  /** By which outputs are dealt that are made from now on. */
  get routes(): TupleRoutes {
    return this.#routes;
  }

  /** What the log of the task has to say. */
  get assigned(): readonly SlotAssignment[] {
    return [...this.#routings.values()].flatMap(({ assigned }) => assigned ?? []);
  }

  /** The version of the table by which outputs go to `stage`. */
  version(stage: number): number {
    return this.#routings.get(stage)?.assigned?.version ?? 1;
  }

  /** The newest version for which nothing waits (E3). */
  completedVersion(stage: number): number {
    const routing = this.#routings.get(stage);
    if (routing === undefined || routing.assigned === null) return 1;
    return hasTurned(routing) ? routing.assigned.version : routing.assigned.version - 1;
  }

  /**
   * By consumer stage, the version that the leader is told of: the newest of `announced` that is in force for all
   * that the task has placed.
   * @param isEnding it places nothing more, and is through with every table; where states go with the keys, not before
   * they have
   */
  versions(announced: ReadonlyMap<number, SlotChange>, isEnding: boolean): SlotVersions {
    const versions = [...announced.values()].map(({ stage, version }) => {
      const isThrough = isEnding && !(this.#movesState(stage) && this.#waits(stage));
      return [`slots${stage}`, isThrough ? version : this.completedVersion(stage)];
    });
    return Object.fromEntries(versions);
  }

  /** Outputs that are made from now on are dealt by `change`; `turn` follows when those before them are placed. */
  take({ stage, table }: SlotChange): void {
    this.#taken.set(stage, table);
    this.#routes = tupleRoutes(
      this.#plan,
      this.#stage,
      new Map([...this.#tables(), ...this.#taken]),
    );
  }

  /** What the log has to say when the outputs that are placed from now on go by `change`. */
  after(change: SlotChange, line?: number): readonly SlotAssignment[] {
    const others = this.assigned.filter(({ stage }) => stage !== change.stage);
    return [...others, this.#changed(change, line)];
  }

  /**
   * Outputs that are placed from now on go by `change` (E1).
   * @param line of a source, the record that it has come to
   */
  turn(change: SlotChange, line?: number): void {
    // a successor still holds back tuples by the table in its log when consumers have not told it that keys have moved
    const waiting = this.#routings.get(change.stage)?.waiting ?? [];
    for (const port of waiting) port.sender.hold(null);
    this.#begin(this.#changed(change, line));
    for (const port of waiting) port.wake();
  }

  #changed({ stage, version, table }: SlotChange, line?: number): SlotAssignment {
    const { ports, assigned } = present(this.#routings.get(stage), `outputs go to stage ${stage}`);
    const before = assigned?.table ?? encodeSlots(firstSlots(this.#plan, stage));
    const after = ports.map((port) => port.placedSeq);
    const at = line === undefined ? {} : { line };
    return { stage, version, table: encodeSlots(table), before, after, ...at };
  }

  /** Tells the consumers of the tables that the log has (E4). */
  sendTurns(): void {
    for (const { ports, assigned } of this.#routings.values()) {
      if (assigned === null) continue;
      const { version, after } = assigned;
      ports.forEach((port, task) => {
        if (port.turned?.version !== version) port.turn({ version, after: after[task] });
      });
    }
  }

  /** A consumer has said something: perhaps nothing has to wait any more. */
  progressed(): void {
    for (const routing of this.#routings.values()) {
      if (routing.waiting.length === 0 || !hasTurned(routing)) continue;
      for (const port of routing.waiting) port.sender.hold(null);
      for (const port of routing.waiting) port.wake();
      if (routing.assigned !== null)
        this.#routings.set(routing.assigned.stage, { ...routing, waiting: [] });
    }
  }

  #begin(assigned: SlotAssignment): void {
    const routing = this.#routings.get(assigned.stage);
    if (routing === undefined) return;
    const { ports } = routing;
    const [table, before] = [decodeSlots(assigned.table), decodeSlots(assigned.before)];
    const losing = ports.filter((_, task) => hasMore(before, table, task));
    const isLosingHeld = this.holdsLosing(assigned.stage);
    const waiting = ports.filter((port, task) => {
      return hasMore(table, before, task) || (isLosingHeld && losing.includes(port));
    });
    this.#routings.set(assigned.stage, { ports, assigned, losing, waiting });
    ports.forEach((port, task) => {
      if (waiting.includes(port))
        port.sender.hold(assigned.after[task], this.#movesState(assigned.stage));
    });
  }

  /** Whether tuples also wait for those tasks of `stage` that lose slots (E3). */
  holdsLosing(stage: number): boolean {
    const spec = stageSpecOf(this.#plan, stage);
    return spec.part?.mode === 'keyed' || takesTimes(spec);
  }

  #movesState(stage: number): boolean {
    return canMoveState(this.#plan, stage);
  }

  #waits(stage: number): boolean {
    return this.completedVersion(stage) < this.version(stage);
  }

  #tables(): SlotTables {
    return new Map(this.assigned.map(({ stage, table }) => [stage, decodeSlots(table)]));
  }
}

/** Whether keys of a stage behind the task can move while the job runs. */
export function feedsElastic({
  plan,
  attempt,
}: {
  readonly plan: JobPlan;
  readonly attempt: TaskRef;
}): boolean {
  return consumersOf(plan, attempt.stage).some((stage) => isElastic(plan, stage));
}

/** Whether `task` has a slot by `table` that it does not have by `other`. */
function hasMore(table: Uint16Array, other: Uint16Array, task: number): boolean {
  return table.some((owner, slot) => owner === task && other[slot] !== task);
}

function hasTurned({ losing, assigned }: StageRouting): boolean {
  return losing.every((port) => port.turnedTo >= (assigned?.version ?? 1));
}
