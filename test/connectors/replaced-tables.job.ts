/** Following a table whose commits are overwritten between two listings. */
import test from 'ava';
import { Place } from '../e2e/helpers/place.ts';
import { Follower, write } from './followed-tables.ts';

const adding = (path: string): string => JSON.stringify({ add: { path } });

test('a followed Delta table fails if it is written again with as many commits', async (t) => {
  const place = new Place(t);
  write(place, { 't/a': '1\n', 't/_delta_log/0.json': adding('a') });
  const follower = await Follower.of(t, place, 'file: t');
  t.deepEqual(await follower.read(), ['1']);
  write(place, { 't/b': '2\n', 't/_delta_log/0.json': adding('b') });
  await t.throwsAsync(follower.read(), { code: 'SOURCE_TABLE_REWRITTEN' });
});

test('a Delta commit that was still being copied is read again', async (t) => {
  const place = new Place(t);
  write(place, { 't/a': '1\n', 't/_delta_log/0.json': adding('a') });
  write(place, { 't/b': '2\n', 't/_delta_log/1.json': '' });
  const follower = await Follower.of(t, place, 'file: t');
  t.deepEqual(await follower.read(), ['1']);
  write(place, { 't/_delta_log/1.json': adding('b') });
  t.deepEqual(await follower.read(), ['1', '2']);
});

test("Spark's output is followed if it starts over with a batch of the same size", async (t) => {
  const place = new Place(t);
  write(place, { 't/a': '1\n', 't/_spark_metadata/0': 'v1\n{"path":"/t/a"}' });
  const follower = await Follower.of(t, place, 'file: t');
  t.deepEqual(await follower.read(), ['1']);
  write(place, { 't/b': '2\n', 't/_spark_metadata/0': 'v1\n{"path":"/t/b"}' });
  t.deepEqual(await follower.read(), ['1', '2']);
});
