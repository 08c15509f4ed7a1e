/** A store of which its primary says that it has everything: it may be a replica from then on. */
import test from 'ava';
import { ringPointOf } from '../../../src/control/index.ts';
import { METHODS } from '../../../src/hydfs/replication/messages.ts';
import { until } from '../../helpers/poll.ts';
import { textOf } from '../helpers.ts';
import { configOf, NAME, written } from './helpers.ts';

const POINT = ringPointOf(NAME);

test('a store that was called complete keeps what it has when its primary begins anew', async (t) => {
  const { cluster, text } = await written(t, ['a']);
  const { disk, replicas, reports } = cluster.site('a');
  cluster.keeper.takesJoiners = false;
  cluster.keeper.set(['a'], ['b']);
  await until(() => reports.some(({ point }) => point === POINT), { what: 'b to be complete' });
  cluster.loses = ({ method }) => method === METHODS.copy;
  disk.failingSyncs = 1;
  const append = (): Promise<object> => replicas.files().append(NAME, Buffer.from('end\n'));
  await t.throwsAsync(append(), { code: 'DISK_FAILED' });
  const asked = cluster.asked.length;
  const isSentTo = (): boolean => {
    append().catch(() => {});
    return cluster.asked.slice(asked).some(({ method }) => method === METHODS.copy);
  };
  await until(isSentTo, { what: 'a to have begun anew' });
  cluster.keeper.takesJoiners = true;
  const { version } = configOf(cluster);
  cluster.keeper.caughtUp('b', [{ point: POINT, version }]);
  t.deepEqual(configOf(cluster).replicas, ['a', 'b'], 'the word of before is heard now');
  await cluster.kill('a');
  cluster.keeper.set(['b']);
  t.true((await textOf(cluster.site('b').replicas.files().read(NAME))).startsWith(text));
});

test('no store is called complete while a replica is made anew of which it is not known what it told', async (t) => {
  const { cluster, text } = await written(t, ['a', 'b']);
  const disks = { a: await cluster.kill('a'), b: await cluster.kill('b') };
  for (const path of disks.b.paths('/data/hydfs/files')) disks.b.flip(path, 30 * 8);
  let copies = 0;
  cluster.loses = ({ to, method }) => {
    if (method !== METHODS.copy) return false;
    if (to === 'c') copies += 1;
    return to === 'b' || copies > 1;
  };
  cluster.keeper.set(['a', 'b'], ['c']);
  await cluster.restart('b', disks.b);
  const { reports } = await cluster.restart('a', disks.a);
  await until(() => copies > 3, { what: 'c to be sent to' });
  t.false(reports.some(({ point }) => point === POINT));
  cluster.loses = () => false;
  await until(() => configOf(cluster).replicas.includes('c'), { what: 'c to be a replica' });
  for (const store of ['a', 'b']) await cluster.kill(store);
  cluster.keeper.set(['c']);
  t.is(await textOf(cluster.site('c').replicas.files().read(NAME)), text);
});
