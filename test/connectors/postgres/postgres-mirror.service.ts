/** Mirrors through the command line. `npm run soak -- mirror` adds kills and Kafka. */
import { existsSync } from 'node:fs';
import { DatabaseSync } from 'node:sqlite';
import test from 'ava';
import { seededRandom } from '../../../src/core/index.ts';
import type { Running } from '../../e2e/helpers/place.ts';
import { oneLine } from '../../helpers/one-line.ts';
import { until } from '../../helpers/poll.ts';
import { testUnless } from '../../helpers/skip.ts';
import { Bank, comparable } from './bank.ts';
import { MirrorJob, untilHoldsIn } from './mirror-job.ts';
import { PostgresServer, postgresMissing } from './server.ts';

const server = new PostgresServer();
const [bank, ledger] = ['accounts', 'ledger'].map(
  (name) => new Bank(server, name, seededRandom(1)),
);

// A bank locks the progress table while it is created, which must not happen beside a test.
test.before(async () => {
  if (postgresMissing !== null) return;
  await server.start();
  await bank.create();
  await ledger.create();
});
test.after.always(() => server.remove());

const untilHolds = (running: Running, condition: string) =>
  untilHoldsIn(server, running, condition);
const hasTable = (name: string) => `EXISTS (SELECT FROM pg_class WHERE relname = '${name}')`;

function rowsOf(table: string): Promise<string[]> {
  return server.sql(`SELECT * FROM ${table} ORDER BY 1`);
}

function definitionOf(table: string): Promise<string[]> {
  return server.sql(`SELECT attname || ' ' || format_type(atttypid, atttypmod) FROM pg_attribute
    WHERE attrelid = '${table}'::regclass AND attnum > 0 AND NOT attisdropped
    UNION SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = '${table}'::regclass AND contype = 'p'
    ORDER BY 1`);
}

testUnless(
  postgresMissing,
  'mirrors follow every kind of change, and show only whole transactions',
  async (t) => {
    const job = new MirrorJob(t, server, 'accounts');
    const sinks = [
      "url('copy')",
      `url('${bank.checked}')`,
      "'sqlite:copy.db/accounts'",
      "'copy.jsonl'",
    ];
    const body = sinks.map((sink) => `changes.to(${sink}, apply=True)`).join('\n');
    let running = job.start(body, '--tasks', '2');
    const digestOf = (table: string) =>
      `(SELECT md5(string_agg(jsonb_strip_nulls(to_jsonb(t))::text, '' ORDER BY region, id)) FROM ${table} t)`;
    const caughtUp = () =>
      untilHolds(running, `${digestOf(bank.checked)} = ${digestOf('accounts')}`);
    await caughtUp();
    await bank.change(30);
    await bank.addColumn();
    await caughtUp();
    running.interrupt();
    t.regex((await running.ended).stderr, /runs as one task instead of 2, because apply=True/);

    await bank.truncate();
    await bank.change(30);
    running = job.start(body, '--tasks', '2');
    await caughtUp();
    await bank.addColumn();
    await caughtUp();
    await bank.change(10);
    await caughtUp();
    t.regex(
      await job.stop(running),
      /does not report its default in existing rows, so the table is copied again/,
    );

    const rows = await bank.sourceRows();
    t.deepEqual(await bank.exactRows('copy'), await bank.exactRows('accounts'));
    t.deepEqual(await definitionOf('copy'), await definitionOf('accounts'));
    t.deepEqual(bank.sqliteRows(job.place.path('copy.db')), rows);
    t.deepEqual(comparable(job.place.lines('copy.jsonl').map((line) => JSON.parse(line))), rows);
    await bank.readCommits();
    t.true(bank.reads > 3);
    t.deepEqual(bank.violations, []);
  },
);

testUnless(
  postgresMissing,
  'the check of commits reports an emptied mirror, but not a concurrent commit of another sink',
  async (t) => {
    const advance = (writer: string) =>
      `UPDATE rainstorm_progress SET delivered = delivered + 1 WHERE writer = '${writer}'`;
    await server.sql("INSERT INTO rainstorm_progress VALUES ('a', '', 0, 0), ('b', '', 0, 0)");
    const commit = await server.begin(`INSERT INTO ${ledger.checked} SELECT * FROM ledger;
      ${advance('a')}; SET CONSTRAINTS ALL IMMEDIATE`);
    await server.sql(advance('b'));
    await commit();
    await ledger.readCommits();
    t.deepEqual(ledger.violations, []);
    await server.sql(`${advance('a')}; DELETE FROM ${ledger.checked}`);
    await ledger.readCommits();
    t.regex(ledger.violations.join(), /^a commit has the total NULL[^,]*,[^,]*$/);
  },
);

testUnless(postgresMissing, 'a stop during the snapshot leaves the mirrors complete', async (t) => {
  // More than the source reads ahead of a step that waits.
  await server.sql(`CREATE TABLE scans (id int PRIMARY KEY, image text);
    INSERT INTO scans SELECT id, repeat('x', 20000) FROM generate_series(1, 1500) id`);
  const job = new MirrorJob(t, server, 'scans');
  const [waiting, stopping] = ['waiting', 'stopping'].map((name) => job.place.path(name));
  const running = job.start(`import os, time
@changes.transform
def without_image(change):
    while not os.path.exists('${stopping}'):
        open('${waiting}', 'w').close()
        time.sleep(0.05)
    del change['after']['image']
    return change
changes.to(url('scan_ids'), apply=True).to('scans.jsonl', apply=True)`);
  await until(() => existsSync(waiting), { what: 'the first row' });
  const stop = job.place.start(['stop', 'job']);
  await until(() => stop.stderr().includes('Draining'), { what: 'the stop to be accepted' });
  job.place.write('stopping', '');
  t.like(await stop.ended, { code: 0 });
  t.like(await running.ended, { code: 0 });
  t.deepEqual(await server.sql('SELECT count(*) FROM scan_ids'), ['1500']);
  t.is(job.place.lines('scans.jsonl').length, 1500);
});

const WITHOUT_BEGIN = `
from rainstorm.runtime.mirror import Transactions
Transactions.notify = lambda *_: None`;
/** One transaction has more results than a batch. */
const COPIES = `
@changes.transform
def copies(change):
    yield from ({'n': n} for n in range(change['after']['copies']))
changes.to(url(TARGET))`;

for (const [name, plant, sizes] of [
  ['a transaction reaches a table that only appends whole', '', ['60000']],
  ['planted bug: without its marks, a transaction is cut', WITHOUT_BEGIN, null],
] as const) {
  testUnless(postgresMissing, name, async (t) => {
    const table = sizes === null ? 'cut' : 'whole';
    await server.sql(`CREATE TABLE ${table} (copies int PRIMARY KEY); INSERT INTO ${table} VALUES (1);
      CREATE TABLE ${table}_copies (n int, xid bigint DEFAULT txid_current())`);
    const job = new MirrorJob(t, server, table);
    const running = job.start(`${plant}\nTARGET = '${table}_copies'${COPIES}`);
    const count = `(SELECT count(*) FROM ${table}_copies)`;
    await untilHolds(running, `${count} = 1`);
    await server.sql(`TRUNCATE ${table}_copies; INSERT INTO ${table} VALUES (25000), (35000)`);
    await untilHolds(running, `${count} = 60000`);
    await job.stop(running);
    const commits = await server.sql(`SELECT count(*) FROM ${table}_copies GROUP BY xid`);
    if (sizes === null) t.true(commits.length > 1);
    else t.deepEqual(commits, [...sizes]);
  });
}

testUnless(
  postgresMissing,
  'a change that a step or the table refuses stops a mirror, which then resumes',
  async (t) => {
    await server.sql(`CREATE TABLE people (id int PRIMARY KEY, email text, boss int); INSERT INTO people VALUES (1, 'A@x');
    CREATE TABLE staff (id int PRIMARY KEY, email text CONSTRAINT short CHECK (length(email) < 5),
      boss int REFERENCES staff ON UPDATE CASCADE ON DELETE CASCADE, badge serial)`);
    const job = new MirrorJob(t, server, 'people');
    const body = (email: string) => `
@changes.transform
def lower(change):
    if row := change['after']:
        row['email'] = ${email}.lower()
    return change
changes.to(url('staff'), apply=True)`;
    const first = job.start(body("row['email']"));
    await untilHolds(first, 'EXISTS (SELECT FROM staff)');
    await server.sql("INSERT INTO people VALUES (2, 'B@x', 1), (3, NULL, 2), (4, 'Long@x', 1)");
    const failed = await first.ended;
    t.is(failed.code, 1);
    t.regex(
      oneLine(failed.stderr),
      /lower failed on .*AttributeError.*a mirror leaves out no change/s,
    );

    const fixed = body("(row['email'] or '')");
    const rejected = await job.start(fixed, '--keep-state').ended;
    t.is(rejected.code, 1);
    t.regex(
      oneLine(rejected.stderr),
      /cannot apply the change of .*long@x.*violates check constraint "short"/,
    );
    t.deepEqual(await rowsOf('staff'), ['1|a@x|NULL|1']);

    // The row keeps its badge and its staff, because its key is updated.
    await server.sql(`ALTER TABLE staff DROP CONSTRAINT short;
    UPDATE people SET id = 9 WHERE id = 1; DELETE FROM people WHERE id = 3`);
    const last = job.start(fixed);
    await untilHolds(last, 'EXISTS (SELECT FROM staff WHERE id = 9)');
    t.deepEqual(await server.sql('SELECT id, email, boss, badge = 1 FROM staff ORDER BY id'), [
      '2|b@x|9|f',
      '4|long@x|9|f',
      '9|a@x|NULL|t',
    ]);
    await job.stop(last);
  },
);

testUnless(
  postgresMissing,
  'a mirror keeps the values that JSON or Python would change, or fails',
  async (t) => {
    await server.sql(`CREATE TABLE probes (id int PRIMARY KEY, doc jsonb, docs jsonb[], hours int[], gain float8, mass numeric, due date);
    INSERT INTO probes VALUES
      (1, '{"pi": 3.14159265358979323846, "cost": 2.50}', '{"null",NULL}', '[0:1]={5,6}', 'NaN', 'NaN', NULL),
      (2, 'null', '{{1,2},{3,4}}', '{5}', '-0', 1.50, NULL), (3, '"null"', '{"[1]"}', '[2:2]={5}', '-Infinity', 0, NULL);
    CREATE VIEW probe_docs AS SELECT id, doc FROM probes WHERE id = 1;
    CREATE TABLE stepped (LIKE probes INCLUDING ALL)`);
    const job = new MirrorJob(t, server, 'probes', { follow: false });
    const body = (more: string) => `
typed = rainstorm.changes(url('public.probes'), typed=True)
rainstorm.jsonl(url('probe_docs')).to(url('copied_docs', '&keep=last&keyBy=id'))
changes.to(url('plain_probes'), apply=True).to('sqlite:probes.db/probes', apply=True)
typed.to(url('typed_probes'), apply=True)
@changes.transform
def edit(change):
    if change['after']['id'] == 3:
        ${more}
    return change
changes.to(url('stepped'), apply=True)`;
    const edited = body("change['after']['hours'] = [9]");
    const copied = await job.start(edited).ended;
    t.is(copied.code, 0, copied.stderr);
    const rows = await rowsOf('probes');
    t.deepEqual(await rowsOf('plain_probes'), rows);
    t.deepEqual(await rowsOf('typed_probes'), rows);
    t.deepEqual(await rowsOf('stepped'), rows.with(2, rows[2].replace('[2:2]={5}', '{9}')));
    t.deepEqual(await rowsOf('copied_docs'), await rowsOf('probe_docs'));
    const copy = new DatabaseSync(job.place.path('probes.db'));
    t.teardown(() => copy.close());
    t.like(copy.prepare('SELECT doc, gain FROM probes WHERE id = 3').get(), {
      doc: '"null"',
      gain: -Infinity,
    });

    const crashed = await job.start(body('import os; os._exit(9)')).ended;
    t.is(crashed.code, 1);
    t.regex(crashed.stderr, /exited with 9 while it handled a record, and a mirror leaves out no/);

    await server.sql("UPDATE probes SET due = 'infinity' WHERE id = 2");
    const unconverted = await job.start(edited, '--restart').ended;
    t.is(unconverted.code, 1);
    t.regex(
      oneLine(unconverted.stderr),
      /cannot convert 'infinity'.*A mirror leaves out no change/s,
    );
  },
);

testUnless(
  postgresMissing,
  'a mirror deletes rows that it did not write only with consent',
  async (t) => {
    await server.sql(`CREATE TABLE items (id int PRIMARY KEY); INSERT INTO items VALUES (1), (2);
    CREATE TABLE stock (id int PRIMARY KEY); INSERT INTO stock VALUES (7)`);
    const job = new MirrorJob(t, server, 'items', { follow: false });
    const body = "changes.to(url('stock'), apply=True)";
    t.regex(oneLine((await job.start(body).ended).stderr), /stock is not empty.*--overwrite/);
    t.is((await job.start("changes.to(url('stock', '&again=append'), apply=True)").ended).code, 0);
    t.deepEqual(await rowsOf('stock'), ['1', '2', '7']);
    await server.sql('DELETE FROM items');
    t.is((await job.start(body).ended).code, 0);
    t.deepEqual(await rowsOf('stock'), []);
  },
);

testUnless(
  postgresMissing,
  'a mirror is refused if its key cannot identify the changed rows',
  async (t) => {
    await server.sql(`CREATE TABLE keyless (n int); ALTER TABLE keyless REPLICA IDENTITY FULL;
    CREATE TABLE deferred (id int PRIMARY KEY DEFERRABLE); ALTER TABLE deferred REPLICA IDENTITY FULL;
    CREATE TABLE seats (id int PRIMARY KEY, place int UNIQUE DEFERRABLE, guest text); ALTER TABLE seats REPLICA IDENTITY FULL;
    CREATE TABLE users (id int PRIMARY KEY, email text)`);
    for (const [table, options, problem] of [
      ['keyless', '', /has no primary key; add one, or name unique columns with key=/],
      ['keyless', ", key='n'", /no unique index on \(n\).*create a unique index/],
      ['deferred', '', /key is deferrable/],
      ['seats', ", key='place'", /key is deferrable/],
      ['seats', ", key='guest'", /no unique index on \(guest\).*use the key \(id\)/],
      ['users', ", key='email'", /does not report the old value of the key 'email'/],
    ] as const) {
      const { code, stderr } = await new MirrorJob(t, server, table).start(
        `changes.to('out.jsonl', apply=True${options})`,
      ).ended;
      t.is(code, 2, stderr);
      t.regex(oneLine(stderr), problem);
    }
  },
);

testUnless(
  postgresMissing,
  'one of the tables of a slot may start to skip deletions',
  async (t) => {
    await server.sql(`CREATE TABLE notes (id int PRIMARY KEY); CREATE TABLE mails (LIKE notes INCLUDING ALL);
    CREATE TABLE mails_sent (LIKE mails); INSERT INTO mails VALUES (1)`);
    const job = new MirrorJob(t, server, 'notes');
    const start = (options: string) =>
      job.start(`changes.to('notes.jsonl', apply=True)
rainstorm.jsonl(url('mails', '${options}'), follow=True).to(url('mails_sent'))`);
    const failing = start('');
    await untilHolds(failing, 'EXISTS (TABLE mails_sent)');
    await server.sql('DELETE FROM mails; INSERT INTO mails VALUES (2)');
    t.regex((await failing.ended).stderr, /rows have been deleted/);
    const resumed = start('&deletes=skip');
    await untilHolds(resumed, 'EXISTS (SELECT FROM mails_sent WHERE id = 2)');
    await job.stop(resumed);
    t.deepEqual(await rowsOf('mails_sent'), ['1', '2']);
  },
);

testUnless(postgresMissing, 'a filter deletes the row whose update it drops', async (t) => {
  await server.sql(`CREATE TABLE tasks (id int PRIMARY KEY, status text); CREATE TABLE tasks_open (LIKE tasks INCLUDING ALL);
    CREATE TABLE chores (LIKE tasks); ALTER TABLE chores REPLICA IDENTITY FULL; CREATE TABLE chores_open (LIKE chores);
    INSERT INTO tasks VALUES (1, 'open'), (2, 'open'), (3, 'done'); INSERT INTO chores TABLE tasks`);
  const job = new MirrorJob(t, server, 'tasks');
  const running = job.start(`chores = rainstorm.changes(url('chores'), follow=True)
for stream, name in ((changes, 'tasks_open'), (chores, 'chores_open')):
    stream.filter(lambda change: not change['after'] or change['after']['status'] == 'open')
    stream.to(url(name), apply=True)`);
  await untilHolds(running, 'EXISTS (TABLE tasks_open) AND EXISTS (TABLE chores_open)');
  const change = (table: string) => `UPDATE ${table} SET status = 'closed' WHERE id IN (1, 3);
    INSERT INTO ${table} VALUES (4, 'open');`;
  await server.sql(change('tasks') + change('chores'));
  await untilHolds(running, 'EXISTS (SELECT FROM chores_open WHERE id = 4)');
  await job.stop(running);
  for (const table of ['tasks_open', 'chores_open'])
    t.deepEqual(await rowsOf(table), ['2|open', '4|open']);
});

testUnless(
  postgresMissing,
  'two mirrors in one file have the types of their own sources',
  async (t) => {
    await server.sql(`CREATE TABLE files (id uuid PRIMARY KEY, data bytea); CREATE TABLE rates (id int PRIMARY KEY, data numeric(4,2), extra jsonb);
    INSERT INTO rates VALUES (1, 1.5, 'null'), (2, NULL, NULL)`);
    const { code, stderr } = await new MirrorJob(t, server, 'rates', { follow: false }).start(`
rainstorm.changes(url('files')).to(url('files_copy'), apply=True)
changes.transform(dict)
changes.to(url('rates_copy'), apply=True)`).ended;
    t.is(code, 0, stderr);
    t.deepEqual(await definitionOf('files_copy'), await definitionOf('files'));
    t.deepEqual(await definitionOf('rates_copy'), await definitionOf('rates'));
    t.deepEqual(await rowsOf('rates_copy'), ['1|1.50|null', '2|NULL|NULL']);
  },
);

testUnless(postgresMissing, 'a mirror follows wider types, and rounds nothing', async (t) => {
  const migrations = [
    ['numeric(10,2)', '1.5', 'numeric(12,4)', '1.2345'],
    ['numeric(4,1)[]', "'{1.5}'", 'numeric[]', "'{1.2345}'"],
    ['int', '1', 'bigint', '5000000000'],
    ['int', '1', 'text', "'007'"],
    ['int', '1', 'double precision', '0.5'],
    ['real', '0.5', 'double precision', '0.123456789012345'],
    ['date', "'2026-03-01'", 'timestamptz', "'2026-03-01 10:30+00'"],
    ['timestamp(0)', "'2026-03-01 10:30'", 'timestamp', "'2026-03-01 10:30:00.75'"],
    ['varchar(2)', "'ab'", 'varchar(9)', "'ab   '"],
  ];
  const listed = (text: (migration: string[], column: string) => string) =>
    migrations.map((migration, i) => text(migration, `c${i}`)).join();
  await server.sql(`CREATE TABLE wider (id int PRIMARY KEY, ${listed(([type], c) => `${c} ${type}`)});
    INSERT INTO wider VALUES (1, ${listed(([, value]) => value)})`);
  const job = new MirrorJob(t, server, 'wider');
  const running = job.start("changes.to(url('wider_copy'), apply=True)");
  await untilHolds(running, hasTable('wider_copy'));
  await server.sql(`ALTER TABLE wider ${listed(([, , type], c) => `ALTER ${c} TYPE ${type}`)};
    INSERT INTO wider VALUES (2, ${listed(([, , , value]) => value)})`);
  const added = (table: string) => server.sql(`SELECT * FROM ${table} WHERE id = 2`);
  await until(async () => (await added('wider_copy')).length > 0, { what: 'the new row' });
  t.deepEqual(await added('wider_copy'), await added('wider'));
  await job.stop(running);
});

testUnless(
  postgresMissing,
  'only a migration of what a query reads makes it copy the table again',
  async (t) => {
    await server.sql(`CREATE TYPE stage AS ENUM ('new'); CREATE DOMAIN stages AS stage[];
    CREATE TABLE tickets (id int PRIMARY KEY, stages stages, note int, old int);
    INSERT INTO tickets VALUES (1, '{new}', 1, 1)`);
    const job = new MirrorJob(t, server, 'tickets');
    const running = job.start(
      "rainstorm.sql('SELECT stages[1] AS stage, sum(id) AS n FROM t GROUP BY 1', t=changes).to(url('stage_sums'))",
    );
    const untilSums = (sums: string) =>
      untilHolds(running, `(SELECT string_agg(stage || n, ' ') FROM stage_sums) = '${sums}'`);
    await untilHolds(running, hasTable('stage_sums'));
    await untilSums('new1');
    // The rename produces a warning, which shows that the catalog has been checked.
    await server.sql(`ALTER TYPE stage ADD VALUE 'done';
    ALTER TABLE tickets DROP old, ALTER note TYPE text, ADD grade int DEFAULT 7;
    ALTER TABLE tickets RENAME TO issues; CREATE VIEW tickets AS TABLE issues`);
    await until(() => /renamed to/.test(running.stderr()), { what: 'the check' });
    await server.sql(
      "DROP VIEW tickets; ALTER TABLE issues RENAME TO tickets; ALTER TYPE stage RENAME VALUE 'new' TO 'open'",
    );
    await untilSums('open1');
    const copies = (await job.stop(running))
      .match(/[^:]*copied again/g)
      ?.filter((line) => /so the/.test(line));
    t.deepEqual(
      [...new Set(copies)].map((line) => /enum has been renamed/.test(line)),
      [true],
    );
  },
);

testUnless(postgresMissing, 'a query fails if a column that it reads is altered', async (t) => {
  const query = "rainstorm.sql('SELECT sum(n) AS n FROM t', t=changes).to('out.txt')";
  const failsAfter = async (table: string, body: string, ...migrations: string[]) => {
    await server.sql(`CREATE TABLE ${table} (id int PRIMARY KEY, n int, note text);
      INSERT INTO ${table} VALUES (1, 5)`);
    const job = new MirrorJob(t, server, table);
    const running = job.start(body);
    for (const [i, migration] of migrations.entries()) {
      await job.place.untilLines(i + 1);
      await server.sql(`ALTER TABLE ${table} ${migration}`);
    }
    const { code, stderr } = await running.ended;
    t.is(code, 1);
    const sums = job.place.lines().map((line) => JSON.parse(line).after.n);
    return `${sums} ${oneLine(stderr)}`;
  };
  const [renamed, retyped, shared] = await Promise.all([
    failsAfter(
      'renamed',
      query,
      'DROP note; UPDATE renamed SET n = 6',
      'RENAME n TO m; UPDATE renamed SET m = 7',
    ),
    failsAfter('retyped', query, 'ALTER n TYPE text'),
    failsAfter('shared', `${query}\nchanges.to('log.jsonl')`, 'DROP n'),
  ]);
  t.regex(renamed, /^5,6 .*reads the column n, which has been dropped or renamed/s);
  t.regex(retyped, /^5 .*column n, which has changed its type from int32 to string/s);
  t.regex(shared, /^5 .*reads the column n, which has been dropped or renamed/s);
});

testUnless(
  postgresMissing,
  'a query follows the replica identity and ignores padding',
  async (t) => {
    await server.sql(`CREATE TABLE bins (id int PRIMARY KEY, code int NOT NULL UNIQUE, size char(5));
    ALTER TABLE bins REPLICA IDENTITY USING INDEX bins_code_key;
    INSERT INTO bins VALUES (1, 10, 'big'), (2, 20, 'big'), (3, 30, 'small');
    CREATE TABLE queue (id int PRIMARY KEY DEFERRABLE); ALTER TABLE queue REPLICA IDENTITY FULL`);
    const query = (keys = ''): string =>
      `rainstorm.sql("SELECT list(id ORDER BY id) AS ids FROM t WHERE size = 'big'", t=changes${keys}).to('out.txt')`;
    const job = new MirrorJob(t, server, 'bins');
    const running = job.start(query());
    await job.place.untilLines(1);
    await server.sql(`UPDATE bins SET id = 9 WHERE id = 1; DELETE FROM bins WHERE id = 2;
    UPDATE bins SET size = 'big' WHERE id = 3`);
    await job.place.untilLines(2);
    await job.stop(running);
    t.deepEqual(
      job.place.lines().map((line) => JSON.parse(line).after.ids.join()),
      ['1,2', '3,9'],
    );
    const [hidden, deferrable] = await Promise.all([
      new MirrorJob(t, server, 'bins').start(query(", keys={'t': 'id'}")).ended,
      new MirrorJob(t, server, 'queue').start(query()).ended,
    ]);
    t.regex(hidden.stderr, /does not report the old value of the key id/);
    t.regex(deferrable.stderr, /the key of t is deferrable/);
  },
);
