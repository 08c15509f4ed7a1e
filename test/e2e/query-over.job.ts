/** Window functions in event time, whose rows a file gets once and a table keeps by their key. */
import { appendFileSync } from 'node:fs';
import { DatabaseSync } from 'node:sqlite';
import test from 'ava';
import { until } from '../helpers/poll.ts';
import { Place } from './helpers/place.ts';

const SCRIPT = `CREATE VIEW balances AS
  SELECT k, row_number() OVER w AS n, sum(v) OVER w AS total, lag(v) OVER w AS previous
  FROM timed('events.jsonl', 'ts', late := '2s') WINDOW w AS (PARTITION BY k ORDER BY ts);
COPY balances TO 'out.jsonl';
COPY balances TO 'sqlite:out.db/balances';`;

function events(...seconds: number[]): string {
  const rows = seconds.map((v) => ({ k: 'a', v, ts: new Date(v * 1000).toISOString() }));
  return rows.map((row) => `${JSON.stringify(row)}\n`).join('');
}

test('a file gets each row once, and a new run replaces the rows of a table', async (t) => {
  const place = new Place(t);
  place.write('balances.sql', SCRIPT);
  const database = new DatabaseSync(place.path('out.db'));
  database.exec('PRAGMA journal_mode = WAL; PRAGMA busy_timeout = 30000');
  t.teardown(() => database.close());
  const created = database.prepare("SELECT 1 FROM sqlite_master WHERE name = 'balances'");
  const totals = (): unknown[] =>
    (created.get() ? database.prepare('SELECT total FROM balances ORDER BY n').all() : []).map(
      ({ total }) => Number(total),
    );
  const runUntil = async (total: number, ...more: string[]): Promise<void> => {
    const job = place.start(['run', 'balances.sql', '--follow', ...more]);
    try {
      await until(() => totals().includes(total), { what: `the total ${total}` });
    } finally {
      job.interrupt();
      await job.ended;
    }
  };

  place.write('events.jsonl', events(2, 1, 5));
  await runUntil(3);
  appendFileSync(place.path('events.jsonl'), events(4, 9));
  await runUntil(12);
  t.deepEqual(totals(), [1, 3, 7, 12]);
  t.deepEqual(JSON.parse(place.lines('out.jsonl')[2]), { k: 'a', n: 3, total: 7, previous: 2 });
  t.is(place.lines('out.jsonl').length, 4);
  const { stdout } = await place.run(['state', 'balances']);
  t.regex(stdout, /view +3 .*window by k/, 'a waiting row, the previous row, and the totals');

  place.write('events.jsonl', events(20, 30));
  await runUntil(20, '--restart', '--overwrite');
  t.deepEqual(totals(), [20]);
});
