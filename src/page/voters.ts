/** Whether the cluster can decide, and what can be said of its files while it cannot. */
import type { ClusterFacts } from './facts.ts';
import type { Answer } from './view.ts';

type Deciding = Pick<ClusterFacts, 'members' | 'control'>;

export function livingVoters({ members, control }: Deciding): number {
  const living = members.filter(({ status }) => status === 'alive');
  return control.voters.filter((voter) => living.some(({ address }) => address === voter)).length;
}

export function majorityOf({ control }: Deciding): number {
  return Math.floor(control.voters.length / 2) + 1;
}

/** A leader that has lost its quorum remains in office for a few seconds, but can decide nothing. */
export function hasQuorum(cluster: Deciding): boolean {
  return livingVoters(cluster) >= majorityOf(cluster);
}

/** `1 of 3 voters is up` */
export function votersText(cluster: Deciding): string {
  const living = livingVoters(cluster);
  return `${living} of ${cluster.control.voters.length} voters ${living === 1 ? 'is' : 'are'} up`;
}

/** Why no node can lead. */
export function leaderlessText(cluster: Deciding): string {
  const voters = votersText(cluster);
  return hasQuorum(cluster)
    ? `${voters}; electing a leader`
    : `No quorum: ${voters}, ${majorityOf(cluster)} are needed`;
}

/**
 * What is sure of the files during an election. The decisions about them are older than the deaths that no leader
 * could act on, so each dead node may have had a copy of any file.
 */
export function leaderlessFiles({ points, members }: ClusterFacts): Omit<Answer, 'question'> {
  const living = new Set(
    members.filter(({ status }) => status === 'alive').map(({ address }) => address),
  );
  const holders = points.stores.filter(({ address }) => address !== null);
  const gone = holders.filter(({ address }) => address !== null && !living.has(address)).length;
  const { least = 1 } = points;
  const sure = least - gone;
  if (sure > 0) {
    const copies = sure === 1 ? 'one replica' : `${sure} replicas`;
    const more = `Every file has at least ${copies}; re-replication needs a leader`;
    return { says: 'Yes, but no node may fail', isBad: true, more, about: 'nodes' };
  }
  const more = `${gone} of ${holders.length} storage nodes are down, and some files have only ${least} ${least === 1 ? 'replica' : 'replicas'}`;
  return { says: 'Unknown', isBad: true, more, about: 'nodes' };
}
