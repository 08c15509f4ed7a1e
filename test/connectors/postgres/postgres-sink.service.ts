/** The PostgreSQL sink against a real server. */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { promisify } from 'node:util';
import test, { type ExecutionContext } from 'ava';
import { asRetryable } from '../../../src/connectors/external/errors.ts';
import { postgresConnector } from '../../../src/connectors/postgres/postgres-connector.ts';
import { until } from '../../helpers/poll.ts';
import type { Settings } from '../context.ts';
import { type Database, submitSink, testTableSink } from '../sql/table-sink.ts';
import { PASSWORD, PostgresServer, poolerMissing, postgresMissing } from './server.ts';

const server = new PostgresServer();
const env = { PGPASSWORD: PASSWORD };

test.before(() => (postgresMissing === null ? server.start() : undefined));
test.after.always(() => server.remove());

function database(t: ExecutionContext): Database {
  return {
    submit: (table, spec, jobName) =>
      submitSink(t, postgresConnector, { url: server.url(table), env, jobName }, spec),
    sql: (text) => server.sql(text),
  };
}

const testSink = testTableSink('PostgreSQL', postgresMissing, database);

testSink(
  'a created PostgreSQL column that a view uses rejects a value that it would change',
  async (t, db) => {
    const writer = await (await db.submit('kinds'))();
    await writer.append('{"n":1,"b":true,"s":"x","j":{"a":1},"later":null}');
    await db.sql('CREATE VIEW of_kinds AS SELECT n, b FROM kinds');
    const bad = [
      '{"n":"007"}',
      '{"b":1}',
      '{"s":"\\u0000"}',
      '{"xmin":1}',
      `{"${'a'.repeat(64)}":1}`,
    ];
    const good = '{"n":"1.50","s":12,"j":"text","later":false}';
    t.deepEqual(Object.keys(await writer.deliver(...bad, good)), bad);
    t.deepEqual(await db.sql('SELECT * FROM kinds ORDER BY n'), [
      '1|t|x|{"a": 1}|NULL',
      '1.50|NULL|12|"text"|f',
    ]);
    const types = 'SELECT pg_typeof(n), pg_typeof(j), pg_typeof(later) FROM kinds LIMIT 1';
    t.deepEqual(await db.sql(types), ['numeric|jsonb|boolean']);
  },
);

testSink('an empty column that a view uses takes no number as text unasked', async (t, db) => {
  const open = await db.submit('awaited');
  const writer = await open();
  await writer.append('{"id":1,"indexed":null,"dropped":null,"kept":null}');
  await db.sql(`CREATE INDEX ON awaited (indexed);
    CREATE VIEW of_dropped AS SELECT dropped FROM awaited; CREATE VIEW of_kept AS SELECT kept FROM awaited`);
  const row = '{"id":2,"indexed":10,"dropped":10,"kept":10}';
  const message =
    /'dropped' must become numeric, but the view of_dropped uses it; drop that, or remove/;
  await t.throwsAsync(writer.append(row), { message });
  await db.sql('DROP VIEW of_dropped; COMMENT ON COLUMN awaited.kept IS NULL');
  await (await open(2)).append(row);
  const types = 'SELECT pg_typeof(indexed), pg_typeof(dropped), pg_typeof(kept) FROM awaited';
  t.deepEqual(await db.sql(`${types} WHERE id = 2`), ['numeric|numeric|text']);
});

testSink(
  'existing PostgreSQL columns convert values alike for inserts and upserts',
  async (t, db) => {
    for (const keep of ['all', 'last'] as const) {
      await db.sql(`CREATE TABLE parents_${keep} (id int PRIMARY KEY);
      CREATE TABLE typed_${keep} (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, at timestamptz, code varchar(2),
        tags text[], grid int[], raw bytea, twice int GENERATED ALWAYS AS (id * 2) STORED,
        parent int REFERENCES parents_${keep} DEFERRABLE INITIALLY DEFERRED)`);
      const writer = await (await db.submit(`typed_${keep}`, { keep, keyBy: ['id'] }))();
      const good = {
        id: 4,
        at: '2026-03-01T12:00:00.000001+02:00',
        tags: ['a,"\\', null, 'NULL'],
        grid: [[1], [2]],
        raw: '\\x00ff',
      };
      const bad = ['{"id":1,"code":"abc"}', '{"id":2,"parent":1}'];
      t.deepEqual(Object.keys(await writer.deliver(...bad, JSON.stringify(good))), bad);
      t.deepEqual(await db.sql(`SELECT * FROM typed_${keep}`), [
        String.raw`4|2026-03-01 10:00:00.000001+00|NULL|{"a,\"\\",NULL,"NULL"}|{{1},{2}}|\x00ff|8|NULL`,
      ]);
    }
  },
);

testSink('a successor does not wait for the open transaction of a zombie', async (t, db) => {
  await db.sql('CREATE TABLE blocked (n int)');
  const open = await db.submit('blocked');
  const zombie = await open(1);
  const commit = await server.begin('LOCK TABLE blocked');
  const stuck = t.throwsAsync(zombie.append('{"n":1}'), {
    code: 'CONNECTOR_UNAVAILABLE',
    message: /terminat|server conn crashed/i, // the latter from PgBouncer
  });
  const waiting = "SELECT FROM pg_locks WHERE relation = 'blocked'::regclass AND NOT granted";
  await until(async () => (await db.sql(`SELECT EXISTS (${waiting})`))[0] === 't', {
    what: 'the append',
  });
  const successor = await open(2);
  await commit();
  await stuck;
  await successor.append('{"n":1}');
  t.deepEqual(await db.sql('SELECT n FROM blocked'), ['1']);
});

testSink('jobs that create the same PostgreSQL table at once both succeed', async (t, db) => {
  const writers = await Promise.all([1, 2, 3].map(async () => (await db.submit('raced'))()));
  const rejections = await Promise.all(
    writers.map((writer, i) => writer.append(`{"n":1,"c${i}":1}`)),
  );
  t.deepEqual(rejections.flat(), []);
  t.deepEqual(await db.sql('SELECT sum(n), sum(c0), sum(c1), sum(c2) FROM raced'), ['3|1|1|1']);
});

testSink(
  'a wrong PostgreSQL address, password or privilege is named at submission',
  async (t, db) => {
    await db.sql(`CREATE USER guest PASSWORD '${PASSWORD}'; CREATE SCHEMA open; GRANT ALL ON SCHEMA open TO guest;
    CREATE TABLE open.private (n int); REVOKE CREATE ON SCHEMA public FROM PUBLIC`);
    const hangsUp = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1');
    t.teardown(() => void hangsUp.close());
    await once(hangsUp, 'listening');
    const url = server.directUrl('t');
    const refusals: [Settings, RegExp][] = [
      [{ url }, /asks for a password; set PGPASSWORD/],
      [
        { url, env: { PGPASSWORD: 'wrong' } },
        /password authentication failed for user "test"; check/,
      ],
      [{ url, options: { password: { env: 'UNSET' } } }, /environment variable UNSET/],
      [{ url: url.replace('/postgres/', '/shop/'), env }, /database "shop" does not exist/],
      [{ url: url.replace('/postgres/', '/'), env }, /a database and a table/],
      [
        { url: url.replace(`:${server.port}`, `:${(hangsUp.address() as AddressInfo).port}`), env },
        /^cannot reach/,
      ],
      [{ url: server.url('nowhere.t'), env }, /schema nowhere does not exist/],
      [
        { url: server.url('t', 'guest'), env },
        /may not create it; grant CREATE on the schema public/,
      ],
      [{ url: server.url('open.private', 'guest'), env }, /lacks the INSERT privilege/],
    ];
    for (const [settings, message] of refusals) {
      await t.throwsAsync(submitSink(t, postgresConnector, settings), { message });
    }
  },
);

testSink(
  'a partial PostgreSQL upsert keeps types, identities and triggers intact',
  async (t, db) => {
    await db.sql(`CREATE DOMAIN short AS varchar(2) NOT NULL;
    CREATE TABLE members (id int GENERATED ALWAYS AS IDENTITY, n text UNIQUE, name text NOT NULL,
      code short, pad char(3), tags int[], data json);
    INSERT INTO members (n, name, code) VALUES ('a', 'first', 'x'), ('b', 'second', 'x');
    CREATE TABLE quiet (k int PRIMARY KEY, name text NOT NULL, v int); INSERT INTO quiet VALUES (1, 'one', 1);
    CREATE TRIGGER same BEFORE UPDATE ON quiet FOR EACH ROW EXECUTE FUNCTION suppress_redundant_updates_trigger()`);
    const writer = await (await db.submit('members', { keep: 'last', keyBy: ['n'] }))();
    const bad = ['{"n":"b","code":"long"}', '{"n":"a","pad":"long"}'];
    const good = '{"n":"a","id":9,"code":"ok","pad":"abc","tags":[1],"data":{"z": 1}}';
    t.deepEqual(Object.keys(await writer.deliver(...bad.slice(0, 1), good)), bad.slice(0, 1));
    t.deepEqual(Object.keys(await writer.deliver(bad[1])), [bad[1]]);
    t.deepEqual(await db.sql('SELECT * FROM members ORDER BY n'), [
      '1|a|first|ok|abc|{1}|{"z": 1}',
      '2|b|second|x|NULL|NULL|NULL',
    ]);
    const unchanged = await (await db.submit('quiet', { keep: 'last', keyBy: ['k'] }))();
    t.deepEqual(await unchanged.append('{"k":1,"v":1}'), []);
  },
);

testSink(
  'a bad row does not separate rows that one PostgreSQL statement accepts',
  async (t, db) => {
    await db.sql(`CREATE TABLE tree (id int PRIMARY KEY, up int REFERENCES tree);
    CREATE TABLE chairs (id int PRIMARY KEY, seat int UNIQUE DEFERRABLE INITIALLY DEFERRED);
    INSERT INTO chairs VALUES (1, 1), (2, 2)`);
    const tree = await (await db.submit('tree'))();
    await tree.deliver('{"id":1,"up":2}', '{"id":"x"}', '{"id":3,"up":9}', '{"id":2}');
    t.deepEqual(await db.sql('SELECT id FROM tree ORDER BY id'), ['1', '2']);
    const chairs = await (await db.submit('chairs', { keep: 'last', keyBy: ['id'] }))();
    await chairs.deliver('{"id":1,"seat":2}', '{"id":3,"seat":"x"}', '{"id":2,"seat":1}');
    t.deepEqual(await db.sql('SELECT * FROM chairs ORDER BY id'), ['1|2', '2|1']);
  },
);

testSink("the sink works under the server's idle and statement timeouts", async (t, db) => {
  const [version] = await db.sql('SHOW server_version_num');
  await db.sql(`CREATE USER hasty SUPERUSER PASSWORD '${PASSWORD}';
    CREATE TABLE slow (n int, seconds int DEFAULT 0 CHECK (pg_sleep(seconds) IS NOT NULL))`);
  const submit = (options: string) =>
    submitSink(t, postgresConnector, {
      url: server.directUrl('slow', 'hasty'),
      env,
      options: { options },
    });
  const idle = await (await submit('-c idle_in_transaction_session_timeout=1'))();
  await idle.append('{"n":1}');
  // What idle_session_timeout does, without a race between that limit and a busy machine.
  const sessions = "FROM pg_stat_activity WHERE usename = 'hasty'";
  await db.sql(`SELECT pg_terminate_backend(pid) ${sessions}`);
  await until(async () => (await db.sql(`SELECT count(*) ${sessions}`))[0] === '0', {
    what: 'the session to end',
  });
  await idle.append('{"n":2}');
  const limits = [
    'statement_timeout',
    ...(Number(version) >= 170_000 ? ['transaction_timeout'] : []),
  ];
  for (const limit of limits) {
    const writer = await (await submit(`-c ${limit}=1500`))();
    const error = await t.throwsAsync(writer.append('{"n":3,"seconds":30}'));
    t.is(asRetryable(error)?.kind, 'timeout', limit);
  }
  t.deepEqual(await db.sql('SELECT n FROM slow ORDER BY n'), ['1', '2']);
});

testSink(
  'the sink leaves a pooled session as it found it',
  async (t, db) => {
    await db.sql(`CREATE USER pooled SUPERUSER PASSWORD '${PASSWORD}';
      ALTER USER pooled SET statement_timeout = '9min'; ALTER USER pooled SET synchronous_commit = off`);
    await server.startPooler();
    const url = server.pooledUrl('pooled_rows', 'pooled');
    const session = async () => {
      const select = `SELECT pg_backend_pid(), name, setting FROM pg_settings ORDER BY name`;
      const database = url.replace('/pooled_rows', '');
      const options = { env: { ...env, PATH: process.env.PATH } };
      return (await promisify(execFile)('psql', ['-XAt', database, '-c', select], options)).stdout;
    };
    const before = await session();
    const writer = await (await submitSink(t, postgresConnector, { url, env }))();
    await writer.deliver('{"n":1}', '{"n":"x"}');
    t.is(await session(), before);
  },
  poolerMissing,
);

testSink('a created table with a deferred key can get a column amid rejections', async (t, db) => {
  const writer = await (await db.submit('grown'))();
  await writer.append('{"id":1}');
  await db.sql(`CREATE TABLE ids (id numeric PRIMARY KEY); INSERT INTO ids VALUES (1), (2), (3);
    ALTER TABLE grown ADD FOREIGN KEY (id) REFERENCES ids DEFERRABLE INITIALLY DEFERRED`);
  const rejections = await writer.append('{"id":2}', '{"id":"x"}', '{"id":3,"more":1}');
  t.deepEqual(
    rejections.map(({ index }) => index),
    [1],
  );
  t.deepEqual(await writer.append('{"id":3,"more":1}'), []);
});

testSink('a crash that empties an unlogged table or partition fails the job', async (t, db) => {
  await db.sql(`CREATE UNLOGGED TABLE volatile (n int); CREATE UNLOGGED TABLE unused (n int);
    CREATE UNLOGGED TABLE promoted (n int); CREATE TABLE parted (n int) PARTITION BY LIST (n);
    CREATE UNLOGGED TABLE part PARTITION OF parted DEFAULT`);
  const [volatile, parted, promoted, unused] = await Promise.all(
    ['volatile', 'parted', 'promoted', 'unused'].map((table) => db.submit(table)),
  );
  const writers = [await volatile(), await parted(), await promoted()];
  for (const writer of writers) await writer.append('{"n":1}');
  await unused();
  await db.sql('ALTER TABLE promoted SET LOGGED; TRUNCATE volatile');
  for (const writer of writers) t.deepEqual(await writer.append('{"n":2}'), []);
  await server.stop();
  await server.start();
  const lost = { code: 'CONNECTOR_FAILED', message: /unlogged, and a crash/ };
  await t.throwsAsync(async () => writers[1].destination.confirm?.(20), lost);
  const { message } = await t.throwsAsync(volatile(2), lost);
  await db.sql(String(/INSERT .*\)/.exec(message)));
  for (const open of [volatile, promoted, unused]) {
    t.deepEqual(await (await open(3)).append('{"n":3}'), []);
  }
});

testSink('a typed PostgreSQL column widens for a value that it would change', async (t, db) => {
  const sourceTypes = { n: 'int16', price: 'decimal(4,2)', ratio: 'double', hash: 'binary' };
  const writer = await (await db.submit('narrow', { sourceTypes }))();
  const types = { at: 'timestamp', day: 'date', fine: 'timestamp', total: 'decimal(*,2)' };
  await writer.appendTyped(
    types,
    '{"n":1,"price":"1.50","ratio":0.30000000000000004,"hash":"abcd","at":"2026-01-02T03:04:05","day":"2026-01-02","fine":"2026-01-02T03:04:05.000000001","total":19.9}',
  );
  const typesOf =
    'SELECT pg_typeof(n), pg_typeof(ratio), pg_typeof(hash), pg_typeof(fine), total FROM narrow LIMIT 1';
  t.deepEqual(await db.sql(typesOf), ['smallint|double precision|text|text|19.90']);
  const others = [
    '{"at":"2026-01-02T03:04:05+02:00"}',
    '{"at":"2026-01-02T03:04:05.000000001"}',
    '{"day":"today"}',
    '{"n":"007"}',
  ];
  const wide = '{"n":40000,"price":1.255,"ratio":9007199254740993}';
  t.deepEqual(await writer.deliver(wide), {});
  t.deepEqual(await db.sql('SELECT n, price, ratio FROM narrow ORDER BY n'), [
    '1|1.50|0.30000000000000004',
    '40000|1.255|9007199254740993',
  ]);
  t.deepEqual(await writer.deliver(...others), {});
  t.deepEqual(await db.sql('SELECT n, at, day FROM narrow ORDER BY 1, 2, 3'), [
    '007|NULL|NULL',
    '1|2026-01-02 03:04:05|2026-01-02',
    '40000|NULL|NULL',
    'NULL|2026-01-02T03:04:05+02:00|NULL',
    'NULL|2026-01-02T03:04:05.000000001|NULL',
    'NULL|NULL|today',
  ]);
});

testSink("an existing PostgreSQL column confirms a source's bytes and durations", async (t, db) => {
  await db.sql(
    "CREATE TYPE size AS ENUM ('S'); CREATE TABLE confirmed (hash bytea, wait interval, kept text, size size)",
  );
  const sourceTypes = { hash: 'binary', wait: 'duration(ms)', kept: 'binary' };
  const writer = await (await db.submit('confirmed', { sourceTypes }))();
  await writer.append('{"hash":"AP8=","wait":-1500,"kept":"AP8=","size":""}');
  t.deepEqual(await db.sql('SELECT * FROM confirmed'), ['\\x00ff|-00:00:01.5|AP8=|NULL']);
});

testSink('a timestamp column stores an instant in UTC, or rejects it', async (t, db) => {
  await db.sql('CREATE TABLE local_times (at timestamp)');
  const writer = await (await db.submit('local_times'))();
  await writer.appendTyped({ at: 'timestamptz' }, '{"at": "2025-06-01T06:00:00-04:00"}');
  const times = [
    '2025-06-01T12:00+02:00',
    '2025-06-01 15:30:00.000 +0530',
    '2025-05-31 23:00:00-11',
    '2025-06-01T10:00:00Z',
    '2025-06-01 10:00',
    '06/01/2025 10:00 AM',
  ];
  await writer.append(...times.map((at) => JSON.stringify({ at })));
  for (const at of ['2025-06-01 12:00:00 Europe/Berlin', 'Sun, 01 Jun 2025 12:00:00 +0200']) {
    const rejections = await writer.append(JSON.stringify({ at }));
    t.regex(JSON.stringify(rejections), /has the time zone/);
  }
  t.deepEqual(await db.sql('SELECT at, count(*) FROM local_times GROUP BY 1'), [
    '2025-06-01 10:00:00|7',
  ]);
});

testSink('a domain over a domain takes values as its base type does', async (t, db) => {
  await db.sql("CREATE TYPE blank AS ENUM ('')");
  for (const type of ['blank', 'uuid', 'jsonb', 'int4', '_int4']) {
    await db.sql(
      `CREATE DOMAIN inner_${type} AS ${type}; CREATE DOMAIN outer_${type} AS inner_${type}`,
    );
  }
  await db.sql(
    'CREATE TABLE layered (b outer_blank, u outer_uuid, j outer_jsonb, n outer_int4, a outer__int4)',
  );
  const writer = await (await db.submit('layered'))();
  await writer.deliver('{"b":"","j":"12","n":1}', '{"u":"","n":2.0,"a":[3.0]}');
  t.deepEqual(await db.sql('SELECT * FROM layered ORDER BY n'), [
    '|NULL|"12"|1|NULL',
    'NULL|NULL|NULL|2|{3}',
  ]);
});

testSink('an empty string is null in a built-in type that has no empty value', async (t, db) => {
  const without =
    'uuid macaddr macaddr8 pg_lsn tid xid xid8 cid aclitem jsonpath pg_snapshot txid_snapshot'.split(
      ' ',
    );
  const types = [...without, 'bytea', 'jsonb', 'tsvector'];
  await db.sql(`CREATE TABLE blanks (${types.map((type) => `${type} ${type}`)})`);
  const writer = await (await db.submit('blanks'))();
  await writer.deliver(JSON.stringify(Object.fromEntries(types.map((type) => [type, '']))));
  const expected = [...without.map(() => 'NULL'), '\\x', '""', ''];
  t.deepEqual(await db.sql('SELECT * FROM blanks'), [expected.join('|')]);
});
