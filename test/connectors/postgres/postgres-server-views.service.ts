/** Jobs with views that PostgreSQL computes. The refresh cycle has tests of its own. */

import test from 'ava';
import { present } from '../../../src/core/index.ts';
import type { ExplainedPlan } from '../../../src/job/index.ts';
import { READER_MARK } from '../../../src/views/definition/reader-mark.ts';
import { Cluster } from '../../cluster/cluster.ts';
import type { Running } from '../../e2e/helpers/place.ts';
import { oneLine } from '../../helpers/one-line.ts';
import { until } from '../../helpers/poll.ts';
import { installExtensions } from './extensions.ts';
import { serialTest } from './followed-run.ts';
import { PASSWORD, PostgresServer, postgresMissing } from './server.ts';
import { ViewShop } from './view-shop.ts';

const server = new PostgresServer();
const LISTS =
  'CREATE VIEW lists AS SELECT store, json_agg(id ORDER BY id) AS ids FROM orders GROUP BY 1';
/** It can be translated, and only the compiler refuses it. */
const UNCOMPILED = `ALTER TABLE orders ADD tags text[];
  CREATE VIEW firsts AS SELECT id, tag FROM orders, unnest(tags) tag
  WHERE at < now() ORDER BY at < now(), id LIMIT 3`;

test.before(async () => {
  if (postgresMissing !== null) return;
  await server.start();
  await installExtensions(server);
});
test.after.always(() => server.remove());

function publications(shop: ViewShop): Promise<string[]> {
  return shop.sql(
    `SELECT pubname FROM pg_publication WHERE pubname ~ '^rainstorm_${shop.schema}_'`,
  );
}

/** The views of which the job has said that the server computes them. */
function announced(stderr: string): string[] {
  const notices = stderr
    .replace(/\s+/g, ' ')
    .matchAll(/the view \w+\.(\w+) is (?:now )?refreshed/g);
  return [...notices].map(([, view]) => view);
}

serialTest(
  'the server gets each view that the engine refuses, and a stop catches up',
  async (t) => {
    const more = `${LISTS}; CREATE VIEW odd AS SELECT 1 AS n, point(1, 2) AS "N", 3 AS __w, 4 AS "a""b'", 5 AS rowid;
    CREATE TABLE notes (body text); CREATE VIEW keyless AS TABLE notes;
    CREATE TABLE hits (id int PRIMARY KEY, twice int GENERATED ALWAYS AS (2 * id) STORED);
    CREATE VIEW doubled AS TABLE hits; CREATE VIEW counted AS SELECT count(*) AS n FROM hits`;
    const shop = await ViewShop.create(t, server, 'mixed', more);
    const views = ['lists', 'counted', 'odd', 'keyless', 'doubled'];
    const running = shop.start(shop.copying(views, '--freshness', '1h'));
    for (const view of views) await shop.untilEqual(running, `live_${view}`, `TABLE ${view}`);
    t.deepEqual(announced(running.stderr()), ['lists', 'odd', 'keyless', 'doubled']);
    t.deepEqual(await shop.columnsOf('live_odd'), await shop.columnsOf('odd'));

    await shop.sql(`INSERT INTO notes VALUES ('a'); UPDATE notes SET body = 'b';
    INSERT INTO hits VALUES (4); DELETE FROM orders WHERE store = 1`);
    await shop.place.done(t, ['stop', 'mixed']);
    const { code, stderr } = await running.ended;
    t.is(code, 0);
    t.regex(stderr, /sink live_lists +\S+ \(refreshed by the server\)/);
    t.notRegex(stderr, /live_lists-sink/);
    t.deepEqual(await shop.sql('SELECT * FROM live_lists, live_keyless, live_doubled'), [
      '2|[2]|b|4|8',
    ]);
    t.deepEqual(await publications(shop), []);
  },
);

serialTest('plan shows each method, and other uses of such a view are refused', async (t) => {
  const more = `${LISTS}; ${UNCOMPILED}; CREATE VIEW states AS SELECT status, count(*) FROM baskets GROUP BY 1`;
  const shop = await ViewShop.create(t, server, 'planned', more);
  const [, ...file] =
    shop.script(`COPY (FROM @lists ORDER BY store) TO @a; COPY (FROM @states) TO @b;
    COPY (FROM @paid) TO @c (refresh 'server'); COPY (FROM @firsts) TO @d`);
  const { views, stages } = await shop.place.list<Required<ExplainedPlan>>('plan', ...file);
  const operators = stages[0].queries?.[0].plan?.operators.map(({ name }) => name);
  t.regex(String(operators), /^table \S+planned\.orders#\w+,aggregate$/);
  t.like(views, [
    { name: 'planned.lists', method: 'key', key: ['store'] },
    { name: 'planned.states', method: 'engine', innerMaterializedViews: ['planned.baskets'] },
    { name: 'planned.paid', method: 'key', key: ['id'], reason: null },
    { name: 'planned.firsts', method: 'timer' },
  ]);
  t.regex(views[0].reason ?? '', /json/);
  t.regex(views[0].missingIndexes.join(), /orders.*store/);

  await server.sql('CREATE DATABASE other');
  const elsewhere = shop.url('a').replace(/\w+\/planned\./, 'other/');
  const refusals = {
    'COPY (SELECT store FROM @lists) TO @a':
      /json.* does more with its rows .* follow that table here/,
    'FROM @lists': /stdout is not one/,
    [`COPY (FROM @lists) TO '${elsewhere}'`]: /other\/a is in another/,
  };
  for (const [script, refusal] of Object.entries(refusals)) {
    const { code, stderr } = await shop.place.run(shop.script(script));
    t.not(code, 0);
    t.regex(oneLine(stderr).replace(/\s+/g, ' '), refusal);
  }
  t.deepEqual(await publications(shop), []);
});

serialTest('only the views that fail in the engine move, and a savepoint keeps that', async (t) => {
  const more = `UPDATE orders SET items = 0 WHERE id = 1;
    CREATE VIEW shares AS SELECT id, 12 / items AS share FROM orders;
    CREATE VIEW means AS SELECT store, 12 / min(items) AS share FROM orders GROUP BY 1`;
  const shop = await ViewShop.create(t, server, 'moved', more);
  const views = ['paid', 'shares', 'means'];
  const first = shop.start(shop.copying(views));
  for (const view of ['shares', 'means'])
    await until(() => announced(first.stderr()).includes(view), { what: `${view} to move` });
  await shop.untilEqual(first, 'live_paid', 'TABLE paid');
  await until(() => /live_shares is stale/.test(first.stderr()), { what: 'the warning' });
  await shop.sql('UPDATE orders SET items = 4 WHERE id = 1');
  await shop.untilEqual(first, 'live_shares', 'TABLE shares');
  t.deepEqual(announced(first.stderr()), ['shares', 'means'], first.stderr());

  await shop.sql('CREATE OR REPLACE VIEW paid AS SELECT * FROM orders WHERE random() < 2');
  await shop.untilEqual(first, 'live_paid', 'TABLE paid');
  await shop.place.done(t, ['savepoint', 'moved', 'point', '--stop']);
  t.deepEqual(announced((await first.ended).stderr), ['shares', 'means', 'paid']);
  t.deepEqual(await publications(shop), []);
  await shop.sql('DELETE FROM orders WHERE id = 2');
  const second = shop.start(shop.copying(views, '--from', 'point'));
  for (const view of views) await shop.untilEqual(second, `live_${view}`, `TABLE ${view}`);
});

serialTest(
  'a rebuild for a new collation continues without the views that are missing or fail',
  async (t) => {
    const more = `${LISTS}; CREATE VIEW cities AS SELECT id, city FROM stores;
    CREATE VIEW totals_definition AS SELECT id, total FROM orders;
    CREATE VIEW totals AS SELECT id, total FROM orders LIMIT 0;
    COMMENT ON VIEW totals IS '${READER_MARK}totals_definition'`;
    const shop = await ViewShop.create(t, server, 'halfway', more);
    const dropped = { sales: 'sales', lists: 'lists', totals: 'totals_definition' };
    const views = Object.keys(dropped);
    const running = shop.start(shop.copying(['cities', ...views]));
    for (const [view, definition] of Object.entries(dropped))
      await shop.untilEqual(running, `live_${view}`, `TABLE ${definition}`);
    const allRows =
      'SELECT t::text FROM (SELECT * FROM live_sales, live_lists, live_totals) t ORDER BY 1';
    const before = await shop.sql(allRows);

    await shop.sql(`DROP VIEW cities, ${Object.values(dropped)};
    CREATE VIEW lists AS SELECT json_agg(id), 1 / 0 AS never FROM orders;
    CREATE VIEW cities AS SELECT id, city COLLATE "sv-x-icu" AS city FROM stores`);
    for (const view of views) await shop.untilSaid(running, new RegExp(`live_${view} is stale`));
    await shop.sql("UPDATE stores SET city = 'Lund' WHERE id = 1");
    await shop.untilEqual(running, 'live_cities', 'TABLE cities');
    t.deepEqual(await shop.sql('SELECT DISTINCT pg_collation_for(city) FROM live_cities'), [
      '"sv-x-icu"',
    ]);
    t.deepEqual(await shop.sql(allRows), before);

    shop.copying(['cities', ...views, 'unknown']);
    const { stderr } = await shop.place.run(['update', 'halfway']);
    t.regex(stderr.replace(/\s+/g, ' '), /halfway\.unknown.* does not exist/);

    await shop.sql('DROP VIEW lists');
    for (const definition of Object.values(dropped))
      await shop.sql(`CREATE VIEW ${definition} AS SELECT id FROM orders`);
    for (const view of views)
      await shop.untilEqual(running, `live_${view}`, 'SELECT id FROM orders');
  },
);

serialTest('a view that slows others down or loses its table affects only itself', async (t) => {
  const more = `CREATE VIEW "UPPER" AS SELECT id FROM orders; CREATE VIEW upper AS SELECT city FROM stores;
    CREATE VIEW chain AS WITH RECURSIVE up AS (SELECT id FROM stores UNION SELECT id + 1 FROM up WHERE id < 3) TABLE up;
    CREATE TABLE fees (id int PRIMARY KEY, fee numeric); INSERT INTO fees VALUES (1, 1.50);
    CREATE VIEW prices AS TABLE fees;
    CREATE TABLE bins (id int PRIMARY KEY); CREATE VIEW stock AS TABLE bins`;
  const shop = await ViewShop.create(t, server, 'apart', more);
  const views = ['UPPER', 'upper', 'chain', 'prices', 'stock'];
  const running = shop.start(shop.copying(views));
  const untilEqual = async (): Promise<void> => {
    for (const view of views) await shop.untilEqual(running, `"live_${view}"`, `TABLE "${view}"`);
  };
  await untilEqual();
  t.deepEqual(announced(running.stderr()), ['chain', 'prices']);

  await shop.sql('DROP TABLE bins CASCADE');
  await shop.untilSaid(running, /live_stock is stale/);
  await shop.sql(`CREATE TABLE bins AS SELECT 7 AS id; CREATE VIEW stock AS TABLE bins;
    INSERT INTO stores VALUES (9, 'Lund'); DELETE FROM orders WHERE id = 1`);
  await untilEqual();
  t.deepEqual(announced(running.stderr()), ['chain', 'prices', 'stock']);
});

serialTest('an updated job continues when the table of one view fails', async (t) => {
  const shop = await ViewShop.create(t, server, 'unwritable');
  const running = shop.start(shop.copying(['sales', 'paid', 'baskets'], '--freshness', '1s'));
  await shop.untilEqual(running, 'live_paid', 'TABLE paid');
  await shop.place.done(t, ['update', 'unwritable', '--env', 'REGION=eu', '--freshness', '0']);

  await shop.sql(`ALTER TABLE live_sales ADD CONSTRAINT modest CHECK (revenue < 100);
    UPDATE orders SET total = 500 WHERE id = 1`);
  await shop.untilSaid(running, /live_sales is stale.*modest/);
  await shop.untilEqual(running, 'live_paid', 'TABLE paid');
  t.like(JSON.parse((await shop.place.run(['status', 'unwritable', '--json'])).stdout), {
    freshnessMs: 0,
  });

  await shop.sql(`ALTER TABLE live_sales DROP CONSTRAINT modest; DROP TABLE live_baskets;
    UPDATE orders SET total = 7 WHERE id = 2`);
  await shop.untilEqual(running, 'live_baskets', 'SELECT status, total, items FROM orders');
  for (const view of ['sales', 'paid'])
    await shop.untilEqual(running, `live_${view}`, `TABLE ${view}`);
  t.deepEqual(announced(running.stderr()), ['sales', 'baskets']);
  await shop.place.done(t, ['stop', 'unwritable']);
});

serialTest('a job that fails during an update continues as the new version', async (t) => {
  const more = 'CREATE TABLE bins (id int PRIMARY KEY); CREATE VIEW stock AS TABLE bins';
  const shop = await ViewShop.create(t, server, 'racing', `${more}; CREATE TABLE holding ()`);
  const running = shop.start(shop.copying(['paid']));
  await shop.untilEqual(running, 'live_paid', 'TABLE paid');
  const untilSeen = (condition: string): Promise<unknown> =>
    until(async () => (await shop.sql(`SELECT 1 FROM pg_locks WHERE ${condition}`)).length > 0, {
      what: condition,
    });

  // The lock keeps the update in its checks until the job has failed.
  const held = shop.sql(`LOCK bins; DO $$ BEGIN
    WHILE NOT EXISTS (SELECT FROM holding) LOOP PERFORM pg_sleep(0.1); END LOOP; END $$`);
  await untilSeen("relation = 'bins'::regclass AND granted");
  shop.copying(['paid', 'stock']);
  const updating = shop.place.run(['update', 'racing']);
  await untilSeen("relation = 'bins'::regclass AND NOT granted");
  await shop.sql("CREATE OR REPLACE VIEW paid AS SELECT * FROM orders WHERE status = 'open'");
  await shop.untilSaid(running, /racing: failed/);
  await shop.sql('INSERT INTO holding DEFAULT VALUES');
  await held;
  t.like(await updating, { code: 0 });
  await shop.sql('INSERT INTO bins VALUES (1)');
  for (const view of ['paid', 'stock'])
    await shop.untilEqual(running, `live_${view}`, `TABLE ${view}`);
  await shop.place.done(t, ['stop', 'racing']);
});

serialTest("a revoked privilege, or a table of the user's, affects only its view", async (t) => {
  const own = `CREATE TABLE live_sales (LIKE sales, PRIMARY KEY (city));
    CREATE ROLE warden LOGIN REPLICATION PASSWORD '${PASSWORD}'; GRANT CREATE ON DATABASE postgres TO warden;
    GRANT ALL ON SCHEMA revoked TO warden; GRANT ALL ON ALL TABLES IN SCHEMA revoked TO warden;
    ALTER TABLE orders OWNER TO warden; ALTER TABLE stores OWNER TO warden`;
  const shop = await ViewShop.create(t, server, 'revoked', own);
  const url = (name: string) => `'${shop.url(name)}&user=warden'`;
  const copies = ['baskets', 'sales', 'paid'].map(
    (view) => `COPY (FROM ${url(view)}) TO ${url(`live_${view}`)};`,
  );
  const running = shop.start(shop.script(copies.join('\n')));
  const baskets = 'SELECT status, total, items FROM orders';
  await shop.untilEqual(running, 'live_baskets', baskets);

  await shop.sql('REVOKE ALL ON live_paid FROM warden; UPDATE orders SET total = 7 WHERE id = 2');
  await shop.untilSaid(running, /live_paid is stale.*permission denied/);
  await shop.untilEqual(running, 'live_sales', 'TABLE sales');
  await shop.sql(`ALTER TABLE live_sales ADD CONSTRAINT modest CHECK (revenue < 100);
    GRANT ALL ON live_paid TO warden; UPDATE orders SET total = 500 WHERE id = 1`);
  await shop.untilSaid(running, /live_sales is stale.*modest/);
  await shop.untilEqual(running, 'live_baskets', baskets);

  await shop.sql('ALTER TABLE live_sales DROP CONSTRAINT modest; DELETE FROM orders WHERE id = 4');
  for (const view of ['sales', 'paid'])
    await shop.untilEqual(running, `live_${view}`, `TABLE ${view}`);
  t.deepEqual(announced(running.stderr()), ['paid', 'sales']);
});

serialTest('an update moves a view to the engine and back, until the table is taken', async (t) => {
  const shop = await ViewShop.create(t, server, 'edited');
  const running = shop.start(shop.copying(['sales'], '--refresh', 'server'));
  await shop.untilEqual(running, 'live_sales', 'TABLE sales');
  const lasting =
    "SELECT count(*) FROM pg_replication_slots WHERE slot_name ~ 'edited' AND NOT temporary";
  for (const [mode, slots] of Object.entries({ auto: '1', server: '0' })) {
    await shop.place.done(t, ['update', 'edited', '--refresh', mode]);
    await until(async () => (await shop.sql(lasting))[0] === slots, { what: `${slots} slots` });
    await shop.sql('UPDATE orders SET total = total + 1');
    await shop.untilEqual(running, 'live_sales', 'TABLE sales');
  }
  const before = await shop.sql('TABLE live_sales ORDER BY 1');
  await shop.sql(
    "UPDATE rainstorm_progress SET job = 'abc rival' WHERE writer ~ '^owner'; DELETE FROM orders",
  );
  t.regex(
    (await running.ended).stderr.replace(/\s+/g, ' '),
    /the job rival \(abc\) has taken over/,
  );
  t.deepEqual(await shop.sql('TABLE live_sales ORDER BY 1'), before);
});

serialTest('a cluster moves a view to the server, and survives the loss of its node', async (t) => {
  const shop = await ViewShop.create(t, server, 'spread');
  const cluster = await Cluster.make([], null, {
    hasConnectors: true,
    env: { PGPASSWORD: PASSWORD },
  });
  t.teardown(() => cluster.close());
  const nodes = await cluster.grow(3);
  await cluster.voters(3);
  await cluster.whole();
  const [view, table] = ['paid', 'live_paid'].map((name) => server.directUrl(`spread.${name}`));
  const file = shop.place.write('spread.sql', `COPY (FROM '${view}') TO '${table}'`);
  const { code, stderr } = await cluster.run([
    'run',
    file,
    '--follow',
    '--detach',
    '--cluster',
    nodes[0].address,
  ]);
  t.is(code, 0, stderr);
  await shop.untilEqual(null, 'live_paid', 'TABLE paid');
  await shop.sql(
    "CREATE OR REPLACE VIEW paid AS SELECT * FROM orders WHERE json_typeof(to_json(id)) = 'number'",
  );
  await shop.untilEqual(null, 'live_paid', 'TABLE paid');

  const service = await nodes[0].serve();
  const version = (await service.jobs()).findLast(({ replaces }) => replaces !== undefined);
  const { job } = present(version, 'the job has a new version');
  t.true((await service.spec(job)).sources[0].isServerView);
  const tasks = await service.tasks(job).finally(() => service.close());
  const refresher = tasks.find(({ stage }) => stage === 0);
  await present(
    nodes.find(({ address }) => address === refresher?.vm),
    'a node runs the source',
  ).kill();
  await shop.sql('DELETE FROM orders WHERE id = 1');
  await shop.untilEqual(null, 'live_paid', 'TABLE paid');
});

serialTest('both methods continue at another address, but not in another database', async (t) => {
  const shop = await ViewShop.create(t, server, 'moving', LISTS);
  const words = shop.copying(['lists', 'paid']);
  const written = shop.place.text('moving.sql');
  const untilEqual = async (running: Running): Promise<void> => {
    for (const view of ['lists', 'paid'])
      await shop.untilEqual(running, `live_${view}`, `TABLE ${view}`);
  };
  const first = shop.start(words);
  await untilEqual(first);
  first.interrupt();
  await first.ended;
  const slots = async () => (await shop.slots()).filter((name) => !name.includes('_views_'));
  const before = await slots();

  await server.sql('CREATE DATABASE elsewhere');
  shop.place.write('moving.sql', written.replaceAll('/postgres/', '/elsewhere/'));
  const refused = await shop.place.run(['update', 'moving', '--keep-state']);
  t.regex(oneLine(refused.stderr), /is not the job's source .*: it is in another database/);

  await shop.sql("UPDATE orders SET status = 'paid', store = 2");
  const moved = written.replaceAll('127.0.0.1', 'localhost').replaceAll('?', '?sslmode=disable&');
  shop.place.write('moving.sql', moved);
  const second = shop.start(words);
  await untilEqual(second);
  t.regex(second.stderr(), /job moving \(\w+\) resumed/);
  t.deepEqual(await slots(), before);
  await shop.place.done(t, ['stop', 'moving']);
});

serialTest('a stop waits for a server that is down, and then catches up', async (t) => {
  const shop = await ViewShop.create(t, server, 'down', LISTS);
  const running = shop.start(shop.copying(['lists'], '--freshness', '1h'));
  await shop.untilEqual(running, 'live_lists', 'TABLE lists');
  await shop.sql('DELETE FROM orders WHERE store = 1');
  await server.stop();
  const stopping = shop.place.start(['stop', 'down']);
  await until(() => /Draining/.test(stopping.stderr()), { what: 'the stop' });
  await server.start();
  t.is((await stopping.ended).code, 0);
  t.deepEqual(await shop.sql('SELECT store FROM live_lists WHERE store = 1'), []);
});
