/**
 * States that go to another task with their keys, when the slots of a stage are shared out anew.
 *
 *   log of task 0      ... changes ... | changes: oslo is gone | checkpoint: version 2
 *                                      ^                          `turned 2` to the producers
 *   moved/1-1              states of oslo, end                     |
 *                                                                  v first tuple behind the turn
 *   log of task 1      ... changes ...                             | changes: oslo | checkpoint: taken | ...
 *
 * Invariants
 *   G1  A task gives a state up when all that it got by earlier tables has taken effect. Until it says so
 *       (`turned`), producers keep back tuples and ends for the tasks that get keys (E3 of `output-slots.ts`). So nobody
 *       changes the state of a key while it moves, and what was given is whole when it is needed.
 *   G2  The states are whole in the file of their receiver before the log says that they are gone. A process that was
 *       started meanwhile may have them again: then it is asked once more.
 *   G3  They are taken in before the first tuple behind the turn, before the task gives anything up itself, and
 *       before it answers the end of its input. Its log has them before its process does, and a checkpoint behind
 *       them says which they are: a successor that lacks it takes the same ones in again, which changes nothing.
 *   G4  What is to be given up by a table that a producer has begun to deal by is given up before the task ends, though
 *       all its producers have ended. The log says from the first record behind such a turn that it is owed.
 *   G5  No snapshot counts that was begun before a move was over: it may lack states that the log still has, or has.
 */
import { failpoint } from '../../core/index.ts';
import { taskName } from '../../job/index.ts';
import type { Operator } from '../../operator/index.ts';
import type { SlotChange } from '../channels/output-slots.ts';
import type { LogCommit } from '../commits/log-commit.ts';
import type { StagedBatch } from '../commits/staged-batch.ts';
import type { TaskContext } from '../tasks/task-context.ts';
import { arrivedStates, GivenStates, type MovedStates } from './moved-states.ts';
import type { StateSnapshots } from './state-snapshots.ts';

export interface StateMovesOptions {
  readonly context: TaskContext;
  readonly log: LogCommit;
  readonly snapshots: StateSnapshots;
  /** what the log says */
  readonly moved: MovedStates;
  /** the newest table of its stage by which a producer was dealing */
  readonly owed: number;
  /** by which the task began */
  readonly first: Uint16Array;
}

export class StateMoves {
  readonly #options: StateMovesOptions;
  #moved: MovedStates;
  #owed: number;
  /** The newest table that the leader has told of. */
  #announced: SlotChange | null = null;
  #nextAnnouncement = Promise.withResolvers<void>();
  /** The table by which states are here, where it is known. */
  #held: Pick<SlotChange, 'version' | 'table'>;
  #operator: Operator | null = null;
  /** One after the other. */
  #last: Promise<void> = Promise.resolve();

  constructor(options: StateMovesOptions) {
    this.#options = options;
    this.#moved = options.moved;
    this.#owed = options.owed;
    this.#held = { version: 1, table: options.first };
  }

  /** States of other tasks have been taken in. */
  get hasTaken(): boolean {
    return Object.keys(this.#moved.taken).length > 0;
  }

  /** The newest table by which a producer deals, as far as the task has heard. */
  get owed(): number {
    return this.#owed;
  }

  /** Nothing has to be given up before the task may end (G4). */
  get isOver(): boolean {
    return this.#moved.version >= this.#owed;
  }

  use(operator: Operator): void {
    this.#operator = operator;
  }

  /** The leader has decided another table. */
  announce(change: SlotChange): void {
    this.#announced = change;
    this.#nextAnnouncement.resolve();
    this.#nextAnnouncement = Promise.withResolvers();
  }

  /** A producer deals by table `version`. */
  hear(version: number): void {
    this.#owed = Math.max(this.#owed, version);
    this.#options.log.owes(this.#owed);
  }

  /** Gives up what belongs to others by table `version`; all that came by earlier ones has taken effect (G1). */
  leave(version: number): Promise<void> {
    return this.#next(async () => {
      await this.#takeIn();
      if (version <= this.#moved.version) return;
      await this.#giveUp(version, await this.#leaving(version));
      this.#moved = { ...this.#moved, version };
      await this.#options.log.moved(this.#moved);
    });
  }

  /** Takes in what others have given to the task (G3). */
  arrive(): Promise<void> {
    return this.#next(() => this.#takeIn());
  }

  #next(work: () => Promise<void>): Promise<void> {
    this.#last = this.#last.then(work);
    return this.#last;
  }

  /** For each task that gets some, the slots that it gets by table `version`. */
  async #leaving(version: number): Promise<ReadonlyMap<number, readonly number[]>> {
    while (this.#announced === null || this.#announced.version < version)
      await this.#nextAnnouncement.promise;
    // the next table is decided when whoever loses slots by this one has given them up
    if (this.#announced.version > version) return new Map();
    const { table } = this.#announced;
    const before = this.#held.version === version - 1 ? this.#held.table : null;
    this.#held = { version, table };
    return leavingSlots(table, before, this.#options.context.attempt.index);
  }

  async #giveUp(version: number, leaving: ReadonlyMap<number, readonly number[]>): Promise<void> {
    const operator = this.#operator;
    if (leaving.size === 0 || operator === null) return;
    const { context, log, snapshots } = this.#options;
    const { attempt: from, services } = context;
    const files = [...leaving.keys()].map((index) => {
      return new GivenStates(services.fs, { from, to: { ...from, index }, version });
    });
    const shares = [...leaving.values()];
    const goOn = snapshots.suspend();
    for (let isOver = false; !isOver; ) {
      const { restarts } = operator;
      const gone = await release(operator, shares, files);
      if (gone === null) continue; // the next process has all of them
      for (const file of files) await file.end();
      failpoint('task.states-given');
      for (const changes of gone) await log.commit(changing(changes));
      isOver = operator.restarts === restarts; // G2
    }
    goOn();
    failpoint('task.states-gone');
    for (const [index, { length }] of leaving) {
      const to = taskName(context.plan, { ...from, index });
      context.diagnostics.line(`moved the state of ${length} slots to ${to}`);
    }
  }

  async #takeIn(): Promise<void> {
    const { context, log, snapshots } = this.#options;
    const { attempt, services } = context;
    const arrived = await arrivedStates(services.fs, attempt, this.#moved.taken);
    if (arrived === null) return;
    const goOn = snapshots.suspend();
    for await (const states of arrived.read()) {
      await log.commit(changing(states));
      await this.#operator?.take?.(states);
    }
    failpoint('task.states-taken');
    this.#moved = { ...this.#moved, taken: arrived.taken };
    await log.moved(this.#moved);
    goOn();
    context.diagnostics.line('restored the state of the keys that moved to this task');
    await arrived.trim();
  }
}

/** For each task that gets some, the slots that `from` has by `before` and not by `table`; null: it may have any. */
export function leavingSlots(
  table: Uint16Array,
  before: Uint16Array | null,
  from: number,
): ReadonlyMap<number, readonly number[]> {
  const leaving = new Map<number, number[]>();
  for (const [slot, to] of table.entries()) {
    if (to === from || (before !== null && before[slot] !== from)) continue;
    const slots = leaving.get(to);
    if (slots === undefined) leaving.set(to, [slot]);
    else slots.push(slot);
  }
  return leaving;
}

/** Puts the states of each share into its file; gives what has changed by that, or null when the process has died. */
async function release(
  operator: Operator,
  shares: readonly (readonly number[])[],
  files: readonly GivenStates[],
): Promise<Uint8Array[] | null> {
  const gone: Uint8Array[] = [];
  for (const file of files) file.begin();
  for (;;) {
    const part = (await operator.release?.(shares)) ?? null;
    if (part === null || part.states.length === 0) return part && gone;
    await files[part.share].add(part.states);
    gone.push(part.changes);
  }
}

/** Nothing but a change of the operator's state. */
function changing(changes: Uint8Array): StagedBatch {
  const counts = { tuplesIn: 0, tuplesOut: 0, filtered: 0 };
  return { inputs: [], outputs: [], deaths: [], keep: null, changes: [changes], ...counts };
}
