/** Three real nodes, each on a small tmpfs of its own. */
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { oneLine } from '../helpers/one-line.ts';
import { until } from '../helpers/poll.ts';
import { testUnless } from '../helpers/skip.ts';
import { Cluster, type ClusterProcess, LONG_MS } from './cluster.ts';
import { ClusterJob } from './cluster-job.ts';

const MIB = 1024 * 1024;
const SERIAL = { isSerial: true };
const trial = spawnSync('unshare', ['--mount', 'mount', '-t', 'tmpfs', 'tmpfs', tmpdir()]);
const missing = trial.status === 0 ? null : 'mounting a tmpfs needs root';

let cluster: Cluster;
const mounts: string[] = [];

test.before(async () => {
  if (missing !== null) return;
  cluster = await Cluster.make();
  for (const name of ['a', 'b', 'c']) {
    const data = join(cluster.dir, name);
    mkdirSync(data);
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=32m,mode=700', 'tmpfs', data]);
    mounts.push(data);
    await cluster.start({ data }).listening();
  }
  await cluster.voters(3);
  await cluster.whole();
});

test.after.always(async () => {
  await Promise.all(cluster?.living.map((node) => node.kill()) ?? []);
  for (const data of mounts) execFileSync('umount', ['--lazy', data]);
  await cluster?.close();
});

function fill({ data }: ClusterProcess): void {
  try {
    writeFileSync(join(data, 'filler'), Buffer.alloc(32 * MIB), { flag: 'a' });
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOSPC') throw error;
  }
}

/** Runs a command with `first` at the head of the address list, and returns all that it prints. */
async function run(first: ClusterProcess, ...words: string[]): Promise<string> {
  const addresses = [first, ...cluster.living].map(({ address }) => address);
  const { code, stdout, stderr } = await cluster.run([...words, '--cluster', addresses.join()]);
  if (code !== 0) throw new Error(`${words.join(' ')} failed: ${stderr}`);
  return stdout + oneLine(stderr);
}

async function store(name: string, content: string | Buffer): Promise<void> {
  writeFileSync(join(cluster.dir, name), content);
  await run(cluster.living[0], 'fs', 'create', name, join(cluster.dir, name));
}

async function untilMembers(pattern: RegExp): Promise<void> {
  const addresses = cluster.living.map(({ address }) => address).join();
  const matches = async () =>
    pattern.test((await cluster.run(['members', '--cluster', addresses])).stdout);
  await until(matches, { what: `members to match ${pattern}`, deadlineMs: LONG_MS });
}

testUnless(
  missing,
  'a leader with a full disk goes offline, and its job stays exact',
  async (t) => {
    t.timeout(600_000);
    const options = { seed: 1, lines: 6000, rate: 10, padding: 5, tasks: 1 };
    const job = await ClusterJob.submit(cluster, { name: 'count', ...options });
    await job.reads(5);
    const leader = await cluster.leader();
    fill(leader);
    await untilMembers(new RegExp(`${leader.address} +dead, disk full`));
    await job.readsMore(5);
    t.regex(await run(leader, 'jobs'), new RegExp(`the disk of ${leader.address} is full`));
    t.regex((await cluster.run(['members', '--data', leader.data])).stderr, /offline .* is full/);

    rmSync(join(leader.data, 'filler'));
    await leader.says(/back in service/);
    t.log(await job.drainsExactly());
    await cluster.whole();
  },
  SERIAL,
);

testUnless(
  missing,
  'a node that boots with a full disk returns after fs rm',
  async (t) => {
    t.timeout(600_000);
    await store('large', Buffer.alloc(6 * MIB));
    const [killed] = cluster.living;
    await killed.kill();
    fill(killed);
    const node = await cluster.restart(killed);
    await node.says(/is offline/);
    await untilMembers(/dead, disk full/);
    await run(node, 'fs', 'rm', 'large');
    await node.says(/back in service/);
    t.regex(node.stderr, /removed the local copies/);
    rmSync(join(node.data, 'filler'));
    await cluster.whole();
  },
  SERIAL,
);

testUnless(
  missing,
  'files can be read and removed when every disk is full',
  async (t) => {
    t.timeout(600_000);
    await store('large', Buffer.alloc(6 * MIB));
    await store('small', 'kept\n');
    const [node] = cluster.living;
    cluster.living.forEach(fill);
    await untilMembers(/(disk full.*){3}/s);
    t.regex(await run(node, 'fs', 'cat', 'small'), /^kept\n/);
    await run(node, 'fs', 'rm', 'large');
    await untilMembers(/^(?!.*disk full)(.*alive){3}/s);
    await store('later', 'written\n');
  },
  SERIAL,
);
