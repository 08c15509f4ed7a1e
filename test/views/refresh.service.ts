/** The refresh cycle against a real server. The property test covers the key queries. */
import test, { type ExecutionContext } from 'ava';
import { Connection } from '../../src/connectors/postgres/client/connection.ts';
import { whenUnlocked } from '../../src/connectors/postgres/client/when-unlocked.ts';
import { openChangeFeed } from '../../src/connectors/postgres/refresh/change-feed.ts';
import { type Clock, systemClock } from '../../src/core/index.ts';
import { findView, prepareView, type RefreshOptions, type Session } from '../../src/views/index.ts';
import { KeyFilter } from '../../src/views/refresh/key-filter.ts';
import { POLLED_ROWS_MAX } from '../../src/views/refresh/polled-tables.ts';
import { readLeaves } from '../../src/views/refresh/publication.ts';
import { serialTest } from '../connectors/postgres/followed-run.ts';
import { PASSWORD, PostgresServer, postgresMissing } from '../connectors/postgres/server.ts';
import { until } from '../helpers/poll.ts';
import { Refreshing } from './refreshing.ts';

const server = new PostgresServer();
const SHOP = `CREATE TABLE sales (id int PRIMARY KEY, shop text, price int);
  INSERT INTO sales VALUES (1, 'a', 5), (2, 'a', 7), (3, 'b', 3), (4, NULL, 4), (5, 'c', 5);
  CREATE VIEW totals AS SELECT shop, sum(price) AS total, json_agg(id ORDER BY id) AS ids FROM sales GROUP BY 1;
  CREATE VIEW dearest AS SELECT price FROM sales ORDER BY 1 DESC LIMIT 4`;

test.before(() => (postgresMissing === null ? server.start() : undefined));
test.after.always(() => server.remove());

async function shopFor(t: ExecutionContext, schema: string, more = ''): Promise<Refreshing> {
  const shop = await Refreshing.create(server, schema, `${SHOP}; ${more}`);
  t.teardown(() => shop.stop());
  return shop;
}

serialTest('only the rows that differ are written, also after a restart', async (t) => {
  const shop = await shopFor(t, 'differing');
  await shop.start(['totals', 'dearest']);
  t.like(shop.status('totals'), { method: { kind: 'key', key: ['shop'] }, writtenRows: 4 });
  t.like(shop.status('dearest'), { method: { kind: 'whole' }, writtenRows: 4 });
  await shop.change('UPDATE sales SET shop = NULL, price = 7 WHERE id = 1');
  t.deepEqual([await shop.differences('totals'), await shop.differences('dearest')], [[], []]);
  t.deepEqual([shop.status('totals').writtenRows, shop.status('dearest').writtenRows], [8, 6]);

  shop.stop();
  await shop.sql('DELETE FROM sales WHERE id = 3');
  await shop.start(['totals']);
  t.deepEqual([await shop.differences('totals'), shop.status('totals').writtenRows], [[], 1]);
});

serialTest('changes arrive unasked, and a key may be long text', async (t) => {
  const shop = await shopFor(t, 'unasked');
  await shop.start(['totals'], { freshnessMs: () => 0 });
  await shop.sql(
    "INSERT INTO sales SELECT 6, string_agg(md5(i::text), ''), 1 FROM generate_series(1, 300) i",
  );
  await until(async () => (await shop.differences('totals')).length === 0, { what: 'the new row' });
  await shop.change('DELETE FROM sales WHERE id = 6');
  t.deepEqual(await shop.differences('totals'), []);
});

serialTest(
  'a row with a unique key is updated in place, and unique values may be swapped',
  async (t) => {
    const shop = await shopFor(t, 'keyed');
    await shop.start(['totals']);
    await shop.change(`CREATE UNIQUE INDEX ON live_totals (shop);
    CREATE TABLE notes (shop text REFERENCES live_totals (shop) ON DELETE CASCADE); INSERT INTO notes VALUES ('a')`);
    await shop.change('UPDATE sales SET price = 9 WHERE id = 1');
    t.deepEqual([await shop.differences('totals'), await shop.sql('TABLE notes')], [[], ['a']]);
    await shop.change('DROP TABLE notes; CREATE UNIQUE INDEX ON live_totals (total)');
    await shop.change('UPDATE sales SET price = 8 - price WHERE id IN (3, 5)');
    t.deepEqual(await shop.differences('totals'), []);
  },
);

serialTest('a failing or dropped view keeps its rows, while the others continue', async (t) => {
  const shop = await shopFor(
    t,
    'failing',
    'CREATE VIEW shares AS SELECT id, 100 / price AS share FROM sales',
  );
  await shop.start(['shares', 'totals']);
  const before = await shop.sql('TABLE live_shares ORDER BY 1');
  await shop.change('UPDATE sales SET price = price - 3');
  t.is(shop.status('shares').problem, 'division by zero');
  t.deepEqual(
    [await shop.sql('TABLE live_shares ORDER BY 1'), await shop.differences('totals')],
    [before, []],
  );
  await shop.change('DELETE FROM sales WHERE price = 0');
  t.deepEqual(await shop.differences('shares'), []);

  await shop.change('DROP VIEW shares');
  t.is(shop.status('shares').problem, 'the view has been dropped or renamed');
  const { refreshes } = shop.status('totals');
  const query = 'SELECT id::text COLLATE "C", price AS cost FROM sales';
  await shop.change(`CREATE MATERIALIZED VIEW shares AS ${query} WITH NO DATA`);
  t.deepEqual(await shop.differences('shares', query), []);
  t.deepEqual(
    await shop.sql('SELECT DISTINCT pg_collation_for(id) FROM live_shares WHERE cost > 0'),
    ['"C"'],
  );
  t.is(shop.status('totals').refreshes, refreshes);
});

serialTest('changes that the slot does not report reach the table', async (t) => {
  const shop = await shopFor(
    t,
    'unreported',
    `CREATE TYPE mood AS ENUM ('fine');
     CREATE TABLE events (id int PRIMARY KEY, n numeric, mood mood DEFAULT 'fine') PARTITION BY RANGE (id);
     CREATE TABLE early PARTITION OF events FOR VALUES FROM (0) TO (10); INSERT INTO events VALUES (1, 1.5);
     CREATE TABLE late (LIKE events INCLUDING ALL); INSERT INTO late VALUES (11, 2.5);
     CREATE FUNCTION taxed(n numeric) RETURNS numeric IMMUTABLE RETURN n * 2;
     CREATE VIEW listed AS SELECT id, taxed(n), mood::text FROM events`,
  );
  await shop.start(['listed']);
  for (const statement of [
    'ALTER TABLE events ATTACH PARTITION late FOR VALUES FROM (10) TO (20)',
    'UPDATE events SET id = 2 WHERE id = 11',
    "ALTER TYPE mood RENAME VALUE 'fine' TO 'good'",
    'CREATE OR REPLACE FUNCTION taxed(n numeric) RETURNS numeric IMMUTABLE RETURN n * 3',
    'ALTER PUBLICATION unreported DROP TABLE late; INSERT INTO late VALUES (12, 1)',
    'TRUNCATE live_listed',
    'DROP TABLE live_listed',
    'ALTER TABLE events DETACH PARTITION early',
    'TRUNCATE late',
  ]) {
    await shop.change(statement);
    t.deepEqual(await shop.differences('listed'), [], statement);
  }
});

serialTest(
  'a table without a replica identity is not published, and a large one is read on a timer',
  async (t) => {
    const shop = await shopFor(t, 'keyless');
    await shop.start(['totals'], { freshnessMs: () => 0 });
    await shop.change('ALTER TABLE sales DROP CONSTRAINT sales_pkey');
    t.is(shop.status('totals').method?.kind, 'whole');
    await shop.change(`INSERT INTO sales SELECT generate_series(1, ${POLLED_ROWS_MAX})`);
    const reason = 'keyless.sales has no primary key or other replica identity';
    t.like(shop.status('totals').method, { kind: 'timer', reason });
    await shop.sql('UPDATE sales SET price = 1');
    await until(async () => (await shop.differences('totals')).length === 0, { what: 'the timer' });
  },
);

serialTest(
  'a small table that cannot be published is polled, and the others keep their key',
  async (t) => {
    const shop = await shopFor(
      t,
      'polled',
      `CREATE UNLOGGED TABLE cities (shop text, city text);
     INSERT INTO cities VALUES ('a', 'Lund'), ('b', 'Graz');
     CREATE VIEW placed AS SELECT id, price, city FROM sales LEFT JOIN cities USING (shop)`,
    );
    await shop.start(['placed']);
    t.like(shop.status('placed').method, { kind: 'key', key: ['id'] });
    for (const statement of [
      "UPDATE cities SET city = 'Linz' WHERE shop = 'b'; UPDATE sales SET shop = 'b' WHERE id = 1",
      "DELETE FROM cities WHERE shop = 'a'; INSERT INTO cities VALUES ('c', 'Lund')",
      'ALTER TABLE cities RENAME TO towns',
      'DELETE FROM towns',
    ]) {
      await shop.change(statement);
      t.deepEqual(await shop.differences('placed'), [], statement);
    }
    const { refreshes } = shop.status('placed');
    await shop.catchUp();
    t.like(shop.status('placed'), { refreshes, method: { kind: 'key' } });
  },
);

serialTest(
  'a view that reads the date has a key, and is refreshed whole at midnight',
  async (t) => {
    const shop = await shopFor(
      t,
      'daily',
      'CREATE VIEW dated AS SELECT id, current_date AS day FROM sales',
    );
    // In this time zone, midnight is three seconds away.
    const [offset] = await shop.sql("SELECT time '23:59:57' - (now() AT TIME ZONE 'UTC')::time(0)");
    const zone = `SET timezone = 'interval ''${offset}'''`;
    async function connect(): Promise<Session> {
      const session = await Connection.open(shop.context());
      await session.query(zone);
      return session;
    }
    await shop.start(['dated'], { connect });
    t.like(shop.status('dated').method, { kind: 'key', key: ['id'] });
    const session = await connect();
    await until(async () => (await session.query("SELECT WHERE localtime < '12:00'")).length > 0, {
      what: 'midnight',
    });
    await shop.change('INSERT INTO sales VALUES (6)');
    t.deepEqual(await session.query('TABLE daily.dated EXCEPT TABLE daily.live_dated'), []);
  },
);

serialTest('row security makes a view stale instead of hiding rows', async (t) => {
  const shop = await shopFor(
    t,
    'guarded',
    `CREATE ROLE clerk LOGIN PASSWORD '${PASSWORD}'; GRANT ALL ON SCHEMA guarded TO clerk; GRANT SELECT ON sales TO clerk;
     CREATE MATERIALIZED VIEW copied AS TABLE sales`,
  );
  await shop.start(['copied'], { user: 'clerk' });
  t.like(shop.status('copied').method, {
    kind: 'timer',
    reason: 'the user lacks the REPLICATION attribute',
  });
  await shop.change('ALTER TABLE sales ENABLE ROW LEVEL SECURITY');
  t.regex(shop.status('copied').problem ?? '', /row-level security/);
  t.deepEqual(await shop.sql('SELECT count(*) FROM live_copied'), ['5']);

  shop.stop();
  await shop.sql('ALTER MATERIALIZED VIEW copied OWNER TO clerk');
  await shop.start(['copied']);
  t.regex(shop.status('copied').problem ?? '', /applies to clerk, who owns guarded.copied/);
});

serialTest('a table that is reloaded after the snapshot never empties the results', async (t) => {
  const shop = await shopFor(t, 'reloaded');
  for (const view of ['totals', 'dearest']) {
    let isArmed = false;
    const counts = new Set<string>();
    const mayWrite = async (session: Session) => {
      if (isArmed)
        await shop.sql(
          'CREATE TABLE kept AS TABLE sales; TRUNCATE sales; INSERT INTO sales TABLE kept; DROP TABLE kept',
        );
      if (isArmed || counts.size > 0)
        counts.add((await session.query(`SELECT count(*) FROM reloaded.live_${view}`))[0].count);
      isArmed = false;
      return true;
    };
    await shop.start([view], { mayWrite });
    isArmed = true;
    await shop.change('UPDATE sales SET price = price + 1');
    t.deepEqual([[...counts], await shop.differences(view)], [['4'], []]);
    shop.stop();
  }
});

serialTest('both forms of the key filter select each matching row once', async (t) => {
  const view = 'CREATE VIEW pairs AS SELECT shop, price, count(*) FROM amounts GROUP BY 1, 2';
  const shop = await shopFor(
    t,
    'forms',
    `CREATE TABLE amounts (id int PRIMARY KEY, shop text, price numeric); INSERT INTO amounts TABLE sales; ${view}`,
  );
  const session = await Connection.open(shop.context());
  const prepared = await prepareView(
    session,
    await findView(session, { schema: 'forms', table: 'pairs' }),
  );
  const keys = [
    ['a', '5'],
    ['a', '5.0'],
    ['c', '7'],
    [null, '4'],
    [null, null],
  ];
  const filter = new KeyFilter(prepared, new Set(keys.map((key) => JSON.stringify(key))));
  for (const form of ['each', 'list'] as const) {
    const rows = await session.query(
      `SELECT shop, price FROM (${filter.ofView(form)}) r ORDER BY 1`,
      filter.values,
    );
    t.deepEqual(rows.map(Object.values), [keys[0], keys[3]], form);
  }
});

serialTest('changed schemas, search configurations and row types reach the table', async (t) => {
  const shop = await shopFor(
    t,
    'swapped',
    `CREATE TYPE size AS (width int); CREATE TEXT SEARCH CONFIGURATION words (COPY = english);
     CREATE SCHEMA blue; CREATE TABLE blue.items (id int PRIMARY KEY, name text, size size);
     CREATE SCHEMA green; CREATE TABLE green.items (LIKE blue.items);
     CREATE VIEW found AS SELECT name, to_tsvector('words', name), jsonb_agg(size) FROM blue.items GROUP BY 1`,
  );
  await shop.start(['found']);
  for (const statement of [
    `ALTER SCHEMA blue RENAME TO retired; ALTER SCHEMA green RENAME TO blue;
     INSERT INTO retired.items VALUES (1, 'tables', ROW(80))`,
    'ALTER TEXT SEARCH CONFIGURATION words ALTER MAPPING FOR asciiword WITH simple',
    'ALTER TYPE size RENAME ATTRIBUTE width TO depth',
  ]) {
    await shop.change(statement);
    t.deepEqual(await shop.differences('found'), [], statement);
  }
});

serialTest('a rename that overtakes a refresh does not make the view stale', async (t) => {
  const shop = await shopFor(t, 'overtaken');
  const problems: string[] = [];
  const migrations: string[] = [];
  await shop.start(['totals'], {
    // It is called between the snapshot of a refresh and its statements.
    async mayWrite() {
      for (const migration of migrations.splice(0)) await shop.sql(migration);
      return true;
    },
    async onStatus(_, { problem }) {
      if (problem !== null) problems.push(problem);
    },
  });
  migrations.push('ALTER TABLE sales RENAME TO orders');
  await shop.change('DELETE FROM sales WHERE id = 1');
  t.deepEqual(await shop.differences('totals'), []);
  t.deepEqual([migrations, problems], [[], []]);
});

serialTest("a view's own lost connection does not stop the others", async (t) => {
  const shop = await shopFor(
    t,
    'linked',
    `CREATE FUNCTION remote() RETURNS int LANGUAGE plpgsql AS 'BEGIN RAISE connection_failure; END';
     CREATE VIEW fetched AS SELECT remote()`,
  );
  await shop.start(['fetched', 'totals']);
  t.is(shop.status('fetched').problem, 'connection_failure');
  t.deepEqual(await shop.differences('totals'), []);
});

serialTest("a user's publication is understood, even while its tables are locked", async (t) => {
  const shop = await shopFor(
    t,
    'named',
    `CREATE TABLE top (id int PRIMARY KEY) PARTITION BY RANGE (id);
     CREATE TABLE middle PARTITION OF top DEFAULT PARTITION BY RANGE (id);
     CREATE TABLE leaf PARTITION OF middle DEFAULT`,
  );
  const session = await Connection.open(shop.context());
  const oidOf = async (table: string) =>
    Number((await shop.sql(`SELECT '${table}'::regclass::oid`))[0]);
  const top = await oidOf('top');
  const viaRoot = 'WITH (publish_via_partition_root)';
  for (const [tables, expected] of Object.entries({
    'TABLE top': 'leaf',
    'TABLES IN SCHEMA named': 'leaf',
    [`TABLE middle, leaf ${viaRoot}`]: 'middle',
    [`ALL TABLES ${viaRoot}`]: 'top',
    'TABLE sales, TABLES IN SCHEMA public': null,
    'TABLE top, leaf WHERE (id > 0)': null,
    [`TABLE leaf, top WHERE (id > 0) ${viaRoot}`]: null,
    "TABLE top WITH (publish = 'insert')": null,
  })) {
    await shop.sql(`CREATE PUBLICATION named FOR ${tables}`);
    const unlock = await server.begin('LOCK named.top');
    const [{ reportedAs }] = await readLeaves(session, [top], { name: 'named', isOwn: false });
    await unlock();
    t.is(reportedAs, expected === null ? null : await oidOf(expected), tables);
    await shop.sql('DROP PUBLICATION named');
  }
});

serialTest('a long transaction puts views on a timer, and costs only one slot', async (t) => {
  const shop = await shopFor(t, 'delayed');
  const commit = await server.begin('SELECT txid_current()');
  const clock: Clock = Object.create(systemClock);
  // This shortens the wait for the slot.
  clock.timer = (ms, action) => systemClock.timer(Math.min(ms, 100), action);
  let slots = 0;
  const openFeed: RefreshOptions['openFeed'] = (onChange) => {
    slots += 1;
    return openChangeFeed(shop.context(), { epoch: 0, publication: 'delayed', onChange });
  };
  await shop.start(['totals'], { clock, openFeed });
  await shop.change('CREATE TABLE returns (PRIMARY KEY (id)) INHERITS (sales)');
  t.deepEqual([shop.status('totals').method?.kind, slots], ['timer', 1]);
  await commit();
  await until(() => shop.status('totals').method?.kind !== 'timer', { what: 'the slot' });
  await shop.change("INSERT INTO returns VALUES (6, 'a', -5)");
  t.deepEqual(await shop.differences('totals'), []);
});

serialTest('a quick view gets its first refresh while slow ones run', async (t) => {
  // The planner takes these two for cheap, so they start first. They run until the gate opens.
  const shop = await shopFor(
    t,
    'queued',
    `CREATE SEQUENCE gate;
     CREATE FUNCTION pass() RETURNS int LANGUAGE plpgsql AS
       'BEGIN WHILE NOT (SELECT is_called FROM queued.gate) LOOP PERFORM pg_sleep(0.05); END LOOP; RETURN 1; END';
     CREATE VIEW slow AS SELECT pass(); CREATE VIEW slower AS SELECT pass(); CREATE VIEW quick AS SELECT max(id) FROM sales`,
  );
  const started = shop.start(['slow', 'slower', 'quick']);
  await until(() => shop.status('quick').refreshes > 0, { what: 'the quick view' });
  await shop.sql("SELECT nextval('gate')");
  await started;
  t.deepEqual([await shop.differences('slow'), await shop.differences('slower')], [[], []]);
});

serialTest('a list of keys finds the rows of a default partition', async (t) => {
  const shop = await shopFor(
    t,
    'pruned',
    `CREATE TABLE parts (id int NOT NULL, k int) PARTITION BY RANGE (k);
     CREATE TABLE low PARTITION OF parts FOR VALUES FROM (0) TO (5); CREATE TABLE rest PARTITION OF parts DEFAULT;
     INSERT INTO parts VALUES (1, 2), (2, 7), (3, 9);
     CREATE VIEW counts AS SELECT k, count(*) FROM parts JOIN sales USING (id) WHERE k IS NOT NULL GROUP BY 1`,
  );
  const session = await Connection.open(shop.context());
  const prepared = await prepareView(
    session,
    await findView(session, { schema: 'pruned', table: 'counts' }),
  );
  const filter = new KeyFilter(prepared, new Set(['["9"]', '["7"]', '["1"]']));
  t.is((await session.query(filter.ofView('list'), filter.values)).length, 2);
});

serialTest('a command waits for a scheduled REFRESH to end', async (t) => {
  const shop = await shopFor(t, 'scheduled', 'CREATE MATERIALIZED VIEW copied AS TABLE sales');
  const session = await Connection.open(shop.context());
  const oid = await findView(session, { schema: 'scheduled', table: 'copied' });
  const commit = await server.begin('REFRESH MATERIALIZED VIEW scheduled.copied');
  let tries = 0;
  const { columns } = await whenUnlocked(shop.context(), async () => {
    if (++tries === 2) await commit();
    return prepareView(session, oid);
  });
  t.deepEqual([tries, columns.length], [2, 3]);
});

serialTest('a lost snapshot or slot loses no change', async (t) => {
  const shop = await shopFor(t, 'lost');
  await shop.start(['totals']);
  for (const [id, victim] of [
    "state = 'idle in transaction'",
    "backend_type = 'walsender'",
  ].entries()) {
    await shop.sql(`SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE ${victim}`);
    // If a cycle was using the session, the engine would open the source again.
    await shop.change(`DELETE FROM sales WHERE id = ${id + 1}`).catch(() => shop.start(['totals']));
    t.deepEqual(await shop.differences('totals'), []);
  }
});

serialTest(
  'a commit that the slot reports before it is visible waits for a later cycle',
  async (t) => {
    await server.sql('ALTER SYSTEM SET synchronous_commit = local');
    await server.sql("ALTER SYSTEM SET synchronous_standby_names = 'absent'");
    await server.stop();
    await server.start();
    const shop = await shopFor(t, 'invisible');
    await shop.start(['totals']);
    const waiting = "FROM pg_stat_activity WHERE wait_event = 'SyncRep'";
    const committing = shop.sql(
      "SET LOCAL synchronous_commit = on; UPDATE sales SET shop = 'd' WHERE id = 1",
    );
    await until(async () => (await shop.sql(`SELECT 1 ${waiting}`)).length > 0, {
      what: 'the commit',
    });
    await shop.catchUp();
    await shop.sql(`SELECT pg_cancel_backend(pid) ${waiting}`);
    await committing;
    await shop.catchUp();
    t.deepEqual(await shop.differences('totals'), []);
  },
);
