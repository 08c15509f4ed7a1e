/** The engine reads logs, JSON documents and CSV dialects for a query as plain Python does. */
import { execFileSync } from 'node:child_process';
import { appendFileSync, existsSync, readdirSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { oneLine } from '../helpers/one-line.ts';
import { until } from '../helpers/poll.ts';
import { Place } from './helpers/place.ts';

const ITEMS = Array.from({ length: 6000 }, (_, id) => ({ id, amount: 2 }));
const DIALECT =
  '# made by, a, tool\nday\tn\ttitle\n05/01/26\t1,200\t"Untitled\n#\n31/12/25\t3\t12"\n';
const FILES = {
  messages: '[Sun Dec 04 04:47:44 2005] first\n[Sun Dec 04 04:47:45 2005] second, too\n',
  'export.json': JSON.stringify({ page: 1, data: ITEMS }, null, 4),
  'parts/a.tsv': DIALECT,
  'parts/b.tsv': DIALECT,
  'umsatz.csv': '\u001b[2JArtikel;Umsatz;Menge\nSchraube;1.234,50;1.200\nZange;37,50;3\n',
  'lists/a.csv': 'id,ids\n1,2\n2,"2,4"\n3,7\n',
  'lists/b.csv': 'id,ids\n4,3\n5,"1,5"\n6,7\n',
  'sheet.csv': 'id,price\n1,3\n2,"12,50"\n',
  'arrays/a.json': '[1, 2]',
  'arrays/b.json': '[\n  3\n]\n',
  'by-id.json': JSON.stringify(Object.fromEntries(ITEMS.slice(0, 600).map((one) => [one.id, one]))),
  'points.csv': 'item,kg\ntea,1.200\nrice,3\n',
};
const QUERY = `WITH parts AS (
  FROM csv('parts', quote := '', comment := '#', thousands := ',', dateformat := '%d/%m/%y'))
SELECT
  (SELECT [count(*)::VARCHAR, min(line)[-5:]] FROM 'messages') AS log,
  (SELECT count(*) FROM lines('parts/a.tsv')) AS lines,
  (SELECT sum(item.amount) FROM (SELECT unnest(data) AS item FROM 'export.json')) AS document,
  (SELECT [max(day)::VARCHAR, sum(n)::VARCHAR, min(title)] FROM parts) AS dialect,
  (SELECT [sum(Umsatz)::VARCHAR, any_value(typeof(Menge))] FROM 'umsatz.csv') AS commas,
  (SELECT string_agg(ids, ' ' ORDER BY id) FROM 'lists') AS lists,
  (SELECT sum(price) FROM 'sheet.csv') AS sheet,
  (SELECT sum(json) FROM 'arrays') AS items,
  (SELECT json['599'].id FROM 'by-id.json') AS map,
  (SELECT sum(kg) FROM 'points.csv') AS points`;
const EXPECTED = {
  log: ['2', 'first'],
  lines: 5,
  document: 12000,
  dialect: ['2026-01-05', '2406', '"Untitled'],
  commas: ['1272.0', 'VARCHAR'],
  lists: '2 2,4 7 3 1,5 7',
  sheet: 15.5,
  items: 6,
  map: 599,
  points: 4.2,
};

test('a query reads the same rows in the engine and in plain Python', async (t) => {
  const place = new Place(t);
  for (const [name, text] of Object.entries(FILES)) place.write(name, text);
  const { stdout, stderr } = await place.run(['sql', QUERY, '--strict']);
  t.deepEqual(JSON.parse(stdout || '{}'), EXPECTED, stderr);
  t.true(stderr.includes('\\u001b[2JArtikel') && !stderr.includes('\u001b'), stderr);
  place.write('job.py', `import rainstorm\nrainstorm.sql(${JSON.stringify(QUERY)}).run()\n`);
  const plain = execFileSync('python3', ['-B', 'job.py'], {
    cwd: place.path('.'),
    env: { ...process.env, PYTHONPATH: join(import.meta.dirname, '../../operators') },
    stdio: 'pipe',
  });
  t.deepEqual(JSON.parse(plain.toString()), EXPECTED);
});

test('a query that failed on an empty file reads the rows that were added since', async (t) => {
  const place = new Place(t);
  place.write('names.csv', 'id,name\n1,tea\n');
  place.write('orders.jsonl', '');
  const command = ['sql', "SELECT name FROM 'names.csv' JOIN 'orders.jsonl' USING (id)"];
  const { code, stderr } = await place.run(command);
  t.is(code, 1);
  t.regex(
    oneLine(stderr),
    /no known columns.* types; fix that and run the same command again\n\nLINE 1/,
  );
  place.write('orders.jsonl', '{"id": 1}\n');
  t.like(await place.run(command), { code: 0, stdout: '{"name":"tea"}\n' });
});

test('a log whose lines end with CR alone is refused', async (t) => {
  const place = new Place(t);
  place.write('app.log', '10:00:00 INFO first\r10:00:01 INFO second\r');
  for (const table of ["'app.log'", "lines('app.log')"]) {
    const { code, stderr } = await place.run(['sql', `SELECT count(*) FROM ${table}`]);
    t.regex(stderr, /end with CR alone/);
    t.is(code, 2);
  }
});

test('a job whose log is gone fails, and resumes with --on-gap skip', async (t) => {
  const place = new Place(t);
  const path = place.write('app.log', 'one\n');
  const words = ['sql', "FROM lines('app.log')", '--follow', '-o', 'out.txt'];
  const first = place.start(words);
  await place.untilLines(1);
  first.interrupt();
  await first.ended;
  renameSync(path, place.path('elsewhere'));
  place.write('app.log', 'two\n');
  const { code, stderr } = await place.run(words);
  t.regex(stderr, /app\.log is gone/);
  t.is(code, 1);
  const skipping = place.start([...words, '--on-gap', 'skip', '--silent']);
  await place.untilLines(2);
  skipping.interrupt();
  t.regex((await skipping.ended).stderr, /^gap: lines of .*app\.log may be missing after byte 4/m);
  t.regex((await place.run(['status'])).stdout, /1 gap skipped/);
  t.deepEqual(place.lines(), ['{"line":"one"}', '{"line":"two"}']);
});

test('a followed copy into an archive makes a row with a new field a dead letter', async (t) => {
  const place = new Place(t);
  const path = place.write('orders.jsonl', '{"id":1}\n');
  const words = ['sql', "FROM 'orders.jsonl'", '--follow', '--name', 'q'];
  const running = place.start([...words, '-o', 'ar/?roll.every=1s']);
  t.teardown(() => running.interrupt());
  const folder = place.path('ar');
  const hasPart = () =>
    existsSync(folder) && readdirSync(folder).some((name) => /^part/.test(name));
  await until(hasPart, { what: 'the first part' });
  appendFileSync(path, '{"id":2,"voucher":"SPRING"}\n{"id":3}\n');
  await until(() => /dead-letter queue/.test(running.stderr()), { what: 'the dead letter' });
  await place.doneWithLetters(t, ['stop', 'q']);
  t.is((await running.ended).code, 4);
  t.regex((await place.run(['dlq', 'show', 'q'])).stdout, /SPRING/);
  t.is((await place.run(['sql', "FROM 'ar/' ORDER BY id"])).stdout, '{"id":1}\n{"id":3}\n');
});

test('the lines of a folder have the column filename', async (t) => {
  const place = new Place(t);
  place.write('logs/a.log', '{"filename":"x"}\n\n');
  place.write('logs/b.log', 'é "b"\\\n');
  await place.done(t, ['sql', "SELECT *, filename FROM lines('logs/*.log')", '-o', 'out.txt']);
  t.deepEqual(
    place.lines().map((line) => JSON.parse(line)),
    [
      { line: '{"filename":"x"}', filename: 'logs/a.log' },
      { line: '', filename: 'logs/a.log' },
      { line: 'é "b"\\', filename: 'logs/b.log' },
    ],
  );
});

test('a followed table that is saved again fails the job', async (t) => {
  const place = new Place(t);
  place.write('prices.csv', 'product,price\n1,10\n2,20\n');
  const query = "SELECT sum(price) AS total FROM 'prices.csv'";
  const running = place.start(['sql', query, '--follow', '--to', 'out.txt']);
  t.teardown(() => running.interrupt());
  await place.untilLines(1);
  place.write('prices.csv', 'product,price\n1,11\n2,20\n');
  const { code, stderr } = await running.ended;
  t.regex(stderr, /prices\.csv was saved again/);
  t.is(code, 1);
});

test.serial('a query warns when strings reach a table as JSON', async (t) => {
  const place = new Place(t);
  place.write('log.jsonl', '{"v": "disk full"}\n{"v": {"code": 28}}\n');
  const warns = async (...options: string[]): Promise<boolean> => {
    const { code, stderr } = await place.run(['sql', "FROM 'log.jsonl'", ...options]);
    t.is(code, 0, stderr);
    return stderr.includes('v of log has strings beside objects');
  };
  t.true(await warns('--to', 'sqlite:a.db/t'));
  t.false(await warns('--to', 'sqlite:b.db/t', '--types', 'v=JSON'));
  t.false(await warns());
});
