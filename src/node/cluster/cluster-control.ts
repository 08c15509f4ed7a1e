/**
 * This node's part in the control log of the cluster: its voter, and what it does about the others.
 *
 * Invariants
 *   C1  Membership is a hint: it makes no node dead by itself. But its news are acted upon at once, because
 *       the tasks and files of a dead node stand still until it is removed.
 *   C2  The number of copies that this node was told at its start is proposed until it is decided.
 *   C3  A node whose log is empty belongs to the first cluster whose leader asked for it. One that begins a cluster
 *       itself does not: it is asked again when that has a name.
 */

import { type ControlRow, methodsOf, remote } from '../../api/index.ts';
import {
  type Command,
  type ControlLog,
  type ControlState,
  type Outcome,
  type Role,
  VoterLog,
} from '../../control/index.ts';
import {
  type Clock,
  fault,
  type Logger,
  type Random,
  reasonOf,
  type Timer,
} from '../../core/index.ts';
import type { MemberEvent, MembershipDriver } from '../../membership/index.ts';
import type { Disk, SyncMode } from '../../storage/index.ts';
import type { Transport } from '../../transport/index.ts';
import { askNode } from '../ask-node.ts';
import { Admission, isLiving } from './admission.ts';
import type { RequestHandler } from './connection-router.ts';
import { type ControlPeer, controlPeerRequests, type Introduction } from './control-peer.ts';
import { LeaderWatch } from './leader-watch.ts';
import { patienceByAddress } from './patience.ts';
import { VoterSearch } from './voter-search.ts';
import { Votes } from './votes.ts';

/** Between two looks at the members, when membership has no news. */
const LOOK_MS = 250;
/** News of membership that are acted upon at once (C1). */
const NEWS: ReadonlySet<MemberEvent['kind']> = new Set(['joined', 'alive', 'left', 'dead']);
/** How long another node may take to answer. */
const ANSWER_MS = 2000;

export interface ClusterControlOptions {
  readonly disk: Disk;
  readonly dir: string;
  readonly sync: SyncMode;
  readonly address: string;
  readonly nodeId: string;
  readonly cores: number;
  /** The id of the store of this node's files. */
  readonly store: string;
  /** how many copies of each file the cluster is to have; what was decided before unless given */
  readonly copies?: number;
  /** this node begins a cluster, unless its log says that it belongs to one */
  readonly first: boolean;
  /** The cluster that the node belongs to. Its state shows that only once a leader is elected. */
  readonly cluster?: string | null;
  readonly voters: 1 | 3 | 5;
  readonly replaceAfterMs?: number;
  readonly deadAfterMs: number;
  readonly transport: Transport;
  readonly membership: Pick<MembershipDriver, 'members' | 'remember' | 'expect' | 'subscribe'>;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
}

export class ClusterControl {
  readonly #options: ClusterControlOptions;
  readonly #voter: VoterLog;
  readonly #self: Omit<Introduction, 'cluster'>;
  readonly #over = new AbortController();
  readonly #unsubscribe: () => void;
  readonly #admission: Admission;
  readonly #votes: Votes;
  readonly #leaderWatch: LeaderWatch;
  readonly #voterSearch: VoterSearch;
  #timer: Timer | null = null;
  /** The cluster of this node's log, or else the first that asked for it (C3). */
  #promised: string | null;
  /** The number of copies that is still to be decided (C2). */
  #copies: number | null;

  private constructor(options: ClusterControlOptions, voter: VoterLog) {
    const { nodeId, cores, store, copies = null, membership, transport, clock, log } = options;
    this.#options = options;
    this.#voter = voter;
    this.#copies = copies;
    this.#promised = options.cluster ?? null;
    this.#self = { voter: voter.id, node: nodeId, cores, store };
    const over = this.#over.signal;
    const asker = { transport, clock, answerMs: ANSWER_MS, over };
    const ask = <T>(address: string, work: (peer: ControlPeer) => Promise<T>): Promise<T> =>
      askNode(asker, address, (rpc) => work(remote<ControlPeer>(controlPeerRequests, rpc)));
    const shared = { voter, ask, clock, log };
    this.#admission = new Admission({ ...shared, membership, self: this.#self });
    this.#votes = new Votes({ ...shared, over });
    this.#leaderWatch = new LeaderWatch(clock, log);
    const found = (id: string, address: string): void => voter.foundVoter(id, address);
    this.#voterSearch = new VoterSearch({ clock, log, ask, found });
    membership.remember(voter.members.map((member) => member.address));
    this.#unsubscribe = membership.subscribe(({ kind }) => {
      if (NEWS.has(kind)) this.#act();
    });
  }

  /** @throws CONTROL_LOG_INVALID, LOG_CORRUPT, DISK_FAILED, DISK_FULL */
  static async open(options: ClusterControlOptions): Promise<ClusterControl> {
    const { disk, dir, sync, clock, log, random, transport, address, voters, replaceAfterMs } =
      options;
    const voter = await VoterLog.open({
      disk,
      dir,
      sync,
      clock,
      log,
      random,
      transport,
      address,
      begin: options.first ? 'alone' : 'joins',
      voters,
      deadAfterMs: options.deadAfterMs,
      ...(replaceAfterMs === undefined ? {} : { replaceAfterMs }),
    });
    const control = new ClusterControl(options, voter);
    voter.onRole((role) => control.#roleChanged(role));
    control.#look();
    return control;
  }

  /** `host:port` of this node */
  get address(): string {
    return this.#options.address;
  }

  get term(): number {
    return this.#voter.newestTerm;
  }

  get state(): ControlState {
    return this.#voter.state;
  }

  /** The log of all decisions, as this node knows it. */
  get log(): ControlLog {
    return this.#voter;
  }

  /** What this part of the node answers to others. */
  get handler(): RequestHandler {
    const peer: ControlPeer = {
      introduce: async (cluster) => {
        if (this.#isBeginning)
          throw fault('CONTROL_UNAVAILABLE', { reason: 'this node is bootstrapping a cluster' });
        this.#promised ??= cluster; // an empty node joins the first cluster that asks (C3)
        return { ...this.#self, cluster: this.state.cluster ?? this.#promised };
      },
      voter: async () => ({ voter: this.#voter.id }),
      takeVote: (address) => this.removeVoter(address),
    };
    return {
      receiver: (connection) => this.#voter.receiver(connection),
      methods: () => methodsOf<ControlPeer>(controlPeerRequests, () => peer),
    };
  }

  get #isBeginning(): boolean {
    return this.#options.first && this.state.cluster === null && this.#voter.members.length <= 1;
  }

  /** Decides `command`, wherever the leader is. @throws CONTROL_UNAVAILABLE */
  propose(command: Command): Promise<Outcome> {
    return this.#voter.propose(command);
  }

  /** The leader and the voters, as far as this node knows. */
  row(): ControlRow {
    const { role, members } = this.#voter;
    return {
      role: role.kind,
      term: this.#voter.newestTerm,
      leader: this.#leader(role),
      voters: members.filter(({ votes }) => votes).map(({ address }) => address),
      nodes: [...this.#voter.state.nodes.keys()],
    };
  }

  #leader(role: Role): string | null {
    if (role.kind === 'leader') return this.#options.address;
    return role.kind === 'follower' ? role.leader : null;
  }

  /** As `Votes.take`. */
  removeVoter(address: string): Promise<void> {
    return this.#votes.take(address);
  }

  /** As `VoterLog.handOver`. */
  handOver(among?: readonly string[]): Promise<void> {
    return this.#voter.handOver(among);
  }

  /** As `Votes.giveBack`. */
  giveVoteBack(): Promise<void> {
    return this.#votes.giveBack();
  }

  async close(): Promise<void> {
    this.#over.abort();
    this.#unsubscribe();
    this.#timer?.cancel();
    await this.#voter.close();
  }

  #roleChanged(role: Role): void {
    const { log } = this.#options;
    if (role.kind === 'leader') {
      log.info(`this node is now the leader, in term ${role.term}`);
      this.#act();
    }
    if (role.kind === 'failed') log.error(`the control log failed: ${reasonOf(role.reason)}`);
    else if (role.kind === 'follower' && role.leader !== null) {
      log.info(`${role.leader} is the leader in term ${role.term}`);
    }
  }

  #look(): void {
    this.#timer = this.#options.clock.timer(LOOK_MS, () => this.#look());
    const members = this.#options.membership.members();
    const row = this.row();
    this.#leaderWatch.look(row, members.length > 1);
    this.#voterSearch.look(row.leader, members.filter(isLiving));
    this.#act();
  }

  #act(): void {
    const { membership, deadAfterMs } = this.#options;
    this.#voter.setPatience(patienceByAddress(membership.members(), this.state.nodes, deadAfterMs));
    if (this.#copies !== null) this.#proposeCopies(this.#copies);
    this.#admission.act();
  }

  /** Proposes the replication factor given at startup until it is committed (C2). */
  #proposeCopies(copies: number): void {
    const { index, hydfs } = this.state;
    if (index === 0) return; // this node does not know the log yet
    if (hydfs.copies === copies) this.#copies = null;
    else this.#admission.decide('copies', { kind: 'hydfs-copies', copies });
  }
}
