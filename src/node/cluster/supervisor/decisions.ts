/** When a node with a failed disk goes offline, and when it returns. */
import type { ControlRow, MemberRow, PointsRow } from '../../../api/index.ts';
import { type ControlState, livingStores, pointConfigs } from '../../../control/index.ts';
import type { DiskFailure } from '../../../storage/index.ts';

const FIRST_PAUSE_MS = 2000;
const PAUSE_MS_MAX = 300_000;
/** After this long in service, a node's earlier failures no longer count. */
const STABLE_MS = 600_000;

/** A running node's place in its cluster, as it sees it. */
export interface Standing {
  readonly address: string;
  readonly store: string;
  readonly members: readonly Pick<MemberRow, 'address' | 'status' | 'isSelf' | 'disk'>[];
  readonly voters: readonly string[];
  readonly state: Pick<ControlState, 'cluster' | 'nodes' | 'hydfs'>;
  /** What stopped its control log, which works again only once it is reopened. */
  readonly controlFailure: DiskFailure | null;
}

/** What another node says about the cluster. */
export interface PeerView {
  readonly control: Pick<ControlRow, 'leader' | 'voters'>;
  readonly points: Pick<PointsRow, 'stores'>;
}

/**
 * A node goes offline if the others can continue without it. Otherwise it stays, because it can still
 * serve reads, and on a full disk also the deletions that free space.
 */
export function shouldGoOffline(failure: DiskFailure | null, standing: Standing): boolean {
  const { address, members, voters, controlFailure } = standing;
  if (failure === null) return controlFailure !== null;
  const healthy = new Set<string>();
  for (const member of members) {
    const isHealthy = member.status === 'alive' && member.disk === undefined;
    if (isHealthy && !member.isSelf) healthy.add(member.address);
  }
  const hasQuorum = voters.filter((voter) => healthy.has(voter)).length > voters.length / 2;
  if (healthy.size === 0 || (voters.includes(address) && !hasQuorum)) return false;
  return failure !== 'full' || !holdsLastCopy(standing, healthy);
}

function holdsLastCopy({ store, state }: Standing, healthy: ReadonlySet<string>): boolean {
  const addresses = livingStores(state.nodes.values());
  const isHealthy = (replica: string): boolean => healthy.has(addresses.get(replica) ?? '');
  for (const { replicas } of pointConfigs(state.hydfs.points)) {
    if (replicas.includes(store) && !replicas.some(isHealthy)) return true;
  }
  return false;
}

/** Whether the cluster lacks the vote or the files of an offline node. */
export function isMissed(
  { address, store }: Pick<Standing, 'address' | 'store'>,
  views: readonly PeerView[],
): boolean {
  const led = views.find(({ control }) => control.leader !== null);
  if (led === undefined) return views.every(({ control }) => control.voters.includes(address));
  return led.points.stores.some((row) => row.store === store && row.awaited > 0);
}

/** The least time that a node stays away. It doubles while failures recur, to damp flapping. */
export function nextPauseMs(last: { readonly pauseMs: number; readonly servedMs: number }): number {
  if (last.pauseMs === 0 || last.servedMs >= STABLE_MS) return FIRST_PAUSE_MS;
  return Math.min(2 * last.pauseMs, PAUSE_MS_MAX);
}

/** A node that is missed returns without a pause, and even with a full disk. */
export function shouldReturn(facts: {
  readonly failure: DiskFailure | null;
  readonly isMissed: boolean;
  readonly awayMs: number;
  readonly pauseMs: number;
}): boolean {
  if (facts.failure === null) return facts.isMissed || facts.awayMs >= facts.pauseMs;
  return facts.failure === 'full' && facts.isMissed;
}
