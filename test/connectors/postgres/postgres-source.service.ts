/** The PostgreSQL source against a real server. */
import test, { type ExecutionContext } from 'ava';
import { until } from '../../helpers/poll.ts';
import { testUnless } from '../../helpers/skip.ts';
import { PASSWORD, PostgresServer, postgresMissing } from './server.ts';
import { ids, insert, LARGE, type Reader, submitSource } from './source-reader.ts';

const server = new PostgresServer();
const sql = (text: string) => server.sql(text);
const serverVersion = async () => Number((await sql('SHOW server_version_num'))[0]) / 10_000;
const submit = (t: ExecutionContext, table: string, settings: Record<string, unknown> = {}) =>
  submitSource(t, server, table, settings);

test.before(() => (postgresMissing === null ? server.start() : undefined));
test.after.always(() => server.remove());

function testSource(title: string, body: (t: ExecutionContext) => Promise<void>): void {
  testUnless(postgresMissing, title, body);
}

testSource('values are exact, and the same in the snapshot and in changes', async (t) => {
  const values = String.raw`9007199254740993, 12345678901234567890.10, 0.1, 'NaN', true, '2026-03-01 12:00:00.12+02',
    '2026-03-01 12:00:00', '2026-03-01', '90 min', E'\uFEFFa\n"\\', '\x00ff', E'{"a":\n12345678901234567890}',
    '{{1,NULL},{3,4}}', ARRAY['a,"\', 'NULL', ''], 5, NULL`;
  await sql(`CREATE DOMAIN positive AS int CHECK (VALUE > 0); CREATE USER odd SUPERUSER PASSWORD '${PASSWORD}';
    ALTER USER odd SET DateStyle = 'German'; ALTER USER odd SET TimeZone = 'Asia/Tokyo'; ALTER USER odd SET bytea_output = escape;
    CREATE TABLE "Kinds ""x" (big bigint, exact numeric, f float8, nan float8, b bool, tz timestamptz, ts timestamp, d date,
      i interval, "__proto__" text, raw bytea, j json, grid int[], tags text[], p positive, "no""ne" text);
    ALTER TABLE "Kinds ""x" REPLICA IDENTITY FULL; INSERT INTO "Kinds ""x" VALUES (${values})`);
  const expected = [
    '{"big":9007199254740993,"exact":"12345678901234567890.10","f":0.1,"nan":"NaN","b":true',
    '"tz":"2026-03-01T10:00:00.120000+00:00","ts":"2026-03-01T12:00:00","d":"2026-03-01","i":"PT1H30M"',
    '"__proto__":"\ufeffa\\n\\"\\\\","raw":"\\\\x00ff","j":{"a": 12345678901234567890},"grid":[[1,null],[3,4]]',
    String.raw`"tags":["a,\"\\","NULL",""],"p":5,"no\"ne":null}`,
  ].join(',');
  const reader = await (await submit(t, 'Kinds "x', { user: 'odd' })).open();
  t.deepEqual(await reader.read(1), [expected]);
  await sql(`INSERT INTO "Kinds ""x" VALUES (${values})`);
  t.deepEqual(await reader.read(1), [expected]);
  const numbers = await (await submit(t, 'Kinds "x', { follow: false, decimals: 'number' })).open();
  t.regex((await numbers.read(2))[1], /"exact":12345678901234567890\.10,/);
});

testSource(
  'a snapshot resumes with the rows that it started with, and needs only SELECT',
  async (t) => {
    await sql(`CREATE TABLE still (id int); ${insert('still', 1, 100_000)}; CREATE VIEW of_still AS TABLE still;
    CREATE USER reader PASSWORD '${PASSWORD}'; GRANT SELECT ON of_still TO reader`);
    await t.throwsAsync(submit(t, 'still', { follow: false, user: 'reader' }), {
      message: /permission denied/,
    });
    const job = await submit(t, 'of_still', { follow: false, user: 'reader' });
    const first = await job.open();
    const head = await first.read(7);
    await sql('DELETE FROM still');
    const rest = await (await job.open(first.source.position)).read(1e6);
    t.true([...head, ...rest].join() === ids(1, 100_000).join());
    t.deepEqual(await job.ofSlot('1'), []);
  },
);

testSource('a stop has to wait for the snapshot of a mirror, but for no other', async (t) => {
  await sql(`CREATE TABLE shelves (id int PRIMARY KEY); ${insert('shelves', 1, 3)}`);
  for (const apply of [true, false]) {
    const reader = await (await submit(t, 'shelves', { follow: false, apply })).open();
    await reader.read(2);
    t.is(reader.source.isInTransaction, apply);
    await reader.read(1);
    t.false(reader.source.isInTransaction);
  }
});

testSource(
  'every row arrives once, although attempts end within the snapshot and within transactions',
  async (t) => {
    await sql(`CREATE TABLE busy (id int PRIMARY KEY); ${insert('busy', 1, 10)}`);
    const job = await submit(t, 'busy');
    await (await job.open()).read(3); // an attempt that creates the slot but logs nothing
    const commit = await server.begin(insert('busy', 11, 20));
    let reader = await job.open();
    await commit();
    const records = await reader.read(4);
    await sql(insert('busy', 21, 40));
    const commitLast = await server.begin(insert('busy', 46, 60));
    await sql(insert('busy', 41, 45));
    await sql(`BEGIN; ${insert('busy', 90, 99)}; ROLLBACK`);
    await commitLast();
    while (records.length < 60) {
      const durable = reader.source.position;
      await reader.read(1); // lost with the attempt, which stays connected like a zombie
      reader = await job.open(durable);
      records.push(...(await reader.read(7)));
      reader.source.committed?.(reader.source.position);
    }
    t.deepEqual(records, ids(1, 60));
    await t.throwsAsync(job.open(null, 1), { code: 'FENCED' });
    await sql(insert('busy', 61, 61));
    t.deepEqual(await reader.read(1), ids(61, 61));
    await job.release();
    t.deepEqual(await job.ofSlot('1'), []);
    t.deepEqual(await sql("SELECT 1 FROM pg_publication_tables WHERE tablename = 'busy'"), []);
  },
);

testSource(
  'the slot advances only to durable positions, also past changes of other tables',
  async (t) => {
    await sql('CREATE TABLE quiet (id int PRIMARY KEY); CREATE TABLE loud (id int)');
    const job = await submit(t, 'quiet');
    const reader = await job.open();
    t.deepEqual(await reader.step(1), []);
    const early = reader.source.position;
    const [start] = await job.ofSlot('confirmed_flush_lsn');
    await sql(insert('quiet', 1, 1));
    await reader.read(1);
    await reader.step(1); // its commit
    const reported = `(SELECT write_lsn > '${start}' FROM pg_stat_replication WHERE pid = active_pid)`;
    await until(async () => (await job.ofSlot(reported))[0] === 't', { what: 'a status update' });
    t.deepEqual(await job.ofSlot('confirmed_flush_lsn'), [start]);
    await sql(insert('loud', 1, 100));
    const [end] = await sql('SELECT pg_current_wal_lsn()');
    const hasPassed = async () => {
      await reader.source.take(1, 10);
      reader.source.committed?.(reader.source.position);
      return (await job.ofSlot(`confirmed_flush_lsn >= '${end}'`))[0] === 't';
    };
    await until(hasPassed, { what: 'the slot to advance' });
    await t.throwsAsync(job.open(early), {
      code: 'CONNECTOR_FAILED',
      message: /advanced the slot/,
    });
    await sql('DROP TABLE quiet; CREATE TABLE quiet (id int PRIMARY KEY)');
    await t.throwsAsync(job.open(reader.source.position), { message: /table has been dropped/ });
    await job.release();
    await t.throwsAsync(job.open(reader.source.position), { message: /slot \w+ no longer exists/ });
  },
);

testSource(
  'envelopes describe every change, and both forms keep unchanged large values',
  async (t) => {
    await sql(
      `CREATE TABLE docs (id int PRIMARY KEY, n int, body text); INSERT INTO docs VALUES (1, 0, ${LARGE})`,
    );
    const [body] = await sql('SELECT body FROM docs');
    const changes = await (await submit(t, 'docs', { envelope: true, onGap: 'skip' })).open();
    const plain = await (await submit(t, 'docs', { deletes: 'skip', onGap: 'skip' })).open();
    const read = async (reader: Reader, count: number) =>
      (await reader.read(count)).map((line) => JSON.parse(line));
    t.deepEqual(await read(changes, 1), [
      { op: 'snapshot', before: null, after: { id: 1, n: 0, body } },
    ]);
    await plain.read(1);
    await sql('UPDATE docs SET n = 1');
    t.deepEqual(await read(plain, 1), [{ id: 1, n: 1, body }]);
    t.deepEqual(await read(changes, 1), [
      { op: 'update', before: null, after: { id: 1, n: 1, body }, unchanged: ['body'] },
    ]);
    await sql(`UPDATE docs SET id = 2; ALTER TABLE docs REPLICA IDENTITY FULL; UPDATE docs SET n = 2;
    ALTER TABLE docs REPLICA IDENTITY DEFAULT; DELETE FROM docs; TRUNCATE docs;
    ALTER TABLE docs ADD tag text; INSERT INTO docs VALUES (3, 3, 'b', 't')`);
    const added = { id: 3, n: 3, body: 'b', tag: 't' };
    t.deepEqual(await read(changes, 5), [
      { op: 'update', before: { id: 1 }, after: { id: 2, n: 1 }, unchanged: ['body'] },
      { op: 'update', before: { id: 2, n: 1, body }, after: { id: 2, n: 2, body } },
      { op: 'delete', before: { id: 2 }, after: null },
      { op: 'truncate', before: null, after: null },
      { op: 'insert', before: null, after: added },
    ]);
    t.deepEqual((await read(plain, 3)).slice(1), [{ id: 2, n: 2, body }, added]);
  },
);

testSource(
  'a table whose writes a publication would break is refused, and left unchanged',
  async (t) => {
    await sql(`CREATE TABLE no_key (id int); CREATE TABLE deferred (id int PRIMARY KEY DEFERRABLE);
    CREATE TABLE parted (id int PRIMARY KEY) PARTITION BY RANGE (id); CREATE TABLE part PARTITION OF parted DEFAULT;
    ALTER TABLE part REPLICA IDENTITY NOTHING; CREATE UNLOGGED TABLE unlogged (id int PRIMARY KEY)`);
    const refusals = {
      no_key: /no_key has no usable replica identity.* REPLICA IDENTITY FULL/,
      deferred: /deferred has no usable replica identity/,
      parted: /part has no usable replica identity/,
      unlogged: /cannot be followed/,
      absent: /the table does not exist/,
    };
    for (const [table, message] of Object.entries(refusals))
      await t.throwsAsync(submit(t, table), { message });
    await sql(
      'UPDATE no_key SET id = 1; ALTER TABLE part REPLICA IDENTITY DEFAULT; INSERT INTO parted VALUES (1)',
    );
    const reader = await (await submit(t, 'parted')).open();
    t.deepEqual(await reader.read(1), ids(1, 1));
    await sql('INSERT INTO part VALUES (2)');
    t.deepEqual(await reader.read(1), ids(2, 2));
  },
);

testSource(
  'a table that loses its primary key is unpublished, so that updates work again',
  async (t) => {
    await sql(`CREATE TABLE migrated (id int PRIMARY KEY); ${insert('migrated', 1, 1)}`);
    const job = await submit(t, 'migrated');
    const reader = await job.open();
    await reader.read(1);
    await sql(insert('migrated', 2, 2));
    await reader.read(1);
    await sql('ALTER TABLE migrated DROP CONSTRAINT migrated_pkey');
    await t.throwsAsync(reader.read(1), { code: 'CONNECTOR_FAILED', message: /stopped following/ });
    await sql('UPDATE migrated SET id = 3');
    t.deepEqual(await job.ofSlot('1'), []);
  },
);

testSource(
  'a user who does not own the table follows it through an existing publication',
  async (t) => {
    await sql(`CREATE TABLE theirs (id int PRIMARY KEY); CREATE TABLE beside (id int); CREATE PUBLICATION "It's" FOR TABLE theirs, beside;
    CREATE USER follower PASSWORD '${PASSWORD}'; GRANT SELECT ON theirs TO follower`);
    const as = (publication?: string) => submit(t, 'theirs', { user: 'follower', publication });
    await t.throwsAsync(as(), { message: /needs its owner/ });
    const filtered = (await serverVersion()) >= 15 ? 'theirs WHERE (id > 1)' : 'beside';
    await sql(`CREATE PUBLICATION filtered FOR TABLE ${filtered}`);
    await t.throwsAsync(as('filtered'), { message: /does not publish the whole table/ });
    await t.throwsAsync(as("It's"), { message: /replication/i });
    await sql('ALTER USER follower REPLICATION');
    const job = await as("It's");
    const reader = await job.open();
    await reader.step(1);
    await sql(`${insert('beside', 7, 7)}; ${insert('theirs', 1, 1)}`);
    t.deepEqual(await reader.read(1), ids(1, 1));
    await job.release();
    t.deepEqual(await sql("SELECT count(*) FROM pg_publication_tables WHERE pubname = 'It''s'"), [
      '2',
    ]);
  },
);

testSource('a generated column in the replica identity never breaks updates', async (t) => {
  await sql(`CREATE TABLE derived (id int, twice int GENERATED ALWAYS AS (id * 2) STORED PRIMARY KEY);
    INSERT INTO derived VALUES (1)`);
  const refusal = { message: /includes the generated column twice/ };
  await t.throwsAsync(submit(t, 'derived'), refusal);
  await sql('ALTER TABLE derived REPLICA IDENTITY FULL');
  if ((await serverVersion()) >= 18)
    return void (await t.throwsAsync(submit(t, 'derived'), refusal));
  const reader = await (await submit(t, 'derived')).open();
  t.deepEqual(await reader.read(1), ids(1, 1));
  await sql('UPDATE derived SET id = 2');
  t.deepEqual(await reader.read(1), ids(2, 2));
});

testSource(
  'a row that is too long for a record is rejected, and the next one is read',
  async (t) => {
    await sql("CREATE VIEW wide (body) AS VALUES (repeat('x', 17000000)), ('short')");
    const reader = await (await submit(t, 'wide', { follow: false })).open();
    t.deepEqual(await reader.read(2), ['{"body":"short"}']);
    t.regex(reader.rejected.join(), /^the record has 16.2 MiB as JSON, and the limit is 16.0 MiB/);
  },
);
