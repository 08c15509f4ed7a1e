import test from 'ava';
import { seededRandom, silentLog, systemClock } from '../../src/core/index.ts';
import { LocalFileSystem, placeOf } from '../../src/hydfs/index.ts';
import { SimDisk } from '../sim/sim-disk.ts';

const { fileId: point } = placeOf('orders');

function open(machine: SimDisk, free = 2 ** 30) {
  const options = { root: '/hydfs', clock: systemClock, log: silentLog };
  return LocalFileSystem.open({ ...options, disk: machine.mount(), freeBytes: async () => free });
}

async function storeAndRetire(files: LocalFileSystem, text: string) {
  await files.create('orders');
  await files.append('orders', Buffer.from(text));
  await files.retirePoint(point);
}

function retiredText(machine: SimDisk) {
  return Buffer.concat(
    machine.paths('/hydfs/retired/').map((path) => machine.contents(path)),
  ).toString();
}

test('a retired point is not served, and survives a power cut and an interrupted refill', async (t) => {
  const machine = new SimDisk({ random: seededRandom(1) });
  await storeAndRetire(await open(machine), 'complete');
  machine.crash({ reorder: true });
  const files = await open(machine);
  await files.loadRetired();
  t.deepEqual(await files.list(), []);
  await storeAndRetire(files, 'partial');
  t.regex(retiredText(machine), /complete/);
  t.notRegex(retiredText(machine), /partial/);
  await files.discardRetired(point);
  t.deepEqual(machine.paths('/hydfs/'), []);
});

test('without room for two refills, the second point keeps its files and waits', async (t) => {
  const machine = new SimDisk({ random: seededRandom(1) });
  const files = await open(machine, 1000);
  await files.create('other');
  await storeAndRetire(files, 'complete');
  t.regex(retiredText(machine), /complete/);
  t.false(await files.retirePoint(placeOf('other').fileId));
  t.deepEqual(await files.list(), ['other']);
  await files.discardRetired(point);
  t.true(await files.retirePoint(placeOf('other').fileId));
});
