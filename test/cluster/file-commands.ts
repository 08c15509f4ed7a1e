/** Every command about files, each at another node of a cluster. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import type { FilePlaces } from '../../src/api/index.ts';
import { ringPointOf } from '../../src/control/index.ts';
import { present } from '../../src/core/index.ts';
import { oneLine } from '../helpers/one-line.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';
import type { Cluster } from './cluster.ts';
import { addressesOf, replicated } from './file-clients.ts';

const NAME = 'shared.txt';

/** They work at any of the nodes, four at least, and say where things are. */
export async function fileCommandsWork(t: ExecutionContext, cluster: Cluster): Promise<void> {
  const nodes = cluster.living;
  const dir = tmpDir(t);
  const local = join(dir, 'local.txt');
  writeFileSync(local, 'one\ntwo\n');
  const says = async (place: number, ...args: string[]): Promise<string> => {
    const exit = await cluster.run([...args, '--cluster', nodes[place].address]);
    t.is(exit.code, 0, `${args.join(' ')}: ${exit.stderr}`);
    return exit.stdout;
  };
  const point = ringPointOf(NAME);
  const three = /at (127[\d.]+:7070(, )?){3}\n$/;
  const created = await says(0, 'fs', 'create', NAME, local);
  t.regex(created, new RegExp(`^created ${NAME} \\(file id ${point}\\), 8 bytes at `));
  await replicated(nodes[0], NAME, addressesOf(nodes));
  const appended = await says(1, 'fs', 'append', NAME, local);
  t.regex(appended, /^appended 8 bytes .* \(16 in total\) at 127/);
  t.regex(appended, three);
  t.is(await says(2, 'fs', 'cat', NAME), 'one\ntwo\none\ntwo\n');
  t.is(await says(3, 'fs', 'cat', NAME, '--from', '4', '--to', '8'), 'two\n');
  t.regex(await says(3, 'fs', 'ls', 'sha'), /^NAME +SIZE.*\nshared\.txt +16 B/);
  const listed = await says(3, 'fs', 'ls', NAME);
  t.regex(listed, new RegExp(`^${NAME} \\(file id ${point}\\)\nREPLICA +RING ID +ROLE\n`));
  const places: FilePlaces = JSON.parse(await says(2, 'fs', 'ls', NAME, '--json'));
  const addresses = places.replicas.map(({ address }) => address);
  for (const { address, ringId } of places.replicas) t.is(ringId, ringPointOf(address));
  t.regex(await says(0, 'fs', 'merge', NAME), /^merged shared\.txt: 3 replicas are identical \(/);
  t.like(JSON.parse(await says(1, 'fs', 'merge', NAME, '--json')), { replicas: 3, repaired: [] });

  const copies: string[] = [];
  for (const [i, address] of addresses.entries()) {
    const path = join(dir, `copy-${i}`);
    await says(i, 'fs', 'get-from-replica', address, NAME, path);
    copies.push(readFileSync(path, 'utf8'));
  }
  t.deepEqual(copies, Array(3).fill('one\ntwo\none\ntwo\n'));
  const other = present(
    nodes.find(({ address }) => !addresses.includes(address)),
    'a node holds no replica',
  );
  const refused = await cluster.run([
    ...['fs', 'get-from-replica', other.address, NAME, join(dir, 'none')],
    ...['--cluster', nodes[0].address],
  ]);
  t.is(refused.code, 2);
  t.regex(oneLine(refused.stderr), /holds no replica of shared\.txt; use one of 127/);

  for (const [i, node] of nodes.entries()) {
    const stored = JSON.parse(await says(i, 'fs', 'store', '--json'));
    t.is(stored.ringId, ringPointOf(node.address));
    const names = stored.files.map(({ name }: { name: string }) => name);
    t.deepEqual(names, addresses.includes(node.address) ? [NAME] : []);
  }
  const paths = nodes.map((_, i) => join(dir, `from-${i}`));
  for (const [i, path] of paths.entries()) writeFileSync(path, `from ${i}\n`);
  const from = nodes.map(({ address }) => address).join(',');
  const many = await says(1, 'fs', 'multi-append', NAME, '--from', from, ...paths);
  const written = ` to ${NAME} at ${addresses.join(', ')}`;
  t.deepEqual(
    many.split('\n').slice(0, -1),
    nodes.map(({ address }, i) => `${address}: appended 7 bytes of ${paths[i]}${written}`),
  );
  const all = (await says(0, 'fs', 'cat', NAME)).split('\n').slice(4, -1);
  t.deepEqual(
    all.toSorted(),
    nodes.map((_, i) => `from ${i}`),
  );
  const partly = await cluster.run([
    ...['fs', 'multi-append', NAME, '--from', from, ...paths.slice(0, -1), `${local}-none`],
    ...['--cluster', nodes[2].address],
  ]);
  t.is(partly.code, 1);
  t.regex(
    oneLine(partly.stderr),
    new RegExp(`^${nodes.at(-1)?.address}: .*local\\.txt-none.* cannot be read`, 'm'),
  );

  const searched = await says(2, 'logs', '--grep', 'listening on');
  for (const { address } of nodes) {
    t.regex(searched, new RegExp(`^${address} node\\.log: .*listening on ${address}`, 'm'));
  }
  await says(3, 'fs', 'rm', NAME);
  const gone = await cluster.run(['fs', 'cat', NAME, '--cluster', nodes[1].address]);
  t.is(gone.code, 1);
  t.regex(gone.stderr, /there is no file shared\.txt/);
}
