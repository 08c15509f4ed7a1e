/**
 * What an offline node does meanwhile. As a client of its cluster, it follows who the members are
 * and whether they miss it. On a full disk it also deletes its copies of deleted files, because
 * `fs rm` and `clean` could otherwise never free the space that it needs to return.
 */
import {
  type ClusterService,
  clusterRequests,
  type FileService,
  fileRequests,
  remote,
} from '../../../api/index.ts';
import { reasonOf, sleep } from '../../../core/index.ts';
import { ObsoleteCopies } from '../../../hydfs/index.ts';
import type { DiskMonitor } from '../../../storage/index.ts';
import { keyedSockets, type RpcClient, TcpTransport } from '../../../transport/index.ts';
import { askNode, type NodeAsker } from '../../ask-node.ts';
import { type ControlPeer, controlPeerRequests } from '../control-peer.ts';
import type { NodeHome } from '../node-home.ts';
import { isMissed, type PeerView, type Standing } from './decisions.ts';
import type { StoreOwner } from './stored-member.ts';

const SURVEY_MS = 3000;
const ANSWER_MS = 5000;
const DISCARD_MS = 600_000;
/** Successive surveys that must agree, so that an election calls no node back. */
const MISSED_SURVEYS = 3;
/** A search for obsolete copies sends one request per file, so it gets a tenth of the time. */
const DISCARD_REST_FACTOR = 9;

export interface AbsenceOptions {
  readonly home: NodeHome;
  readonly monitor: DiskMonitor;
  /** Null if the node has not run since the process started. */
  readonly standing: Standing | null;
  /** Null for a new node. */
  readonly owner: StoreOwner | null;
  readonly peers: readonly string[];
}

export class Absence {
  /** The addresses of the other nodes. */
  readonly peers: Set<string>;
  readonly #options: AbsenceOptions;
  readonly #over = new AbortController();
  readonly #asker: NodeAsker;
  #copies: ObsoleteCopies | null = null;
  #missedSurveys = 0;
  #nextDiscardAt = 0;

  constructor(options: AbsenceOptions) {
    const { keys, clock, log } = options.home;
    const over = this.#over.signal;
    const transport = new TcpTransport({
      identity: { node: 'offline-node', role: 'client', term: () => 0 },
      clock,
      log,
      secure: keyedSockets(() => keys),
    });
    this.peers = new Set(options.peers);
    this.#options = options;
    this.#asker = { transport, clock, answerMs: ANSWER_MS, over };
    void this.#run();
  }

  get isMissed(): boolean {
    return this.#missedSurveys >= MISSED_SURVEYS;
  }

  /** Starts no more writes. */
  close(): void {
    this.#over.abort();
  }

  async #run(): Promise<void> {
    const { home, standing, owner } = this.#options;
    const { signal } = this.#over;
    while (!signal.aborted) {
      const views = await this.#survey();
      if (standing !== null) {
        this.#missedSurveys = isMissed(standing, views) ? this.#missedSurveys + 1 : 0;
      }
      const leader = views.at(-1)?.control.leader ?? null;
      if (leader !== null && owner !== null && home.isLocked) await this.#freeSpace(leader, owner);
      await sleep(home.clock, SURVEY_MS, signal);
    }
  }

  /** Asks the peers in turn, until one knows a leader. */
  async #survey(): Promise<PeerView[]> {
    const views: PeerView[] = [];
    for (const peer of this.peers) {
      try {
        const view = await askNode(this.#asker, peer, (rpc) => this.#viewOf(rpc));
        views.push(view);
        if (view.control.leader !== null) break;
      } catch (error) {
        this.#options.home.log.debug('a node did not answer', { peer, reason: reasonOf(error) });
      }
    }
    return views;
  }

  async #viewOf(rpc: RpcClient): Promise<PeerView> {
    const cluster = remote<ClusterService>(clusterRequests, rpc);
    for (const { address, status } of await cluster.members()) {
      if (status === 'alive') this.peers.add(address);
    }
    return { control: await cluster.control(), points: await cluster.points() };
  }

  async #freeSpace(leader: string, owner: StoreOwner): Promise<void> {
    const { home, monitor } = this.#options;
    const { dir, clock, random, log } = home;
    const startedAt = clock.now();
    if (monitor.failure !== 'full' || !monitor.isDrained || startedAt < this.#nextDiscardAt) return;
    try {
      await askNode({ ...this.#asker, answerMs: DISCARD_MS }, leader, async (rpc) => {
        const peer = remote<ControlPeer>(controlPeerRequests, rpc);
        const cluster = remote<ClusterService>(clusterRequests, rpc);
        if (!(await isAuthority({ ...peer, ...cluster }, owner))) return;
        const disk = monitor.watch(home.disk, this.#over.signal);
        this.#copies ??= new ObsoleteCopies({ disk, root: dir.hydfs, random });
        const count = await this.#copies.discard(remote<FileService>(fileRequests, rpc));
        if (count > 0) log.info(`removed the local copies of ${count} deleted file(s)`);
        this.#nextDiscardAt = clock.now() + (clock.now() - startedAt) * DISCARD_REST_FACTOR;
      });
    } catch (error) {
      log.debug('cannot remove obsolete copies yet', { leader, reason: reasonOf(error) });
    }
  }
}

/**
 * Whether `peer` may say which files are deleted: it leads this node's own cluster, and that no
 * longer counts on this store. To another cluster at the same address, every file is missing.
 */
export async function isAuthority(
  peer: Pick<ControlPeer & ClusterService, 'introduce' | 'control' | 'points'>,
  { state: { cluster }, store }: StoreOwner,
): Promise<boolean> {
  if (cluster === null || (await peer.control()).role !== 'leader') return false;
  const { stores } = await peer.points();
  // A cluster that has admitted no node has no id yet, and would echo ours.
  if (stores.length === 0 || stores.some((row) => row.store === store)) return false;
  return (await peer.introduce(cluster)).cluster === cluster;
}
