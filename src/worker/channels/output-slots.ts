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
 *       Where these are windows, all of that also waits for those that lose slots: the newest time would close windows
 *       that have to move while they are open.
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
import { decodeSlots, encodeSlots } from '../../tuples/index.ts';
import type { SlotVersions } from '../counts.ts';
import type { ChannelPort } from './output-port.ts';
import { type DealtSlots, firstSlots, type SlotTables, tupleRoutes } from './tuple-routes.ts';

/** A slot table that the leader has decided for a stage. */
export interface SlotChange {
  readonly stage: number;
  readonly version: number;
  readonly table: Uint16Array;
}

/** What a task deals to one stage that consumes its outputs. */
interface Deal {
  readonly ports: readonly ChannelPort[];
  /** null: by the first table */
  readonly dealt: DealtSlots | null;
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
  readonly dealt: readonly DealtSlots[];
}

export class OutputSlots {
  readonly #plan: JobPlan;
  readonly #stage: number;
  /** By consumer stage. */
  readonly #deals = new Map<number, Deal>();
  #routes: TupleRoutes;

  constructor({ plan, stage, ports, dealt }: OutputSlotsOptions) {
    this.#plan = plan;
    this.#stage = stage;
    let first = 0;
    for (const consumer of consumersOf(plan, stage)) {
      const own = ports.slice(first, first + tasksOf(plan, consumer).length);
      first += own.length;
      const known = dealt.find((each) => each.stage === consumer);
      this.#deals.set(consumer, { ports: own, dealt: null, losing: [], waiting: [] });
      if (known !== undefined) this.#begin(known);
    }
    this.#routes = tupleRoutes(plan, stage, this.#tables());
    this.tell();
  }

  /** By which outputs are dealt that are made from now on. */
  get routes(): TupleRoutes {
    return this.#routes;
  }

  /** What the log of the task has to say. */
  get dealt(): readonly DealtSlots[] {
    return [...this.#deals.values()].flatMap(({ dealt }) => dealt ?? []);
  }

  /** The version of the table by which outputs go to `stage`. */
  version(stage: number): number {
    return this.#deals.get(stage)?.dealt?.version ?? 1;
  }

  /** The newest version for which nothing waits (E3). */
  settledVersion(stage: number): number {
    const deal = this.#deals.get(stage);
    if (deal === undefined || deal.dealt === null) return 1;
    return hasTurned(deal) ? deal.dealt.version : deal.dealt.version - 1;
  }

  /**
   * By consumer stage, the version that the leader is told of: the newest of `told` that is in force for all
   * that the task has placed.
   * @param isEnding it places nothing more, and is through with every table; where states go with the keys, not before
   * they have
   */
  versions(told: ReadonlyMap<number, SlotChange>, isEnding: boolean): SlotVersions {
    const versions = [...told.values()].map(({ stage, version }) => {
      const isThrough = isEnding && !(this.#movesState(stage) && this.#waits(stage));
      return [`slots${stage}`, isThrough ? version : this.settledVersion(stage)];
    });
    return Object.fromEntries(versions);
  }

  /** Outputs that are made from now on are dealt by `change`; `turn` follows when those before them are placed. */
  take({ stage, table }: SlotChange): void {
    const tables = new Map(this.#tables()).set(stage, table);
    this.#routes = tupleRoutes(this.#plan, this.#stage, tables);
  }

  /** What the log has to say when the outputs that are placed from now on go by `change`. */
  after(change: SlotChange, line?: number): readonly DealtSlots[] {
    const others = this.dealt.filter(({ stage }) => stage !== change.stage);
    return [...others, this.#changed(change, line)];
  }

  /**
   * Outputs that are placed from now on go by `change` (E1).
   * @param line of a source, the record that it has come to
   */
  turn(change: SlotChange, line?: number): void {
    // a successor still holds back tuples by the table in its log when consumers have not told it that keys have moved
    const waiting = this.#deals.get(change.stage)?.waiting ?? [];
    for (const port of waiting) port.sender.hold(null);
    this.#begin(this.#changed(change, line));
    for (const port of waiting) port.wake();
  }

  #changed({ stage, version, table }: SlotChange, line?: number): DealtSlots {
    const { ports, dealt } = present(this.#deals.get(stage), `outputs go to stage ${stage}`);
    const before = dealt?.table ?? encodeSlots(firstSlots(this.#plan, stage));
    const after = ports.map((port) => port.placedSeq);
    const at = line === undefined ? {} : { line };
    return { stage, version, table: encodeSlots(table), before, after, ...at };
  }

  /** Tells the consumers of the tables that the log has (E4). */
  tell(): void {
    for (const { ports, dealt } of this.#deals.values()) {
      if (dealt === null) continue;
      const { version, after } = dealt;
      ports.forEach((port, task) => {
        if (port.turned?.version !== version) port.turn({ version, after: after[task] });
      });
    }
  }

  /** A consumer has said something: perhaps nothing has to wait any more. */
  progressed(): void {
    for (const deal of this.#deals.values()) {
      if (deal.waiting.length === 0 || !hasTurned(deal)) continue;
      for (const port of deal.waiting) port.sender.hold(null);
      for (const port of deal.waiting) port.wake();
      if (deal.dealt !== null) this.#deals.set(deal.dealt.stage, { ...deal, waiting: [] });
    }
  }

  #begin(dealt: DealtSlots): void {
    const deal = this.#deals.get(dealt.stage);
    if (deal === undefined) return;
    const { ports } = deal;
    const [table, before] = [decodeSlots(dealt.table), decodeSlots(dealt.before)];
    const losing = ports.filter((_, task) => hasMore(before, table, task));
    const isLosingHeld = this.holdsLosing(dealt.stage);
    const waiting = ports.filter((port, task) => {
      return hasMore(table, before, task) || (isLosingHeld && losing.includes(port));
    });
    this.#deals.set(dealt.stage, { ports, dealt, losing, waiting });
    ports.forEach((port, task) => {
      if (waiting.includes(port))
        port.sender.hold(dealt.after[task], this.#movesState(dealt.stage));
    });
  }

  /** Whether tuples also wait for those tasks of `stage` that lose slots (E3). */
  holdsLosing(stage: number): boolean {
    return stageSpecOf(this.#plan, stage).times === 'taken';
  }

  #movesState(stage: number): boolean {
    return canMoveState(this.#plan, stage);
  }

  #waits(stage: number): boolean {
    return this.settledVersion(stage) < this.version(stage);
  }

  #tables(): SlotTables {
    return new Map(this.dealt.map(({ stage, table }) => [stage, decodeSlots(table)]));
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

function hasTurned({ losing, dealt }: Deal): boolean {
  return losing.every((port) => port.turnedTo >= (dealt?.version ?? 1));
}
