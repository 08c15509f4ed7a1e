import type { MemberRow } from '../api/index.ts';
import { humanBytes, roughDuration } from '../core/index.ts';
import type { ClusterFacts } from './facts.ts';
import type { NodeRow } from './view.ts';

const MIB = 1024 * 1024;

/** The nodes of a cluster, in the order of their addresses. */
export function nodeRows({ members, control, goneSince }: ClusterFacts, at: number): NodeRow[] {
  const voters = new Set(control.voters);
  const partOf = ({ id, address, status, availability, disk }: MemberRow): string => {
    if (disk !== undefined) return `disk ${disk}`;
    const since = roughDuration(at - (goneSince.get(id) ?? at));
    if (status === 'dead') return `died ${since} ago`;
    if (status === 'left') return `left ${since} ago`;
    if (status === 'suspect') return 'not responding';
    if (availability !== undefined) return availability;
    if (address === control.leader) return 'leader';
    return voters.has(address) ? 'voter' : 'worker';
  };
  const newest = new Map(members.toSorted(byLife).map((member) => [member.address, member]));
  const rows = [...newest.values()].map((member) => {
    const { address, status, load, disk } = member;
    const isGone = status === 'dead' || status === 'left';
    const figures = isGone ? null : load;
    const free = figures?.diskFreeMiB ?? 0;
    return {
      address,
      part: partOf(member),
      isGone: status === 'dead' || status === 'suspect' || disk !== undefined,
      tasks: figures === null ? '' : String(figures.tasks),
      cpu: figures === null ? '' : `${Math.round(figures.busyPermille / 10)}%`,
      diskFree: free === 0 ? '' : humanBytes(free * MIB),
    };
  });
  // Membership forgets dead nodes after a while. Without a leader, they remain in the control log.
  const admitted = new Set([...control.nodes.map((id) => id.split('#')[0]), ...voters]);
  const forgotten = [...admitted].filter((address) => !newest.has(address));
  const gone = forgotten.map((address) => {
    return { address, part: 'not responding', isGone: true, tasks: '', cpu: '', diskFree: '' };
  });
  return [...rows, ...gone].sort(byAddress);
}

/** A node that was started again has a new id, and the old one is dead: the living one comes last. */
function byLife(a: MemberRow, b: MemberRow): number {
  return Number(a.status === 'alive') - Number(b.status === 'alive');
}

function byAddress(a: NodeRow, b: NodeRow): number {
  return a.address.localeCompare(b.address, 'en', { numeric: true });
}
