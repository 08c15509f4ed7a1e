/** Counts the copies of some stored files by reading the hosts' disks, without asking the cluster. */
import assert from 'node:assert/strict';
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { placeOf } from '../../../src/hydfs/index.ts';
import type { Hosts } from './hosts.ts';

const NAMES = Array.from({ length: 12 }, (_, index) => `kept/${index}`);
const PATHS = NAMES.map((name) => placeOf(name).path);
const CONTENT = 'the content of a kept file\n';

export async function storeKeptFiles(hosts: Hosts) {
  writeFileSync(join(hosts.place.home, 'kept'), CONTENT);
  for (const name of NAMES) await hosts.ask('fs', 'create', name, './kept');
}

/** Asserts that each file is on `least` disks. */
export function checkCopies(hosts: Hosts, least: number) {
  for (const path of PATHS) {
    const first = holdersOf(hosts, path);
    if (first.length >= least) continue;
    // A scan is not atomic, so it misses a copy that moves to a disk that it has passed.
    const holders = new Set([...first, ...holdersOf(hosts, path)]);
    const names = [...holders].map((host) => `vm${host + 1}`);
    assert.ok(holders.size >= least, `${path} is only on ${names}`);
  }
}

function holdersOf(hosts: Hosts, path: string) {
  return hosts.all.filter((host) => {
    const root = `${hosts.data(host)}/hydfs`;
    return hasContent(`${root}/files/${path}`) || hasContent(`${root}/retired/${path}`);
  });
}

function hasContent(dir: string) {
  // Most folders are absent, and an exception costs far more than this call.
  if (!existsSync(dir)) return false;
  try {
    return readdirSync(dir).some((segment) => readFileSync(join(dir, segment)).includes(CONTENT));
  } catch (error) {
    if (error.code === 'ENOENT') return false;
    throw error;
  }
}
