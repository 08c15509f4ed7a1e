/** What keeps a job from harming its server, and from following what the server does not report. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { OpenAgain } from '../../../src/connectors/external/errors.ts';
import { Connection } from '../../../src/connectors/postgres/client/connection.ts';
import { lackOfSessions } from '../../../src/connectors/postgres/client/pool-room.ts';
import {
  feedObstacles,
  openChangeFeed,
  replicationObstacle,
} from '../../../src/connectors/postgres/refresh/change-feed.ts';
import {
  advanceBug,
  isWorthRestart,
  mayNameStandby,
  SlotConfirmer,
} from '../../../src/connectors/postgres/source/slot-confirmer.ts';
import { type Clock, systemClock } from '../../../src/core/index.ts';
import { until } from '../../helpers/poll.ts';
import { testUnless } from '../../helpers/skip.ts';
import { Refreshing } from '../../views/refreshing.ts';
import { serialTest } from './followed-run.ts';
import { startReplicationBypass } from './relay.ts';
import { PostgresServer, poolerMissing, postgresMissing } from './server.ts';
import { ids, insert, submitSource } from './source-reader.ts';
import { ViewShop } from './view-shop.ts';

const server = new PostgresServer();
const SHOP = `CREATE TABLE sales (id int PRIMARY KEY, shop text); INSERT INTO sales VALUES (1, 'a');
  CREATE VIEW totals AS SELECT shop, count(*) FROM sales GROUP BY 1`;
const WAITING = "FROM pg_stat_activity WHERE wait_event = 'SyncRep'";
const STANDBYS = "SELECT sync_state FROM pg_stat_replication WHERE sync_state <> 'async'";

test.before(async () => {
  if (postgresMissing !== null) return;
  await server.start();
  await server.sql('ALTER DATABASE postgres SET synchronous_commit = local');
  server.renewSessions();
});
test.after.always(() => server.remove());

async function shopFor(t: ExecutionContext, schema: string): Promise<Refreshing> {
  const shop = await Refreshing.create(server, schema, SHOP);
  t.teardown(() => shop.stop());
  return shop;
}

const holds = async (condition: string) => (await server.sql(`SELECT ${condition}`))[0] === 't';

async function nameStandbys(names: string): Promise<void> {
  await server.sql(`ALTER SYSTEM SET synchronous_standby_names = '${names}'`);
  await server.sql('SELECT pg_reload_conf()');
}

/** Asks for standbys that never come, and leaves the commit of `statement` waiting. Returns an LSN after it. */
async function commitWaiting(t: ExecutionContext, names: string, statement: string) {
  await nameStandbys(names);
  t.teardown(() => nameStandbys(''));
  const commit = (sql: string) => server.sql(`SET LOCAL synchronous_commit = on; ${sql}`);
  const commitWaits = async (sql: string): Promise<boolean> => {
    let hasEnded = false;
    void commit(sql).then(() => {
      hasEnded = true;
    });
    await until(async () => hasEnded || (await holds(`EXISTS (SELECT ${WAITING})`)), {
      what: 'the commit',
    });
    return !hasEnded;
  };
  // The setting takes effect a moment after the reload.
  const probe = "SELECT pg_logical_emit_message(true, 'probe', '')";
  await until(() => commitWaits(probe), { what: 'the setting' });
  await server.sql(`SELECT pg_cancel_backend(pid) ${WAITING}`);
  await until(() => holds(`NOT EXISTS (SELECT ${WAITING})`), { what: 'the probe to end' });
  t.true(await commitWaits(statement));
  const [lsn] = await server.sql('SELECT pg_current_wal_flush_lsn()');
  return lsn;
}

/** Its time runs ten times as fast as its timers, so a restart is soon due. */
function hurriedClock(): Clock {
  const clock: Clock = Object.create(systemClock);
  clock.now = () => 10 * systemClock.now();
  return clock;
}

test('a setting matches by a star or by the name, in any case', (t) => {
  const matches = (setting: string) => mayNameStandby(setting, 'My "app" 1');
  for (const setting of ['*', 'ANY 1 (*)', 'FIRST 2 (a, "*")', '1 (a, "my ""APP"" 1")'])
    t.true(matches(setting), setting);
  for (const setting of ['', 'a, b', 'ANY 1 ("my app")']) t.false(matches(setting), setting);
});

test('a server that advances slots unsafely is named, with the release that fixes it', (t) => {
  for (const version of [130_021, 140_018, 150_013, 160_009, 170_005, 180_000])
    t.is(advanceBug(version), null);
  for (const version of [130_020, 140_017, 150_012, 170_004]) t.not(advanceBug(version), null);
  t.deepEqual(advanceBug(160_008), { version: '16.8', fixed: '16.9' });
});

test('a transaction that keeps the log anyway causes only a few restarts', (t) => {
  const mebibyte = 1024n * 1024n;
  const restarts: bigint[] = [];
  for (let end = 0n; end < 10_000n; end++) {
    const confirmed = restarts.at(-1) ?? 0n;
    if (isWorthRestart((end - confirmed) * mebibyte, confirmed * mebibyte)) restarts.push(end);
  }
  t.deepEqual(restarts, [16n, 48n, 144n, 432n]);
});

serialTest('a followed table confirms no commit, and its slot still advances', async (t) => {
  await server.sql('CREATE TABLE paid (id int PRIMARY KEY)');
  const job = await submitSource(t, server, 'paid', {}, { clock: hurriedClock() });
  let reader = await job.open();
  const records: string[] = [];
  const readUntilConfirmed = (lsn: string) => {
    const hasPassed = async (): Promise<boolean> => {
      try {
        records.push(...((await reader.step(10)) ?? []));
        reader.source.committed?.(reader.source.position);
      } catch (error) {
        if (!(error instanceof OpenAgain)) throw error;
        reader = await job.open(reader.source.position);
      }
      // The source has a step whenever the log has grown.
      await server.sql("SELECT pg_logical_emit_message(true, 'noise', '')");
      return (await job.ofSlot(`confirmed_flush_lsn >= '${lsn}'`))[0] === 't';
    };
    return until(hasPassed, { what: 'the slot to advance' });
  };
  await reader.step(1);
  await server.sql(insert('paid', 1, 1));
  await readUntilConfirmed((await server.sql('SELECT pg_current_wal_flush_lsn()'))[0]);
  await readUntilConfirmed(await commitWaiting(t, 'ANY 1 (*)', insert('paid', 2, 2)));
  t.deepEqual([await server.sql(STANDBYS), await server.sql('TABLE paid')], [[], ['1']]);
  await server.sql(insert('paid', 3, 3));
  t.deepEqual([...records, ...(await reader.read(1))], ids(1, 3));
});

serialTest('a refreshed view confirms no commit, and its slot still advances', async (t) => {
  const shop = await shopFor(t, 'refreshed');
  const context = { ...shop.context(), clock: hurriedClock() };
  await shop.start(['totals'], {
    openFeed: (onChange) =>
      openChangeFeed(context, { epoch: 0, publication: 'refreshed', onChange }),
  });
  const change = "INSERT INTO refreshed.sales VALUES (2, 'b')";
  const lsn = await commitWaiting(t, 'FIRST 1 (absent, "Rainstorm refreshed 0")', change);
  const hasPassed = async (): Promise<boolean> => {
    await shop.catchUp();
    return holds(`(SELECT bool_and(confirmed_flush_lsn >= '${lsn}') FROM pg_replication_slots)`);
  };
  await until(hasPassed, { what: 'the slot to advance' });
  t.deepEqual([await server.sql(STANDBYS), await shop.sql('TABLE sales')], [[], ['1|a']]);
  await server.sql(`SELECT pg_cancel_backend(pid) ${WAITING}`);
  await until(async () => (await shop.sql('TABLE sales')).length === 2, { what: 'the commit' });
  await shop.change("INSERT INTO sales VALUES (3, 'c')");
  t.deepEqual(await shop.differences('totals'), []);
  t.is(shop.status('totals').method?.kind, 'key');
});

serialTest('the wait of a commit for a standby does not count as load', async (t) => {
  const shop = await shopFor(t, 'waited');
  const waitMs = 1_800_000;
  let waitedMs = 0;
  const clock: Clock = Object.create(systemClock);
  clock.now = () => systemClock.now() + waitedMs;
  const connect = async (): Promise<Connection> => {
    const connection = await Connection.open(shop.context());
    const query = connection.query.bind(connection);
    connection.query = (sql, values) => {
      if (sql === 'COMMIT') waitedMs += waitMs;
      return query(sql, values);
    };
    return connection;
  };
  await shop.start(['totals'], { clock, connect });
  t.deepEqual(await shop.differences('totals'), []);
  t.true(waitedMs > 0 && Number(shop.status('totals').costMs) < waitMs);
});

serialTest('a long transaction does not hold a slot back beside named standbys', async (t) => {
  const shop = await shopFor(t, 'held');
  const context = { ...shop.context(), clock: hurriedClock() };
  await shop.start(['totals'], {
    openFeed: (onChange) => openChangeFeed(context, { epoch: 0, publication: 'held', onChange }),
  });
  await commitWaiting(t, 'absent', "INSERT INTO held.sales VALUES (2, 'b')");
  t.teardown(await server.begin('SELECT txid_current()'));
  const [lsn] = await server.sql(
    "SELECT pg_logical_emit_message(true, 'bulk', repeat('x', 17 << 20))",
  );
  const hasPassed = async (): Promise<boolean> => {
    await shop.catchUp();
    return holds(
      `(SELECT bool_and(confirmed_flush_lsn >= '${lsn}') FROM pg_replication_slots WHERE slot_name ~ 'held')`,
    );
  };
  await until(hasPassed, { what: 'the slot to advance' });
  t.deepEqual(await shop.sql('TABLE sales'), ['1|a']);
  await server.sql(`SELECT pg_cancel_backend(pid) ${WAITING}`);
  await until(async () => (await shop.sql('TABLE sales')).length === 2, { what: 'the commit' });
  await shop.change("INSERT INTO sales VALUES (3, 'c')");
  t.deepEqual(await shop.differences('totals'), []);
});

serialTest('an old server gets a warning where the slot must advance with SQL', async (t) => {
  const context = (await shopFor(t, 'old')).context();
  const warnings: string[] = [];
  const confirmer = new SlotConfirmer(context, await Connection.openReplication(context), {
    slot: 'absent',
    warn: async ({ message }) => void warnings.push(message),
  });
  const facts = { names: '*', version: '150012', oldest: '1', next: '1' };
  const session = { query: async () => [facts] } as never;
  for (const lsn of [10n, 20n]) await confirmer.confirm(session, lsn);
  t.is(warnings.length, 1);
  t.regex(warnings[0], /in PostgreSQL 15\.12, .* to 15\.13 or later/);
});

serialTest('no position is sent while a commit before it waits for another standby', async (t) => {
  const shop = await shopFor(t, 'racing');
  const session = await Connection.open(shop.context());
  const replication = await Connection.openReplication(shop.context());
  t.deepEqual(await server.sql('SELECT system_identifier FROM pg_control_system()'), [
    replication.systemId,
  ]);
  const flushed: bigint[][] = [];
  replication.connection.sendFrames = (frames) =>
    void flushed.push(frames.map((frame) => frame.readBigUInt64BE(9)));
  const confirmer = new SlotConfirmer(shop.context(), replication, {
    slot: 'absent',
    warn: async () => t.fail(),
  });
  await commitWaiting(t, 'absent', 'DELETE FROM racing.sales');
  await confirmer.confirm(session, 10n);
  await confirmer.confirm(session, 20n);
  t.deepEqual(flushed, []);

  // A later transaction holds back only later positions.
  t.teardown(await server.begin('SELECT txid_current()'));
  await server.sql(`SELECT pg_cancel_backend(pid) ${WAITING}`);
  await until(async () => (await shop.sql('TABLE sales')).length === 0, { what: 'the commit' });
  await confirmer.confirm(session, 30n);
  t.deepEqual(flushed, [[10n, 0n]]);
});

serialTest('the views of a job are checked in a few shared sessions', async (t) => {
  const views = Array.from({ length: 16 }, (_, i) => `list${i}`);
  const creating = views.map((view) => `CREATE VIEW ${view} AS SELECT json_agg(id) FROM orders`);
  const shop = await ViewShop.create(t, server, 'many', creating.join(';'));
  await server.sql('ALTER SYSTEM SET log_connections = on');
  await server.sql('SELECT pg_reload_conf()');
  const [, ...file] = shop.copying(views);
  await shop.place.done(t, ['plan', ...file]);
  const logins = readFileSync(join(server.dir, 'log'), 'utf8').match(/name=rainstorm /g) ?? [];
  t.true(logins.length > 0 && logins.length < 3 * views.length, `${logins.length} sessions`);
});

testUnless(
  poolerMissing,
  'a pooler with one ordinary session gets plain SQL on a timer, and keeps its settings',
  async (t) => {
    const shop = await shopFor(t, 'pooled');
    await server.replacePooler('default_pool_size = 1', 'ignore_startup_parameters = replication');
    const settings = () => server.pooledSql('SELECT name, setting FROM pg_settings', 'test');
    const before = await settings();
    const url = server.pooledUrl('pooled.sales');
    await t.throwsAsync(submitSource(t, server, 'sales', { url }), {
      message: /needs a replication connection \(an ordinary session was opened instead\)/,
    });

    // Without logical replication, Amazon Aurora refuses this function.
    await server.sql('ALTER FUNCTION pg_current_wal_insert_lsn RENAME TO hidden');
    t.teardown(() => server.sql('ALTER FUNCTION hidden RENAME TO pg_current_wal_insert_lsn'));
    const context = { ...shop.context(), url };
    await shop.start(['totals'], {
      connect: () => Connection.open(context),
      replicationObstacle: () => replicationObstacle(context),
    });
    await shop.change("INSERT INTO sales VALUES (2, 'b')");
    t.deepEqual(await shop.differences('totals'), []);
    t.regex(String(shop.status('totals').method?.reason), /no replication connection/);
    t.deepEqual(await server.sql("SELECT 1 FROM pg_publication WHERE pubname = 'pooled'"), []);
    const feed = { epoch: 0, publication: 'pooled', onChange: () => t.fail() };
    t.is(await openChangeFeed(context, feed), 'an ordinary session was opened instead');
    t.regex(String(await lackOfSessions(context, 2)), /needs 2 sessions at once/);
    t.deepEqual(await settings(), before);
  },
  { isSerial: true },
);

testUnless(
  poolerMissing,
  'behind a pooler that passes replication on, views are refreshed by key only if it has room',
  async (t) => {
    const shop = await shopFor(t, 'crowded');
    for (const [size, method] of [
      [2, 'timer'],
      [6, 'key'],
    ] as const) {
      await server.replacePooler(`default_pool_size = ${size}`);
      const url = await startReplicationBypass(t, server.pooledUrl('unused'), server.port);
      const context = { ...shop.context(), url };
      await shop.start(['totals'], {
        connect: () => Connection.open(context),
        replicationObstacle: feedObstacles(context),
      });
      await shop.change(`INSERT INTO sales VALUES (${size}, 'b')`);
      t.deepEqual(await shop.differences('totals'), []);
      t.is(shop.status('totals').method?.kind, method);
      shop.stop();
    }
  },
  { isSerial: true },
);

serialTest(
  'a table that Citus distributes is not followed, and its view is on a timer',
  async (t) => {
    const shop = await shopFor(t, 'sharded');
    await server.sql(`SET LOCAL allow_system_table_mods = on;
    CREATE TABLE pg_catalog.pg_dist_partition (logicalrelid regclass)`);
    const url = server.directUrl('sharded.sales');
    const reader = await (await submitSource(t, server, 'sales', { url })).open();
    await reader.read(1);
    await shop.start(['totals']);
    t.is(shop.status('totals').method?.kind, 'key');

    await shop.change("INSERT INTO pg_dist_partition VALUES ('sales')");
    const reason = 'sharded.sales is distributed by Citus';
    t.like(shop.status('totals').method, { kind: 'timer', reason });
    const message = /is distributed by Citus, so its changes are not reported/;
    await t.throwsAsync(reader.read(1), { message });
    await t.throwsAsync(submitSource(t, server, 'sales', { url }), { message });
  },
);
