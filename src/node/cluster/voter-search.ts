/**
 * Finds the voters of this node's log while there is no leader.
 *
 * The log has the addresses that they had. When several come back at others (another subnet, a cloud that
 * starts its machines anew), none can reach enough of them to be elected, and only a leader could write
 * new addresses. So each asks the living members for the ids of their voters.
 */
import { type Clock, type Logger, reasonOf } from '../../core/index.ts';
import type { MemberView } from '../../membership/index.ts';
import type { AskPeer } from './control-peer.ts';

/** Longer than most elections: usually a leader is elected before. */
const LEADERLESS_MS = 1000;

export interface VoterSearchOptions {
  readonly clock: Clock;
  readonly log: Logger;
  readonly ask: AskPeer;
  /** Voter `id` is at `address`. */
  readonly found: (id: string, address: string) => void;
}

export class VoterSearch {
  readonly #options: VoterSearchOptions;
  /** Ids of the nodes that were asked. */
  readonly #asked = new Set<string>();
  #ledAt: number;

  constructor(options: VoterSearchOptions) {
    this.#options = options;
    this.#ledAt = options.clock.now();
  }

  /** Called a few times a second; asks each living member once for each time without a leader. */
  look(leader: string | null, living: readonly MemberView[]): void {
    const now = this.#options.clock.now();
    if (leader !== null) {
      this.#ledAt = now;
      this.#asked.clear();
    }
    if (now - this.#ledAt < LEADERLESS_MS) return;
    for (const member of living) if (!member.isSelf) void this.#meet(member);
  }

  async #meet({ id, address }: MemberView): Promise<void> {
    if (this.#asked.has(id)) return;
    this.#asked.add(id);
    const { ask, found, log } = this.#options;
    try {
      found((await ask(address, (peer) => peer.voter())).voter, address);
    } catch (error) {
      this.#asked.delete(id); // the node may still be starting
      log.debug('a node did not report its voter ID', { node: id, reason: reasonOf(error) });
    }
  }
}
