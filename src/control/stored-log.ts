/**
 * The control log of a cluster node that is not running.
 *
 * A voter does not store which of its entries are committed. Any of them may be, so all count.
 */
import type { Disk } from '../storage/index.ts';
import type { Command } from './command.ts';
import {
  decodeMembers,
  type Image,
  type Members,
  peekImage,
  RaftStore,
  type StoreOptions,
} from './raft/index.ts';
import { restore, snapshot } from './snapshot.ts';
import { apply, type ControlState, emptyState } from './state.ts';
import { readCommand } from './voter-messages.ts';

export interface ReplayedLog {
  /** The state after the last entry. */
  readonly state: ControlState;
  /** The time of the last decision; null if the log ends with a snapshot. */
  readonly decidedAt: number | null;
  /** The last address of each store that the log has admitted. */
  readonly addresses: ReadonlyMap<string, string>;
}

export class StoredLog {
  readonly #dir: string;
  readonly #image: Image;

  private constructor(dir: string, image: Image) {
    this.#dir = dir;
    this.#image = image;
  }

  /** Changes nothing on disk. Null if there is no log. @throws CONTROL_LOG_INVALID, LOG_CORRUPT */
  static async read(disk: Disk, dir: string): Promise<StoredLog | null> {
    const image = await peekImage(disk, dir);
    return image === null ? null : new StoredLog(dir, image);
  }

  get voter(): string {
    return this.#image.id;
  }

  get term(): number {
    return this.#image.hard.term;
  }

  /** The newest list of voters and learners. */
  members(): Members {
    const entry = this.#image.entries.findLast(({ type }) => type === 'members');
    return entry === undefined ? this.#image.snapshot.members : decodeMembers(entry.data);
  }

  /** The id of the cluster, without replaying more of the log than that needs. */
  cluster(): string | null {
    let state = this.#firstState();
    for (const command of this.#commands()) {
      if (state.cluster !== null) break;
      state = apply(state, command).state;
    }
    return state.cluster;
  }

  replay(): ReplayedLog {
    let state = this.#firstState();
    let decidedAt: number | null = null;
    const addresses = new Map<string, string>();
    for (const { store, address } of state.nodes.values()) {
      if (store !== null) addresses.set(store, address);
    }
    for (const command of this.#commands()) {
      state = apply(state, command).state;
      decidedAt = Math.max(decidedAt ?? 0, command.at);
      if (command.kind === 'node-admit' && command.store !== undefined) {
        addresses.set(command.store, command.address);
      }
    }
    return { state, decidedAt, addresses };
  }

  /**
   * Replaces the log by `state`, with this node as the only voter. That is one record, so a crash
   * leaves either the old log or the new one.
   */
  async replace(
    options: Pick<StoreOptions, 'disk' | 'log' | 'random'>,
    state: ControlState,
    address: string,
  ): Promise<void> {
    const { term } = state;
    const last = this.#image.entries.at(-1) ?? this.#image.snapshot;
    const members = [{ id: this.voter, address, votes: true }];
    const store = await RaftStore.open({ ...options, dir: this.#dir, sync: 'always', begin: null });
    try {
      await store.append({
        seq: 0,
        hard: { term, vote: null },
        snapshot: { index: last.index + 1, term, members, data: snapshot(state) },
        entries: [],
      });
    } finally {
      await store.close();
    }
  }

  #firstState(): ControlState {
    const { data } = this.#image.snapshot;
    return data.length === 0 ? emptyState : restore(data);
  }

  *#commands(): Generator<Command> {
    for (const { type, data } of this.#image.entries) {
      if (type === 'command') yield readCommand(data, this.#dir);
    }
  }
}
