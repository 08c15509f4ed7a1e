/** Decides what the greeting of another node means for this one. */
import { isRecovered, replacesCluster } from '../../control/index.ts';
import type { Greeting } from './greeting.ts';

export type Relation =
  /** Nothing follows for this node. */
  | 'unrelated'
  | 'same'
  /** This node is empty, and the other cluster has had a node at its address. */
  | 'expected'
  /** This node's cluster was begun by emptied nodes of the other one, while that was unreachable. */
  | 'duplicate'
  /** The other cluster was recovered from this node's. */
  | 'replaced';

export function relationTo(own: Greeting, other: Greeting): Relation {
  if (other.cluster === null) return 'unrelated';
  if (own.cluster === null) return other.addresses.includes(own.address) ? 'expected' : 'unrelated';
  if (own.cluster === other.cluster) return 'same';
  if (replacesCluster(other.cluster, own.cluster)) return 'replaced';
  return !isRecovered(own.cluster) && isDuplicate(own, other) ? 'duplicate' : 'unrelated';
}

/** At most one of two clusters is the duplicate: it is known to the other, which it does not know. */
function isDuplicate(own: Greeting, other: Greeting): boolean {
  const addresses = new Set([own.address, ...own.addresses]);
  if (addresses.has(other.address)) return false;
  if (![...addresses].every((address) => other.addresses.includes(address))) return false;
  // A leftover node of an abandoned cluster must not stop several nodes that work together.
  return addresses.size === 1 || other.hasLeader;
}
