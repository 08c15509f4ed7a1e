/** Queries that follow PostgreSQL's views. What their expressions mean is tested with the translation. */

import test from 'ava';
import { Workshop } from '../../crash/program.ts';
import { oneLine } from '../../helpers/one-line.ts';
import { until } from '../../helpers/poll.ts';
import { scaled } from '../../helpers/soak.ts';
import { serialTest } from './followed-run.ts';
import { start } from './killed-job.ts';
import { PostgresServer, postgresMissing } from './server.ts';
import { ViewShop } from './view-shop.ts';

const server = new PostgresServer();
const IN_ENGINE = ['--refresh', 'engine'];
const BASKETS = 'SELECT status, total, items FROM orders';

test.before(() => (postgresMissing === null ? server.start() : undefined));
test.after.always(() => server.remove());

serialTest('tables follow views with their types, and verify finds a planted row', async (t) => {
  const shop = await ViewShop.create(t, server, 'shop');
  const running = shop.start(shop.copying(['sales', 'baskets']));
  await shop.untilEqual(running, 'live_baskets', BASKETS);
  await shop.sql(`UPDATE orders SET status = 'paid' WHERE id = 3; DELETE FROM orders WHERE id = 4;
    INSERT INTO orders VALUES (5, 2, 'paid', 35, 3), (6, 2, NULL, NULL, NULL), (7, 2, NULL, NULL, NULL)`);
  await shop.untilEqual(running, 'live_baskets', BASKETS);
  t.deepEqual(await shop.sql('TABLE live_sales ORDER BY 1'), ['Oslo|2|119.00|2', 'Rome|2|70.00|3']);
  for (const view of ['sales', 'baskets'])
    t.deepEqual(await shop.columnsOf(`live_${view}`), await shop.columnsOf(view));
  const keyed = `SELECT indrelid::regclass, indkey FROM pg_index
    WHERE indisunique AND indrelid IN ('live_sales'::regclass, 'live_baskets'::regclass)`;
  t.deepEqual(await shop.sql(keyed), ['live_sales|1']);
  t.is((await shop.slots()).length, 1);

  await shop.sql("UPDATE live_sales SET revenue = revenue + 0.01 WHERE city = 'Rome'");
  const { code, stdout } = await shop.place.run(['verify', 'shop', '--source']);
  t.is(code, 1);
  t.regex(stdout, /live_sales +sales +refuted +2 +2\nshop.live_baskets +baskets +proved +6 +0\n/);
  t.regex(stdout, /only in the view: +{"city":"Rome","orders":"2","revenue":"70.00","items":"3"}/);
  t.regex(stdout, /only in the table: {"city":"Rome","orders":"2","revenue":"70.01","items":"3"}/);
});

serialTest('a query joins views with a file and with their own table', async (t) => {
  const more =
    'CREATE VIEW means AS SELECT store, avg(total) AS mean, max(status) AS last FROM orders GROUP BY 1';
  const shop = await ViewShop.create(t, server, 'joined', more);
  shop.place.write('countries.csv', 'city,country,total\nOslo,NO,1\nRome,IT,2\n');
  // The declared type is that of the file and of the table which the query names, and not of the view's table.
  const words = shop.script(
    `CREATE VIEW sales AS FROM source(@sales, follow := true);
     COPY (SELECT country, revenue FROM sales JOIN source('countries.csv', follow := false) USING (city)) TO @by_country;
     COPY (SELECT id, total > mean + 1 AS is_large FROM @orders o JOIN @means m USING (store) WHERE last > 'open')
       TO @large`,
    ...['--types', 'total=DOUBLE'],
  );
  const running = shop.start(words);
  const byCountry = "SELECT CASE city WHEN 'Oslo' THEN 'NO' ELSE 'IT' END, revenue FROM sales";
  await shop.untilEqual(running, 'by_country', byCountry);
  await shop.sql("INSERT INTO orders VALUES (5, 2, 'cancelled', 50, 1), (6, 2, 'paid', 0.1, 1)");
  await shop.untilEqual(running, 'by_country', byCountry);
  const large =
    "SELECT id, total > mean + 1 FROM orders JOIN means USING (store) WHERE last > 'open'";
  await shop.untilEqual(running, 'large', large);
  t.is((await shop.slots()).length, 1);
  const { code, stderr } = await shop.place.run(['verify', 'joined', '--source']);
  t.is(code, 2);
  t.regex(stderr, /by_country is not compared/);
});

serialTest("Python's sql() and lookup() follow a view, which survives an edit", async (t) => {
  const more = 'CREATE TABLE returns (id int PRIMARY KEY, sale int)';
  const shop = await ViewShop.create(t, server, 'python', more);
  const job = (step: string) =>
    shop.withUrls(`import rainstorm
sales = rainstorm.sql("FROM @sales", follow=True)
sales.to(@live_sales)
rainstorm.sql("SELECT sum(orders) AS n FROM sales", sales=sales).to(@total)
seen = rainstorm.sql("SELECT r.id, total FROM @returns r JOIN lookup(@paid) p ON p.id = sale", follow=True)
seen.to(@seen)  # ${step}
rainstorm.run()
`);
  shop.place.write('python.py', job('first'));
  const running = shop.start(['run', 'python.py']);
  await shop.untilEqual(running, 'total', 'SELECT 3');
  await shop.sql('INSERT INTO returns VALUES (1, 1)');
  await shop.sql('DELETE FROM orders WHERE id = 1');
  shop.place.write('python.py', job('second'));
  await shop.place.done(t, ['update', 'python']);
  await shop.sql('INSERT INTO returns VALUES (2, 1), (3, 2)');
  await shop.untilEqual(running, 'seen', 'VALUES (1, 20.00), (3, 35.00)');
  await shop.untilEqual(running, 'total', 'SELECT 2');
  const { checks } = await shop.verify();
  t.deepEqual(
    checks.map(({ outcome }) => outcome),
    ['proved', 'skipped', 'skipped'],
  );
});

serialTest('a view is refused at submission, and a dry run changes nothing', async (t) => {
  const shop = await ViewShop.create(
    t,
    server,
    'refused',
    `CREATE VIEW lucky AS SELECT id, random() AS luck FROM orders; CREATE VIEW one AS SELECT 1 AS n;
     CREATE TABLE secrets (id int PRIMARY KEY); ALTER TABLE secrets ENABLE ROW LEVEL SECURITY;
     CREATE VIEW hidden AS TABLE secrets; CREATE ROLE clerk; ALTER VIEW hidden OWNER TO clerk`,
  );
  const refusals = {
    'FROM @lucky': /column luck of view refused.lucky: .*random/,
    'FROM @one': /the view reads no table/,
    'FROM @hidden': /refused.secrets, whose row-level security applies to clerk/,
    "FROM source(@sales, key := 'city')": /sales is a view, so a key cannot be declared for it/,
    'SELECT city,\n  town FROM @sales': /"town" not found.* LINE 2: town FROM/,
  };
  for (const [query, refusal] of Object.entries(refusals)) {
    const words = ['sql', shop.withUrls(query), '--follow', '--to', shop.url('out')];
    const { code, stderr } = await shop.place.run([...words, ...IN_ENGINE]);
    t.not(code, 0);
    t.regex(oneLine(stderr).replace(/\s+/g, ' '), refusal);
  }
  const [, ...file] = shop.copying(['sales', 'baskets']);
  const { sources } = await shop.place.list<{ sources: { file: string }[] }>('plan', ...file);
  t.deepEqual(
    sources.map((source) => source.file.split('.').at(-1)),
    ['orders', 'stores'],
  );
  const planned = await shop.place.run(shop.copying(['sales'], '--dry-run'));
  t.regex(planned.stdout, /refused\.orders[\s\S]*live_sales/, planned.stderr);
  t.deepEqual(
    [await shop.slots(), await shop.sql("SELECT to_regclass('live_sales')")],
    [[], ['NULL']],
  );
  // Without --follow, the database evaluates the view, and a materialized one has the rows of its last refresh.
  await shop.sql('DELETE FROM orders WHERE id > 1');
  const counts =
    'SELECT count(*) AS n FROM @lucky UNION ALL SELECT count(*) FROM @baskets ORDER BY 1';
  t.is((await shop.place.run(['sql', shop.withUrls(counts)])).stdout, '{"n":1}\n{"n":4}\n');
});

serialTest('a new definition rebuilds the table, and readers keep the previous rows', async (t) => {
  const shop = await ViewShop.create(
    t,
    server,
    'migrated',
    `CREATE FUNCTION taxed(n numeric) RETURNS numeric LANGUAGE sql IMMUTABLE RETURN n * 2;
     CREATE MATERIALIZED VIEW taxes AS SELECT id, round(taxed(total), 2) AS gross FROM paid`,
  );
  const words = shop.copying(['sales', 'taxes']);
  const taxes = 'SELECT id, round(taxed(total), 2) FROM paid';
  const first = shop.start(words);
  await shop.untilEqual(first, 'live_taxes', taxes);
  await shop.sql(`CREATE TABLE seen (rows text);
    CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
      INSERT INTO migrated.seen SELECT string_agg(city || revenue, ' ' ORDER BY city) FROM migrated.live_sales;
      RETURN NULL; END $$;
    CREATE CONSTRAINT TRIGGER note AFTER INSERT OR UPDATE OR DELETE ON live_sales
      DEFERRABLE INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION note();
    ALTER TABLE live_sales ENABLE ALWAYS TRIGGER note`);

  // The old definition over the new row would give Oslo 40 and Rome 36, which the view has never returned.
  await shop.sql(`CREATE OR REPLACE VIEW paid AS SELECT * FROM orders WHERE status <> 'cancelled';
    INSERT INTO orders VALUES (5, 2, 'paid', 1, 1)`);
  await shop.untilEqual(first, 'live_sales', 'TABLE sales');
  t.deepEqual(await shop.sql('SELECT DISTINCT rows FROM seen'), ['Oslo139.00 Rome36.00']);
  // The rebuilt job's snapshot waits for this transaction, so it warns before its first change.
  const commitDrop = await server.begin('DROP MATERIALIZED VIEW migrated.taxes');
  await shop.sql(
    'CREATE OR REPLACE FUNCTION taxed(n numeric) RETURNS numeric LANGUAGE sql IMMUTABLE RETURN n * 3',
  );
  const copying = "SELECT 1 FROM pg_replication_slots WHERE slot_name ~ 'rainstorm_copy'";
  await until(async () => (await shop.sql(copying)).length > 0, { what: 'the snapshot' });
  await commitDrop();
  await shop.untilEqual(first, 'live_taxes', taxes);
  await shop.untilSaid(first, /has been dropped or renamed/);
  await shop.sql(
    'CREATE MATERIALIZED VIEW taxes AS SELECT status, total::int AS gross FROM orders',
  );
  await shop.untilEqual(first, 'live_taxes', 'SELECT total::int, status FROM orders');
  t.deepEqual((await shop.columnsOf('live_taxes')).sort(), ['gross integer', 'status status']);
  first.interrupt();
  const { stderr } = await first.ended;
  t.is(stderr.match(/the view has a new definition; rebuilding the query/g)?.length, 3, stderr);

  await shop.sql(`CREATE OR REPLACE VIEW sales AS SELECT city, count(*) AS orders, sum(total) AS revenue,
    sum(items) / count(*) AS items, max(total) AS largest FROM paid JOIN stores s ON s.id = store GROUP BY city`);
  const second = shop.start(words);
  await shop.untilEqual(second, 'live_sales', 'TABLE sales');
  t.deepEqual(await shop.columnsOf('live_sales'), await shop.columnsOf('sales'));
  t.true((await shop.verify()).proved);
  await until(async () => (await shop.slots()).length === 1, { what: 'one slot' });
});

serialTest('a view may be dropped while the job reads its definition', async (t) => {
  const shop = await ViewShop.create(t, server, 'torn');
  const running = shop.start(shop.copying(['baskets']));
  await shop.untilEqual(running, 'live_baskets', BASKETS);
  // The job reads the settings after it has found the view, and before it reads the view's query.
  const commitDrop = await server.begin('LOCK pg_settings; DROP MATERIALIZED VIEW torn.baskets');
  await shop.sql('CREATE VIEW unrelated AS SELECT 1');
  const waiting = "SELECT 1 FROM pg_locks WHERE relation = 'pg_settings'::regclass AND NOT granted";
  await until(async () => (await shop.sql(waiting)).length > 0, { what: 'the check of the view' });
  await commitDrop();
  await shop.untilSaid(running, /has been dropped or renamed/);
  await shop.sql('DELETE FROM orders WHERE id = 1');
  await t.notThrowsAsync(shop.untilEqual(running, 'live_baskets', BASKETS));
});

serialTest('a definition that cannot be matched fails the job until it is corrected', async (t) => {
  const shop = await ViewShop.create(t, server, 'unmatched');
  const words = shop.copying(['sales'], ...IN_ENGINE);
  const first = shop.start(words);
  await shop.untilEqual(first, 'live_sales', 'TABLE sales');
  const before = await shop.sql('TABLE live_sales ORDER BY 1');
  await shop.sql(
    'CREATE OR REPLACE VIEW paid AS SELECT * FROM orders WHERE random() < 2; DELETE FROM orders WHERE id = 1',
  );
  const { code, stderr } = await first.ended;
  t.is(code, 1);
  t.regex(
    oneLine(stderr).replace(/\s+/g, ' '),
    /new definition.* cannot follow .* view unmatched.paid: .*random/,
  );
  t.deepEqual(await shop.sql('TABLE live_sales ORDER BY 1'), before);
  t.regex((await shop.place.run(['verify', 'unmatched', '--source'])).stderr, /it is failed/);
  await shop.sql('CREATE OR REPLACE VIEW paid AS TABLE orders');
  await shop.untilEqual(shop.start(words), 'live_sales', 'TABLE sales');
});

serialTest(
  'a row on which the view fails stops the job, unless it has been corrected',
  async (t) => {
    const shop = await ViewShop.create(
      t,
      server,
      'failing',
      `CREATE VIEW shares AS SELECT id, 12 / items AS share FROM orders;
     CREATE VIEW means AS SELECT store, 12 / sum(items + 1) AS share FROM orders GROUP BY 1`,
    );
    const words = shop.copying(['shares', 'means', 'baskets'], ...IN_ENGINE);
    let running = shop.start(words);
    await shop.untilEqual(running, 'live_shares', 'TABLE shares');
    await shop.sql(
      "INSERT INTO orders VALUES (5, 3, 'open', 1, 0); UPDATE orders SET items = 4 WHERE id = 5",
    );
    await shop.untilEqual(running, 'live_shares', 'TABLE shares');
    // The first fails for its row, and the second only after the aggregate.
    for (const items of [0, -1]) {
      const before = await shop.sql('TABLE live_baskets ORDER BY 1, 2, 3');
      await shop.sql(`UPDATE orders SET items = ${items} WHERE id = 5`);
      const { code, stderr } = await running.ended;
      t.is(code, 1);
      t.regex(
        oneLine(stderr).replace(/\s+/g, ' '),
        /a row makes the query fail: .*division by zero.* run the same command again/i,
      );
      t.deepEqual(await shop.sql('TABLE live_baskets ORDER BY 1, 2, 3'), before);
      await shop.sql(`UPDATE orders SET items = ${items + 7} WHERE id = 5`);
      running = shop.start(words);
      await shop.untilEqual(running, 'live_baskets', BASKETS);
    }
  },
);

serialTest('verify agrees under a steady writer, also on quotients and the clock', async (t) => {
  const shop = await ViewShop.create(
    t,
    server,
    'steady',
    `CREATE VIEW means AS SELECT avg(total) AS mean, sum(total::float8 / 3) AS third FROM orders GROUP BY items;
     CREATE VIEW recent AS SELECT id, at FROM orders WHERE at > now() - interval '1 second'`,
  );
  const running = shop.start(shop.copying(['sales', 'baskets', 'means', 'recent']));
  await shop.untilEqual(running, 'live_sales', 'TABLE sales');
  await shop.write();
  const commits = new Set<string | null>();
  const rounds = scaled(2, 3);
  for (let round = 0; round < rounds; round++) {
    const { code, checks } = await shop.verify();
    t.is(code, 0, JSON.stringify(checks));
    t.deepEqual(new Set(checks.map(({ outcome }) => outcome)), new Set(['proved']));
    if (round > 0) t.true(checks[3].examined.viewRows > 0, 'rows are leaving the last second');
    commits.add(checks[0].commit);
  }
  t.is(commits.size, rounds);

  await shop.sql("INSERT INTO live_baskets VALUES ('open', 99, 2), ('open', 99, 2)");
  const { code, proved, checks } = await shop.verify();
  t.deepEqual([code, proved, checks.map(({ violations }) => violations)], [1, false, [0, 2, 0, 0]]);
  const row = { status: 'open', total: '99.00', items: '2' };
  t.deepEqual(checks[1].differences, [{ onlyIn: 'table', copies: 2, row }]);
});

serialTest('a bag of rows is exact after kills, also during verify and a rebuild', async (t) => {
  const shop = await ViewShop.create(t, server, 'killed');
  const workshop = new Workshop();
  t.teardown(() => workshop.close());
  const program = await workshop.build();
  const words = shop.copying(['sales', 'baskets']);
  const stopWriting = await shop.write();
  const run = async () => {
    const job = start(program, shop.place.dir, ...words);
    t.teardown(() => void job.child.kill('SIGKILL'));
    await job.begun();
    return job;
  };
  const untilHeld = (what: string, query: string, job: { isRunning(): true }) =>
    until(async () => job.isRunning() && (await shop.sql(`SELECT EXISTS (${query})`))[0] === 't', {
      what,
    });
  const delivered = 'SELECT coalesce(sum(delivered), 0) FROM rainstorm_progress';
  const moments = [...scaled([], ['results', 'results']), 'verify', 'rebuild', 'results'];
  for (const moment of moments) {
    const job = await run();
    await untilHeld('the table', "SELECT WHERE to_regclass('live_baskets') IS NOT NULL", job);
    const [before] = await shop.sql(delivered);
    await untilHeld('new results', `SELECT WHERE (${delivered}) <> ${before}`, job);
    let verifying: Promise<unknown> | null = null;
    if (moment === 'verify') {
      // The snapshot waits for this transaction, and the job for the snapshot.
      const commit = await server.begin('SELECT txid_current()');
      verifying = shop.place.run(['verify', 'killed', '--source']).then(commit);
      await untilHeld(
        'the gate',
        "SELECT FROM pg_replication_slots WHERE slot_name ~ 'verify'",
        job,
      );
    } else if (moment === 'rebuild') {
      await shop.sql("CREATE OR REPLACE VIEW paid AS SELECT * FROM orders WHERE status <> 'open'");
      await until(() => job.isRunning() && /rebuilding/.test(job.said()), { what: 'the rebuild' });
    }
    job.child.kill('SIGKILL');
    await job.ends('SIGKILL');
    await verifying;
  }
  const last = await run();
  await stopWriting();
  await shop.untilEqual(null, 'live_baskets', BASKETS);
  await shop.untilEqual(null, 'live_sales', 'TABLE sales');
  t.true((await shop.verify()).proved);
  await shop.place.done(t, ['stop', 'killed']);
  await last.ends(0);
  t.deepEqual(await shop.slots(), []);
});

serialTest(
  'a table whose type would round the view is refused, and after a migration stale',
  async (t) => {
    const more = `CREATE VIEW prices AS SELECT id, total FROM orders;
    CREATE TABLE live_prices (id bigint PRIMARY KEY, total numeric(9,1))`;
    const shop = await ViewShop.create(t, server, 'rounded', more);
    const words = shop.copying(['prices']);
    const refused = await shop.place.run(words);
    t.regex(refused.stderr.replace(/\s+/g, ' '), /'total' is numeric\(9,1\), which would change/);
    await shop.sql('DROP TABLE live_prices');
    const first = shop.start(words);
    await shop.untilEqual(first, 'live_prices', 'TABLE prices');
    await shop.sql(`CREATE VIEW dashboard AS TABLE live_prices; DROP VIEW prices;
    CREATE VIEW prices AS SELECT id, (total + 0.004)::numeric(10,3) AS total FROM orders`);
    await shop.untilSaid(first, /the view rounded.dashboard/);
    await shop.untilSaid(first, /live_prices is stale/);
    await shop.sql('DROP VIEW dashboard');
    await shop.untilEqual(first, 'live_prices', 'TABLE prices');
  },
);

serialTest('a view survives a reattached partition and a swapped table', async (t) => {
  const more = `CREATE TABLE hits (id int PRIMARY KEY, n int, twice int GENERATED ALWAYS AS (2 * n) STORED)
      PARTITION BY RANGE (id);
    CREATE TABLE low PARTITION OF hits FOR VALUES FROM (0) TO (10); INSERT INTO hits VALUES (1, 5);
    CREATE VIEW total AS SELECT sum(n) AS n FROM hits; CREATE VIEW doubled AS SELECT id, twice FROM hits;
    CREATE VIEW mixed AS SELECT id, city FROM low JOIN stores USING (id)`;
  const shop = await ViewShop.create(t, server, 'swapped', more);
  const refusalOf = async (views: string[]): Promise<string> =>
    (await shop.place.run(shop.copying(views, '--dry-run', '--json', ...IN_ENGINE))).stdout;
  t.regex(
    await refusalOf(['doubled']),
    /view swapped.doubled: it reads the generated column twice/,
  );
  t.regex(await refusalOf(['total', 'mixed']), /view swapped.mixed: it joins the partition/);

  const running = shop.start(shop.copying(['total']));
  await shop.untilEqual(running, 'live_total', 'SELECT 5');
  await shop.sql(`ALTER TABLE hits DETACH PARTITION low; UPDATE low SET n = 100;
    ALTER TABLE hits ATTACH PARTITION low FOR VALUES FROM (0) TO (10)`);
  await shop.untilEqual(running, 'live_total', 'SELECT 100');
  await shop.sql('ALTER TABLE hits DETACH PARTITION low');
  t.true((await shop.verify()).proved);
  // Only the job's check of a table reads this catalog, so the swap commits just after its check of the view.
  const untilTableCheck = `LOCK pg_publication_rel; DO $$ BEGIN
    WHILE NOT EXISTS (SELECT FROM pg_locks WHERE relation = 'pg_publication_rel'::regclass AND NOT granted)
    LOOP PERFORM pg_sleep(0.02); END LOOP; END $$`;
  await shop.sql(`${untilTableCheck};
    CREATE TABLE fresh (LIKE hits INCLUDING ALL); INSERT INTO fresh VALUES (1, 7);
    ALTER TABLE hits RENAME TO old; ALTER TABLE fresh RENAME TO hits;
    CREATE OR REPLACE VIEW total AS SELECT sum(n) AS n FROM hits`);
  await shop.untilEqual(running, 'live_total', 'SELECT 7');
});

serialTest('a view continues from a savepoint with other tasks', async (t) => {
  const shop = await ViewShop.create(t, server, 'saved');
  const first = shop.start(shop.copying(['sales'], '--tasks', '2'));
  await shop.untilEqual(first, 'live_sales', 'TABLE sales');
  await shop.place.done(t, ['savepoint', 'saved', 'point', '--stop']);
  await first.ended;
  await shop.sql("UPDATE orders SET status = 'paid'; DELETE FROM orders WHERE id = 1");
  const second = shop.start(shop.copying(['sales'], '--from', 'point'));
  await shop.untilEqual(second, 'live_sales', 'TABLE sales');
  t.true((await shop.verify()).proved);
  await shop.sql('CREATE OR REPLACE VIEW paid AS SELECT * FROM orders WHERE id > 2');
  await shop.untilEqual(second, 'live_sales', 'TABLE sales');
});
