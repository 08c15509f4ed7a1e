/** The PostgreSQL source while its table, its publication and the server's settings change. */
import test, { type ExecutionContext } from 'ava';
import { Connection } from '../../../src/connectors/postgres/client/connection.ts';
import { prepareSlot } from '../../../src/connectors/postgres/source/replication-slot.ts';
import { until } from '../../helpers/poll.ts';
import { testUnless } from '../../helpers/skip.ts';
import { PASSWORD, PostgresServer, poolerMissing, postgresMissing } from './server.ts';
import { ids, insert, LARGE, submitSource } from './source-reader.ts';

type Settings = Record<string, unknown>;

const server = new PostgresServer();
const sql = (text: string) => server.sql(text);
const submit = (t: ExecutionContext, table: string, settings: Settings = {}) =>
  submitSource(t, server, table, settings);
let version = 0;

const UPSERT = `sources: [{ file: table }]
stages: [{ name: same, type: transform, run: identity }]
sink: { file: out.jsonl, keep: last, keyBy: [id] }`;
const COUNT = `sources: [{ file: table }]
stages: [{ name: counted, type: aggregate, run: count }]
sink: { file: out.txt }`;
const SKIP_GAPS = { onGap: 'skip' };

test.before(async () => {
  if (postgresMissing !== null) return;
  await server.start();
  version = Number((await sql('SHOW server_version_num'))[0]) / 10_000;
});
test.after.always(() => server.remove());

function testSource(title: string, body: (t: ExecutionContext) => Promise<void>): void {
  testUnless(postgresMissing, title, body);
}

/** Reads the snapshot of `rows` rows and suspends the job. */
async function suspended(
  t: ExecutionContext,
  table: string,
  rows: number,
  settings: Settings = {},
) {
  const job = await submit(t, table, settings);
  const reader = await job.open();
  await reader.read(rows);
  await reader.step(1);
  const { position } = reader.source;
  await reader.source.close();
  return { ...job, position, resume: () => job.open(position) };
}

const untilTrue = (condition: string, what: string) =>
  until(async () => (await sql(`SELECT ${condition}`))[0] === 't', { what });
const untilBlocked = (table: string) =>
  untilTrue(
    `EXISTS (SELECT FROM pg_locks WHERE relation = '${table}'::regclass AND NOT granted)`,
    'the source to wait for its lock',
  );
const parse = (lines: string[]) => lines.map((line) => JSON.parse(line));
const partitioned = (name: string, columns = '') =>
  `CREATE TABLE ${name} (id int PRIMARY KEY${columns}) PARTITION BY RANGE (id);
   CREATE TABLE ${name}_1 PARTITION OF ${name} FOR VALUES FROM (0) TO (10)`;

testSource('a table that is reloaded as the job starts is read whole', async (t) => {
  await sql(
    `${partitioned('stock')}; ${insert('stock', 1, 3)}; CREATE VIEW stock_view AS TABLE stock`,
  );
  const job = await submit(t, 'stock_view', { follow: false });
  const commit = await server.begin(`TRUNCATE stock_1; ${insert('stock', 4, 6)}`);
  const reader = await job.open();
  await untilBlocked('stock_1');
  await commit();
  t.deepEqual(await reader.read(9), ids(4, 6));
});

testSource('a rewrite just after the slot has its snapshot repeats the copy', async (t) => {
  const own = new PostgresServer(); // the transactions of other tests would delay the slot
  t.teardown(() => own.remove());
  await own.start();
  await own.sql(`CREATE TABLE grown (id int PRIMARY KEY); ${insert('grown', 1, 3)}`);
  const job = await submitSource(t, own, 'grown');
  const untilWaiting = (lock: string) =>
    until(
      async () =>
        (await own.sql(`SELECT 1 FROM pg_locks WHERE NOT granted AND ${lock}`)).length > 0,
      { what: `a wait for ${lock}` },
    );
  // The job has transactions of its own.
  const sessions = "pg_stat_activity WHERE application_name = 'tests'";
  const xid = async () => (await own.sql(`SELECT max(backend_xid::text::int) FROM ${sessions}`))[0];
  // A slot waits for two generations of transactions, and not for one that starts after those.
  const commitFirst = await own.begin('SELECT txid_current()');
  const reader = await job.open();
  await untilWaiting(`transactionid = '${await xid()}'`);
  const commitSecond = await own.begin('SELECT txid_current()');
  await commitFirst();
  await untilWaiting(`transactionid = '${await xid()}'`);
  const commitRewrite = await own.begin('ALTER TABLE grown ALTER id TYPE bigint');
  await commitSecond();
  await untilWaiting("relation = 'grown'::regclass");
  await commitRewrite();
  await t.throwsAsync(reader.step(9), {
    code: 'CONNECTOR_UNAVAILABLE',
    message: /truncated or altered just as its snapshot was taken/,
  });
  t.deepEqual(await (await job.open()).read(3), ids(1, 3));
  await job.release();
});

testSource('a gap in the publication fails the job, even if it has been closed', async (t) => {
  const gaps: [publishes: string, migration: string, message: RegExp][] = [
    ['TABLE @', 'ALTER PUBLICATION @ DROP TABLE @', /no longer includes the table/],
    ['TABLE @', 'ALTER PUBLICATION @ DROP TABLE @; ALTER PUBLICATION @ ADD TABLE @', /added again/],
    ['ALL TABLES', 'DROP PUBLICATION @; CREATE PUBLICATION @ FOR ALL TABLES', /recreated/],
    [
      'TABLE @',
      "ALTER PUBLICATION @ SET (publish = 'insert, delete')",
      /no longer publishes update, truncate/,
    ],
    [
      'TABLE @ WITH (publish_via_partition_root)',
      `CREATE TABLE @_all (LIKE @) PARTITION BY RANGE (id);
       ALTER TABLE @_all ATTACH PARTITION @ DEFAULT; ALTER PUBLICATION @ ADD TABLE @_all`,
      /no longer publishes the whole table/,
    ],
    ['TABLE @', 'CREATE TABLE @_child () INHERITS (@)', /_child inherits from/],
  ];
  if (version >= 15) {
    gaps.push(
      ['TABLE @', 'ALTER PUBLICATION @ SET TABLE @ WHERE (id > 5)', /added again/],
      ['TABLE @', 'ALTER PUBLICATION @ SET TABLE @ (id)', /added again/],
      [
        'TABLES IN SCHEMA public',
        'CREATE SCHEMA @; ALTER TABLE @ SET SCHEMA @; ALTER TABLE @.@ SET SCHEMA public',
        /added again/,
      ],
    );
  }
  for (const [i, [publishes, migration, message]] of gaps.entries()) {
    const name = `gap${i}`;
    const run = (text: string) => sql(text.replaceAll('@', name));
    await run(`CREATE TABLE @ (id int PRIMARY KEY, n int); CREATE PUBLICATION @ FOR ${publishes}`);
    const job = await suspended(t, name, 0, { publication: name });
    await run(migration);
    await t.throwsAsync(job.resume(), { code: 'CONNECTOR_FAILED', message }, migration);
    await run('DROP PUBLICATION @');
  }
});

testSource('harmless maintenance neither stops the job nor warns', async (t) => {
  await sql(`CREATE TABLE calm (id int PRIMARY KEY); CREATE TABLE calm_too (id int); CREATE USER heir SUPERUSER;
    CREATE PUBLICATION calm FOR TABLE calm`);
  const job = await suspended(t, 'calm', 0, { publication: 'calm' });
  await sql(`ALTER PUBLICATION calm SET TABLE calm, calm_too; ALTER PUBLICATION calm OWNER TO heir;
    CLUSTER calm USING calm_pkey; ${insert('calm', 1, 1)}`);
  t.deepEqual(await (await job.resume()).read(1), ids(1, 1));
  t.deepEqual(job.warnings, []);
});

testSource('a table that may have been unlogged fails the job, unless it skips gaps', async (t) => {
  // Publishing updates would break those of the tests beside this one.
  await sql("CREATE PUBLICATION everything FOR ALL TABLES WITH (publish = 'insert')");
  const unlogged = `ALTER TABLE @ SET UNLOGGED; ${insert('@', 9, 9)}; ALTER TABLE @ SET LOGGED`;
  const cases: [columns: string, migration: string, fails: boolean, settings?: Settings][] = [
    [', note text', unlogged, true],
    ['', unlogged, true],
    ['', unlogged, false, SKIP_GAPS],
    [', note text', 'VACUUM FULL @', false],
    [', note text', 'TRUNCATE @', false],
  ];
  for (const [i, [columns, migration, fails, settings]] of cases.entries()) {
    const table = `lapse${i}`;
    await sql(`CREATE TABLE ${table} (id int PRIMARY KEY${columns})`);
    const options = { publication: 'everything', updates: 'skip', deletes: 'skip', ...settings };
    const job = await suspended(t, table, 0, options);
    await sql(migration.replaceAll('@', table));
    await sql(insert(table, 1, 1));
    if (fails) {
      await t.throwsAsync(job.resume(), { message: /unlogged for a while.*onGap=skip/ });
    } else {
      const reader = await job.resume();
      t.like(parse(await reader.read(1)), [{ id: 1 }], migration);
      await reader.source.close();
    }
    await job.release();
  }
  await sql('DROP PUBLICATION everything');
});

testSource('options that are set again fail the job, unless it skips gaps', async (t) => {
  await sql('CREATE TABLE again (id int PRIMARY KEY); CREATE PUBLICATION again FOR TABLE again');
  const job = await suspended(t, 'again', 0, { publication: 'again' });
  const skipping = await suspended(t, 'again', 0, { publication: 'again', ...SKIP_GAPS });
  await sql(`ALTER PUBLICATION again SET (publish = 'insert, update, delete, truncate');
    ${insert('again', 1, 1)}`);
  await t.throwsAsync(job.resume(), { message: /options set again.*onGap=skip/ });
  t.deepEqual(await (await skipping.resume()).read(1), ids(1, 1));
  t.regex(skipping.warnings.join(), /options set again/);
});

testSource('a publication may omit only the changes that the job does without', async (t) => {
  await sql(`CREATE TABLE outbox (id int); ${insert('outbox', 1, 1)};
    CREATE PUBLICATION appends FOR TABLE outbox WITH (publish = 'insert')`);
  const open = async (settings: Settings) =>
    (await submit(t, 'outbox', { publication: 'appends', ...settings })).open();
  await t.throwsAsync(open({}), { message: /appends does not publish update, delete, truncate/ });
  await t.throwsAsync(open({ deletes: 'skip' }), { message: /does not publish update, so/ });
  for (const settings of [SKIP_GAPS, { updates: 'skip', deletes: 'skip' }])
    t.deepEqual(await (await open(settings)).read(1), ids(1, 1));
});

testSource('plain rows fail at a change that they cannot express, unless told', async (t) => {
  await sql('CREATE TABLE plain (id int PRIMARY KEY, n int)');
  const [first, updated, second] = [
    { id: 1, n: 0 },
    { id: 1, n: 5 },
    { id: 2, n: 0 },
  ];
  const cases: [Settings, RegExp | object[]][] = [
    [{}, /rows have been deleted.*deletes=skip/],
    [{ deletes: 'skip' }, [first, updated, second]],
    [{ job: COUNT, deletes: 'skip' }, /would count twice in the step counted/],
    [{ job: COUNT, deletes: 'skip', updates: 'emit' }, [first, updated, second]],
    [{ job: COUNT, deletes: 'skip', updates: 'skip' }, [first, second]],
  ];
  const jobs = [];
  for (const [settings] of cases) jobs.push(await suspended(t, 'plain', 0, settings));
  await sql(`INSERT INTO plain VALUES (1, 0); UPDATE plain SET n = 5; DELETE FROM plain;
    TRUNCATE plain; INSERT INTO plain VALUES (2, 0)`);
  for (const [i, [, expected]] of cases.entries()) {
    const reader = await jobs[i].resume();
    if (expected instanceof RegExp) await t.throwsAsync(reader.read(3), { message: expected });
    else t.deepEqual(parse(await reader.read(expected.length)), expected);
    t.deepEqual(jobs[i].warnings, []);
    await reader.source.close();
    await jobs[i].release();
  }
});

testSource('a position of an earlier release resumes, and is watched from then on', async (t) => {
  await sql('CREATE TABLE aged (id int PRIMARY KEY); CREATE PUBLICATION aged FOR TABLE aged');
  const job = await suspended(t, 'aged', 0, { publication: 'aged' });
  const { lsn } = job.position as { lsn: string };
  await sql(insert('aged', 1, 1));
  const reader = await job.open({ kind: 'changes', lsn, partial: null });
  t.deepEqual(await reader.read(1), ids(1, 1));
  await sql('ALTER PUBLICATION aged DROP TABLE aged; ALTER PUBLICATION aged ADD TABLE aged');
  await t.throwsAsync(job.open(reader.source.position), { message: /added again/ });
});

testSource('a swap by rename fails a running job, which resumes if it is undone', async (t) => {
  await sql(`CREATE TABLE live (id int PRIMARY KEY); ${insert('live', 1, 1)}`);
  const job = await suspended(t, 'live', 1);
  const reader = await job.resume();
  await sql('ALTER TABLE live RENAME TO retired; CREATE TABLE live (id int PRIMARY KEY)');
  await t.throwsAsync(reader.read(1), { message: /renamed to public.retired, and another table/ });
  await sql(`DROP TABLE live; ${insert('retired', 2, 2)}`);
  t.deepEqual(await (await job.resume()).read(1), ids(2, 2));
  t.regex(job.warnings.join(), /renamed to public.retired, and the job follows it there/);
});

testSource('changes that PostgreSQL never reports fail a job that depends on them', async (t) => {
  const upsert = { job: UPSERT };
  const attach =
    'BEGIN; CREATE TABLE @_2 (LIKE @); COMMIT; ALTER TABLE @ ATTACH PARTITION @_2 DEFAULT';
  const migrations: [migration: string, failure: RegExp | null, settings?: Settings][] = [
    ['CREATE TABLE @_2 PARTITION OF @ DEFAULT', null],
    ['ALTER TABLE @ DETACH PARTITION @_1', /attached, detached or dropped/],
    ['ALTER TABLE @ DETACH PARTITION @_1', null, { deletes: 'skip' }],
    [attach, /attached, detached or dropped/, { deletes: 'skip' }],
    ['CREATE UNLOGGED TABLE @_2 PARTITION OF @ DEFAULT; ALTER TABLE @_2 SET LOGGED', /unlogged/],
    ['TRUNCATE @_1', /a partition has been truncated/],
    ['ALTER TABLE @ ALTER cents TYPE int USING cents * 100', /ALTER TABLE has rewritten/],
    ['ALTER TABLE @ ALTER cents TYPE bigint', null, { updates: 'skip' }],
    ['ALTER TABLE @ ADD fee int', null, upsert],
    ['ALTER TABLE @ ADD fee int DEFAULT 7', /does not report its default in existing rows/, upsert],
    ['ALTER TABLE @ RENAME cents TO amount', /the column amount has been dropped, renamed/, upsert],
    ['ALTER TABLE @ RENAME cents TO amount; ALTER TABLE @ ADD fee int DEFAULT 7', null],
  ];
  for (const [i, [migration, failure, settings]] of migrations.entries()) {
    await sql(partitioned(`quiet${i}`, ', cents int'));
    const job = await suspended(t, `quiet${i}`, 0, settings);
    await sql(migration.replaceAll('@', `quiet${i}`));
    if (failure === null) await (await job.resume()).source.close();
    else await t.throwsAsync(job.resume(), { message: failure }, migration);
    t.deepEqual(job.warnings, [], migration);
    await job.release();
  }
});

testSource('a job that can be repaired keeps its slot', async (t) => {
  await sql(partitioned('repaired'));
  const job = await suspended(t, 'repaired', 0, SKIP_GAPS);
  await sql(
    `CREATE UNLOGGED TABLE repaired_2 PARTITION OF repaired DEFAULT; ${insert('repaired', 1, 1)}`,
  );
  await t.throwsAsync(job.resume(), { message: /repaired_2 is unlogged/ });
  await sql(
    'ALTER TABLE repaired_2 SET LOGGED; ALTER TABLE repaired DROP CONSTRAINT repaired_pkey',
  );
  await t.throwsAsync(job.resume(), { message: /no usable replica identity.*run the job again/ });
  await sql('ALTER TABLE repaired ADD PRIMARY KEY (id)');
  t.deepEqual(await (await job.resume()).read(1), ids(1, 1));
});

testSource('a key that is lost while a running job reconnects is unpublished', async (t) => {
  await sql('CREATE TABLE unkeyed (id int PRIMARY KEY)');
  const job = await suspended(t, 'unkeyed', 0);
  await sql('ALTER TABLE unkeyed DROP CONSTRAINT unkeyed_pkey');
  const reader = await job.open(job.position, undefined, true);
  await t.throwsAsync(reader.read(1), { message: /stopped following/ });
  // An UPDATE could fail all the same, because a test beside this one publishes all tables.
  t.deepEqual(
    await sql("SELECT oid FROM pg_publication_rel WHERE prrelid = 'unkeyed'::regclass"),
    [],
  );
});

testSource('publishing several tables does not deadlock with a migration', async (t) => {
  await sql('CREATE TABLE lefts (id int PRIMARY KEY); CREATE TABLE rights (id int PRIMARY KEY)');
  const tables = [(await submit(t, 'lefts')).context, (await submit(t, 'rights')).context];
  const [migration, job] = [await Connection.open(tables[0]), await Connection.open(tables[0])];
  await migration.query("BEGIN; SET LOCAL lock_timeout = '500ms'; CREATE INDEX ON rights (id)");
  const options = { version, claim: null };
  const publishing = prepareSlot(tables as never, job, options);
  await untilBlocked('rights');
  await t.notThrowsAsync(migration.query('CREATE INDEX ON lefts (id); COMMIT'));
  await publishing;
  t.deepEqual(
    await sql(
      "SELECT count(*) FROM pg_publication_rel WHERE prrelid::regclass::text IN ('lefts', 'rights')",
    ),
    ['2'],
  );
});

testSource('a new partition without the full identity yields no false nulls', async (t) => {
  await sql(`${partitioned('logs', ', n int, body text')};
    ALTER TABLE logs REPLICA IDENTITY FULL; ALTER TABLE logs_1 REPLICA IDENTITY FULL`);
  const job = await suspended(t, 'logs', 0, { envelope: true });
  await sql(`CREATE TABLE logs_2 PARTITION OF logs DEFAULT;
    INSERT INTO logs VALUES (11, 0, ${LARGE}), (1, 0, NULL); UPDATE logs SET id = 12 WHERE id = 11;
    DELETE FROM logs WHERE id = 1`);
  const [body] = await sql(`SELECT ${LARGE}`);
  t.deepEqual(parse(await (await job.resume()).read(4)).slice(2), [
    { op: 'update', before: { id: 11 }, after: { id: 12, n: 0, body }, unchanged: ['body'] },
    { op: 'delete', before: { id: 1, n: 0, body: null }, after: null },
  ]);
  t.regex(job.warnings.join(), /partition logs_2 has another replica identity/);
});

testSource('large values are read from a table that has been altered since', async (t) => {
  await sql(`CREATE TABLE memos (id int PRIMARY KEY, n int, gone text, kept jsonb);
    INSERT INTO memos VALUES (1, 0, ${LARGE}, to_jsonb(${LARGE}))`);
  const job = await suspended(t, 'memos', 1, SKIP_GAPS);
  await sql('UPDATE memos SET n = 1');
  await sql("ALTER TABLE memos DROP gone, ALTER kept TYPE text USING kept #>> '{}'");
  const [kept] = await sql(`SELECT ${LARGE}`);
  t.deepEqual(parse(await (await job.resume()).read(1)), [{ id: 1, n: 1, kept }]);
});

testSource('a large value is found in a renamed column, or reported as missing', async (t) => {
  await sql(
    `CREATE TABLE texts (id int PRIMARY KEY, n int, doc text); INSERT INTO texts VALUES (1, 0, ${LARGE})`,
  );
  const early = await suspended(t, 'texts', 1);
  const late = await suspended(t, 'texts', 1, SKIP_GAPS);
  await sql('UPDATE texts SET n = 1');
  await sql('ALTER TABLE texts RENAME doc TO body; ALTER TABLE texts RENAME id TO number');
  const [doc] = await sql(`SELECT ${LARGE}`);
  t.deepEqual(parse(await (await early.resume()).read(1)), [{ id: 1, n: 1, doc }]);
  await sql('ALTER TABLE texts DROP n');
  t.deepEqual(parse(await (await late.resume()).read(1)), [{ id: 1, n: 1 }]);
  t.regex(late.warnings.join(), /its record lacks doc/);
});

testSource('an update whose large value is gone is a dead letter, or fails state', async (t) => {
  await sql(
    `CREATE TABLE drafts (id int PRIMARY KEY, n int, body text); INSERT INTO drafts VALUES (1, 0, ${LARGE})`,
  );
  const follow = (settings: Settings) =>
    suspended(t, 'drafts', 1, { deletes: 'skip', ...settings });
  const rejecting = [await follow({ job: UPSERT, ...SKIP_GAPS }), await follow({})];
  const counting = await follow({ job: COUNT, updates: 'emit' });
  await sql("UPDATE drafts SET n = 1; DELETE FROM drafts; INSERT INTO drafts VALUES (2, 0, 'b')");
  for (const job of rejecting) {
    const reader = await job.resume();
    t.deepEqual(parse(await reader.read(1)), [{ id: 2, n: 0, body: 'b' }]);
    t.regex(reader.rejected.join(), /its record lacks body/);
  }
  await t.throwsAsync((await counting.resume()).read(1), { message: /lacks body.*onGap=skip/ });
});

// Other tests could hold up this process for longer than the timeouts.
testUnless(
  postgresMissing,
  "the server's timeouts end neither a slow copy nor a quiet stream",
  async (t) => {
    const timeouts = ['statement_timeout', 'lock_timeout', 'idle_in_transaction_session_timeout'];
    if (version >= 14) timeouts.push('idle_session_timeout');
    if (version >= 17) timeouts.push('transaction_timeout');
    await sql(`CREATE USER hurried SUPERUSER PASSWORD '${PASSWORD}'; CREATE TABLE rare (id int PRIMARY KEY, at interval, body text);
    INSERT INTO rare VALUES (1, '1 day', ${LARGE}); CREATE VIEW slow AS SELECT 1 AS id FROM pg_sleep(2);
    ${timeouts.map((name) => `ALTER USER hurried SET ${name} = 1500`).join('; ')}`);
    const followed = await (await suspended(t, 'rare', 1, { user: 'hurried' })).resume();
    const slow = await (await submit(t, 'slow', { user: 'hurried', follow: false })).open();
    t.deepEqual(await slow.read(2), ids(1, 1));
    await sql("UPDATE rare SET at = '2 days'");
    const [body] = await sql(`SELECT ${LARGE}`);
    t.deepEqual(parse(await followed.read(1)), [{ id: 1, at: 'P2D', body }]);
  },
  { isSerial: true },
);

testUnless(poolerMissing, 'a pooled session keeps its settings', async (t) => {
  await server.startPooler();
  await sql(`CREATE USER pooled SUPERUSER PASSWORD '${PASSWORD}'; ALTER USER pooled SET lock_timeout = '7s';
    CREATE TABLE spans (id int PRIMARY KEY, span interval); INSERT INTO spans VALUES (1, '1 day')`);
  const url = server.pooledUrl('spans', 'pooled');
  const reader = await (await submit(t, 'spans', { url, follow: false })).open();
  t.deepEqual(await reader.read(2), ['{"id":1,"span":"P1D"}']);
  // The pooler hands out the session that was used last.
  const settings = "SELECT current_setting('lock_timeout'), span FROM spans";
  t.deepEqual(await server.pooledSql(settings, 'pooled'), ['7s|1 day']);
});

/** Follows a table in a new database with this encoding, and inserts the byte 0x81. */
async function followInvalidByte(t: ExecutionContext, encoding: string) {
  const own = new PostgresServer();
  t.teardown(() => own.remove());
  await own.start();
  await own.sql(`UPDATE pg_database SET encoding = pg_char_to_encoding('${encoding}')`);
  own.renewSessions();
  await own.sql('CREATE TABLE towns (id int PRIMARY KEY, name text, tags json)');
  await own.sql('INSERT INTO towns VALUES (1)');
  const reader = await (await submitSource(t, own, 'towns')).open();
  await reader.read(1);
  await own.sql(String.raw`INSERT INTO towns VALUES (2, E'a\x81', E'["\x81"]'), (3, 'b', NULL)`);
  return reader;
}

testSource('a change keeps the bytes of a SQL_ASCII database', async (t) => {
  const reader = await followInvalidByte(t, 'SQL_ASCII');
  t.deepEqual(parse(await reader.read(2)), [
    { id: 2, name: 'a\udc81', tags: ['\udc81'] },
    { id: 3, name: 'b', tags: null },
  ]);
});

testSource('a change that has no UTF-8 form asks for a restart', async (t) => {
  const reader = await followInvalidByte(t, 'WIN1252');
  await t.throwsAsync(reader.read(2), { message: /as UTF-8 .* start over with --restart/ });
});
