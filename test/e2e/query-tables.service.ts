/** What a query does with a table that an earlier one has filled. */
import { appendFileSync } from 'node:fs';
import { DatabaseSync } from 'node:sqlite';
import test, { type ExecutionContext } from 'ava';
import { PASSWORD, PostgresServer, postgresMissing } from '../connectors/postgres/server.ts';
import { oneLine } from '../helpers/one-line.ts';
import { until } from '../helpers/poll.ts';
import { testUnless } from '../helpers/skip.ts';
import { Place, type Running } from './helpers/place.ts';
import { REPLACING, replaceTotals } from './helpers/replaced-totals.ts';

const ORDERS = 'country,channel,price\nDE,1,20\nFR,1,35\nDE,2,5\n';
const TO = 'sqlite:shop.db/t';

type Sql = (text: string) => Promise<string>;

function sqlite(t: ExecutionContext, place: Place): Sql {
  const database = new DatabaseSync(place.path('shop.db'));
  database.exec('PRAGMA journal_mode = WAL; PRAGMA busy_timeout = 30000');
  t.teardown(() => database.close());
  return async (text) =>
    database
      .prepare(text)
      .all()
      .map((row) => Object.values(row).join('|'))
      .join(' ');
}

function start(t: ExecutionContext, place: Place, words: readonly string[]): Running {
  const running = place.start(words);
  t.teardown(async () => {
    running.interrupt();
    await running.ended;
  });
  return running;
}

function shows(running: Running, sql: Sql, wanted: string): Promise<unknown> {
  const ended = running.ended.then(({ stderr }) => Promise.reject(new Error(stderr)));
  const read = () => sql('SELECT * FROM t').catch(String); // it may not exist yet
  const rows = async () => (await read()).split(' ').sort().join(' ');
  return Promise.race([ended, until(async () => (await rows()) === wanted, { what: wanted })]);
}

async function messages(running: Running): Promise<string> {
  const { code, stderr } = await running.ended;
  return `${code} ${oneLine(stderr).replace(/\s+/g, ' ')}`;
}

test.serial('a query adds to a table or replaces its rows only on request', async (t) => {
  const place = new Place(t);
  const sql = sqlite(t, place);
  place.write('in.csv', ORDERS);
  await sql('CREATE TABLE t (price INTEGER)');
  await sql('INSERT INTO t VALUES (1)');
  const query = ['sql', "SELECT price FROM 'in.csv' WHERE country = 'FR'", '--to'];
  t.regex(await messages(start(t, place, [...query, TO])), /^2 .*already has rows.*to upsert/);
  await place.done(t, [...query, `${TO}?again=append`, '--overwrite']);
  t.is(await sql('SELECT * FROM t'), '1 35');
  const other = ['sql', "SELECT country FROM 'in.csv'", '--to', TO, '--replace-rows'];
  t.regex(await messages(start(t, place, other)), /^2 .*has no column 'country'/);
  await place.done(t, [...query, TO, '--replace-rows']);
  t.is(await sql('SELECT * FROM t'), '35');

  const none = ['sql', "SELECT price FROM 'in.csv' WHERE price > 50", '--follow', '--to', TO];
  const followed = start(t, place, [...none, '--replace-rows']);
  await shows(followed, sql, '');
  appendFileSync(place.path('in.csv'), 'IT,1,60\n');
  await shows(followed, sql, '60');
});

async function takeOver(t: ExecutionContext, place: Place, url: string, sql: Sql): Promise<void> {
  place.write('in.csv', ORDERS);
  const totals = (columns: string): string[] => {
    return ['sql', `SELECT ${columns} FROM 'in.csv' GROUP BY ALL`, '--follow', '--to', url];
  };
  const old = totals('country, sum(price) AS revenue');
  const first = start(t, place, old);
  await shows(first, sql, 'DE|25 FR|35');
  await sql('CREATE VIEW countries AS SELECT DISTINCT country FROM t');
  const second = start(t, place, [...totals('country, channel, count(*) AS n'), '--overwrite']);
  await shows(second, sql, 'DE|1|1 DE|2|1 FR|1|1');
  appendFileSync(place.path('in.csv'), 'DE,2,1\n');
  t.regex(await messages(first), /^1 .*has taken over this table/);
  await shows(second, sql, 'DE|1|1 DE|2|2 FR|1|1');
  t.regex(await messages(start(t, place, old)), /^1 .*has taken over this table/);
  t.is(await sql('SELECT * FROM countries ORDER BY 1'), 'DE FR');
}

test.serial('another query takes over a SQLite table, with its key and columns', (t) => {
  const place = new Place(t);
  return takeOver(t, place, TO, sqlite(t, place));
});

testUnless(postgresMissing, 'another query takes over a PostgreSQL table', async (t) => {
  const server = new PostgresServer();
  await server.start();
  t.teardown(() => server.remove());
  const sql: Sql = async (text) => (await server.sql(text)).join(' ');
  const place = new Place(t);
  const url = `${server.directUrl('t')}?password.file=${place.write('password', PASSWORD)}`;
  await takeOver(t, place, url, sql);
});

test.serial('a table gets no partial total while a query catches up with a log', async (t) => {
  const place = new Place(t);
  place.write('in.jsonl', '{"k":1}\n'.repeat(300_000));
  const query = "SELECT k, count(*) AS n FROM 'in.jsonl' GROUP BY 1";
  const totals = replaceTotals(t, place, ['sql', query, ...REPLACING]);
  t.deepEqual(await totals.upTo(300_000), [300_000]);
});

test.serial('a query that is added at a savepoint starts empty only with consent', async (t) => {
  const place = new Place(t);
  place.write('in.csv', ORDERS);
  const total = (name: string, to: string): string =>
    `rainstorm.sql('SELECT country, count(*) AS n FROM o GROUP BY 1', o=o, name='${name}').to('${to}')\n`;
  const write = (queries: string): string =>
    place.write(
      'j.py',
      `import rainstorm\no = rainstorm.csv('in.csv', follow=True)\n${queries}rainstorm.run()`,
    );
  const sql = sqlite(t, place);
  write(total('old', TO));
  const first = start(t, place, ['run', 'j.py']);
  await shows(first, sql, 'DE|2 FR|1');
  write(total('old', TO) + total('added', 'added.jsonl'));
  await place.done(t, ['savepoint', 'j', 'saved', '--stop']);
  await first.ended;
  const restore = ['run', 'j.py', '--from', 'saved'];
  const refused = await messages(start(t, place, restore));
  t.regex(refused, /^2 .*the query added is new and would start empty.*--keep-state/);
  t.notRegex(refused, /the query old/);
  const second = start(t, place, [...restore, '--keep-state']);
  appendFileSync(place.path('in.csv'), 'DE,2,1\n');
  await shows(second, sql, 'DE|3 FR|1');
  second.interrupt();
  t.regex(await messages(second), /^0 /);
});

testUnless(postgresMissing, 'a maintained table is no other output or source', async (t) => {
  const server = new PostgresServer();
  await server.start();
  t.teardown(() => server.remove());
  await server.sql('CREATE TABLE t (id int PRIMARY KEY, n int)');
  const place = new Place(t);
  const password = place.write('password', PASSWORD);
  const url = (table: string): string => `'${server.directUrl(table)}?password.file=${password}'`;
  const copy = `COPY (SELECT id, n + 1 AS n FROM ${url('t')}) TO`;
  for (const [script, problem] of [
    [
      `${copy} ${url('u')}; ${copy} ${url('public.u').replace('127.0.0.1', 'localhost')}`,
      /are the same sink/,
    ],
    [`${copy} ${url('public.t')}`, /would read its own results/],
  ] as const) {
    place.write('j.sql', script);
    const { code, stderr } = await place.run(['run', 'j.sql', '--follow']);
    t.is(code, 2);
    t.regex(oneLine(stderr), problem);
  }
});
