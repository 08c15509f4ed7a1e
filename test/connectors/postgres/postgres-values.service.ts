/** Values mean in a query what they mean in PostgreSQL, which is the oracle here. */
import { execFile } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import test, { type ExecutionContext } from 'ava';
import { postgresConnector } from '../../../src/connectors/postgres/postgres-connector.ts';
import { Place } from '../../e2e/helpers/place.ts';
import { oneLine } from '../../helpers/one-line.ts';
import { until } from '../../helpers/poll.ts';
import { testUnless } from '../../helpers/skip.ts';
import { MALLOC_TUNING } from '../../sdk/malloc-tuning.ts';
import { PYTHONPATH } from '../../sdk/python-modules.ts';
import { PASSWORD, PostgresServer, postgresMissing } from './server.ts';
import { submitSource } from './source-reader.ts';
import { CUSTOM_TYPES, createSamples } from './type-samples.ts';

type Outcomes = Record<string, Record<string, string>>;

const server = new PostgresServer();

const SHOP = `
  CREATE TABLE users (id int PRIMARY KEY, mail citext, name text COLLATE "und-x-icu", credit numeric);
  INSERT INTO users VALUES (1, 'Ann@x', 'ann', 10), (2, 'bob@x', 'Bob', 9.5), (3, 'cy@x', 'cy', NULL);
  CREATE TABLE tickets (id int PRIMARY KEY, mail citext, priority priority, amount numeric,
    price numeric(65,30), rate numeric(65,30), fee money, parts numeric[], ip inet);
  INSERT INTO tickets VALUES
    (1, 'ann@x', 'low', 5, 19.9, 1.19, 1234.5, '{10,9}', '10.0.0.1'),
    (2, 'ANN@x', 'high', 10 / 3.0, 5, 1.07, -0.07, '{0.0000000001}', '9.0.0.1'),
    (3, 'Bob@x', 'medium', 10, 1000000, 1.19, 9, '{}', '9.0.0.1'),
    (4, NULL, 'urgent', 1 / 3.0, 0.01, 0.5, NULL, NULL, NULL)`;

const EQUAL = [
  "SELECT count(*) FILTER (WHERE priority >= 'high') AS n, count(DISTINCT mail) AS m FROM tickets",
  'SELECT sum(amount) AS a, sum(price * rate * rate * 2.5) AS b, sum(fee)::numeric(9,2) AS c FROM tickets',
  "SELECT lower(mail) AS m, n FROM (SELECT mail, count(*) AS n FROM tickets GROUP BY 1 HAVING mail <> 'BOB@X') q",
  'SELECT tickets.id, credit FROM tickets JOIN users USING (mail) WHERE amount < credit',
  'SELECT id, priority AS p, amount FROM tickets ORDER BY p DESC',
];
const MORE_EQUAL = [
  'SELECT * FROM (SELECT id, amount, parts FROM tickets) q ORDER BY amount',
  'SELECT id, credit AS x FROM users UNION ALL SELECT id, amount FROM tickets ORDER BY x, 1',
  'SELECT id, credit AS x FROM users UNION ALL SELECT 9, 1.5::numeric(38,2) * id FROM tickets ORDER BY x',
  "SELECT priority FROM tickets WHERE id < 3 UNION SELECT 'medium' ORDER BY 1",
  'WITH q (i, a) AS (SELECT id, coalesce(amount, 0) FROM tickets) SELECT i FROM q WHERE a BETWEEN 4 AND 10',
  'SELECT id FROM tickets WHERE amount IN (SELECT credit FROM users) OR amount IN (5.0, 1e30)',
  'SELECT id FROM users WHERE mail IN (SELECT mail FROM tickets)',
  'SELECT id FROM users u WHERE EXISTS (SELECT 1 FROM tickets WHERE mail = u.mail AND amount > u.credit)',
  'SELECT t.id FROM tickets t JOIN users u ON t.amount = u.id * 5 OR t.amount::float8 > 9.9::float8 + u.id',
  'SELECT count(*) AS n FROM (SELECT DISTINCT mail FROM tickets) q',
  'SELECT count(*) AS n FROM (SELECT DISTINCT mail, count(*) OVER () FROM tickets) q',
  'SELECT lower(mail) AS m, count(*) AS n FROM users FULL JOIN tickets USING (mail) GROUP BY 1',
  "SELECT id FROM tickets WHERE mail LIKE 'ann%' AND mail::text <> 'ann@x'",
  'SELECT id, rank() OVER (PARTITION BY mail ORDER BY priority DESC) AS r, max(amount) OVER () AS m FROM tickets',
  'SELECT min(priority) AS a, max(priority) AS b, min(amount) AS c, max(price) AS d FROM tickets',
  "SELECT id, greatest(priority, 'medium') AS p, nullif(amount, 5) AS a, least(amount, 4) AS b FROM tickets",
  "SELECT id FROM tickets WHERE CASE WHEN id = 1 THEN 'urgent' ELSE priority END > 'high'",
  'SELECT priority, sum(amount) AS amount FROM tickets GROUP BY priority HAVING sum(amount) > 1 ORDER BY amount',
  'SELECT id, part * 2 AS twice FROM tickets, unnest(parts) AS u (part) ORDER BY part',
  'SELECT id, coalesce(amount + 0, 1::numeric(38,2)) AS a, -amount AS b FROM tickets',
  'SELECT DISTINCT ON (mail) id FROM tickets ORDER BY mail, priority DESC',
  'SELECT array_agg(id ORDER BY amount DESC) AS ids FROM tickets ORDER BY 1',
  'SELECT ip, count(*) AS n FROM tickets GROUP BY ip',
  "SELECT name, upper(name) AS u FROM users WHERE name = 'ann' OR name LIKE 'B%'",
];
const WARNED = [
  "SELECT max(n) AS n FROM (SELECT name || '!' AS n FROM users) q",
  "SELECT id, replace(mail, 'ann', '') AS m FROM tickets",
];
const REFUSED = [
  'SELECT id FROM tickets ORDER BY ip',
  "SELECT id FROM tickets WHERE (priority, id) > ('medium', 0)",
  'SELECT mail FROM users UNION SELECT mail FROM tickets',
  'SELECT mail, count(*) AS n FROM tickets GROUP BY ROLLUP (mail)',
];

test.before(async () => {
  if (postgresMissing !== null) return;
  await server.start();
  await server.sql(CUSTOM_TYPES);
  await server.sql(SHOP);
});
test.after.always(() => server.remove());

/** What a query gets of a table. It has no padding, because a source removes that only for a query. */
async function readTable(t: ExecutionContext, table: string) {
  const { open, context } = await submitSource(t, server, table, { follow: false });
  const fields = await postgresConnector.source?.declare?.(context);
  const meanings = postgresConnector.source?.table?.meanings?.(context.checked) ?? {};
  const padded = Object.keys(meanings).filter((name) => meanings[name].kind === 'char');
  const cells = new RegExp(`"(?:${padded.join('|')})":(?:"[^"]*"|\\[[^\\]]*\\])`, 'g');
  const rows = (await (await open()).read(100)).map((row) =>
    row.replace(cells, (cell) => cell.replace(/ +"/g, '"')),
  );
  return { types: fields?.types, meanings, rows };
}

async function askOracle<T>(given: object): Promise<T> {
  const address = `host=127.0.0.1 port=${server.port} user=test dbname=postgres`;
  const psql = ['psql', '-XqAt', '-v', 'ON_ERROR_STOP=1', address];
  const env = { ...process.env, ...MALLOC_TUNING, PYTHONPATH, PGPASSWORD: PASSWORD, PGTZ: 'UTC' };
  const script = join(import.meta.dirname, 'values_oracle.py');
  const running = promisify(execFile)('python3', ['-B', script], { env });
  running.child.stdin?.end(JSON.stringify({ psql, ...given }));
  return JSON.parse((await running).stdout);
}

async function queryOutcomes(t: ExecutionContext, queries: string[]) {
  const tables = { users: await readTable(t, 'users'), tickets: await readTable(t, 'tickets') };
  return askOracle<Record<string, string>>({ tables, queries });
}

const all = (queries: string[], outcome: string) =>
  Object.fromEntries(queries.map((query) => [query, outcome]));

function placeOf(t: ExecutionContext) {
  const place = new Place(t);
  const secret = `password.file=${place.write('password', PASSWORD)}`;
  return { place, url: (table: string) => `${server.directUrl(table)}?${secret}` };
}

testUnless(postgresMissing, 'numeric, money, enums and citext give its results', async (t) => {
  const outcomes = await queryOutcomes(t, [...EQUAL, WARNED[0]]);
  t.deepEqual(outcomes, { ...all(EQUAL, 'equal'), [WARNED[0]]: 'warned' });
});

testUnless(postgresMissing, 'a column keeps its meaning in every clause', async (t) => {
  const outcomes = await queryOutcomes(t, [...MORE_EQUAL, ...WARNED, ...REFUSED]);
  t.deepEqual(outcomes, {
    ...all(MORE_EQUAL, 'equal'),
    ...all(WARNED, 'warned'),
    ...all(REFUSED, 'refused'),
  });
});

testUnless(postgresMissing, 'no type differs without a warning or a refusal', async (t) => {
  const samples = await createSamples(server, 'samples');
  const tables = { samples: await readTable(t, 'samples') };
  const outcomes = await askOracle<Outcomes>({ tables, samples });
  const listed = Object.entries(outcomes).flatMap(([column, found]) =>
    Object.entries(found).map(([operation, outcome]) => `${column}: ${operation}: ${outcome}`),
  );
  t.true(listed.length > 600);
  t.deepEqual(
    listed.filter((line) => !/: (?:equal|warned|refused)$/.test(line)),
    [],
  );
  const exact =
    /^(?:a_(?:bool|bytea|date|float\d|int\d|money|numeric|text|timestamp(?:tz)?|uuid)|prisma|cents|tokens|priority|ranked|citext|padded):/;
  t.deepEqual(
    listed.filter((line) => exact.test(line) && !line.endsWith('equal')),
    ['a_bytea: LIKE: refused'],
  );
});

testUnless(postgresMissing, 'a query copies every type exactly into a table', async (t) => {
  const { place, url } = placeOf(t);
  await createSamples(server, 'originals');
  await server.sql('CREATE TABLE copies (LIKE originals)');
  await place.done(t, ['sql', `SELECT * FROM '${url('originals')}'`, '--to', url('copies')]);
  // The trailing spaces of a `bpchar` have no meaning, and a query removes them.
  const cells = (table: string) =>
    `SELECT id, key, value FROM ${table} t, jsonb_each(to_jsonb(t)) WHERE key NOT LIKE 'a_bpchar%'`;
  t.deepEqual(await server.sql(`${cells('originals')} EXCEPT ${cells('copies')} LIMIT 20`), []);
});

testUnless(postgresMissing, 'a large numeric takes no digits from other rows', async (t) => {
  const { place, url } = placeOf(t);
  await server.sql(`CREATE TABLE sizes (id int PRIMARY KEY, wei numeric, third numeric, both_ numeric, score numeric(5,2));
    INSERT INTO sizes VALUES (1, 1e24, 1e15, 1e24, 1), (2, 0.5, 1 / 3.0, 1 / 3.0, 'NaN')`);
  const run = (items: string) => place.run(['sql', `SELECT ${items} FROM '${url('sizes')}'`]);
  const fitting = await run('sum(wei) AS a, sum(third) AS b, max(score) AS c');
  t.is(
    fitting.stdout,
    '{"a":1000000000000000000000000.500000000,"b":1000000000000000.33333333333333333333,"c":"NaN"}\n',
    fitting.stderr,
  );
  const { code, stdout, stderr } = await run('sum(both_)');
  t.like({ code, stdout }, { code: 1, stdout: '' });
  t.regex(stderr, /cast the column in the query, as in both_::DOUBLE/);
});

testUnless(postgresMissing, 'PIVOT does not round a numeric', async (t) => {
  const { place, url } = placeOf(t);
  await server.sql(`CREATE TABLE shares (k text, short numeric, long numeric);
    INSERT INTO shares VALUES ('a', 1.5, 0.1234567890123456789012345)`);
  const pivot = (column: string) =>
    place.run([
      'sql',
      `FROM (SELECT k, ${column} AS v FROM '${url('shares')}') PIVOT (max(v) FOR k IN ('a'))`,
    ]);
  t.regex((await pivot('short')).stdout, /^\{"a":1\.50*\}\n$/);
  const { code, stdout, stderr } = await pivot('long');
  t.not(code, 0);
  t.notRegex(stdout, /0\.1234/);
  t.regex(stderr, /more than 20 decimal places/);
});

/** Follows a new table into a file of changes, while a large amount comes and goes. */
async function totalsWith(t: ExecutionContext, table: string, large: string, joined = '') {
  const { place, url } = placeOf(t);
  await server.sql(`CREATE TABLE ${table} (id int PRIMARY KEY, amount numeric);
    INSERT INTO ${table} VALUES (1, 2.5)`);
  place.write('ids.csv', 'id\n1\n2\n3\n');
  const query = `SELECT sum(amount) AS total FROM '${url(table)}' ${joined}`;
  const args = ['sql', query, '--follow', '--to', 'totals.jsonl'];
  let job = place.start(args);
  const end = async () => {
    job.interrupt();
    await job.ended;
  };
  t.teardown(end);
  const totals = () => {
    const file = place.path('totals.jsonl');
    const text = existsSync(file) ? readFileSync(file, 'utf8') : '';
    return [...text.matchAll(/"after":\{"total":([\d.]+)\}/g)].map(([, total]) => total);
  };
  const untilChanges = (count: number) =>
    until(() => totals().length >= count, { what: `${count} changes` });
  await untilChanges(1);
  await server.sql(`INSERT INTO ${table} VALUES (2, ${large})`);
  await untilChanges(2);
  await end();
  await server.sql(`DELETE FROM ${table} WHERE id = 2; INSERT INTO ${table} VALUES (3, 1)`);
  job = place.start(args);
  await untilChanges(3);
  return totals();
}

testUnless(postgresMissing, 'a file continues after a large numeric', async (t) => {
  const totals = await totalsWith(t, 'payments', '1e24');
  t.deepEqual(totals, ['2.500000000', '1000000000000000000000002.500000000', '3.500000000']);
});

testUnless(postgresMissing, 'a join continues after a large numeric', async (t) => {
  const totals = await totalsWith(t, 'joined', '1e17', "JOIN 'ids.csv' USING (id)");
  t.deepEqual(totals, ['2.500000000', '100000000000000002.500000000', '3.500000000']);
});

testUnless(postgresMissing, 'a query copies unusual values exactly', async (t) => {
  const { place, url } = placeOf(t);
  await server.sql(`CREATE TABLE odd (id int PRIMARY KEY, j json, b jsonb, a int[], s text[],
      n numeric, f float8, r float4, d date, ts timestamptz);
    INSERT INTO odd VALUES
      (1, 'null', 'null', '{}', '{}', 'NaN', 'NaN', 'NaN', 'infinity', 'infinity'),
      (2, '"null"', '""', '{NULL,1}', '{NULL,"NULL",""}', 'Infinity', 'Infinity', '-Infinity',
        '-infinity', '-infinity'),
      (3, '{"a":1.50,"a":1e3,"b":-0}', '[1.50, 1e40, 0.000010, null]', NULL, NULL, '-Infinity', '-0',
        0.1, '0044-03-15 BC', '0044-03-15 10:00 BC'),
      (4, '1e400', '12345678901234567890.10', NULL, NULL, 1e-40, 1e-320, NULL, '5874897-12-31', NULL),
      (5, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
    CREATE TABLE odd_copy (LIKE odd);
    CREATE TABLE odd_view (LIKE odd, lacks boolean, PRIMARY KEY (id))`);
  const query = `SELECT *, b IS NULL AS lacks FROM '${url('odd')}'`;
  const rows = (table: string) =>
    server.sql(
      `SELECT id, j, b, a, s, trim_scale(n), f, r, d, ts, b IS NULL FROM ${table} ORDER BY id`,
    );
  await place.done(t, ['sql', `FROM '${url('odd')}'`, '--to', url('odd_copy')]);
  t.deepEqual(await rows('odd_copy'), await rows('odd'));
  const declared = ['--types', 'j=JSON'];
  const job = place.start(['sql', query, ...declared, '--follow', '--to', url('odd_view')]);
  t.teardown(async () => {
    job.interrupt();
    await job.ended;
  });
  const untilLacking = (ids: string) =>
    until(async () => `${await server.sql('SELECT id FROM odd_view WHERE lacks')}` === ids, {
      what: `the row ${ids} without JSON`,
    });
  await untilLacking('5');
  await server.sql("UPDATE odd SET b = CASE id WHEN 5 THEN 'null'::jsonb END WHERE id IN (1, 5)");
  await untilLacking('1');
  t.deepEqual(await rows('odd_view'), await rows('odd'));
});

testUnless(
  postgresMissing,
  'an array that is no list is never read as one unnoticed',
  async (t) => {
    const { place, url } = placeOf(t);
    await server.sql(`CREATE TABLE grids (id int PRIMARY KEY, grid int[], shifted int[], docs jsonb[], pages jsonb[]);
    INSERT INTO grids VALUES (1, '{{1,2},{3,4}}', '[0:1]={5,6}', '[0:2]={[1],"null",NULL}', '{{"null",NULL}}')`);
    const run = (items: string, ...more: string[]) =>
      place.run(['sql', `SELECT ${items} FROM '${url('grids')}'`, ...more]);
    const refused = await run('grid');
    t.is(refused.code, 1);
    t.regex(
      oneLine(refused.stderr),
      /several dimensions; declare the column as JSON, or as INTEGER\[\]\[\]/,
    );
    const declared = await run('grid, shifted', '--types', 'grid=JSON');
    t.is(declared.stdout, '{"grid":[[1,2],[3,4]],"shifted":[5,6]}\n', declared.stderr);
    t.regex(oneLine((await run('shifted[1]')).stderr), /bounds of its own; .* as INTEGER\[\]/);
    t.regex((await run('shifted', '--to', url('grids_copy'))).stderr, /bounds of its own/);
    t.regex((await run('unnest(pages)')).stderr, /several dimensions/);
    const kept = await run('list_count(docs) AS n, pages');
    t.is(kept.stdout, '{"n":2,"pages":[[null,null]]}\n', kept.stderr);
    const types = ['--types', 'shifted=INTEGER[],pages=JSON[][]'];
    const accepted = await run('shifted[1] AS first, list_count(pages[1]) AS n', ...types);
    t.is(accepted.stdout, '{"first":5,"n":1}\n', accepted.stderr);
  },
);

testUnless(postgresMissing, 'a followed query follows its enum and citext', async (t) => {
  const { place, url } = placeOf(t);
  await server.sql(`CREATE TYPE size AS ENUM ('small', 'large');
    CREATE TABLE shirts (id int PRIMARY KEY, buyer citext, size size, price numeric);
    INSERT INTO shirts VALUES (1, 'ann', 'small', 10 / 4.0), (2, 'Ann', 'large', 5)`);
  const query = `SELECT buyer, min(size) AS size, sum(price) AS total FROM '${url('shirts')}' GROUP BY 1`;
  const job = place.start(['sql', query, '--follow', '--to', url('smallest')]);
  t.teardown(async () => {
    job.interrupt();
    await job.ended;
  });
  const untilRow = (row: string) =>
    until(async () => `${await server.sql('TABLE smallest').catch(() => [])}` === row, {
      what: row,
    });
  await untilRow('Ann|small|7.500000000');
  await server.sql("ALTER TYPE size ADD VALUE 'tiny' BEFORE 'small'");
  await server.sql("INSERT INTO shirts VALUES (3, 'ANN', 'tiny', 1 / 3.0)");
  await untilRow('ANN|tiny|7.83333333333333333333');
  await server.sql('ALTER TABLE shirts ALTER size TYPE text');
  await t.notThrowsAsync(untilRow('ANN|large|7.83333333333333333333'));
});
