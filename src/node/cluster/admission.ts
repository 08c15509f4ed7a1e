/**
 * Keeps the list of nodes and the candidates for votes, while this node leads.
 *
 * Invariants
 *   A1  The leader asks every living node for the id of its voter, which is kept with the voter's log and so
 *       survives restarts, and names it to the voter log, which decides who votes. A voter that died before
 *       this node led cannot be asked: its address tells that it is gone. If another living voter has that
 *       address, the dead one will not come back, and is replaced at once.
 *   A2  The leader admits nodes that live and removes those that are dead or have left. Each is a command,
 *       proposed again while the state says otherwise.
 *   A3  A node that membership does not list although it was admitted died when no living node was there to
 *       notice. Membership is asked to watch it, and detects that like any other failure. If a new node has
 *       its address, it stays until that has answered: a restart replaces it without copying its files.
 *   A4  A node belongs to one cluster. Two clusters may meet when the first node of one was started anew
 *       without its data: their logs have nothing in common, and a voter that took entries of both would hold
 *       what was never decided. So the leader names its cluster when it asks, and admits no node that belongs,
 *       or has promised itself, to another.
 *   A5  A store and its voter are on one node. Of living nodes with copies of one data directory, only one is
 *       admitted, or they would replace each other for ever, and each would get a part of the appends.
 */
import type { ControlState, VoterLog } from '../../control/index.ts';
import { type Clock, fault, type Logger, reasonOf } from '../../core/index.ts';
import type { MembershipDriver, MemberView } from '../../membership/index.ts';
import type { AskPeer, Introduction } from './control-peer.ts';

export interface AdmissionOptions {
  readonly voter: VoterLog;
  /** what this node says about itself */
  readonly self: Omit<Introduction, 'cluster'>;
  readonly membership: Pick<MembershipDriver, 'members' | 'expect'>;
  readonly ask: AskPeer;
  readonly clock: Clock;
  readonly log: Logger;
}

type Decision =
  | { kind: 'node-admit'; node: string; address: string; cores: number; store: string }
  | { kind: 'node-remove'; node: string }
  | { kind: 'hydfs-copies'; copies: number };

export class Admission {
  readonly #options: AdmissionOptions;
  /** Introductions by node id. */
  readonly #known = new Map<string, Omit<Introduction, 'cluster'>>();
  /** Ids of nodes that belong to other clusters. */
  readonly #strangers = new Set<string>();
  /** Ids of nodes that were reported as copies (A5). */
  readonly #reported = new Set<string>();
  readonly #asking = new Set<string>();
  readonly #proposing = new Set<string>();
  /** Ids of nodes that have failed to introduce themselves. */
  readonly #silent = new Set<string>();

  constructor(options: AdmissionOptions) {
    this.#options = options;
    this.#known.set(options.self.node, options.self);
  }

  /** Does what is missing. Called a few times a second, so nothing has to be remembered. */
  act(): void {
    if (this.#options.voter.role.kind !== 'leader') return;
    const members = this.#options.membership.members();
    for (const member of members) this.#introduce(member);
    const distinct = this.#withoutCopies(members);
    this.#noteVoters(distinct);
    this.#admit(distinct);
    this.#checkUnlisted(members);
  }

  /** Proposes `decision`, unless one about the same thing is under way. */
  decide(about: string, decision: Decision): void {
    if (this.#proposing.has(about)) return;
    this.#proposing.add(about);
    const { voter, clock, log } = this.#options;
    const { newestTerm: term } = voter;
    const begins = this.#state.cluster === null;
    voter
      .propose({ ...decision, term, at: clock.wall() })
      .then((outcome) => {
        if (outcome.ok) log.info(`committed: ${decision.kind} ${about}`, { term });
        if (begins) this.act(); // from here on other nodes can be asked
      })
      .catch((error: unknown) =>
        log.debug('a control command was not committed and will be retried', {
          reason: reasonOf(error),
        }),
      )
      .finally(() => this.#proposing.delete(about));
  }

  get #state(): ControlState {
    return this.#options.voter.state;
  }

  /** Asks a live node for its voter id, which survives restarts (A1). */
  #introduce(member: MemberView): void {
    const { cluster } = this.#state;
    if (cluster === null || !isLiving(member)) return;
    if (this.#isMet(member) || this.#asking.has(member.id)) return;
    this.#asking.add(member.id);
    const { ask, log } = this.#options;
    ask(member.address, (peer) => peer.introduce(cluster))
      .then((reply) => {
        if (reply.node !== member.id) return;
        if (reply.cluster === cluster) this.#known.set(member.id, reply);
        else this.#avoid(member);
        this.act();
      })
      .catch((error: unknown) => {
        this.#silent.add(member.id);
        log.debug('a node did not answer the admission request', {
          node: member.id,
          reason: reasonOf(error),
        });
      })
      .finally(() => this.#asking.delete(member.id));
  }

  #isMet({ id }: MemberView): boolean {
    return this.#known.has(id) || this.#strangers.has(id);
  }

  /** Refuses to admit a node that belongs to another cluster (A4). */
  #avoid({ id, address }: MemberView): void {
    this.#strangers.add(id);
    this.#options.log.error(fault('CLUSTER_OTHER', { address }).message);
  }

  /** A5. A store stays with this node, else with the admitted one, else with the first to answer. */
  #withoutCopies(members: readonly MemberView[]): MemberView[] {
    const candidates = members.filter((member) => this.#mayBeAdmitted(member));
    const byId = new Map(candidates.map((member) => [member.id, member]));
    const claims = [this.#options.self, ...this.#state.nodes.values(), ...this.#known.values()];
    const holders = new Map<string, MemberView>();
    const copies = new Set<MemberView>();
    for (const { node, store } of claims) {
      const member = byId.get(node);
      if (member === undefined || store === null) continue;
      const holder = holders.get(store) ?? member;
      holders.set(store, holder);
      if (holder.address === member.address) continue;
      copies.add(member);
      this.#reportCopy(member, holder);
    }
    return members.filter((member) => !copies.has(member));
  }

  /** Until both have answered, one may be just the former address of the other. */
  #reportCopy(copy: MemberView, holder: MemberView): void {
    if (!this.#isMet(copy) || !this.#isMet(holder) || this.#reported.has(copy.id)) return;
    this.#reported.add(copy.id);
    const addresses = { address: copy.address, holder: holder.address };
    this.#options.log.warn(fault('NODE_COPIED', addresses).message);
  }

  /** A1. A voter lives when any node with its id does: a restarted node leaves a dead one behind. */
  #noteVoters(members: readonly MemberView[]): void {
    const { voter } = this.#options;
    const notes = new Map<string, { id: string; address: string; alive: boolean }>();
    for (const member of members) {
      const id = this.#known.get(member.id)?.voter;
      if (id === undefined || notes.get(id)?.alive === true) continue;
      notes.set(id, { id, address: member.address, alive: isLiving(member) });
    }
    for (const { id, address } of voter.members) {
      const mayBe = members.some(
        (member) => member.address === address && isLiving(member) && !this.#isMet(member),
      );
      if (!notes.has(id) && !mayBe) notes.set(id, { id, address, alive: false });
    }
    const alive = [...notes.values()].filter((note) => note.alive);
    const taken = new Set(alive.map(({ address }) => address));
    for (const note of notes.values()) {
      voter.noteNode({ ...note, superseded: !note.alive && taken.has(note.address) });
    }
  }

  /** Admits live nodes and removes dead ones (A2). */
  #admit(members: readonly MemberView[]): void {
    const { nodes } = this.#state;
    for (const member of members) {
      const { id, address } = member;
      const known = this.#known.get(id);
      const admitted = nodes.get(id);
      if (isLiving(member) && known !== undefined && admitted?.store !== known.store) {
        const { cores, store } = known;
        this.decide(id, { kind: 'node-admit', node: id, address, cores, store });
      } else if (!isLiving(member) && admitted !== undefined) {
        this.decide(id, { kind: 'node-remove', node: id });
      }
    }
  }

  /** Has membership watch the admitted nodes that it does not list, or removes them (A3). */
  #checkUnlisted(members: readonly MemberView[]): void {
    for (const { node, address } of this.#state.nodes.values()) {
      const listed = members.find((member) => member.address === address);
      if (listed === undefined) this.#options.membership.expect(node);
      else if (listed.id !== node && !this.#mayBeAdmitted(listed)) {
        this.decide(node, { kind: 'node-remove', node });
      }
    }
  }

  #mayBeAdmitted(member: MemberView): boolean {
    const { id } = member;
    const hasFailed = this.#strangers.has(id) || this.#silent.has(id);
    return isLiving(member) && (this.#known.has(id) || !hasFailed);
  }
}

export function isLiving({ status }: MemberView): boolean {
  return status === 'alive' || status === 'suspect';
}
