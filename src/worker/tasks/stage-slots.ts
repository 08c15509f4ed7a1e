/**
 * What a stage task has to do with slot tables: it deals its outputs by those of its consumers, and tells its
 * producers when it is through with what it got by an earlier one of its own stage.
 *
 * Where the stage keeps states that go with their keys, it says so when it has given them up (`state-moves.ts`).
 *
 * Another table is taken between two batches. When the inputs of the task have ended, none is taken any more:
 * what is left goes by the table in force.
 */

import type { Inbox } from '../channels/inbox.ts';
import type { InboxBatch } from '../channels/input-queue.ts';
import type { OutputPort } from '../channels/output-port.ts';
import type { OutputSlots, SlotChange } from '../channels/output-slots.ts';
import type { SlotDrain } from '../channels/slot-drain.ts';
import type { CommitStrategy } from '../commits/commit-strategy.ts';
import type { SlotVersions } from '../counts.ts';
import type { StateMoves } from '../state/state-moves.ts';
import type { Pipeline } from './pipeline.ts';

export interface StageSlotsOptions {
  /** The newest table of each consumer stage that the leader has told of. */
  readonly announced: ReadonlyMap<number, SlotChange>;
  /** null: a last stage, which has no consumers */
  readonly slots: OutputSlots | null;
  readonly strategy: CommitStrategy;
  readonly ports: readonly OutputPort[];
  readonly drain: SlotDrain;
  /** null: no states go with the keys of the stage */
  readonly moves: StateMoves | null;
  /** A table has come into force. */
  readonly changed: () => void;
  /** States have gone to other tasks. */
  readonly moved: () => void;
  readonly broken: (error: unknown) => void;
}

export class StageSlots {
  readonly #options: StageSlotsOptions;
  /** By stage, the version by which outputs are made. */
  readonly #taken = new Map<number, number>();
  /** The version whose states have come, or are coming. */
  #arrived = 1;

  constructor(options: StageSlotsOptions) {
    this.#options = options;
  }

  /** See `OutputSlots.versions`. */
  versions(isEnding: boolean): SlotVersions {
    const { announced, slots } = this.#options;
    return slots?.versions(announced, isEnding) ?? {};
  }

  /** Deals what follows by the newest tables. */
  takeNewest(pipeline: Pipeline): void {
    const { announced, slots, strategy, changed, broken } = this.#options;
    if (slots === null) return;
    for (const change of announced.values()) {
      const { stage, version } = change;
      if (version <= Math.max(this.#taken.get(stage) ?? 1, slots.version(stage))) continue;
      this.#taken.set(stage, version);
      slots.take(change);
      pipeline.between(() => {
        slots.turn(change);
        strategy.turned().then(() => {
          slots.sendTurns();
          changed();
        }, broken);
      });
    }
  }

  /** Something has become durable, here or at a receiver. */
  progressed(inbox: Inbox): void {
    const { slots, drain, ports, moves, moved, broken } = this.#options;
    slots?.progressed();
    const version = drain.progress(inbox, ports);
    if (version === null) return;
    if (moves === null) return inbox.sendTurned(version);
    moves.leave(version).then(() => {
      inbox.sendTurned(version);
      moved();
    }, broken);
  }

  /** Resolves when the states are here that `batch` needs; null: they are. */
  arrival({ inputs, isEndMarker }: InboxBatch): Promise<void> | null {
    const { drain, moves } = this.#options;
    const given = inputs.filter(({ ended }) => !ended || isEndMarker === true);
    const version = moves === null ? 1 : drain.versionOf(given);
    if (moves === null || version <= this.#arrived) return null;
    this.#arrived = version;
    return moves.arrive();
  }

  /** A change of the slot table waits for input from every producer. */
  get isTurning(): boolean {
    return this.#options.drain.isTurning();
  }

  /** Nothing keeps the task from ending when its inputs have. */
  get isOver(): boolean {
    return this.#options.moves?.isOver ?? true;
  }
}
