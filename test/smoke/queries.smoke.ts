import { gzipSync } from 'node:zlib';
import test from 'ava';
import { until } from '../helpers/poll.ts';
import { Project, recordsOf } from './project.ts';

const ORDERS = 'id,country,price\n1,DE,20\n2,FR,35\n3,DE,5\n';
const REVENUE = "SELECT country, sum(price) AS revenue FROM 'orders.csv' GROUP BY country";

test.serial('a query joins a UTF-16 spreadsheet export with compressed JSON Lines', async (t) => {
  const exported = `\ufeff${ORDERS.replaceAll(',', ';').replaceAll('\n', '\r\n')}`;
  const project = new Project(t, {
    'orders.csv': Buffer.from(exported, 'utf16le'),
    'cities.jsonl.gz': gzipSync('{"country": "DE", "city": "Köln"}\n'),
  });
  const query = `SELECT city, sum(price) AS revenue
    FROM 'orders.csv' LEFT JOIN 'cities.jsonl.gz' USING (country) GROUP BY 1 ORDER BY 2`;
  t.deepEqual(recordsOf(await project.run('sql', query)), [
    { city: 'Köln', revenue: 25 },
    { city: null, revenue: 35 },
  ]);
});

test.serial('a query reads the Parquet file that another query has written', async (t) => {
  const project = new Project(t, { 'orders.csv': ORDERS });
  await project.run('sql', REVENUE, '--to', 'revenue.parquet');
  t.deepEqual(recordsOf(await project.run('sql', "FROM 'revenue.parquet' ORDER BY 1")), [
    { country: 'DE', revenue: 25 },
    { country: 'FR', revenue: 35 },
  ]);
});

test.serial('a SQL file writes its windows and its late rows to separate outputs', async (t) => {
  const project = new Project(t, {
    'hits.csv': 'id,ts\n1,2026-03-01T10:05:00Z\n2,2026-03-01T11:30:00Z\n3,2026-03-01T10:10:00Z\n',
    'hourly.sql': `CREATE VIEW hits AS FROM timed('hits.csv', 'ts', late := '10m');
      COPY (SELECT id FROM late(hits)) TO 'late.jsonl';
      SELECT window_start, count(*) AS n FROM tumble(hits, ts, INTERVAL '1 hour') GROUP BY 1;`,
  });
  t.deepEqual(recordsOf(await project.run('run', 'hourly.sql')), [
    { window_start: '2026-03-01T10:00:00Z', n: 1 },
    { window_start: '2026-03-01T11:00:00Z', n: 1 },
  ]);
  t.deepEqual(recordsOf(project.text('late.jsonl')), [{ id: 3 }]);
});

test.serial('a followed query keeps a table current through a kill and an edit', async (t) => {
  const project = new Project(t, { 'orders.csv': ORDERS, 'revenue.sql': REVENUE });
  const command = ['run', 'revenue.sql', '--follow', '--to', 'sqlite:live.db/revenue'];
  const rows = () => project.table('live.db', 'revenue').map((row) => row.join(' '));
  const first = project.start(command);
  await until(() => rows().length === 2, { what: 'the first totals' });
  await first.kill('SIGKILL');

  project.append('orders.csv', '4,DE,100\n5,IT,1\n');
  const second = project.start(command);
  await until(() => rows().length === 3, { what: 'the total of the new country' });
  t.deepEqual(rows(), ['DE 125', 'FR 35', 'IT 1']);

  project.write('revenue.sql', REVENUE.replace(' FROM', ', count(*) AS orders FROM'));
  await project.run('update', 'revenue');
  await project.run('stop', 'revenue');
  t.is((await second.ended).code, 0);
  t.deepEqual(rows(), ['DE 125 3', 'FR 35 1', 'IT 1 1']);
});

test.serial('a nightly load into SQLite adds only the new file', async (t) => {
  const project = new Project(t, { 'day-1.csv': 'id\n1\n2\n', 'load.sql': "FROM 'day-*.csv'" });
  const command = ['run', 'load.sql', '--to', 'sqlite:shop.db/orders?again=new-files'];
  await project.run(...command);
  project.write('day-2.csv', 'id\n3\n');
  await project.run(...command);
  t.deepEqual(project.table('shop.db', 'orders'), [[1], [2], [3]]);
});

test.serial('a query with a misspelled column exits with 2 and names the column', async (t) => {
  const project = new Project(t, { 'orders.csv': ORDERS });
  const ended = await project.start(['sql', "SELECT prize FROM 'orders.csv'"]).ended;
  t.like(ended, { code: 2, stdout: '' });
  t.regex(ended.stderr, /prize/);
});
