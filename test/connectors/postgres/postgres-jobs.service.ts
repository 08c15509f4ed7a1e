/** Whole jobs from one table into another, through the command line. */
import { appendFileSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { Place } from '../../e2e/helpers/place.ts';
import { until } from '../../helpers/poll.ts';
import { testUnless } from '../../helpers/skip.ts';
import { runTool, toolsMissing } from '../parquet/tools.ts';
import { PASSWORD, PostgresServer, postgresMissing } from './server.ts';

const server = new PostgresServer();

test.before(() => (postgresMissing === null ? server.start() : undefined));
test.after.always(() => server.remove());

const REVENUE = `
from decimal import Decimal
import rainstorm

orders = rainstorm.jsonl()

@orders.aggregate(key='country', emit='each')
def revenue(order, total=Decimal(0)):
    return total + Decimal(order['amount'])

orders.run()
`;

testUnless(
  postgresMissing,
  'a followed table survives a server crash and a suspension, and its slot ends with the job',
  async (t) => {
    const order = (country: string, amount: string) =>
      server.sql(`INSERT INTO orders (country, amount) VALUES (${country}, ${amount})`);
    const untilRevenue = (rows: string) =>
      until(
        async () => {
          if ((await server.sql("SELECT to_regclass('revenue')"))[0] === 'NULL') return false;
          return (await server.sql('SELECT * FROM revenue ORDER BY country')).join() === rows;
        },
        { what: `the revenue ${rows}` },
      );
    const leftovers = () =>
      server.sql(
        'SELECT slot_name FROM pg_replication_slots UNION ALL SELECT pubname FROM pg_publication',
      );
    await server.sql('CREATE TABLE orders (id serial PRIMARY KEY, country text, amount numeric)');
    await order("'DE'", '12345678901234567890.01');
    const place = new Place(t);
    place.write('revenue.py', REVENUE);
    const secret = `password.file=${place.write('password', PASSWORD)}`;
    const run = ['run', 'revenue.py', `${server.directUrl('orders')}?${secret}`, '--follow'];
    run.push('--to', `${server.url('revenue')}?keep=last&${secret}`);

    const first = place.start(run);
    t.teardown(() => first.interrupt());
    await untilRevenue('DE|12345678901234567890.01');
    await server.stop();
    await until(() => first.stderr().includes('waiting for postgres://'), {
      what: 'the reason for the pause',
    });
    await server.start();
    await order('NULL', '1');
    await order("'DE'", '0.01');
    await untilRevenue('DE|12345678901234567890.02');
    first.interrupt();
    const suspended = await first.ended;
    const [slot] = await leftovers();
    t.regex(suspended.stderr, /the key field 'country' is missing or null/);
    t.regex(suspended.stderr, new RegExp(`is suspended.*keeps the replication slot ${slot}`, 's'));

    await order("'FR'", '2');
    const second = place.start(run);
    t.teardown(() => second.interrupt());
    await untilRevenue('DE|12345678901234567890.02,FR|2');
    second.interrupt();
    await second.ended;
    await place.done(t, ['stop', 'revenue', '--now']);
    t.deepEqual(await leftovers(), []);
  },
  { isSerial: true }, // it stops the server that other tests use
);

testUnless(
  postgresMissing,
  'a savepoint hands the replication slot over to the restored job',
  async (t) => {
    const own = new PostgresServer(); // the other test crashes its server
    t.teardown(() => own.remove());
    await own.start();
    await own.sql(`CREATE TABLE sales (id serial PRIMARY KEY, country text, amount int);
    CREATE TABLE running (country text, revenue int)`);
    const sell = (amount: number) =>
      own.sql(`INSERT INTO sales (country, amount) VALUES ('DE', ${amount})`);
    const totals = () => own.sql('SELECT revenue FROM running ORDER BY revenue');
    const untilTotal = (total: string) =>
      until(async () => (await totals()).includes(total), { what: `a total of ${total}` });
    const slots = () => own.sql('SELECT slot_name FROM pg_replication_slots');
    const place = new Place(t);
    place.write('sales.py', REVENUE);
    const secret = `password.file=${place.write('password', PASSWORD)}`;
    const run = ['run', 'sales.py', `${own.directUrl('sales')}?${secret}`, '--follow'];
    run.push('--to', `${own.url('running')}?${secret}`);
    await sell(1);
    const first = place.start(run);
    t.teardown(() => first.interrupt());
    await untilTotal('1');
    await sell(2);
    await untilTotal('3');
    t.regex((await place.run(['savepoint', 'sales', 'sp'])).stderr, /pass --stop to hand it over/);
    t.regex(
      (await place.run(['savepoint', 'sales', 'sp', '--stop'])).stderr,
      /is kept for the restored job/,
    );
    await first.ended;
    await place.done(t, ['stop', 'sales', '--now']);

    await sell(4);
    const second = place.start([...run, '--from', 'sp', '--tasks', '2']);
    t.teardown(() => second.interrupt());
    await untilTotal('7');
    t.is((await slots()).length, 1);
    await place.done(t, ['stop', 'sales']);
    await second.ended;
    t.deepEqual([await totals(), await slots()], [['1', '3', '7'], []]);
    t.regex((await place.run([...run, '--from', 'sp'])).stderr, /they would be sent again/);
  },
);

const HOURLY = `
import rainstorm
from rainstorm import agg

visits = rainstorm.jsonl()
visits.timed('t', time_format='%s')
visits.aggregate({'n': agg.count()}, every='1h')
visits.run()
`;

testUnless(
  postgresMissing,
  'no row of a snapshot is late, whether or not changes follow',
  async (t) => {
    const own = new PostgresServer();
    t.teardown(() => own.remove());
    await own.start();
    await own.sql('CREATE TABLE visits (t int PRIMARY KEY)');
    await own.sql('INSERT INTO visits SELECT generate_series(7200, 0, -1)');
    const place = new Place(t);
    place.write('hourly.py', HOURLY);
    const url = `${own.directUrl('visits')}?password.file=${place.write('password', PASSWORD)}`;
    const counts = (file: string) => place.lines(file).map((line) => JSON.parse(line).n);
    await place.done(t, ['run', 'hourly.py', url, '--to', 'once.jsonl']);
    t.deepEqual(counts('once.jsonl'), [3600, 3600, 1]);

    const followed = place.start(['run', 'hourly.py', url, '--follow', '--to', 'live.jsonl']);
    t.teardown(() => followed.interrupt());
    await place.untilLines(2, 'live.jsonl');
    await own.sql('INSERT INTO visits VALUES (7201), (10800)');
    await place.untilLines(3, 'live.jsonl');
    t.deepEqual(counts('live.jsonl'), [3600, 3600, 2]);
    followed.interrupt();
    await followed.ended;
  },
);

testUnless(
  postgresMissing,
  "a window's bounds get their declared type in a new table, and stay text in an existing one",
  async (t) => {
    const own = new PostgresServer();
    t.teardown(() => own.remove());
    await own.start();
    await own.sql('CREATE TABLE old (start text, "end" text, n int)');
    const place = new Place(t);
    const secret = `password.file=${place.write('password', PASSWORD)}`;
    const sinks = ['old', 'fresh'].map(
      (table) => `visits.to('${own.directUrl(table)}?${secret}', types={'start': 'timestamptz'})`,
    );
    place.write(
      'hourly.py',
      HOURLY.replace('visits.run()', `${sinks.join('\n')}\nrainstorm.run()`),
    );
    await place.done(t, ['run', 'hourly.py', place.write('visits.jsonl', '{"t": 3601}\n')]);
    t.deepEqual(await own.sql('SELECT start FROM old'), ['1970-01-01T01:00:00Z']);
    t.deepEqual(
      await own.sql(`SELECT start = 'epoch'::timestamptz + '1h', pg_typeof("end") FROM fresh`),
      ['t|text'],
    );
  },
);

const REMEMBERING = `
import rainstorm

tickets = rainstorm.jsonl()
hours = []

@tickets.transform(stateful=True)
def backlog(ticket):
    hours.append(ticket['hours'])
    return {'backlog': sum(hours)}

tickets.to('backlog.jsonl')
rainstorm.run()
`;

const BACKLOG = `
import rainstorm

tickets = rainstorm.jsonl()
others = rainstorm.jsonl('others.jsonl')

@others.aggregate(key='queue')
def unrelated(other, n=0):
    return n + 1

@tickets.aggregate(key='queue', emit='each')
def backlog(ticket, hours=0):
    return hours + ticket['hours']

others.to('unrelated.jsonl')
tickets.to('backlog.jsonl')
rainstorm.run()
`;

testUnless(
  postgresMissing,
  'an update of plain rows fails a stateful step until the URL has a choice; the example handles it',
  async (t) => {
    const own = new PostgresServer();
    t.teardown(() => own.remove());
    await own.start();
    await own.sql(`CREATE TABLE tickets (id int PRIMARY KEY, queue text, hours int);
      CREATE TABLE orders (id int PRIMARY KEY, country text, amount numeric); ALTER TABLE orders REPLICA IDENTITY FULL;
      INSERT INTO tickets VALUES (1, 'a', 3); INSERT INTO orders VALUES (1, 'NL', 1.5), (2, 'NL', 2.25), (3, 'SE', 4);
      CREATE TABLE revenue (country text PRIMARY KEY, revenue numeric)`);
    const page = readFileSync(
      join(import.meta.dirname, '../../../operators/examples/README.md'),
      'utf8',
    );
    const start = (place: Place, table: string, options: string, ...more: string[]) => {
      const secret = `password.file=${place.write('password', PASSWORD)}`;
      const to = table === 'orders' ? ['--to', `${own.url('revenue')}?keep=last&${secret}`] : [];
      const url = `${own.directUrl(table)}?${secret}${options}`;
      const job = place.start(['run', 'job.py', url, '--follow', ...to, ...more]);
      t.teardown(() => job.interrupt());
      return job;
    };
    const follow = (script: string, table: string, ...more: string[]) => {
      const place = new Place(t);
      place.write('job.py', script);
      place.write('others.jsonl', '{"queue":"a"}\n');
      return { place, job: start(place, table, '', ...more) };
    };
    const untilRevenue = (rows: string) =>
      until(async () => (await own.sql('SELECT * FROM revenue ORDER BY 1')).join() === rows, {
        what: `the revenue ${rows}`,
      });
    const counting = [follow(BACKLOG, 'tickets'), follow(REMEMBERING, 'tickets')];
    const totals = follow(
      page.split('`totals.py`')[1].split(/```(?:text)?/)[1],
      'orders',
      '--strict',
    );
    for (const { place } of counting) await place.untilLines(1, 'backlog.jsonl');
    await untilRevenue('NL|3.75,SE|4');

    await own.sql(`UPDATE tickets SET hours = 4; DELETE FROM tickets;
      UPDATE orders SET country = 'SE' WHERE id = 1; DELETE FROM orders WHERE id = 3`);
    await untilRevenue('NL|2.25,SE|1.5');
    for (const { place, job } of counting) {
      const { code, stderr } = await job.ended;
      t.is(code, 1);
      t.regex(stderr, /would count twice in the step backlog/);
      t.is(place.lines('backlog.jsonl').length, 1);
    }
    const [{ place }] = counting;
    const resumed = start(place, 'tickets', '&updates=emit&deletes=skip');
    await place.untilLines(2, 'backlog.jsonl');
    t.is(JSON.parse(place.lines('backlog.jsonl')[1]).backlog, 7);
    for (const job of [resumed, totals.job]) {
      job.interrupt();
      await job.ended;
    }
  },
);

const TYPED = `
import rainstorm
changes = rainstorm.changes(typed=True)
@changes.transform
def shown(change):
    return repr(change['after'])
changes.run()
`;

testUnless(
  postgresMissing ?? toolsMissing,
  'typed rows are those of psycopg, in a snapshot and in changes with a new column',
  async (t) => {
    const own = new PostgresServer();
    t.teardown(() => own.remove());
    await own.start();
    const oracle = join(import.meta.dirname, 'typed_oracle.py');
    const database = `host=127.0.0.1 port=${own.port} user=test password=${PASSWORD} dbname=postgres`;
    const insert = (seed: number) => runTool<string[]>(oracle, database, String(seed));
    const place = new Place(t);
    place.write('typed.py', TYPED);
    const snapshot = await insert(1);
    const url = `${own.directUrl('samples')}?password.file=${place.write('password', PASSWORD)}`;
    const running = place.start(['run', 'typed.py', url, '--follow', '--to', 'out.txt']);
    await place.untilLines(snapshot.length);
    await own.sql(`INSERT INTO samples (id, span) VALUES (0, '1 month');
      ALTER TABLE samples ADD due date; ALTER TABLE samples ALTER due SET DEFAULT '2026-05-04'`);
    const changes = await insert(2);
    await place.untilLines(snapshot.length + changes.length);
    await place.doneWithLetters(t, ['stop', 'typed']);
    t.regex(
      (await place.soon(running)).stderr,
      /cannot convert 'P1M' in the field 'after.span' \(it has months/,
    );
    t.deepEqual(place.lines(), [...snapshot, ...changes]);
    t.regex(changes[0], /'due': datetime.date\(2026, 5, 4\)/);
  },
);

testUnless(
  postgresMissing,
  'the columns of a table widen when its followed query is converted or rebuilt',
  async (t) => {
    const own = new PostgresServer();
    t.teardown(() => own.remove());
    await own.start();
    const place = new Place(t);
    const row = (code: unknown, seen: string, price: number): string =>
      `${JSON.stringify({ code, seen, price })}\n`;
    const input = place.write('in.jsonl', row(7, '2026-03-01', 20));
    const query = "SELECT code, max(seen) AS seen, sum(price) AS total FROM 'in.jsonl' GROUP BY 1";
    const to = `${own.url('totals')}?password.file=${place.write('password', PASSWORD)}`;
    const job = place.start(['sql', query, '--follow', '--to', to]);
    t.teardown(() => job.interrupt());
    const untilRows = (rows: string) =>
      until(
        async () => {
          if ((await own.sql("SELECT to_regclass('totals')"))[0] === 'NULL') return false;
          const found = "SELECT concat_ws(' ', code, seen, total::float) FROM totals ORDER BY 1";
          return (await own.sql(found)).join() === rows;
        },
        { what: `the rows ${rows}` },
      );
    await untilRows('7 2026-03-01 20');
    appendFileSync(input, row(7, '2026-03-01', 2.5));
    await untilRows('7 2026-03-01 22.5');
    appendFileSync(input, row('a', '2026-03-02 10:00:00', 1));
    await untilRows('7 2026-03-01 00:00:00 22.5,a 2026-03-02 10:00:00 1');
    job.interrupt();
    t.is((await job.ended).code, 0);
  },
);

testUnless(
  postgresMissing,
  'a bounded query writes its new table again with wider types',
  async (t) => {
    const place = new Place(t);
    place.write('in.csv', `v,note\n${`10,${'x'.repeat(100)}\n`.repeat(100_000)}2.50,\nfree,\n`);
    const to = `${server.url('widened')}?password.file=${place.write('password', PASSWORD)}`;
    await place.done(t, ['sql', "SELECT v FROM 'in.csv'", '--to', to]);
    const counts = "SELECT v || ' ' || count(*) FROM widened GROUP BY v ORDER BY 1";
    t.deepEqual(await server.sql(counts), ['10 100000', '2.50 1', 'free 1']);
  },
);
