import test from 'ava';
import {
  claimDestination,
  decideEarlier,
  leftBy,
  readEarlier,
  storeEarlier,
} from '../../src/connectors/index.ts';
import { openFiles, simDisk } from '../hydfs/helpers.ts';

const found = { length: 7, endsLine: true };
const none = { kind: 'none' } as const;
const replace = { kind: 'replace' } as const;
const append = { kind: 'append', length: 3, endsLine: true } as const;

test('results of a finished run go only when somebody says so', (t) => {
  t.is(decideEarlier(found, 'fail', null), null);
  t.deepEqual(decideEarlier(found, 'replace', null), replace);
  t.deepEqual(decideEarlier(found, 'append', null), { kind: 'append', ...found });
  t.deepEqual(decideEarlier(null, 'fail', null), none);
});

test('the work of an unfinished run goes, and what it had found there does not', (t) => {
  t.deepEqual(decideEarlier(found, 'fail', none), none);
  t.is(decideEarlier(found, 'fail', append), null);
  t.is(decideEarlier(found, 'fail', replace), null, 'it had put nothing in their place');
  t.deepEqual(decideEarlier(found, 'append', append), append, 'it is appended at the same byte');
  t.deepEqual(decideEarlier(found, 'append', { ...append, length: 9 }), {
    kind: 'append',
    ...found,
  });
});

test('what was found is stored once, and a destination that was claimed is the work of its job', async (t) => {
  const fs = await openFiles(simDisk().mount());
  t.teardown(() => fs.close());
  const sink = { id: 'a', name: null };
  t.deepEqual(await readEarlier(fs, sink), none);
  await storeEarlier(fs, sink, replace);
  await storeEarlier(fs, sink, append);
  t.deepEqual(await readEarlier(fs, sink), replace);
  t.deepEqual(await leftBy(fs, sink), replace);
  await claimDestination(fs, sink);
  await claimDestination(fs, sink);
  t.deepEqual(await leftBy(fs, sink), none);
});
