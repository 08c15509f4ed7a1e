/**
 * An application with a synchronous standby and a pooler lives through migrations, an outage of the
 * standby and a failover, once alone and once beside jobs. It must notice no difference.
 */
import { ok } from 'node:assert';
import type { ExecutionContext } from 'ava';
import { releaseSql } from '../../../src/views/index.ts';
import { Place, type Running } from '../../e2e/helpers/place.ts';
import { until } from '../../helpers/poll.ts';
import { testUnless } from '../../helpers/skip.ts';
import { failoverMissing, startStandby, syncSlot } from './failover-trial.ts';
import { followedRun } from './followed-run.ts';
import { failoverBin, PASSWORD, PostgresServer, poolerMissing } from './server.ts';

const VIEWS = ['by_engine', 'by_server', 'by_timer'];
const CREATE_VIEWS = VIEWS.map(
  (view) =>
    `CREATE MATERIALIZED VIEW ${view} AS SELECT status, count(*) AS n FROM orders GROUP BY 1`,
).join('; ');
const SCHEMA = `ALTER DATABASE postgres SET statement_timeout = '90s';
  ALTER DATABASE postgres SET lock_timeout = '60s'; ALTER DATABASE postgres SET TimeZone = 'Asia/Tokyo';
  CREATE TYPE status AS ENUM ('open', 'paid', 'void');
  CREATE TABLE orders (id int PRIMARY KEY, status status, cents int);
  INSERT INTO orders VALUES (1, 'open', 5), (2, 'paid', 7); ${CREATE_VIEWS}`;
const RELEASE = releaseSql([]);

/** Each is a transaction. Two of them fail. */
const MIGRATIONS = [
  "ALTER TABLE orders ADD note text DEFAULT ''",
  'CREATE INDEX CONCURRENTLY ON orders (status)',
  "INSERT INTO orders VALUES (1, 'paid', 1)",
  'ALTER TABLE orders RENAME note TO remark',
  'ALTER TABLE orders ALTER cents TYPE bigint',
  'ALTER TABLE orders DROP status',
  `${RELEASE}; DROP MATERIALIZED VIEW ${VIEWS}; ALTER TYPE status RENAME TO old_status;
   CREATE TYPE status AS ENUM ('open', 'paid'); ALTER TABLE orders ALTER status TYPE status USING status::text::status;
   DROP TYPE old_status; ${CREATE_VIEWS}`,
  `${RELEASE}; ALTER TABLE orders DROP CONSTRAINT orders_pkey, ADD uid int;
   UPDATE orders SET uid = -id; ALTER TABLE orders ADD PRIMARY KEY (uid)`,
];

/** The pooler has one session, so the application gets whatever a job has left in it. */
const POOLER = ['default_pool_size = 1', 'ignore_startup_parameters = replication'];
const SETTINGS = `SELECT name, setting FROM pg_settings WHERE context IN ('user', 'superuser')
  UNION ALL SELECT 'locks', count(*)::text FROM pg_locks WHERE pid = pg_backend_pid() AND locktype = 'advisory'`;
const STANDBYS = "SELECT application_name FROM pg_stat_replication WHERE sync_state <> 'async'";
const WAITING = `EXISTS (SELECT FROM pg_stat_activity WHERE wait_event = 'SyncRep' AND application_name = 'tests')`;

class Application {
  /** What it has seen: results, errors and settings. */
  readonly seen: string[][] = [];
  readonly #t: ExecutionContext;
  readonly #env = { POSTGRES_BIN: failoverBin() ?? '' };
  readonly #standby = new PostgresServer(this.#env);
  #primary = new PostgresServer(this.#env);
  #jobs: Running[] = [];

  constructor(t: ExecutionContext) {
    this.#t = t;
    for (const server of [this.#primary, this.#standby]) t.teardown(() => server.remove());
  }

  async start(): Promise<void> {
    await this.#primary.start();
    await this.#primary.sql(SCHEMA);
    await startStandby(this.#primary, this.#standby);
    for (const server of [this.#primary, this.#standby]) await server.replacePooler(...POOLER);
    await this.#nameStandbys('walreceiver', 'sync');
  }

  /** One job connects directly, and the other through the pooler. */
  async startJobs(): Promise<void> {
    const place = new Place(this.#t);
    const options = `target_session_attrs=primary&password.file=${place.write('password', PASSWORD)}`;
    const copy = (view: string, kind: 'directUrl' | 'pooledUrl', more = ''): string => {
      const hosts = [this.#primary, this.#standby].map((server) => new URL(server[kind]('')).host);
      const url = (name: string) => `'postgres://test@${hosts}/postgres/${name}?${options}'`;
      return `COPY (FROM ${url(view)}) TO ${url(`live_${view}`)} ${more};`;
    };
    const scripts = {
      'direct.sql':
        copy('by_engine', 'directUrl') + copy('by_server', 'directUrl', "(refresh 'server')"),
      'pooled.sql': copy('by_timer', 'pooledUrl'),
    };
    this.#jobs = Object.entries(scripts).map(([name, script]) => {
      const own = new Place(this.#t);
      own.write(name, script);
      return followedRun(this.#t, own, ['run', name, '--follow', '--freshness', '0']);
    });
    await this.#untilJobsAreCurrent();
  }

  async live(): Promise<void> {
    for (const migration of MIGRATIONS) await this.#run(migration);
    await this.#untilJobsAreCurrent();
    await this.#loseStandby();
    await this.#failOver();
    await this.#run("INSERT INTO orders VALUES (4, 'open', 1, '', -4)");
    await this.#run('SELECT * FROM orders ORDER BY id');
    await this.#untilJobsAreCurrent();
    await this.#run('SELECT');
  }

  async #run(sql: string): Promise<void> {
    const outcome = this.#primary.pooledSql(sql, 'test');
    this.seen.push(await outcome.catch((error: Error) => [`error: ${error.message}`]));
    this.seen.push(await this.#primary.pooledSql(SETTINGS, 'test'));
  }

  /** Any client would now do as a standby, and a commit must wait for the real one. */
  async #loseStandby(): Promise<void> {
    const primary = this.#primary;
    await this.#nameStandbys('ANY 1 (*)', 'quorum');
    await this.#standby.stop();
    let isConfirmed = false;
    const commit = primary.sql("INSERT INTO orders VALUES (3, 'paid', 9, '', -3)").then(() => {
      isConfirmed = true;
    });
    await this.#until('the commit', async () => isConfirmed || this.#holds(WAITING));
    const [lsn] = await primary.sql('SELECT pg_current_wal_flush_lsn()');
    const isUnread = `EXISTS (SELECT FROM pg_stat_replication WHERE coalesce(write_lsn < '${lsn}', true))`;
    await this.#until('the jobs to read the commit', () => this.#holds(`NOT ${isUnread}`));
    this.seen.push([`confirmed without a standby: ${isConfirmed}`], await primary.sql(STANDBYS));
    await this.#standby.start();
    await this.#standby.replacePooler(...POOLER);
    await commit;
  }

  async #failOver(): Promise<void> {
    const [primary, standby] = [this.#primary, this.#standby];
    await primary.sql("ALTER SYSTEM SET synchronized_standby_slots = 'standby'");
    await this.#nameStandbys('walreceiver', 'sync');
    this.seen.push(await primary.sql(STANDBYS));
    if (this.#jobs.length > 0)
      await this.#until('the copy of the slot', () => syncSlot(primary, standby));
    await primary.stop();
    await standby.sql('SELECT pg_promote()');
    this.#primary = standby;
  }

  async #nameStandbys(names: string, state: string): Promise<void> {
    await this.#primary.sql(`ALTER SYSTEM SET synchronous_standby_names = '${names}'`);
    await this.#primary.sql('SELECT pg_reload_conf()');
    const hasState = `EXISTS (SELECT FROM pg_stat_replication WHERE sync_state = '${state}')`;
    await this.#until('the standby', () => this.#holds(hasState));
  }

  async #untilJobsAreCurrent(): Promise<void> {
    if (this.#jobs.length === 0) return;
    const rowsOf = (from: string) => `ARRAY(SELECT r::text FROM (${from}) r ORDER BY 1)`;
    const expected = rowsOf('SELECT status, count(*) FROM orders GROUP BY 1');
    for (const table of VIEWS.map((view) => `live_${view}`)) {
      const hasType = `EXISTS (SELECT FROM pg_attribute WHERE attrelid = to_regclass('${table}') AND atttypid = 'status'::regtype)`;
      const isEqual = `${rowsOf(`TABLE ${table}`)} = ${expected}`;
      await this.#until(table, async () => (await this.#holds(hasType)) && this.#holds(isEqual));
    }
  }

  async #until(what: string, holds: () => Promise<boolean>): Promise<void> {
    let ended: string | null = null;
    for (const job of this.#jobs) {
      void job.ended.then(({ stderr }) => {
        ended = stderr;
      });
    }
    const look = (): Promise<boolean> => {
      ok(ended === null, `a job has ended: ${ended}`);
      return holds();
    };
    await until(look, { what });
  }

  async #holds(condition: string): Promise<boolean> {
    return (await this.#primary.sql(`SELECT ${condition}`))[0] === 't';
  }
}

testUnless(
  failoverMissing ?? poolerMissing,
  'an application sees the same commits, settings and errors with and without jobs',
  async (t) => {
    const [alone, followed] = [new Application(t), new Application(t)];
    await alone.start();
    await alone.live();
    await followed.start();
    await followed.startJobs();
    await followed.live();
    t.deepEqual(followed.seen, alone.seen);
    const lines = alone.seen.flat();
    t.is(lines.filter((line) => line.startsWith('error: ')).length, 2);
    t.true(lines.includes('confirmed without a standby: false'));
  },
);
