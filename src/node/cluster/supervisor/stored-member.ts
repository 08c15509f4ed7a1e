/** What a data directory says about its node, for a node whose disk is too full to open it. */
import { StoredLog } from '../../../control/index.ts';
import { readStoreId } from '../../../hydfs/index.ts';
import type { DataDir, Disk } from '../../../storage/index.ts';

export interface StoreOwner {
  readonly store: string;
  readonly state: { readonly cluster: string | null };
}

export interface StoredMember extends StoreOwner {
  readonly peers: readonly string[];
}

/** Null for a new node. Writes nothing. @throws CONTROL_LOG_INVALID, LOG_CORRUPT, DISK_FAILED */
export async function readStoredMember(disk: Disk, dir: DataDir): Promise<StoredMember | null> {
  const store = await readStoreId(disk, dir.hydfs);
  const log = await StoredLog.read(disk, dir.control);
  if (store === null || log === null) return null;
  const others = log.members().filter(({ id }) => id !== log.voter);
  return { store, state: { cluster: log.cluster() }, peers: others.map(({ address }) => address) };
}
