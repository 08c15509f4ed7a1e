/** A primary whose own copy cannot be read, while others lack what is in it or have what it lacks. */
import test from 'ava';
import { METHODS } from '../../../src/hydfs/replication/messages.ts';
import { until } from '../../helpers/poll.ts';
import { textOf } from '../helpers.ts';
import type { Site } from './cluster.ts';
import { copyAt, NAME, written } from './helpers.ts';

/** Inverts a bit in the data of the last entry of a segment. */
function damage({ disk }: Site, which: 'oldest' | 'newest'): void {
  const path = disk.paths('/data/hydfs/files').at(which === 'oldest' ? 0 : -1) ?? '';
  disk.flip(path, (disk.contents(path).length - 3) * 8);
}

test('a tail that nobody has acknowledged and that cannot be read is given up, and nothing else', async (t) => {
  const { cluster, text } = await written(t, ['a', 'b', 'c']);
  cluster.loses = ({ to, method }) => to === 'c' && method === METHODS.copy;
  const tail = cluster.site('a').replicas.files().append(NAME, Buffer.from('tail\n'));
  tail.catch(() => {});
  const b = cluster.site('b');
  const copy = await b.files.openFile(NAME);
  await until(() => copy.state.length > text.length && copy.durableIndex === copy.nextIndex, {
    what: 'the tail at b',
  });
  await cluster.kill('a');
  cluster.loses = () => false;
  damage(b, 'newest');
  cluster.keeper.set(['b', 'c']);
  const files = b.replicas.files();
  const info = await until(() => files.stat(NAME).catch(() => null), { what: 'the file' });
  t.is(info.length, text.length);
  const reply = await files.append(NAME, Buffer.from('more\n'));
  t.is(await textOf(files.read(NAME)), `${text}more\n`);
  t.is(await copyAt(cluster, 'c', reply), `${text}more\n`);
  t.deepEqual(b.reports, [], 'and no store is blamed');
});

test('a damaged copy is made anew when the only one that has everything can be reached again', async (t) => {
  const { cluster, text } = await written(t, ['a', 'b', 'c']);
  const disk = await cluster.kill('a');
  const { replicas } = await cluster.restart('a', disk, { limits: { commitMs: 200 } });
  const files = replicas.files();
  const reply = await until(() => files.stat(NAME).catch(() => null), { what: 'the file' });
  for (const store of ['a', 'b']) damage(cluster.site(store), 'oldest');
  cluster.cut('c');
  await t.throwsAsync(copyAt(cluster, 'b', reply), { code: 'REPLICA_NOT_READY' });
  await t.throwsAsync(textOf(files.read(NAME)));
  cluster.heal('c');
  const whole = await until(() => copyAt(cluster, 'b', reply).catch(() => null), {
    what: 'the copy at b to be made anew',
  });
  t.is(whole, text);
});

test('what was told stays where it is while no copy of it can be read', async (t) => {
  const { cluster } = await written(t, ['a', 'b']);
  const a = await cluster.restart('a', await cluster.kill('a'), { limits: { commitMs: 100 } });
  const files = a.replicas.files();
  await until(() => files.stat(NAME).catch(() => null), { what: 'the file' });
  const { nextIndex } = await a.files.openFile(NAME);
  // the last entry of b is taken for one that was never written to its end
  damage(cluster.site('b'), 'newest');
  const b = await cluster.restart('b', await cluster.kill('b'));
  t.is((await b.files.openFile(NAME)).nextIndex, nextIndex - 1);
  damage(a, 'newest');
  await t.throwsAsync(files.append(NAME, Buffer.from('more\n')));
  await t.throwsAsync(textOf(files.read(NAME)));
  t.true((await a.files.openFile(NAME)).nextIndex >= nextIndex);
});

test('damage to what stands before the entries of a segment is found by a merge, and by who needs it', async (t) => {
  const { cluster, text } = await written(t, ['a', 'b']);
  const first = 20 * 8;
  const isMended = ({ disk }: Site, path: string): boolean => {
    return !disk.paths('/data/hydfs/files').includes(path);
  };
  const b = cluster.site('b');
  const [atB] = b.disk.paths('/data/hydfs/files');
  b.disk.flip(atB, first);
  t.deepEqual((await cluster.site('a').replicas.files().merge(NAME)).repaired, ['b']);
  t.true(isMended(b, atB));
  const disk = await cluster.kill('a');
  const [atA] = disk.paths('/data/hydfs/files');
  disk.flip(atA, first);
  const a = await cluster.restart('a', disk);
  const files = a.replicas.files();
  const info = await until(() => files.stat(NAME).catch(() => null), { what: 'the file' });
  t.is(info.length, text.length);
  t.true(isMended(a, atA));
});
