/** Following a Delta table whose files are compacted. */
import { rmSync } from 'node:fs';
import test from 'ava';
import { Place } from '../e2e/helpers/place.ts';
import { committed, type Files, Follower, REFUSED, write } from './followed-tables.ts';

const added = (path: string, dataChange = true) => ({ add: { path, dataChange } });
const removed = (path: string, dataChange = true) => ({ remove: { path, dataChange } });
const optimize = (inputs: string[], outputs: string[]): object[] => [
  ...inputs.map((path) => removed(path, false)),
  ...outputs.map((path) => added(path, false)),
];

function deltaLog(...commits: object[][]): Files {
  const files: Files = {};
  for (const [version, commit] of commits.entries())
    files[`t/_delta_log/${version}.json`] = commit.map((one) => JSON.stringify(one)).join('\n');
  return files;
}

/** The new files that a followed source reads. Each file is named by one letter. */
async function nextFiles(log: Files, listed: string, unlisted: string): Promise<string> {
  const [known, data] = [listed, unlisted].map((names) => [...names].map((name) => `t/${name}`));
  const files = await committed(log, data, { isFollowed: true, isPattern: false, known });
  return files.map((file) => file.slice(2)).join('');
}

test('a followed Delta table gives one side of each compaction', async (t) => {
  const log = deltaLog(
    [added('a')],
    [added('b')],
    optimize(['a', 'b'], ['c', 'x']),
    [added('d')],
    optimize(['c', 'd'], ['e']),
    optimize(['e'], ['e']),
  );
  t.is(await nextFiles(log, '', 'abcdex'), 'xe');
  t.is(await nextFiles(log, 'a', 'bcdex'), 'bd');
  t.is(await nextFiles(log, 'abd', 'cex'), '');
  t.is(await nextFiles(log, 'd', 'abcex'), 'cx');
  t.is(await nextFiles(log, 'x', 'abcde'), 'e');
  t.is(await nextFiles(log, 'abd', ''), '', 'VACUUM has deleted only what was read');
  await t.throwsAsync(nextFiles(log, 'a', 'dex'), { code: 'SOURCE_TABLE_VACUUMED' });
});

test('a followed Delta table fails if compacted rows change, or may have changed', async (t) => {
  const start = [[added('a'), added('b')], optimize(['a', 'b'], ['c'])];
  const withVector = (path: string) => [removed(path), { add: { path, deletionVector: {} } }];
  const rewritten = { code: 'SOURCE_TABLE_REWRITTEN' };
  for (const log of [
    deltaLog(...start, [removed('c')]),
    deltaLog(...start, withVector('c'), optimize(['c'], ['d'])),
    deltaLog(start[0], withVector('a'), start[1]),
    deltaLog(start[0], [...start[1], added('d')]),
  ])
    await t.throwsAsync(nextFiles(log, 'ab', 'cd'), rewritten);
  await t.throwsAsync(nextFiles(deltaLog(start[0], withVector('b'), start[1]), 'a', 'bc'), REFUSED);
});

test('a Delta table is followed through OPTIMIZE, VACUUM and restarts', async (t) => {
  const place = new Place(t);
  const commits: object[][] = [[added('a'), added('b')]];
  write(place, { 't/a': '1\n', 't/b': '2\n', ...deltaLog(...commits) });
  const follower = await Follower.of(t, place, 'file: t');
  t.deepEqual(await follower.read(), ['1', '2']);
  commits.push([added('c')], optimize(['a', 'b', 'c'], ['d']), [added('e')]);
  write(place, { 't/c': '3\n', 't/d': '1\n2\n3\n', 't/e': '4\n', ...deltaLog(...commits) });
  t.deepEqual(await follower.read(), ['1', '2', '3', '4']);
  for (const name of 'abc') rmSync(place.path(`t/${name}`));
  await follower.restart();
  commits.push(optimize(['d', 'e'], ['f']), [added('g')]);
  write(place, { 't/f': '1\n2\n3\n4\n', 't/g': '5\n', ...deltaLog(...commits) });
  t.deepEqual(await follower.read(), ['1', '2', '3', '4', '5']);
});

test('a compaction that RESTORE has undone no longer counts', async (t) => {
  const start = [[added('a'), added('b')], optimize(['a', 'b'], ['c'])];
  const restored = [...start, [removed('c'), added('a'), added('b')]];
  t.is(await nextFiles(deltaLog(...restored), 'a', 'bc'), 'b');
  t.is(await nextFiles(deltaLog(...restored, optimize(['a', 'b'], ['d'])), 'a', 'bcd'), 'b');
  const withoutB = deltaLog(...start, [removed('c'), added('a')]);
  t.is(await nextFiles(withoutB, 'a', 'bc'), '');
  for (const listed of ['ab', 'c'])
    await t.throwsAsync(nextFiles(withoutB, listed, ''), { code: 'SOURCE_TABLE_REWRITTEN' });
});

test('new statistics do not change the order of files', async (t) => {
  t.is(await nextFiles(deltaLog([added('b')], [added('a')], [added('b', false)]), '', 'ab'), 'ba');
});

test('a source chooses a side of a compaction in each partition', async (t) => {
  const next = (inputs: string[], outputs: string[], unlisted: string[]) => {
    const appended = inputs.map((path) => added(path));
    const log = deltaLog(appended, optimize(inputs, outputs));
    return committed(log, unlisted, { isFollowed: true, known: [`t/${inputs[0]}`] });
  };
  const inputs = ['k=1/a', 'k=2/b'];
  const outputs = ['k=1/c', 'k=2/d'];
  t.deepEqual(await next(inputs, outputs, ['t/k=1/c']), [], 'a pattern for one partition');
  t.deepEqual(await next(inputs, outputs, ['t/k=1/c', 't/k=2/d']), ['t/k=2/d']);
  const twoSpellings = ['k=&/b', 'k=%2526/a'];
  t.deepEqual(await next(twoSpellings, ['k=&/c'], ['t/k=%26/a', 't/k=&/c']), ['t/k=%26/a']);
});

test('a source remembers the compactions that Delta has cleaned out of its log', async (t) => {
  const place = new Place(t);
  const cleanUp = (version: number, current: string): void => {
    rmSync(place.path('t/_delta_log'), { recursive: true });
    const checkpoint = [...current].map((name) => JSON.stringify(added(name))).join('\n');
    place.write(`t/_delta_log/${version}.checkpoint.json`, checkpoint);
  };
  const commits: object[][] = [[added('a'), added('b')]];
  write(place, { 't/a': '1\n', 't/b': '2\n', ...deltaLog(...commits) });
  const follower = await Follower.of(t, place, 'file: t');
  commits.push(optimize(['a', 'b'], ['c']), optimize(['c'], ['d']));
  write(place, { 't/d': '1\n2\n', ...deltaLog(...commits) });
  t.deepEqual(await follower.read(), ['1', '2']);
  place.write('t/e', '3\n');
  cleanUp(3, 'de');
  t.deepEqual(await follower.read(), ['1', '2', '3']);
  await follower.restart();
  place.write('t/f', '4\n');
  cleanUp(4, 'def');
  t.deepEqual(await follower.read(), ['1', '2', '3', '4']);
  cleanUp(5, 'ef');
  await t.throwsAsync(follower.read(), { code: 'SOURCE_TABLE_REWRITTEN' });
});
