/**
 * Takes votes from nodes: on request, and from a node that leaves.
 *
 *   V1  Who votes is decided by the leader; other nodes pass the request on to it.
 *   V2  A node that leaves gives its vote back first. Otherwise a cluster that shrinks node by node ends
 *       with voters that nobody can reach. Without a leader the node leaves all the same.
 */
import type { VoterLog } from '../../control/index.ts';
import { type Clock, fault, isFault, type Logger, reasonOf, sleep } from '../../core/index.ts';
import type { AskPeer } from './control-peer.ts';

/** How long a change waits for another one that is under way. */
const CHANGE_MS = 2000;
/** How long a node that leaves tries to give its vote back. */
const GIVE_BACK_MS = 3000;
const RETRY_MS = 100;

export interface VotesOptions {
  readonly voter: VoterLog;
  readonly ask: AskPeer;
  readonly clock: Clock;
  readonly log: Logger;
  /** aborts when this node ends */
  readonly over: AbortSignal;
}

export class Votes {
  readonly #options: VotesOptions;

  constructor(options: VotesOptions) {
    this.#options = options;
  }

  /**
   * Takes the vote from the node with this address or voter id; another node gets it, if there is one.
   * @throws VOTER_UNKNOWN, CONTROL_UNAVAILABLE
   */
  async take(address: string): Promise<void> {
    const { voter, ask } = this.#options;
    const { role, members } = voter;
    const voters = members.filter(({ votes }) => votes);
    const found = voters.find((member) => member.address === address || member.id === address);
    if (found === undefined) {
      const known = voters.map((member) => member.address).join(', ') || 'none known';
      throw fault('VOTER_UNKNOWN', { address, voters: known });
    }
    if (role.kind === 'leader') return this.#decide(found.id);
    const leader = role.kind === 'follower' ? role.leader : null;
    if (leader === null) throw fault('CONTROL_UNAVAILABLE', { reason: 'no leader is known' });
    await ask(leader, (peer) => peer.takeVote(address)); // the leader decides who votes (V1)
  }

  /** Gives up this node's vote before it leaves, if there is a leader (V2). Never rejects. */
  async giveBack(): Promise<void> {
    const { voter, clock, log, over } = this.#options;
    const until = clock.now() + GIVE_BACK_MS;
    while (this.#canGiveBack() && clock.now() < until && !over.aborted) {
      try {
        return await this.take(voter.id);
      } catch (error) {
        if (isFault(error, 'VOTER_UNKNOWN')) return;
        log.debug('this node could not give up its vote yet', {
          voter: voter.id,
          reason: reasonOf(error),
        });
      }
      await sleep(clock, RETRY_MS, over);
    }
  }

  /** Only one change can be under way, so this one is tried again. */
  async #decide(id: string): Promise<void> {
    const { voter, clock, over } = this.#options;
    const until = clock.now() + CHANGE_MS;
    for (;;) {
      try {
        await voter.change({ kind: 'remove', id });
        // The next look notes the node again, behind all others that could get the vote.
        return voter.forgetNode(id);
      } catch (error) {
        const again = voter.role.kind === 'leader' && clock.now() < until;
        if (!again || !isFault(error, 'CONTROL_UNAVAILABLE')) throw error;
        await sleep(clock, RETRY_MS, over);
      }
    }
  }

  /** True for a follower that votes beside others. */
  #canGiveBack(): boolean {
    const { role, members, id } = this.#options.voter;
    const voters = members.filter(({ votes }) => votes);
    return role.kind === 'follower' && voters.length > 1 && voters.some((each) => each.id === id);
  }
}
