/** Sinks and sources among other people's triggers, rules, policies, views, grants and publications. */
import test, { type ExecutionContext } from 'ava';
import { postgresConnector } from '../../../src/connectors/postgres/postgres-connector.ts';
import { NO_FIELD, type SinkSpec } from '../../../src/job/index.ts';
import { Place } from '../../e2e/helpers/place.ts';
import { oneLine } from '../../helpers/one-line.ts';
import { until } from '../../helpers/poll.ts';
import { testUnless } from '../../helpers/skip.ts';
import { submitSink } from '../sql/table-sink.ts';
import { followedRun } from './followed-run.ts';
import { PASSWORD, PostgresServer, postgresMissing } from './server.ts';

const server = new PostgresServer();
const RESULTS = { keep: 'last', keyBy: ['id'], ofQuery: true, isMaintained: true } as const;
const put = (row: object): string => `\t${JSON.stringify(row)}`;
const deletion = (key: object): string => `\\D${put(key)}`;

test.before(async () => {
  if (postgresMissing !== null) return;
  await server.start();
  await server.sql(`CREATE ROLE clerk LOGIN REPLICATION PASSWORD '${PASSWORD}'; GRANT ALL ON SCHEMA public TO clerk;
    CREATE TABLE rainstorm_progress (writer text PRIMARY KEY, job text, epoch bigint, delivered bigint);
    GRANT ALL ON rainstorm_progress TO clerk`);
});
test.after.always(() => server.remove());

async function open(t: ExecutionContext, table: string, spec: Partial<SinkSpec>, user = 'test') {
  const settings = { url: server.directUrl(table, user), env: { PGPASSWORD: PASSWORD } };
  return (await submitSink(t, postgresConnector, settings, spec))();
}

function addTrigger(table: string, event: string, body: string): Promise<unknown> {
  return server.sql(`CREATE OR REPLACE FUNCTION ${table}() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN ${body}; END$$;
    CREATE OR REPLACE TRIGGER meddle BEFORE ${event} ON ${table} FOR EACH ROW EXECUTE FUNCTION ${table}()`);
}

testUnless(postgresMissing, 'a trigger fires, unless it changes or skips a result', async (t) => {
  await server.sql('CREATE TABLE watched (id int PRIMARY KEY, n int, note text)');
  await addTrigger('watched', 'INSERT', "NEW.note = 'seen'; RETURN NEW");
  const writer = await open(t, 'watched', { ...RESULTS, apply: true });
  await writer.apply(put({ id: 1, n: 1 }));
  await addTrigger('watched', 'UPDATE OR DELETE', 'RETURN NULL');
  await t.throwsAsync(writer.apply(put({ id: 1, n: 2 })), {
    message: /changed or skipped by the trigger meddle/,
  });
  await t.throwsAsync(writer.apply(deletion({ id: 1 })), { message: /kept by the trigger meddle/ });
  const load = await open(t, 'watched', { keep: 'last', keyBy: ['id'] });
  t.deepEqual(await load.append('{"id":1,"n":3}'), []);
  await server.sql('ALTER TABLE watched ENABLE ALWAYS TRIGGER meddle');
  t.deepEqual(await writer.apply(put({ id: 1, n: 2 })), []);
  t.deepEqual(await server.sql('TABLE watched'), ['1|1|seen']);
});

testUnless(postgresMissing, 'whatever spoils a result fails the job, and is named', async (t) => {
  const cases = [
    ['CREATE RULE soft AS ON DELETE TO ? DO INSTEAD NOTHING', /kept by the rule soft/],
    ['CREATE RULE loud AS ON UPDATE TO ? DO ALSO NOTIFY x', /upsert .* the rule loud/],
    [
      'ALTER TABLE ? ENABLE ROW LEVEL SECURITY; CREATE POLICY reads ON ? FOR SELECT USING (true)',
      /add a policy for INSERT, UPDATE, DELETE/,
    ],
    [
      `ALTER TABLE ? ENABLE ROW LEVEL SECURITY; CREATE POLICY every ON ? USING (true);
       CREATE POLICY few ON ? AS RESTRICTIVE FOR DELETE USING (id > 5)`,
      /kept by row-level security .*few/,
    ],
    ['ALTER TABLE ? ALTER n ADD GENERATED ALWAYS AS IDENTITY', /the identity column n/],
    ['ALTER TABLE ? DROP n, ADD n int GENERATED ALWAYS AS (id) STORED', /the generated column n/],
  ] as const;
  for (const [number, [migration, message]] of cases.entries()) {
    const table = `spoiled_${number}`;
    await server.sql(`CREATE TABLE ${table} (id int PRIMARY KEY, n int NOT NULL);
      GRANT ALL ON ${table} TO clerk`);
    const writer = await open(t, table, RESULTS, 'clerk');
    await writer.apply(put({ id: 1, n: 1 }));
    await server.sql(migration.replaceAll('?', table));
    await t.throwsAsync(writer.apply(put({ id: 1, n: 2 }), deletion({ id: 1 })), { message });
  }
});

testUnless(postgresMissing, 'a trigger counts even if a write has waited for it', async (t) => {
  const writer = await open(t, 'raced', RESULTS);
  await writer.apply(put({ id: 1, n: 1 }));
  const commit =
    await server.begin(`CREATE FUNCTION skip() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';
    CREATE TRIGGER late BEFORE UPDATE ON raced FOR EACH ROW EXECUTE FUNCTION skip()`);
  const failure = t.throwsAsync(writer.apply(put({ id: 1, n: 2 })), {
    message: /the trigger late/,
  });
  const waiting = "SELECT pid FROM pg_locks WHERE relation = 'raced'::regclass AND NOT granted";
  await until(async () => (await server.sql(waiting)).length > 0, { what: 'the waiting write' });
  await commit();
  await failure;
});

testUnless(postgresMissing, 'a view that blocks a wider type costs no row', async (t) => {
  const writer = await open(t, 'prices', {});
  await writer.appendTyped({ price: 'int64' }, '{"price":2}');
  await server.sql('CREATE VIEW dashboard AS TABLE prices');
  await t.throwsAsync(writer.append('{"price":4.5}'), { message: /the view dashboard uses it/ });
  await server.sql('DROP VIEW dashboard');
  t.deepEqual(await writer.append('{"price":4.5}'), []);
  t.deepEqual(await server.sql('SELECT sum(price) FROM prices'), ['6.5']);
});

testUnless(postgresMissing, 'a published table without a key can change', async (t) => {
  const writer = await open(t, 'total', { ...RESULTS, keyBy: [NO_FIELD] });
  await writer.apply(put({ n: 1 }));
  await server.sql('CREATE PUBLICATION of_total FOR TABLE total');
  await server.sql('UPDATE total SET n = 2');
  await server.sql('ALTER TABLE total REPLICA IDENTITY DEFAULT'); // as earlier releases created it
  await writer.apply(put({ n: 3 }));
  t.deepEqual(await server.sql('TABLE total'), ['3']);
  await server.sql('ALTER TABLE total REPLICA IDENTITY DEFAULT; COMMENT ON TABLE total IS NULL');
  await t.throwsAsync(writer.apply(put({ n: 4 })), { message: /the publication of_total/ });
});

function commands(t: ExecutionContext) {
  const place = new Place(t);
  const secret = place.write('password', PASSWORD);
  const url = (table: string) => `${server.directUrl(table, 'clerk')}?password.file=${secret}`;
  const obstacles = async (query: string, ...flags: string[]): Promise<string> => {
    const { stdout } = await place.run(['sql', query, ...flags, '--dry-run', '--json']);
    return JSON.stringify(JSON.parse(stdout).obstacles);
  };
  return { place, url, obstacles };
}

testUnless(postgresMissing, 'a dry run reports what a table will refuse', async (t) => {
  t.timeout(600_000);
  const { place, url, obstacles } = commands(t);
  place.write('in.csv', 'n\n1\n');
  await server.sql(`CREATE TABLE kept (n bigint); CREATE TABLE heir () INHERITS (kept); INSERT INTO heir VALUES (1);
    GRANT SELECT, INSERT ON kept TO clerk`);
  const replacing = () => obstacles("FROM 'in.csv'", '--to', url('kept'), '--replace-rows');
  t.regex(await replacing(), /lacks the DELETE privilege/);
  await server.sql('GRANT DELETE ON kept TO clerk');
  t.regex(await replacing(), /inheritance child heir/);
  const commit = await server.begin('LOCK TABLE kept');
  t.regex(await replacing().finally(commit), /the session \d+ has locked kept/);
  const long = `SELECT n AS ${'a'.repeat(64)} FROM 'in.csv'`;
  t.regex(await obstacles(long, '--to', url('named')), /longer than 63 bytes; rename/);
});

testUnless(postgresMissing, 'a source needs only the columns that it reads', async (t) => {
  t.timeout(600_000);
  const { place, url, obstacles } = commands(t);
  await server.sql(`CREATE TABLE users (id int PRIMARY KEY, plan text, photo text, hash text);
    ALTER TABLE users ALTER photo SET STORAGE EXTERNAL; INSERT INTO users VALUES (1, 'free', repeat('x', 9000), 'y');
    GRANT SELECT (id, plan) ON users TO clerk; CREATE PUBLICATION listed FOR TABLE users (id, plan, photo);
    CREATE PUBLICATION partial FOR TABLE users WITH (publish = 'insert, update')`);
  const query = (column: string, publication: string) =>
    `SELECT ${column}, count(*) AS n FROM '${url('users')}&publication=${publication}' GROUP BY 1`;
  const flags = ['--follow', '--to', url('plans')];
  t.regex(await obstacles(query('photo', 'listed'), ...flags), /permission denied .*photo/);
  t.regex(await obstacles(query('plan', 'partial'), ...flags), /does not publish delete, truncate/);
  const bounded = await place.run(['sql', `SELECT plan FROM '${url('users')}'`]);
  t.regex(bounded.stdout, /free/, bounded.stderr);
  const job = place.start(['sql', query('plan', 'listed'), ...flags]);
  const shows = (row: string) =>
    until(async () => String(await server.sql('TABLE plans').catch(String)) === row, { what: row });
  await shows('free|1');
  await server.sql("UPDATE users SET plan = 'paid'");
  await shows('paid|1');
  await server.sql("ALTER PUBLICATION listed SET (publish = 'insert')");
  t.is((await job.ended).code, 1);
});

testUnless(postgresMissing, 'a load tells empty strings from nulls', async (t) => {
  t.timeout(600_000);
  const { place, url } = commands(t);
  const text = 'id,middle,note\n1,"",a\n2,K,\n3,"x,"""",y",""\n"",,""\n';
  // DuckDB reads the first itself, Python the second, and Python the third after DuckDB has failed.
  const files = { plain: text, windows: text.replaceAll('\n', '\r\n'), broken: `${text}5,a,b,c\n` };
  const statements = [
    `COPY (SELECT id, middle IS NULL AS lacks FROM 'other.csv') TO '${url('lacks')}'`,
  ];
  place.write('other.csv', text);
  for (const [name, content] of Object.entries(files)) {
    place.write(`${name}.csv`, content);
    statements.push(`COPY (FROM '${name}.csv') TO '${url(name)}'`);
  }
  place.write('load.sql', statements.join(';\n'));
  await place.doneWithLetters(t, ['run', 'load.sql']);
  const rows = ['1||a', '2|K|NULL', '3|x,"",y|', 'NULL|NULL|'];
  for (const name of Object.keys(files))
    t.deepEqual(await server.sql(`TABLE ${name} ORDER BY 1`), rows, name);
  t.deepEqual(await server.sql('SELECT count(*) FROM lacks WHERE lacks'), ['2']);
  const printed = await place.run(['sql', "SELECT middle FROM 'plain.csv' WHERE id = 1"]);
  t.is(printed.stdout, '{"middle":null}\n');
});

testUnless(postgresMissing, 'a table takes null groups from the start', async (t) => {
  t.timeout(600_000);
  const place = new Place(t);
  const secret = place.write('password', PASSWORD);
  const url = (table: string) => `'${server.directUrl(table)}?password.file=${secret}'`;
  const shows = (query: string, rows: string) =>
    until(async () => String(await server.sql(query).catch(String)) === rows, { what: rows });
  await server.sql(`CREATE TABLE orders (id int PRIMARY KEY, country text, shop text NOT NULL, price int);
    INSERT INTO orders VALUES (1, 'DE', 'a', 5)`);
  const totals = (key: string) =>
    `COPY (SELECT ${key}, sum(price) AS total FROM ${url('orders')} GROUP BY 1) TO ${url(`by_${key}`)};`;
  place.write('totals.sql', totals('country') + totals('shop'));
  const job = followedRun(t, place, ['run', 'totals.sql', '--follow']);
  await shows('TABLE by_country', 'DE|5');
  const keys =
    "SELECT conrelid::regclass, contype FROM pg_constraint WHERE conname ~ '^by_.*key$' ORDER BY conname";
  t.deepEqual(await server.sql(keys), ['by_country|u', 'by_shop|p']);
  await server.sql(`CREATE TABLE targets (country text REFERENCES by_country (country));
    CREATE VIEW shops AS SELECT shop, total FROM by_shop GROUP BY shop;
    CREATE PUBLICATION of_totals FOR TABLE by_country, by_shop`);

  // Another job still gets the key of that table.
  const doubling = `SELECT country, 2 * total::int AS twice FROM ${url('by_country')}`;
  const other = new Place(t);
  other.write('doubled.sql', `COPY (${doubling}) TO ${url('doubled')}`);
  const next = followedRun(t, other, ['run', 'doubled.sql', '--follow']);
  await shows('TABLE doubled', 'DE|10');
  await server.sql("INSERT INTO orders VALUES (2, NULL, 'a', 7)");
  await shows('TABLE doubled ORDER BY 1', 'DE|10,NULL|14');
  await server.sql('UPDATE orders SET price = 8');
  await shows('TABLE doubled ORDER BY 1', 'DE|16,NULL|16');
  next.interrupt();
  await next.ended;

  await server.sql(
    "ALTER TABLE orders ALTER shop DROP NOT NULL; INSERT INTO orders VALUES (3, 'DE', NULL, 1)",
  );
  const { code, stderr } = await job.ended;
  t.is(code, 1);
  t.regex(oneLine(stderr).replace(/\s+/g, ' '), /has a null key.* the view shops depends on it/);
});
