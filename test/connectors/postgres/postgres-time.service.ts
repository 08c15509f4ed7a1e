/** `timed()` over a table whose rows change. */
import test, { type ExecutionContext } from 'ava';
import { Place } from '../../e2e/helpers/place.ts';
import { oneLine } from '../../helpers/one-line.ts';
import { until } from '../../helpers/poll.ts';
import { testUnless } from '../../helpers/skip.ts';
import { PASSWORD, PostgresServer, postgresMissing } from './server.ts';

const server = new PostgresServer();

test.before(() => (postgresMissing === null ? server.start() : undefined));
test.after.always(() => server.remove());

interface Days {
  /** Waits for that many days, and returns the paid orders of each. */
  upTo(count: number): Promise<number[]>;
  /** Returns the job's messages. */
  suspend(): Promise<string>;
}

/** Follows a new table with orders of 1 and 2 March. `tables` gets the URL of a table, and gives the FROM clause. */
async function paidByDay(
  t: ExecutionContext,
  table: string,
  tables: (url: (name: string) => string) => string,
): Promise<Days> {
  await server.sql(`CREATE TABLE ${table} (id serial PRIMARY KEY, created timestamptz, status text);
    INSERT INTO ${table} (created, status) VALUES
      ('2026-03-02 11:00Z', 'new'), ('2026-03-01 09:00Z', 'paid'), ('2026-03-02 09:00Z', 'new')`);
  const place = new Place(t);
  const secret = place.write('password', PASSWORD);
  const query = `SELECT date_trunc('day', created) AS day, count(*) FILTER (status = 'paid') AS paid
    FROM ${tables((name) => `'${server.directUrl(name)}?password.file=${secret}'`)} GROUP BY 1`;
  const running = place.start(['sql', query, '--follow', '--to', 'out.txt']);
  const suspend = async (): Promise<string> => {
    running.interrupt();
    return oneLine((await running.ended).stderr);
  };
  t.teardown(suspend);
  const upTo = async (count: number): Promise<number[]> => {
    await place.untilLines(count);
    return place.lines().map((line) => JSON.parse(line).paid);
  };
  return { upTo, suspend };
}

testUnless(
  postgresMissing,
  'the snapshot closes a day, and an update counts until its day is closed',
  async (t) => {
    const days = await paidByDay(t, 'orders', (url) => `timed(${url('orders')}, created, '10m')`);
    t.deepEqual(await days.upTo(1), [1]);
    await server.sql("UPDATE orders SET status = CASE status WHEN 'new' THEN 'paid' END");
    await server.sql("INSERT INTO orders (created) VALUES ('2026-03-03 09:00Z')");
    t.deepEqual(await days.upTo(2), [1, 2]);
    t.regex(await days.suspend(), /\b1 .*late|late +1\b/);
  },
);

for (const [table, options] of [
  ['burst', ''],
  ['idle_burst', ", idle := '1d'"],
]) {
  testUnless(
    postgresMissing,
    `the order of transactions decides what is late: ${table}`,
    async (t) => {
      const days = await paidByDay(
        t,
        table,
        (url) => `timed(${url(table)}, created, '0s'${options})`,
      );
      await days.upTo(1);
      await server.sql(`DO $$ BEGIN
      SET synchronous_commit = off;
      INSERT INTO ${table} (created) VALUES ('2026-03-03 09:00Z');
      UPDATE ${table} SET status = 'paid' WHERE id = 1;
      COMMIT;
      UPDATE ${table} SET status = 'paid' WHERE id = 3;
    END $$`);
      t.deepEqual(await days.upTo(2), [1, 1]);
    },
  );
}

testUnless(postgresMissing, 'an idle table closes its last day', async (t) => {
  const days = await paidByDay(
    t,
    'quiet',
    (url) => `(WITH e AS (SELECT created, status FROM ${url('quiet')} WHERE id > 1)
      FROM timed(e, created, idle := '1s'))`,
  );
  t.deepEqual(await days.upTo(2), [1, 0]);
});

/** Follows a new table with one row. `query` gets its URL. */
async function idleTable(t: ExecutionContext, table: string, query: (url: string) => string) {
  await server.sql(`CREATE TABLE ${table} (n int PRIMARY KEY, created timestamptz DEFAULT now());
    INSERT INTO ${table} VALUES (1)`);
  const place = new Place(t);
  const url = `'${server.directUrl(table)}?password.file=${place.write('password', PASSWORD)}'`;
  const run = () => {
    const job = place.start(['sql', query(url), '--follow', '--to', 'out.txt']);
    const suspend = async () => {
      job.interrupt();
      await job.ended;
    };
    t.teardown(suspend);
    return suspend;
  };
  const suspend = run();
  await place.untilLines(1);
  return { run, suspend, results: () => place.lines().map((line) => JSON.parse(line)) };
}

testUnless(postgresMissing, 'a backlog in the log does not count as idle time', async (t) => {
  const { run, suspend, results } = await idleTable(
    t,
    'behind',
    (url) => `SELECT n FROM timed(source(${url}, inserts := true), created, '0s', idle := '1ms')`,
  );
  await suspend();
  // The server sends nothing while it decodes the changes of another table.
  await server.sql('CREATE TABLE other AS SELECT generate_series(1, 500000)');
  await server.sql("INSERT INTO behind VALUES (2, now()), (3, now() + interval '1 day')");
  run();
  await until(() => results().at(-1).n === 3, { what: 'the last row' });
  t.deepEqual(results(), [{ n: 1 }, { n: 2 }, { n: 3 }]);
});

testUnless(postgresMissing, 'a migration copies a table with idle again', async (t) => {
  const { results } = await idleTable(
    t,
    'migrated',
    (url) => `SELECT sum(n) AS total FROM timed(${url}, created, idle := '1s')`,
  );
  await server.sql('ALTER TABLE migrated ALTER n TYPE int USING n + 10');
  await until(() => results().length > 1, { what: 'the new total' });
  t.deepEqual(results().at(-1).after, { total: 11 });
});
