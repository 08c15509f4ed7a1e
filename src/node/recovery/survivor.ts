/** Gathers the facts about the data directory of a stopped cluster node, and changes nothing. */
import { type ReplayedLog, replacesCluster, StoredLog } from '../../control/index.ts';
import { fault } from '../../core/index.ts';
import { type FoundCopy, findCopies, readStoreId } from '../../hydfs/index.ts';
import type { DataDir, Disk } from '../../storage/index.ts';
import { readPeers } from '../identity/peers-file.ts';

export interface Survivor extends Pick<ReplayedLog, 'state' | 'decidedAt'> {
  readonly cluster: string;
  readonly term: number;
  readonly store: string;
  /** Null if the log no longer mentions this node. */
  readonly address: string | null;
  /** `removed`: its own log says that it has left or was declared dead. */
  readonly role: 'voter' | 'learner' | 'removed';
  readonly voters: readonly string[];
  /** The addresses at which the cluster has had nodes. */
  readonly peers: readonly string[];
  /** A node of the cluster that an earlier recovery has made from another survivor. */
  readonly replacedBy: string | null;
  readonly copies: readonly FoundCopy[];
}

/** @throws NOTHING_TO_RECOVER, CONTROL_LOG_INVALID, LOG_CORRUPT, DISK_FAILED */
export async function readSurvivor(
  disk: Disk,
  dir: DataDir,
): Promise<{ readonly survivor: Survivor; readonly stored: StoredLog }> {
  const store = await readStoreId(disk, dir.hydfs);
  const stored = store === null ? null : await StoredLog.read(disk, dir.control);
  const cluster = stored?.cluster() ?? null;
  if (store === null || stored === null || cluster === null) {
    throw fault('NOTHING_TO_RECOVER', { dir: dir.root });
  }
  const { state, decidedAt, addresses } = stored.replay();
  const members = stored.members();
  const self = members.find(({ id }) => id === stored.voter);
  const isAdmitted = [...state.nodes.values()].some((node) => node.store === store);
  // A recovered log has admitted no node until its first start.
  const wasRemoved = self === undefined || (!isAdmitted && state.nodes.size > 0);
  const role = self?.votes ? 'voter' : 'learner';
  const { addresses: known, displacedBy } = await readPeers(dir.root);
  const isReplaced = displacedBy !== null && replacesCluster(displacedBy.cluster, cluster);
  const survivor: Survivor = {
    state,
    decidedAt,
    cluster,
    term: stored.term,
    store,
    address: self?.address ?? addresses.get(store) ?? null,
    role: wasRemoved ? 'removed' : role,
    voters: members.filter(({ votes }) => votes).map(({ address }) => address),
    peers: [
      ...new Set([...known, ...addresses.values(), ...members.map(({ address }) => address)]),
    ],
    replacedBy: isReplaced ? displacedBy.address : null,
    copies: await findCopies(disk, dir.hydfs),
  };
  return { survivor, stored };
}
