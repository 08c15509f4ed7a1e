/** Counts the copies of some stored files by reading the hosts' disks, without asking the cluster. */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { placeOf } from '../../../src/hydfs/index.ts';
import type { Hosts } from './hosts.ts';

const NAMES = Array.from({ length: 12 }, (_, index) => `kept/${index}`);
const CONTENT = 'the content of a kept file\n';

export async function storeKeptFiles(hosts: Hosts) {
  writeFileSync(join(hosts.place.home, 'kept'), CONTENT);
  for (const name of NAMES) await hosts.ask('fs', 'create', name, './kept');
}

/** The lowest number of disks that hold any one of the files. */
export function fewestCopies(hosts: Hosts) {
  const holds = (host: number, name: string) =>
    ['files', 'retired'].some((folder) =>
      hasContent(join(hosts.data(host), 'hydfs', folder, placeOf(name).path)),
    );
  return Math.min(...NAMES.map((name) => hosts.all.filter((host) => holds(host, name)).length));
}

function hasContent(dir: string) {
  try {
    return readdirSync(dir).some((segment) => readFileSync(join(dir, segment)).includes(CONTENT));
  } catch (error) {
    if (error.code === 'ENOENT') return false;
    throw error;
  }
}
