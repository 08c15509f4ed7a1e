/**
 * Three nodes that come together, come back with their data at other addresses (another lease, another subnet), and
 * one without its data.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { until } from '../helpers/poll.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';
import { Cluster, type ClusterProcess, every, LONG_MS } from './cluster.ts';

const TEXT = 'still here\n';

let cluster: Cluster;
test.before(async () => {
  cluster = await Cluster.make(['--replace-after', '1h']);
});
test.after.always(() => cluster?.close());

function homesOf(nodes: readonly ClusterProcess[]): string {
  return nodes
    .map(({ address }) => address)
    .sort()
    .join();
}

/** Resolves when all of `nodes` know that they vote, at the addresses that they have. */
function knowTheirHomes(nodes: readonly ClusterProcess[]): Promise<void> {
  const knows = async (node: ClusterProcess): Promise<boolean> =>
    (await node.control()).voters.toSorted().join() === homesOf(nodes);
  return every(nodes, knows, 'the voters at their addresses');
}

test.serial(
  'a file made in the first second of a cluster has all its copies when `create` answers',
  async (t) => {
    const [first, ...others] = [1, 2, 3].map((place) =>
      cluster.start({ place, join: place === 1 ? [] : [cluster.addressOf(1)] }),
    );
    await first.listening();
    await Promise.all(others.map((node) => node.listening()));
    let tries = 0;
    const create = async (): Promise<string | null> => {
      tries += 1;
      const words = ['fs', 'create', `early-${tries}.txt`, '--cluster', others[1].address];
      const { code, stdout, stderr } = await cluster.run(words);
      // nodes of a busy machine may need longer to come together than a command waits
      if (code !== 0 && /could not be reached for/.test(stderr)) return null;
      t.is(code, 0, stderr);
      return stdout;
    };
    const made = await until(create, { what: 'an answer', deadlineMs: LONG_MS });
    t.is(made.match(/127\.[\d.]+:7070/g)?.length, 3, made);
  },
);

test.serial('nodes that all move at once elect a leader and serve their files again', async (t) => {
  const before = cluster.living;
  await cluster.complete();
  await knowTheirHomes(before);
  await cluster.whole();
  const local = join(tmpDir(t), 'local.txt');
  writeFileSync(local, TEXT);
  const run = async (near: ClusterProcess, ...words: string[]): Promise<string> => {
    const exit = await cluster.run([...words, '--cluster', near.address]);
    t.is(exit.code, 0, exit.stderr);
    return exit.stdout;
  };
  await run(before[0], 'fs', 'create', 'moved.txt', local);
  await Promise.all(before.map((node) => node.kill()));
  const first = cluster.addressOf(11);
  const after = before.map(({ data }, i) =>
    cluster.start({ place: 11 + i, data, join: i === 0 ? [] : [first] }),
  );
  await Promise.all(after.map((node) => node.listening()));
  await knowTheirHomes(after);
  for (const node of after) t.is(await run(node, 'fs', 'cat', 'moved.txt'), TEXT);
});

test.serial(
  'a first node that moves finds the others, which do not know where it is',
  async (t) => {
    const [first, ...others] = cluster.living;
    await knowTheirHomes([first, ...others]);
    await first.kill();
    const moved = cluster.start({ place: 21, data: first.data, join: [] });
    await moved.listening();
    await knowTheirHomes([moved, ...others]);
    t.true((await cluster.leader()).isRunning);
  },
);

test.serial('a first node that comes back without its data joins the cluster again', async (t) => {
  const [second, third, first] = cluster.living;
  await cluster.voters(3);
  const old = await first.id();
  await first.kill();
  const isGone = async (node: ClusterProcess): Promise<boolean> =>
    !(await node.control()).nodes.includes(old);
  await every([second, third], isGone, 'the removal of the first');
  const again = cluster.start({ place: 21, join: [] });
  await again.says(/joining the cluster of[\s\S]*listening on/);
  const admitted = await again.id();
  const knows = async (node: ClusterProcess): Promise<boolean> =>
    (await node.control()).nodes.includes(admitted);
  await t.notThrowsAsync(every(cluster.living, knows, 'the first node as one that joins'));
});
