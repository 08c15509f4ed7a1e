/** With `parallel=true`, each task on a cluster delivers its own results to PostgreSQL and to S3. */
import test from 'ava';
import { Place, range } from '../e2e/helpers/place.ts';
import { until } from '../helpers/poll.ts';
import { testUnless } from '../helpers/skip.ts';
import { startCluster } from './one-node.ts';
import { PASSWORD, PostgresServer, postgresMissing } from './postgres/server.ts';
import { S3Server, s3Missing } from './s3/server.ts';

const USERS = 24;
const ROUND = 10 * USERS;
const missing = postgresMissing ?? s3Missing;
const postgres = new PostgresServer();
const s3 = new S3Server();

test.before(() => missing ?? Promise.all([postgres.start(), s3.start()]));
test.after.always(() => Promise.all([postgres.remove(), s3.remove()]));

const SECOND_WRITERS = "SELECT count(*) FROM rainstorm_progress WHERE writer LIKE '%w1'";

/** The trigger keeps every count that reaches the table, in order. */
const TABLES = `
  CREATE TABLE counts (customer int PRIMARY KEY, n int);
  CREATE TABLE seen (place serial, customer int, n int);
  CREATE TABLE numbered (place serial, customer int, n int);
  CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS
    'BEGIN INSERT INTO seen (customer, n) VALUES (NEW.customer, NEW.n); RETURN NULL; END';
  CREATE TRIGGER note AFTER INSERT OR UPDATE ON counts FOR EACH ROW EXECUTE FUNCTION note()`;

/** Each of its three branches counts the orders of each customer. */
function script(place: Place): string {
  const password = place.write('password', PASSWORD);
  const table = (name: string): string =>
    `postgres://test@127.0.0.1:${postgres.port}/postgres/${name}?parallel=true&password.file=${password}`;
  return `import rainstorm

def running(order, n=0):
    yield {'customer': order['customer'], 'n': n + 1}
    return n + 1

orders = rainstorm.jsonl('orders', follow=True)
counts, rows, parts = orders.branch(), orders.branch(), orders.branch()
counts.aggregate({'count': rainstorm.agg.count()}, key='customer', emit='each', name='counts')
counts.transform(lambda result: {'customer': result['customer'], 'n': result['count']})
counts.to('${table('counts')}', keep='last', key='customer')
rows.process(running, key='customer', name='rows')
rows.to('${table('numbered')}')
parts.process(running, key='customer', name='parts')
parts.to('${s3.url('writers/', 'parallel=true&roll.every=1h&again=append')}')
rainstorm.run()
`;
}

testUnless(
  missing,
  'a table keeps one writer if its user may not connect once for each',
  async (t) => {
    const place = new Place(t);
    const password = place.write('password', PASSWORD);
    await postgres.sql(`CREATE ROLE few LOGIN PASSWORD '${PASSWORD}' CONNECTION LIMIT 2;
    CREATE SCHEMA few AUTHORIZATION few CREATE TABLE limited (id int)`);
    const file = `postgres://few@127.0.0.1:${postgres.port}/postgres/limited?parallel=true&password.file=${password}`;
    const cluster = await startCluster(t, place);
    const planOf = async (tasks: number): Promise<string> => {
      const stages = [{ name: 'copy', type: 'transform', run: 'identity', tasks }];
      place.write(
        'few.json',
        JSON.stringify({
          sources: [{ file: './ids.jsonl' }],
          stages,
          sink: { file, format: 'value' },
        }),
      );
      const { stdout, stderr } = await cluster.run('plan', 'few.json');
      return stdout + stderr;
    };
    try {
      place.write('ids.jsonl', '{"id":1}\n');
      t.regex(await planOf(3), /allows only 2 of the 3 connections/);
      t.notRegex(await planOf(2), /allows only|rainstorm:/);
    } finally {
      await cluster.stop();
    }
  },
);

testUnless(
  missing,
  'tasks write tables and objects through a rescale, a kill and a restore',
  async (t) => {
    const place = new Place(t);
    await postgres.sql(TABLES);
    place.write('count.py', script(place));
    place.write(
      'round',
      range(0, ROUND)
        .map((i) => `{"customer":${i % USERS}}\n`)
        .join(''),
    );
    const stages = [{ name: 'count', type: 'aggregate', run: 'count.py', tasks: 1, tasksMax: 2 }];
    place.write('writers.json', JSON.stringify({ name: 'writers', stages }));
    const cluster = await startCluster(t, place);
    let rounds = 0;
    const send = () =>
      cluster.done('fs', rounds++ === 0 ? 'create' : 'append', 'orders', './round');
    const count = async (query: string): Promise<number> => Number((await postgres.sql(query))[0]);
    const delivered = () =>
      until(async () => (await count('SELECT count(*) FROM numbered')) >= rounds * ROUND, {
        what: 'the rows',
      });
    try {
      await send();
      await cluster.done('run', 'writers.json', '--detach');
      await delivered();
      t.is(await count(SECOND_WRITERS), 0, 'spare tasks do not connect');
      await cluster.done('scale', 'writers', 'count', '2');
      await send();
      await delivered();
      await send();
      await cluster.crash();
      await send();
      await delivered();
      await cluster.done('savepoint', 'writers', 'saved', '--stop');
      const { code, stdout } = await cluster.run('verify', 'writers');
      t.regex(stdout, /^PROVED: .* up to the savepoint/m);
      t.is(code, 0);
      t.is(await count(`${SECOND_WRITERS} AND delivered > 0`), 2);
      await send();
      await cluster.done('run', 'writers.json', '--from', 'saved', '--detach');
      await delivered();
      await cluster.done('stop', 'writers');
    } finally {
      await cluster.stop();
    }
    const last = (rounds * ROUND) / USERS;
    const counts = range(0, last).map((n) => n + 1);
    const ofEachUser = (row: string): string[] => range(0, USERS).map(() => row);
    const inOrder = (table: string) =>
      postgres.sql(
        `SELECT string_agg(n::text, ',' ORDER BY place) FROM ${table} GROUP BY customer`,
      );
    t.deepEqual(await inOrder('numbered'), ofEachUser(counts.join()));
    t.deepEqual(await postgres.sql('SELECT n FROM counts'), ofEachUser(`${last}`));
    for (const seen of (await inOrder('seen')).map((row) => row.split(',').map(Number)))
      t.deepEqual(
        seen,
        [...new Set(seen)].sort((a, b) => a - b),
      );
    const results = range(0, USERS).flatMap((customer) =>
      counts.map((n) => `{"customer": ${customer}, "n": ${n}}`),
    );
    t.deepEqual((await s3.lines('writers/')).sort(), results.sort());
    t.true((await s3.get('writers/')).some(({ key }) => /_k2w1-/.test(key)));
  },
);
