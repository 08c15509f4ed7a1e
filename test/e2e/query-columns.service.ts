/** The columns of a query's own table follow the query, also without results, and unless a view needs them. */
import { appendFileSync } from 'node:fs';
import { DatabaseSync } from 'node:sqlite';
import test, { type ExecutionContext } from 'ava';
import { PASSWORD, PostgresServer, postgresMissing } from '../connectors/postgres/server.ts';
import { until } from '../helpers/poll.ts';
import { testUnless } from '../helpers/skip.ts';
import { Place, type Running } from './helpers/place.ts';

const ORDERS = 'country,channel,price\nDE,1,20\nFR,1,35\n';
const NONE = "FROM 'in.csv' WHERE price > 50";

interface Database {
  readonly isTyped: boolean;
  url(table: string): string;
  sql(text: string): Promise<string>;
  columns(table: string): Promise<string>;
}

const server = new PostgresServer();

test.before(() => (postgresMissing === null ? server.start() : undefined));
test.after.always(() => server.remove());

function sqlite(t: ExecutionContext, place: Place): Database {
  const database = new DatabaseSync(place.path('shop.db'));
  database.exec('PRAGMA journal_mode = WAL; PRAGMA busy_timeout = 30000');
  t.teardown(() => database.close());
  const sql = async (text: string) =>
    database
      .prepare(text)
      .all()
      .map((row) => Object.values(row).join('|'))
      .join(' ');
  const columns = (table: string) => sql(`SELECT name FROM pragma_table_info('${table}')`);
  return { isTyped: false, url: (table) => `sqlite:shop.db/${table}`, sql, columns };
}

function postgres(_: ExecutionContext, place: Place): Database {
  const secret = `password.file=${place.write('password', PASSWORD)}`;
  const sql = async (text: string) => (await server.sql(text)).join(' ');
  const columns = (table: string) =>
    sql(`SELECT column_name, data_type FROM information_schema.columns
         WHERE table_name = '${table}' ORDER BY ordinal_position`);
  return { isTyped: true, url: (table) => `${server.directUrl(table)}?${secret}`, sql, columns };
}

function inBoth(
  title: string,
  run: (t: ExecutionContext, place: Place, database: Database) => Promise<void>,
): void {
  const using = (open: typeof sqlite) => (t: ExecutionContext) => {
    t.timeout(600_000);
    const place = new Place(t);
    place.write('in.csv', ORDERS);
    return run(t, place, open(t, place));
  };
  test.serial(`${title}, in SQLite`, using(sqlite));
  testUnless(postgresMissing, `${title}, in PostgreSQL`, using(postgres));
}

function follow(t: ExecutionContext, place: Place, ...options: string[]): Running {
  const running = place.start(['run', 'q.sql', '--follow', ...options]);
  t.teardown(async () => {
    running.interrupt();
    await running.ended;
  });
  return running;
}

function shows(running: Running, read: () => Promise<string>, wanted: string): Promise<unknown> {
  const ended = running.ended.then(({ stderr }) => Promise.reject(new Error(stderr)));
  const isShown = async () => (await read().catch(String)) === wanted; // the table may not exist yet
  return Promise.race([ended, until(isShown, { what: wanted })]);
}

function spelled({ isTyped }: Database, columns: string): string {
  return isTyped ? columns : columns.replace(/\|\w+/g, '');
}

inBoth('bounded queries without results give a table their columns', async (t, place, db) => {
  const load = async (query: string, columns: string): Promise<void> => {
    place.write('q.sql', `COPY (${query}) TO '${db.url('loads')}'`);
    const { code, stderr } = await place.run(['run', 'q.sql', '--replace-rows']);
    t.is(code, 0, stderr);
    t.is(await db.columns('loads'), spelled(db, columns));
  };
  await load(`SELECT country, price, channel ${NONE}`, 'country|text price|bigint channel|bigint');
  await db.sql('CREATE VIEW of_loads AS SELECT channel FROM loads');
  const edited = "SELECT country, price > 30 AS price, NULL::DATE AS day FROM 'in.csv'";
  place.write('q.sql', `COPY (${edited}) TO '${db.url('loads')}'`);
  const refused = await place.run(['run', 'q.sql', '--replace-rows']);
  t.is(refused.code, 2);
  t.regex(
    refused.stderr.replace(/\s+/g, ' '),
    /no column 'channel', but the view of_loads uses it/,
  );
  await db.sql('DROP VIEW of_loads');
  await load(edited, 'country|text price|boolean day|date');
  t.is(await db.sql('SELECT country FROM loads WHERE price'), 'FR');
});

inBoth('each output of a script creates its table without results', async (t, place, db) => {
  const copy = (column: string) => `COPY (SELECT ${column} ${NONE}) TO '${db.url(column)}';`;
  place.write('q.sql', copy('price') + copy('channel'));
  await place.done(t, ['run', 'q.sql']);
  for (const name of ['price', 'channel'])
    t.is(await db.columns(name), spelled(db, `${name}|bigint`));
});

inBoth('edits without results change the columns and the key', async (t, place, db) => {
  const write = (columns: string) =>
    place.write('q.sql', `COPY (SELECT ${columns} ${NONE} GROUP BY ALL) TO '${db.url('edits')}'`);
  const has = (running: Running, columns: string) =>
    shows(running, () => db.columns('edits'), spelled(db, columns));
  write('country, count(*) AS n');
  const first = follow(t, place);
  await has(first, 'country|text n|bigint');
  write('country, count(*) AS n, min(price) AS low');
  await place.done(t, ['update', 'q']);
  await has(first, 'country|text n|bigint low|bigint');

  await db.sql('CREATE VIEW panel AS SELECT n FROM edits');
  write('country, count(*) AS m, min(price) AS low');
  const { code, stderr } = await place.run(['update', 'q']);
  t.is(code, 2);
  t.regex(stderr.replace(/\s+/g, ' '), /no column 'n', but the view panel uses it/);
  await db.sql('DROP VIEW panel');
  first.interrupt();
  await first.ended;

  write('min(price) > 0 AS low, channel');
  const second = follow(t, place, '--restart');
  await has(second, 'low|boolean channel|bigint');
  await db.sql('INSERT INTO edits (channel) VALUES (7) ON CONFLICT (channel) DO NOTHING');
  appendFileSync(place.path('in.csv'), 'IT,3,60\n');
  await shows(second, () => db.sql('SELECT channel FROM edits WHERE low'), '3');
});
