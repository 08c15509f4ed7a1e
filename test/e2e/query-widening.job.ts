/** A query whose guessed types prove too narrow is rebuilt, or resumed with wider ones. */
import { appendFileSync, renameSync } from 'node:fs';
import { DatabaseSync } from 'node:sqlite';
import test from 'ava';
import { sqlite } from '../connectors/sqlite/python-client.ts';
import { oneLine } from '../helpers/one-line.ts';
import { until } from '../helpers/poll.ts';
import { scaled } from '../helpers/soak.ts';
import { Place } from './helpers/place.ts';

/** More than the sample. */
const PADDING = 'x'.repeat(1000);
const WHOLE = `amount,code,note\n${`10,9,${PADDING}\n`.repeat(300)}`;

test.serial('a bounded query reads stdin again with wider types', async (t) => {
  const rest = `10,10,${PADDING}\n`.repeat(8000);
  const query = "SELECT count(*) AS n, sum(amount) AS total, min(code) AS code FROM '-'";
  const { stdout, stderr } = await new Place(t).run(['sql', query], `${WHOLE}0.5,a1,\n${rest}`);
  t.is(stdout, '{"n":8301,"total":83000.5,"code":"10"}\n', stderr);
});

test.serial('a query may name a field that comes late on stdin', async (t) => {
  const rows = Array.from({ length: 2000 }, () => `{"note":"${PADDING}"}\n`);
  const place = new Place(t);
  const running = place.start(
    ['sql', "SELECT count(*) AS n, max(c) AS c FROM '-'"],
    [...rows, '{"c":9}\n', ...rows, '{"c":10}'],
  );
  const { stdout, stderr } = await running.ended;
  t.is(stdout, '{"n":4002,"c":10}\n', stderr);
});

test.serial('a late field and a wider value replace the rows of a file', async (t) => {
  const place = new Place(t);
  place.write('in.jsonl', `${`{"n":1,"note":"${PADDING}"}\n`.repeat(300)}{"n":0.5,"coupon":7}\n`);
  await place.done(t, ['sql', "SELECT * EXCLUDE (note) FROM 'in.jsonl'", '--to', 'out.txt']);
  const lines = place.lines();
  t.deepEqual(
    [lines.length, lines[0], lines[300]],
    [301, '{"n":1.0,"coupon":null}', '{"n":0.5,"coupon":7}'],
  );
});

test.serial('a query that cannot take text fails, and continues as declared', async (t) => {
  const place = new Place(t);
  place.write('in.csv', `${WHOLE}free,9,\n`);
  const words = ['sql', "SELECT amount + 1 AS next FROM 'in.csv'", '--to', 'out.txt'];
  const failed = await place.run(words);
  t.regex(
    oneLine(failed.stderr).replace(/\s+/g, ' '),
    /"free" does not fit.* --types amount=BIGINT/,
  );
  t.is(failed.code, 1);
  const { stderr } = await place.run([...words, '--types', 'amount=BIGINT']);
  t.regex(stderr, /1 record failed/);
  t.is(place.lines().length, 300);
});

test.serial('a rotated log keeps its counts when it is resumed with --types', async (t) => {
  const place = new Place(t);
  const query = "SELECT code, count(*) AS n FROM 'in.jsonl' GROUP BY 1";
  const log = place.write('in.jsonl', '{"code":7}\n');
  const words = ['sql', query, '--follow', '--to', 'out.txt'];
  const first = place.start(words);
  t.teardown(() => first.interrupt());
  await place.untilLines(1);
  renameSync(log, `${log}.1`);
  place.write('in.jsonl', '{"code":"a"}\n{"code":7}\n');
  t.regex(
    oneLine((await first.ended).stderr).replace(/\s+/g, ' '),
    /written to out.txt; resume with --types code=VARCHAR/,
  );
  const second = place.start([...words, '--types', 'code=VARCHAR']);
  t.teardown(() => second.interrupt());
  await until(() => place.text().includes('{"code":"7","n":2}'), { what: 'the count' });
  second.interrupt();
  t.is((await second.ended).code, 0);
  appendFileSync(log, '{"code":7}\n');
  const third = place.start([...words, '--types', 'code=VARCHAR']);
  t.teardown(() => third.interrupt());
  await until(() => place.text().includes('{"code":"7","n":3}'), { what: 'the next count' });
  third.interrupt();
  t.is((await third.ended).code, 0);
});

test.serial('a table keeps its results while a followed query is rebuilt', async (t) => {
  const place = new Place(t);
  using database = new DatabaseSync(place.path('shop.db'));
  database.exec(`PRAGMA journal_mode = WAL; PRAGMA busy_timeout = 30000;
    CREATE TABLE totals (id INTEGER PRIMARY KEY, n, codes); CREATE TABLE seen (n)`);
  const current = (): unknown => database.prepare('SELECT n FROM totals').get()?.n;
  const rows = scaled(100_000, 1_500_000);
  const row = `1,9,${'x'.repeat(95)}\n`;
  const input = place.write('in.csv', `id,code,note\n${row.repeat(rows)}`);
  const query = "SELECT id, count(*) AS n, count(DISTINCT code) AS codes FROM 'in.csv' GROUP BY 1";
  const running = place.start(['sql', query, '--follow', '--to', 'sqlite:shop.db/totals']);
  t.teardown(() => running.interrupt());
  await until(() => current() === rows, { what: 'the first total' });
  for (const event of ['INSERT', 'UPDATE']) {
    const note = 'BEGIN INSERT INTO seen VALUES (new.n); END';
    await sqlite(
      place.path('shop.db'),
      `CREATE TRIGGER on_${event} AFTER ${event} ON totals ${note}`,
    );
  }
  appendFileSync(input, '1,a,x\n');
  await until(() => current() === rows + 1, { what: 'the rebuilt total' });
  const seen = database.prepare('SELECT DISTINCT seen.n, codes FROM seen, totals').all();
  t.deepEqual(seen.map(Object.values), [[rows + 1, 2]]);
  t.regex(running.stderr(), /reading the input again with wider types/);
  running.interrupt();
  t.is((await running.ended).code, 0);
});
