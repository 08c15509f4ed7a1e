/** A filter on partition columns skips the other files. */
import test from 'ava';
import type { JobView } from '../../src/leader/index.ts';
import { storedParquet } from '../connectors/parquet/stored-parquet.ts';
import { Place } from './helpers/place.ts';

const part = (n: number) =>
  storedParquet({ n: 'int64', ts: 'timestamp' }, [{ n, ts: `2026-03-0${n}T10:00:00` }]);

async function writeArchive(place: Place): Promise<void> {
  for (const n of [1, 2, 3]) place.write(`t/day=2026-03-0${n}/a.parquet`, await part(n));
}

/** The results of a query, and how many records it has read. */
async function outcome(place: Place, query: string): Promise<[string, number]> {
  place.write('q.sql', query);
  const { code, stdout, stderr } = await place.run(['run', 'q.sql']);
  if (code !== 0) throw new Error(stderr);
  const jobs = await place.list<JobView[]>('jobs');
  const [newest] = jobs.toSorted((a, b) => b.submittedAt - a.submittedAt);
  return [stdout.trim(), newest.stages[0].counts.in ?? 0];
}

test('a query reads only the Parquet partitions that pass its filter', async (t) => {
  const place = new Place(t);
  await writeArchive(place);
  const sum = (from: string) => outcome(place, `SELECT sum(n) AS n FROM ${from}`);
  t.deepEqual(await sum("'t/' WHERE day = '2026-03-02'"), ['{"n":2}', 1]);
  t.regex((await place.run(['verify', 'q'])).stdout, /PROVED/);
  t.deepEqual(await sum("'t/' WHERE day > '2027-01-01'"), ['{"n":null}', 0]);
  t.deepEqual(await sum("timed('t/', 'ts') WHERE day <> '2026-03-02'"), ['{"n":4}', 2]);
});

test('the partitions of a history are skipped too', async (t) => {
  const place = new Place(t);
  await writeArchive(place);
  place.write('new.jsonl', '{"n":3,"ts":"2026-03-03T10:00:00","day":"2026-03-03"}\n');
  const sum = (timed: string) =>
    outcome(place, `SELECT sum(n) AS n FROM timed(${timed}) WHERE day >= '2026-03-02'`);
  t.deepEqual(await sum("'t/', 'ts', history := true"), ['{"n":5}', 2]);
  t.deepEqual(await sum("'new.jsonl', 'ts', history := 't/', key := n"), ['{"n":5}', 3]);
});

test('text partitions are skipped too, unless their files have the column', async (t) => {
  const place = new Place(t);
  for (const k of [1, 2]) {
    place.write(`csv/k=${k}/a.csv`, `n,m\n${k},0\n`);
    place.write(`json/k=${k}/own=x/a.jsonl`, `{"n":${k},"own":"y"}\n`);
  }
  t.deepEqual(await outcome(place, "SELECT n FROM 'csv/' WHERE k = 2"), ['{"n":2}', 1]);
  const query = "SELECT n FROM 'json/' WHERE k = 2 AND own = 'y'";
  t.deepEqual(await outcome(place, query), ['{"n":2}', 1]);
});

test('an edited filter applies to the new files of a skipped partition', async (t) => {
  const place = new Place(t);
  await writeArchive(place);
  place.write('q.sql', "SELECT n FROM 't/' WHERE day = '2026-03-02'");
  const running = place.start(['run', 'q.sql', '--follow', '--to', 'out.jsonl']);
  t.teardown(() => running.interrupt());
  await place.untilLines(1, 'out.jsonl');
  place.write('q.sql', "SELECT n FROM 't/' WHERE day >= '2026-03-02'");
  await place.done(t, ['update', 'q', '--from-now']);
  place.write('t/day=2026-03-03/b.parquet', await part(4));
  await place.untilLines(2, 'out.jsonl');
  running.interrupt();
  t.regex((await running.ended).stderr, /t\/: skipping 2 partitions that the query filters out/);
  t.deepEqual(place.lines('out.jsonl'), ['{"n":2}', '{"n":4}']);
});
