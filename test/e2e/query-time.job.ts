/** `timed()` in a query over files. The Kafka and PostgreSQL tests have topics and tables. */
import { appendFileSync } from 'node:fs';
import test, { type ExecutionContext } from 'ava';
import { oneLine } from '../helpers/one-line.ts';
import { until } from '../helpers/poll.ts';
import { Place } from './helpers/place.ts';

const at = (minute: number): number => Date.UTC(2026, 2, 1, 10, minute);
const iso = (minute: number): string => new Date(at(minute)).toISOString();
const jsonl = (rows: readonly object[]): string =>
  rows.map((row) => `${JSON.stringify(row)}\n`).join('');
const times = (...minutes: number[]): string => jsonl(minutes.map((one) => ({ ts: iso(one) })));
const counts = (table: string): string =>
  `SELECT time_bucket(INTERVAL 5 MINUTE, ts) AS start, count(*) AS n FROM ${table} GROUP BY 1`;
const countsIn = (place: Place): number[] => place.lines().map((line) => JSON.parse(line).n);

/** Runs `job.sql`, and returns what suspends it. */
function follow(t: ExecutionContext, place: Place, ...flags: string[]): () => Promise<string> {
  const running = place.start(['run', 'job.sql', '--follow', '--to', 'out.txt', ...flags]);
  const suspend = async (): Promise<string> => {
    running.interrupt();
    return oneLine((await running.ended).stderr);
  };
  t.teardown(suspend);
  return suspend;
}

test('a silent file stops no window once it is idle', async (t) => {
  const place = new Place(t);
  place.write('a.jsonl', times(0, 1, 2, 3, 4, 5, 6, 7));
  place.write('b.jsonl', times(0));
  place.write('job.sql', counts("timed('?.jsonl', 'ts', late := '10s', idle := '1s')"));
  follow(t, place);
  await place.untilLines(2);
  t.deepEqual(countsIn(place), [6, 3]);
});

test('an edit that adds an idle time closes the last window of a single file', async (t) => {
  const place = new Place(t);
  place.write('a.jsonl', times(0, 1, 5));
  place.write('job.sql', counts("timed('a.jsonl', 'ts')"));
  const suspend = follow(t, place);
  await place.untilLines(1);
  await suspend();
  place.write('job.sql', counts("timed('a.jsonl', 'ts', idle := '1s')"));
  follow(t, place, '--restart', '--overwrite');
  await until(() => countsIn(place).length === 2, { what: 'the last window' });
  t.deepEqual(countsIn(place), [2, 1]);
});

test('a count over several files has their newest rows at once', async (t) => {
  const place = new Place(t);
  place.write('a.jsonl', times(0, 2, 4));
  place.write('b.jsonl', times(1, 3));
  place.write('job.sql', "SELECT count(*) AS n FROM timed('?.jsonl', 'ts', late := '10m')");
  follow(t, place);
  await place.untilLines(1);
  const count = (): unknown => JSON.parse(place.lines().at(-1) ?? '{}').after?.n;
  await until(() => count() === 5, { what: 'the count of all rows' });
  t.pass();
});

test('a view makes Unix milliseconds the event time of each file, also after a restart', async (t) => {
  const place = new Place(t);
  const clicks = (...minutes: number[]): string =>
    jsonl(minutes.map((one) => ({ kind: 'click', meta: { ms: at(one) } })));
  const fast = place.write('a.jsonl', clicks(0, 30) + jsonl([{ kind: 'ping' }]));
  const slow = place.write('b.jsonl', clicks(1, 2, 6));
  place.write(
    'job.sql',
    `CREATE VIEW clicks AS FROM '?.jsonl' WHERE kind = 'click';
     CREATE VIEW e AS SELECT epoch_ms(meta.ms) AS ts FROM clicks;
     ${counts("timed(e, 'ts', late := '0s')")}`,
  );
  const suspend = follow(t, place);
  await place.untilLines(1);
  await suspend();
  appendFileSync(fast, clicks(8));
  appendFileSync(slow, clicks(7, 10));
  const suspendAgain = follow(t, place);
  await place.untilLines(2);
  t.deepEqual(countsIn(place), [3, 2]);
  t.regex(await suspendAgain(), /too late for .*\(see late=\) +1\b/);
});

test('the changes in a folder keep their order, and a bounded table loses none', async (t) => {
  const place = new Place(t);
  const puts = (n: number): object[] =>
    Array.from({ length: 3000 }, (_, id) => ({ op: 'u', after: { id, n, ts: iso(id % 10) } }));
  place.write('log/1.jsonl', jsonl([...puts(1), ...puts(2)]));
  place.write('log/2.jsonl', jsonl(puts(3)));
  const query = counts("timed('log', 'ts', idle := '1s')").replace('count(*)', 'sum(n)');
  const options = ['--key', 'log=id', '--changes', 'log', '--to', 'out.txt'];
  await place.done(t, ['sql', query, ...options]);
  t.deepEqual(countsIn(place), [4500, 4500]);
});

test('in a single file, the last row of a key wins with an idle time too', async (t) => {
  const place = new Place(t);
  place.write('a.jsonl', jsonl([3, 2].map((n) => ({ id: 1, n, ts: iso(n) }))));
  const table = "timed('a.jsonl', 'ts', late := '5m', idle := '1s')";
  place.write('job.sql', `SELECT sum(n) AS n FROM tumble(${table}, '1h') GROUP BY window_start`);
  follow(t, place, '--key', 'a=id');
  await place.untilLines(1);
  t.deepEqual(countsIn(place), [2]);
});
