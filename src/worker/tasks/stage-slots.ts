/**
 * Slot table changes in a stage task. The task routes its outputs by its consumers' tables, and
 * notifies its producers when it has drained the input routed by an earlier table of its own stage.
 *
 * Where state moves with the keys, it notifies them after the handover (`state-moves.ts`).
 *
 * The table changes between two batches. Once the task's input has ended, no new table is accepted,
 * and the remaining output is routed by the current one. In a bundled stage, it changes at a marker
 * from the source instead of when the leader announces it (B4 of `sources/bundles.ts`).
 */

import { noticeOf } from '../../tuples/index.ts';
import type { Inbox } from '../channels/inbox.ts';
import type { InboxBatch } from '../channels/input-queue.ts';
import type { OutputPort } from '../channels/output-port.ts';
import type { OutputSlots, SlotChange } from '../channels/output-slots.ts';
import type { SlotDrain } from '../channels/slot-drain.ts';
import type { CommitStrategy } from '../commits/commit-strategy.ts';
import type { SlotVersions } from '../counts.ts';
import type { TaskSink } from '../delivery/task-sink.ts';
import type { StateMoves } from '../state/state-moves.ts';
import type { Pipeline } from './pipeline.ts';

export interface StageSlotsOptions {
  /** The newest table of each consumer stage that the leader has announced. */
  readonly announced: ReadonlyMap<number, SlotChange>;
  readonly isBundled: boolean;
  /** null: a last stage, which has no consumers */
  readonly slots: OutputSlots | null;
  readonly strategy: CommitStrategy;
  readonly ports: readonly OutputPort[];
  readonly drain: SlotDrain;
  /** null unless state moves with the stage's keys */
  readonly moves: StateMoves | null;
  /** A table has come into force. */
  readonly changed: () => void;
  /** State has been handed over to other tasks. */
  readonly moved: () => void;
  readonly broken: (error: unknown) => void;
}

export class StageSlots {
  readonly #options: StageSlotsOptions;
  /** By stage, the version by which new outputs are routed. */
  readonly #taken = new Map<number, number>();
  /** The version whose state has been imported, or is being imported. */
  #arrived = 1;

  constructor(options: StageSlotsOptions) {
    this.#options = options;
  }

  /** See `OutputSlots.versions`. */
  versions(isEnding: boolean): SlotVersions {
    const { announced, slots } = this.#options;
    return slots?.versions(announced, isEnding) ?? {};
  }

  /** Routes subsequent outputs by the newest tables. */
  takeNewest(pipeline: Pipeline): void {
    const { announced, isBundled } = this.#options;
    if (isBundled) return;
    for (const change of announced.values()) this.#take(change, pipeline);
  }

  /** Call this before `batch` runs, so that a table in it is logged before the batch is. */
  takeMarked({ blocks }: InboxBatch, pipeline: Pipeline): void {
    if (!this.#options.isBundled || blocks.length === 0) return;
    const marked = noticeOf(blocks[0].bytes)?.slots;
    if (marked) this.#take({ ...marked, table: Uint16Array.from(marked.table) }, pipeline);
  }

  #take(change: SlotChange, pipeline: Pipeline): void {
    const { slots, strategy, changed, broken } = this.#options;
    const { stage, version } = change;
    if (slots === null) return;
    if (version <= Math.max(this.#taken.get(stage) ?? 1, slots.version(stage))) return;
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

  /**
   * Something has become durable, here or at a receiver.
   * @param isSettled the operator has postponed no work for input that is durable
   */
  progressed(inbox: Inbox, isSettled: boolean, sink: TaskSink | null): void {
    const { slots, drain, ports, moves, moved, broken } = this.#options;
    slots?.progressed();
    const handOver = (version: number): boolean => sink?.handOver?.(version) ?? true;
    const version = isSettled ? drain.progress(inbox, ports, handOver) : null;
    if (version === null) return;
    if (moves === null) return inbox.sendTurned(version);
    moves.leave(version).then(() => {
      inbox.sendTurned(version);
      moved();
    }, broken);
  }

  /**
   * Resolves when the state that `batch` needs has been imported; null if there is no need to wait.
   */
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

  /** No pending handover prevents the task from ending with its input. */
  get isOver(): boolean {
    return this.#options.moves?.isOver ?? true;
  }
}
