/** `JOIN lookup(...)` between the tables of one database. */

import { appendFileSync, existsSync } from 'node:fs';
import test from 'ava';
import { Workshop } from '../../crash/program.ts';
import { Place } from '../../e2e/helpers/place.ts';
import { oneLine } from '../../helpers/one-line.ts';
import { until } from '../../helpers/poll.ts';
import { testUnless } from '../../helpers/skip.ts';
import { scaled } from '../../helpers/soak.ts';
import { start } from './killed-job.ts';
import { PASSWORD, PostgresServer, postgresMissing } from './server.ts';

const server = new PostgresServer();

test.before(() => (postgresMissing === null ? server.start() : undefined));
test.after.always(() => server.remove());

const PRICED = `SELECT o.id, p.price, k.name FROM orders o
  LEFT JOIN products p ON p.id = o.product LEFT JOIN kinds k ON k.id = p.kind`;

/** `trade(n)` commits n random transactions. Each ends by noting in `truth` what its own orders join with. */
const tables = (s: string) => `CREATE SCHEMA ${s}; SET search_path = ${s};
  CREATE TABLE products (id int PRIMARY KEY, price numeric, kind int);
  CREATE TABLE kinds (id int PRIMARY KEY, name text);
  CREATE TABLE orders (id serial PRIMARY KEY, product int, status text);
  INSERT INTO products VALUES (1, 10, 1), (2, 20, 2); INSERT INTO kinds VALUES (1, 'a'), (2, 'b');
  INSERT INTO orders (product) VALUES (1), (3);
  CREATE TABLE truth AS ${PRICED};
  CREATE PROCEDURE trade(n int) LANGUAGE plpgsql AS $$ DECLARE first int; r float; BEGIN
    FOR i IN 1..n LOOP
      SET LOCAL search_path = ${s}; SET LOCAL synchronous_commit = off;
      first := (SELECT max(id) FROM orders);
      FOR j IN 1..1 + (random() * 2)::int LOOP
        r := random();
        IF r < 0.5 THEN INSERT INTO orders (product) VALUES ((random() * 5)::int);
        ELSIF r < 0.9 THEN INSERT INTO products VALUES ((random() * 5)::int, (random() * 1e4)::int, (random() * 3)::int)
          ON CONFLICT (id) DO UPDATE SET price = excluded.price, kind = excluded.kind;
        ELSIF r < 0.94 THEN UPDATE kinds SET name = md5(r::text) WHERE id = 1 + i % 2;
        ELSIF r < 0.97 THEN UPDATE orders SET status = 'paid' WHERE id = first;
        ELSIF r < 0.998 THEN DELETE FROM products WHERE id = i % 6;
        ELSE TRUNCATE products; END IF;
      END LOOP;
      INSERT INTO truth ${PRICED} WHERE o.id > first;
      COMMIT;
    END LOOP;
  END $$`;

async function shopOf(t, schema: string) {
  const place = new Place(t);
  const secret = `password.file=${place.write('password', PASSWORD)}`;
  const url = (table: string) => `'${server.directUrl(table)}?schema=${schema}&${secret}'`;
  await server.sql(tables(schema));
  const writeQuery = (options: string, price = 'p.price', ofProducts = '') =>
    place.write(
      `${schema}.sql`,
      `SELECT o.id, ${price} AS price, k.name FROM source(${url('orders')}${options}) o
       LEFT JOIN lookup(source(${url('products')}${ofProducts})) p ON p.id = o.product
       LEFT JOIN lookup(${url('kinds')}) k ON k.id = p.kind`,
    );
  const words = ['run', `${schema}.sql`, '--follow', '--to', 'out.jsonl'];
  let failure: string | null = null;
  const run = (...options: string[]) => {
    const job = place.start([...words, ...options]);
    failure = null;
    job.ended.then(({ code, stderr }) => {
      if (code === 1) failure = oneLine(stderr);
    });
    t.teardown(async () => {
      job.interrupt();
      await job.ended;
    });
    return job;
  };
  const results = () => (existsSync(place.path('out.jsonl')) ? place.lines('out.jsonl') : []);
  const hasRows = (count: number) => {
    if (results().length >= count) return true;
    if (failure !== null) throw new Error(`the job failed: ${failure}`);
    return false;
  };
  const untilRows = (count: number) => until(() => hasRows(count), { what: `${count} results` });
  const matchesTruth = async () => {
    const truth = await server.sql(`SELECT * FROM ${schema}.truth ORDER BY id`);
    await untilRows(truth.length);
    const rows = results().map((line) => Object.values(JSON.parse(line)));
    rows.sort((a, b) => Number(a[0]) - Number(b[0]));
    t.deepEqual(
      rows.map((row) => row.map((value) => value ?? 'NULL').join('|')),
      truth,
    );
  };
  const trade = (count: number) => server.sql(`CALL ${schema}.trade(${count})`);
  /** Runs the job up to its first results, and suspends it. */
  const begin = async () => {
    writeQuery(', inserts := true');
    const job = run();
    await untilRows(2);
    job.interrupt();
    await job.ended;
  };
  const migrate = (price: string) =>
    server.sql(`ALTER TABLE ${schema}.products ALTER price TYPE numeric USING ${price}`);
  const order = () =>
    server.sql(`SET search_path = ${schema}; INSERT INTO orders (product) VALUES (1);
      INSERT INTO truth ${PRICED} ORDER BY o.id DESC LIMIT 1`);
  return {
    place,
    begin,
    migrate,
    order,
    writeQuery,
    words,
    run,
    results,
    untilRows,
    matchesTruth,
    trade,
  };
}

testUnless(postgresMissing, 'an order gets the price at its own commit', async (t) => {
  const shop = await shopOf(t, 'lookups');
  shop.writeQuery(', inserts := true');
  shop.run();
  await shop.untilRows(2);
  const commit = await server.begin('INSERT INTO lookups.orders (product) VALUES (1)');
  await server.sql('UPDATE lookups.products SET price = 11 WHERE id = 1');
  await commit();
  await server.sql("INSERT INTO lookups.truth VALUES (3, 11, 'a')");
  await shop.trade(300);
  await shop.matchesTruth();
});

testUnless(postgresMissing, 'that holds through a kill and a backlog', async (t) => {
  const shop = await shopOf(t, 'killed');
  const workshop = new Workshop();
  t.teardown(() => workshop.close());
  const program = await workshop.build();
  shop.writeQuery(', inserts := true');
  const killsMax = scaled(1, 4);
  for (let kills = 0; kills <= killsMax; kills++) {
    const before = shop.results().length;
    const job = start(program, shop.place.dir, ...shop.words);
    const kill = async () => {
      job.child.kill('SIGKILL');
      await job.closed;
    };
    t.teardown(kill);
    await until(() => job.isRunning() && shop.results().length > before, { what: 'new results' });
    if (kills === killsMax) break;
    const trading = shop.trade(3000);
    const begun = shop.results().length;
    await until(() => job.isRunning() && shop.results().length > begun, { what: 'more results' });
    await kill();
    await trading;
    await shop.trade(3000);
  }
  await shop.matchesTruth();
});

testUnless(
  postgresMissing,
  'an update of an order fails the job until it is declared',
  async (t) => {
    const shop = await shopOf(t, 'updated');
    shop.writeQuery('');
    const strict = shop.run();
    await shop.untilRows(2);
    await server.sql("UPDATE updated.orders SET status = 'paid'");
    await shop.trade(50);
    const { code, stderr } = await strict.ended;
    t.is(code, 1);
    t.regex(stderr, /an update or delete there will fail the job/);
    t.regex(oneLine(stderr), /cannot apply the update .* inserts := true/);
    shop.writeQuery(', inserts := true');
    shop.run();
    await shop.matchesTruth();

    shop.writeQuery(', inserts := true', '2 * p.price');
    const edit = await shop.place.run(['update', 'updated']);
    t.not(edit.code, 0);
    t.regex(
      oneLine(edit.stderr),
      /lookup\(\) would enrich the earlier rows with .* as it is today/,
    );
  },
);

testUnless(postgresMissing, 'a migration copies the table again, but not the orders', async (t) => {
  const shop = await shopOf(t, 'migrated');
  shop.writeQuery(', inserts := true');
  const job = shop.run();
  await shop.untilRows(2);
  await server.sql(`SET search_path = migrated; ALTER TABLE orders ALTER product TYPE int USING product + 0;
    ALTER TABLE products ALTER price TYPE numeric USING price + 1`);
  await until(() => /products.*copied again/.test(job.stderr()), { what: 'the warning' });
  const [now] = await server.sql('SELECT pg_current_wal_lsn()');
  const passed = `SELECT FROM pg_replication_slots WHERE slot_name ~ 'migrated' AND confirmed_flush_lsn > '${now}'`;
  const hasResumed = async () => {
    await server.sql('UPDATE migrated.kinds SET name = name');
    return (await server.sql(`SELECT EXISTS (${passed})`))[0] === 't';
  };
  await until(hasResumed, { what: 'changes after the new copy' });
  await shop.order();
  await shop.matchesTruth();
  await shop.trade(100);
  await shop.matchesTruth();
});

testUnless(
  postgresMissing,
  'orders from before a migration can keep the old prices',
  async (t) => {
    const shop = await shopOf(t, 'earlier');
    await shop.begin();
    await shop.trade(3000);
    await shop.migrate('price * 100');
    const [count] = await server.sql('SELECT count(*) - 2 FROM earlier.orders');
    const { code, stderr } = await shop.run().ended;
    t.deepEqual([code, shop.results().length], [1, 2]);
    t.regex(oneLine(stderr), new RegExp(`valid for ${count} rows of orders .* migration := 'old'`));
    await shop.trade(100); // these come after the stored copy
    shop.writeQuery(', inserts := true', 'p.price', ", migration := 'old'");
    shop.run();
    await shop.matchesTruth();
  },
  { isSerial: true },
);

testUnless(
  postgresMissing,
  'orders from after a migration can get the new prices',
  async (t) => {
    const shop = await shopOf(t, 'later');
    await shop.begin();
    await shop.migrate('price * 100');
    await shop.order();
    t.regex((await shop.run().ended).stderr, /valid for 1 row of orders/);
    await shop.trade(100);
    shop.writeQuery(', inserts := true', 'p.price', ", migration := 'new'");
    shop.run();
    await shop.matchesTruth();
  },
  { isSerial: true },
);

testUnless(
  postgresMissing,
  'a longer varchar, or text, is no migration for a lookup',
  async (t) => {
    const shop = await shopOf(t, 'lengthened');
    const retype = (type: string) =>
      server.sql(`ALTER TABLE lengthened.kinds ALTER name TYPE ${type}`);
    await retype('varchar(40)');
    await shop.begin();
    await retype('varchar(50)');
    await shop.trade(100);
    const job = shop.run();
    await shop.matchesTruth();
    await retype('text');
    await shop.trade(100);
    await shop.matchesTruth();
    t.notRegex(job.stderr(), /copied again/);
    await retype('varchar USING upper(name)');
    await until(() => /has rewritten.*copied again/.test(job.stderr()), { what: 'the new copy' });
  },
  { isSerial: true },
);

for (const isStopped of [false, true]) {
  const title = `rows wait while their table is unavailable${isStopped ? ', and so does a stop' : ''}`;
  testUnless(
    postgresMissing,
    title,
    async (t) => {
      const [place, name] = [new Place(t), `outage_${isStopped}`];
      await server.sql(`CREATE ROLE ${name} LOGIN REPLICATION PASSWORD '${PASSWORD}';
      CREATE TABLE ${name} (id int PRIMARY KEY, price int); INSERT INTO ${name} VALUES (1, 10);
      GRANT SELECT ON ${name} TO ${name}; CREATE PUBLICATION ${name} FOR TABLE ${name}`);
      const url = `${server.directUrl(name, name)}?publication=${name}&password.file=${place.write('password', PASSWORD)}`;
      place.write('orders.csv', 'id\n1\n');
      place.write('priced.sql', `SELECT price FROM 'orders.csv' JOIN lookup('${url}') USING (id)`);
      const job = place.start(['run', 'priced.sql', '--follow', '--to', 'out.jsonl']);
      t.teardown(async () => {
        job.interrupt();
        await job.ended;
      });
      const prices = () =>
        existsSync(place.path('out.jsonl'))
          ? place.lines('out.jsonl').map((line) => JSON.parse(line).price)
          : [];
      await until(() => prices().length === 1, { what: 'the first result' });
      await server.sql(`ALTER ROLE ${name} CONNECTION LIMIT 0`);
      await server.sql(
        `SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = '${name}'`,
      );
      await until(() => /rows wait for lookup\(\) while/.test(job.stderr()), {
        what: 'the reason',
      });
      await server.sql(`UPDATE ${name} SET price = 11; INSERT INTO ${name} VALUES (2, 20)`);
      appendFileSync(place.path('orders.csv'), '1\n2\n');
      const orders = async () =>
        JSON.parse((await place.run(['tasks', 'priced', '--json'])).stdout)[0];
      await until(async () => (await orders()).counts.in === 3, { what: 'the new orders' });
      const stopping = isStopped ? place.run(['stop', 'priced']) : null;
      await until(async () => !isStopped || (await orders()).state !== 'running', {
        what: 'the stop',
      });
      await server.sql(`ALTER ROLE ${name} CONNECTION LIMIT -1`);
      await stopping;
      await until(() => prices().length > 1, { what: 'further results' });
      t.deepEqual(prices().toSorted(), [10, 11, 20]);
    },
    { isSerial: true },
  );
}

testUnless(postgresMissing, 'the job continues after a price column has widened', async (t) => {
  const shop = await shopOf(t, 'widened');
  await server.sql('ALTER TABLE widened.products ALTER price TYPE int');
  shop.writeQuery(', inserts := true', 'p.price', ", migration := 'old'");
  let job = shop.run();
  await shop.untilRows(2);
  for (const [type, price, named = type] of [
    ...scaled([], [['bigint', 11, 'int64']]), // as in the next test
    ['decimal(6,1)', 10.5],
    ['decimal(9,2)', 10.25],
  ]) {
    await server.sql(`SET search_path = widened;
      ALTER TABLE products ALTER price TYPE ${type}; UPDATE products SET price = ${price} WHERE id = 1;
      INSERT INTO orders (product) VALUES (1); INSERT INTO truth SELECT max(id), ${price}, 'a' FROM orders`);
    await server.sql('UPDATE widened.products SET price = 99 WHERE id = 1');
    const { stderr } = await job.ended;
    const declared = `products.price=${named}`;
    t.true(oneLine(stderr).includes(`run the same command with --types '${declared}'`), stderr);
    job = shop.run('--types', declared);
    await shop.matchesTruth();
  }
});

testUnless(
  postgresMissing,
  '--types may precede a failure, whose advice repeats them',
  async (t) => {
    const shop = await shopOf(t, 'declared');
    await server.sql('ALTER TABLE declared.products ALTER price TYPE int');
    shop.writeQuery(', inserts := true', 'p.price', ", migration := 'old'");
    const first = shop.run();
    await shop.untilRows(2);
    first.interrupt();
    await first.ended;
    const order = `INSERT INTO orders (product) VALUES (1); INSERT INTO truth SELECT max(id), 11, 'a' FROM orders`;
    await server.sql(`SET search_path = declared; ALTER TABLE products ALTER price TYPE bigint;
    UPDATE products SET price = 11 WHERE id = 1; ${order}`);
    const second = shop.run('--types', 'products.price=int64');
    await shop.matchesTruth();
    await server.sql(
      `SET search_path = declared; ALTER TABLE orders ALTER product TYPE bigint; ${order}`,
    );
    const both = 'products.price=int64,orders.product=int64';
    const { stderr } = await second.ended;
    t.true(oneLine(stderr).includes(`--types '${both}'`), stderr);
    shop.run('--types', both);
    await shop.matchesTruth();
  },
);
