/** `peers.json`: what a node knows about other nodes beyond its control log, which drops the dead. */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import * as z from 'zod';
import { fault, reasonOf } from '../../core/index.ts';
import { type Disk, errorCode } from '../../storage/index.ts';
import { writeJsonFile } from '../json-file.ts';

const FILE = 'peers.json';

const peersSchema = z.object({
  /** The addresses at which the cluster has had nodes, the most recent last. */
  addresses: z.array(z.string()).readonly(),
  /** The node of another cluster for which this node has stopped. */
  displacedBy: z.object({ address: z.string(), cluster: z.string() }).nullable(),
});

export type Peers = z.infer<typeof peersSchema>;

export const NO_PEERS: Peers = { addresses: [], displacedBy: null };

/** @throws DATA_DIR_UNUSABLE */
export async function readPeers(root: string): Promise<Peers> {
  try {
    return peersSchema.parse(JSON.parse(await readFile(join(root, FILE), 'utf8')));
  } catch (error) {
    if (errorCode(error) === 'ENOENT') return NO_PEERS;
    const reason = `cannot read ${FILE}: ${reasonOf(error)}`;
    throw fault('DATA_DIR_UNUSABLE', { dir: root, reason }, error);
  }
}

export function writePeers(disk: Disk, root: string, peers: Peers): Promise<void> {
  return writeJsonFile(disk, join(root, FILE), peers);
}
