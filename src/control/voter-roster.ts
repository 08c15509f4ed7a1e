/**
 * Tracks which nodes are alive, according to the failure detector. From that, the Raft leader
 * decides which nodes should vote; the rules are in `voter-keeper.ts`.
 */
import { type Change, type Runner, votersOf } from './raft/index.ts';
import { type KeeperView, nextChange, type VoterNode } from './voter-keeper.ts';
import { FORGET_AFTER_MS, MOVED_MS, REPLACE_AFTER_MS, type VoterOptions } from './voter-options.ts';

type RaftState = Runner['state'];

/** What membership says of a node whose voter is `id`. */
export interface NodeNews {
  readonly id: string;
  readonly address: string;
  readonly alive: boolean;
  /** Another voter has taken its address. Unless it reappears within `MOVED_MS`, it is replaced. */
  readonly superseded?: boolean;
}

export class VoterRoster {
  readonly #options: VoterOptions;
  readonly #nodes = new Map<string, VoterNode>();

  constructor(options: VoterOptions) {
    this.#options = options;
  }

  note({ id, address, alive, superseded = false }: NodeNews): void {
    const now = this.#options.clock.now();
    const since = this.#nodes.get(id)?.deadSince ?? now;
    const isReplaced = superseded && now - since >= MOVED_MS;
    // Counting it as dead for ever skips the usual wait for its return.
    const dead = isReplaced ? Number.NEGATIVE_INFINITY : since;
    this.#nodes.set(id, { id, address, deadSince: alive ? null : dead });
  }

  forget(id: string): void {
    this.#nodes.delete(id);
  }

  /** The next change of the members that a leader should ask for, if any. */
  wantedChange({ id: self, role, log, limits }: RaftState): Change | null {
    const { clock, voters = null } = this.#options;
    const { replaceAfterMs = REPLACE_AFTER_MS, forgetAfterMs = FORGET_AFTER_MS } = this.#options;
    if (voters === null || role.kind !== 'leader') return null;
    const caughtUp = (id: string): boolean => {
      const progress = role.progress.get(id);
      // This check may directly follow a count of the voters, before any of them has responded again.
      const answers = progress !== undefined && progress.silent <= 1;
      return answers && progress.match + limits.promoteLag >= log.last;
    };
    const view: KeeperView = {
      members: log.members,
      self,
      nodes: this.#nodes,
      caughtUp,
      voters,
      replaceAfterMs,
      forgetAfterMs,
      now: clock.now(),
    };
    return nextChange(view);
  }
}

/** The voter to which a leader can hand over: that with the longest log, of all or of `among`. */
export function successorOf(state: RaftState, among?: readonly string[]): string | null {
  if (state.role.kind !== 'leader') return null;
  const others = votersOf(state.log.members).filter(({ id }) => id !== state.id);
  const { progress } = state.role;
  const best = others.toSorted(
    (a, b) => (progress.get(b.id)?.match ?? 0) - (progress.get(a.id)?.match ?? 0),
  );
  return best.find(({ id }) => among?.includes(id) ?? true)?.id ?? null;
}
