/** Jobs that write one Parquet archive at the same time. */
import test from 'ava';
import { readColumns } from '../../../src/connectors/parts/stored-parts.ts';
import { fault } from '../../../src/core/index.ts';
import { MemoryArchive } from './memory-archive.ts';

/** Both start before either has written. */
async function twoJobs(writer: 'SQL' | 'Python', settings = {}) {
  const one = new MemoryArchive();
  const other = new MemoryArchive(one.parts);
  for (const job of [one, other]) await job.startRun(writer, settings);
  return [one, other];
}

/** The types of the file that readers open first. */
async function shownTypes(archive: MemoryArchive) {
  const files = [];
  for await (const file of archive.list()) files.push(file);
  const [first] = files.sort((a, b) => (a.path < b.path ? -1 : 1));
  const columns = await readColumns([first], (_file, reason) => Promise.reject(new Error(reason)));
  return Object.fromEntries(columns.map(({ name, type }) => [name, type]));
}

test('queries that take turns choose the same types as runs that follow each other', async (t) => {
  const values = [
    [true, 'boolean'],
    [7, 'int64'],
    [2 ** 60, 'int64'],
    [2.5, 'double'],
    ['word', 'string'],
    [{ a: 1 }, 'struct<a:int64>'],
    [{ b: 1 }, 'struct<b:int64>'],
  ];
  for (const pair of values.flatMap((first) => values.map((second) => [first, second]))) {
    const jobs = await twoJobs('SQL');
    const serial = new MemoryArchive();
    for (const [i, [x, type]] of pair.entries()) {
      await serial.startRun('SQL');
      for (const job of [serial, jobs[i]]) await job.append([{ x }], { x: type });
    }
    t.deepEqual(await shownTypes(jobs[0]), await shownTypes(serial));
    t.deepEqual(await jobs[0].rows(), await serial.rows());
  }
});

test('readers see the columns and members that two jobs add at the same moment', async (t) => {
  const [one, other] = await twoJobs('SQL');
  for (const job of [one, other]) await job.append([{ id: 1 }], { id: 'int64' });
  await Promise.all([
    one.append([{ a: 1, p: { m: 1, n: 2.5 } }], { a: 'int64', p: 'struct<m:int64,n:double>' }),
    other.append([{ b: 1, p: { m: 2.5, n: 1 } }], { b: 'int64', p: 'struct<m:double,n:int64>' }),
  ]);
  const p = 'struct<m:double,n:double>';
  t.deepEqual(await shownTypes(one), { id: 'int64', a: 'int64', b: 'int64', p });
});

test('the new first partition of a backfill shows a column that the live job has added', async (t) => {
  const [live, backfill] = await twoJobs('Python', { partitionBy: ['day'] });
  await backfill.append([{ day: 2, id: 1 }], {});
  await live.append([{ day: 9, id: 2, late: 'x' }], {});
  await backfill.append([{ day: 1, id: 3 }], {});
  t.deepEqual(await shownTypes(live), { id: 'int64', late: 'string' });
});

test('a new attempt restores the schema that was deleted with the first partition', async (t) => {
  const [job] = await twoJobs('Python', { partitionBy: ['day'] });
  for (const day of [1, 2]) await job.append([{ day, id: day }], {});
  await job.append([{ day: 3, id: 3, late: 'x' }], {});
  for (const path of job.parts.keys()) if (path.startsWith('day=1/')) job.parts.delete(path);
  job.restart();
  await job.append([{ day: 4, id: 4 }], {});
  t.deepEqual(await shownTypes(job), { id: 'int64', late: 'string' });
});

test("a Python job's row is rejected if its type conflicts with that of another job", async (t) => {
  for (const [first, second, fits] of [
    [true, 7, false],
    [2 ** 60, 2.5, false],
    [7, 2.5, true],
  ] as const) {
    const [one, other] = await twoJobs('Python');
    await one.append([{ x: first }], {});
    const kept = await other.append([{ x: second }], {});
    t.deepEqual(kept, fits ? [{ x: second }] : []);
    t.deepEqual(await one.rows(), [{ x: first }, ...kept]);
  }
});

test('a part that is deleted after it was listed does not fail the job', async (t) => {
  const [one, other] = await twoJobs('SQL');
  await one.append([{ x: 1 }], { x: 'int64' });
  const open = () =>
    Promise.reject(fault('SOURCE_CHANGED', { source: 'part', how: 'it was deleted' }));
  other.list = async function* () {
    for await (const file of one.list()) yield { ...file, open };
  };
  await other.append([{ x: 2 }], { x: 'int64' });
  t.deepEqual(await one.rows(), [{ x: 1 }, { x: 2 }]);
  t.regex(other.warnings[0], /may get other column types/);
});

test('a column becomes text only with widen=text', async (t) => {
  const archive = new MemoryArchive();
  await archive.startRun('SQL', {}, {});
  await archive.append([{ x: 7 }], { x: 'int64' });
  const message = /type of 'x' \(int64 to string\).*widen=text/;
  await t.throwsAsync(archive.append([{ x: 'free' }], { x: 'string' }), { message });
  t.deepEqual(await shownTypes(archive), { x: 'int64' });
  t.deepEqual(await archive.rows(), [{ x: 7 }]);
});

test('a job stores no part with a declared type that conflicts with that of another job', async (t) => {
  const [one, other] = await twoJobs('Python');
  await other.startRun('Python', { types: { x: 'boolean' } });
  await one.append([{ x: 7 }], {});
  const message = /'x' as boolean, but another job has written it as int64/;
  await t.throwsAsync(other.append([{ x: true }], {}), { message });
  t.deepEqual(await one.rows(), [{ x: 7 }]);
});

test('conflicting columns that two jobs add at the same moment fail a job', async (t) => {
  const [one, other] = await twoJobs('Python');
  const both = Promise.all([one.append([{ x: 7 }], {}), other.append([{ x: true }], {})]);
  await t.throwsAsync(both, { message: /another job has written it as/ });
});
