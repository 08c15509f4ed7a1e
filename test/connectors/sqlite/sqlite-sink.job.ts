/** The SQLite sink, read back by Python. */
import { existsSync, mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import test, { type ExecutionContext } from 'ava';
import { sqliteConnector } from '../../../src/connectors/sqlite/sqlite-connector.ts';
import { sleep, systemClock } from '../../../src/core/index.ts';
import { Place, same } from '../../e2e/helpers/place.ts';
import { oneLine } from '../../helpers/one-line.ts';
import { until } from '../../helpers/poll.ts';
import { tmpDir } from '../../helpers/tmp-dir.ts';
import { type Database, submitSink, testTableSink } from '../sql/table-sink.ts';
import { sqlite } from './python-client.ts';

function database(t: ExecutionContext): Database & { path: string } {
  const path = join(tmpDir(t), 'out.db');
  return {
    path,
    submit: (table, spec, jobName) =>
      submitSink(t, sqliteConnector, { url: `sqlite:${path}/${table}`, jobName }, spec),
    sql: (text) => sqlite(path, text),
  };
}

testTableSink('SQLite', null, database);

test('a new SQLite file after three slashes is refused if SQLAlchemy could create it elsewhere', async (t) => {
  const place = new Place(t);
  const url = `sqlite://${place.path('out.db')}/t`;
  const relative = dirname(place.path(place.path('out.db').slice(1)));
  mkdirSync(relative, { recursive: true });
  const ambiguous = await place.run(['sql', 'SELECT 1 AS n', '-o', url]);
  t.is(ambiguous.code, 2);
  t.true(ambiguous.stderr.includes(`or else sqlite:${place.path('out.db')}/t`), ambiguous.stderr);
  t.false(existsSync(place.path('out.db')));
  rmSync(relative, { recursive: true });
  t.notRegex(await place.done(t, ['sql', 'SELECT 1 AS n', '-o', url]), /warning/);
  t.true(existsSync(place.path('out.db')));
  const missing = place.path('missing/out.db');
  const refused = await place.start(['sql', 'SELECT 1 AS n', '-o', `sqlite://${missing}/t`]).ended;
  t.true(refused.stderr.includes(`for a relative path, write sqlite:${missing.slice(1)}/t`));
  const unread = await place.start(['sql', `FROM 'sqlite://${missing}/t'`]).ended;
  t.true(unread.stderr.includes(`for a relative path, write sqlite:${missing.slice(1)}/t`));
});

test('SQLite stores each value with its own type', async (t) => {
  const db = database(t);
  const writer = await (await db.submit('typed'))();
  const values = [
    '7',
    '"007"',
    '0.1',
    '1E3',
    '1e999',
    '-9223372036854775809',
    'true',
    '{"a": [1]}',
  ];
  await writer.append(...values.map((value) => `{"v":${value}}`));
  t.deepEqual(await db.sql('SELECT typeof(v), v FROM typed'), [
    ...['integer|7', 'text|007', 'real|0.1', 'real|1000.0', 'text|1e999'],
    ...['text|-9223372036854775809', 'integer|1', 'text|{"a": [1]}'],
  ]);
  t.deepEqual(await db.sql('PRAGMA journal_mode'), ['wal']);
});

test('SQLite matches columns regardless of case, and rejects a record with both spellings', async (t) => {
  const db = database(t);
  const writer = await (await db.submit('cased'))();
  const reasons = await writer.deliver('{"Name":"a"}', '{"name":"b","NAME":"c"}', '{"name":"d"}');
  t.regex(Object.values(reasons).join(), /^two fields are named 'NAME'/);
  t.deepEqual(await db.sql('SELECT * FROM cased'), ['a', 'd']);
});

test('SQLite keeps the order of a batch of several chunks, and names the rejected records of each', async (t) => {
  const db = database(t);
  await db.sql('CREATE TABLE long (n INTEGER CHECK (n NOT IN (999, 2400)), name TEXT)');
  const writer = await (await db.submit('long'))();
  const rows = Array.from({ length: 2500 }, (_, n) => ({ n, name: n % 2 === 0 ? 'a"b' : 'é' }));
  const lines = rows.map((row) => (row.n === 1000 ? '[]' : JSON.stringify(row)));
  const rejected = [999, 1000, 2400];
  const rejections = await writer.append(...lines);
  t.deepEqual(
    rejections.map(({ index }) => index),
    rejected,
  );
  t.deepEqual(await db.sql('SELECT count(*) FROM long'), ['0']);
  t.deepEqual(await writer.append(...lines.filter((_, n) => !rejected.includes(n))), []);
  const kept = rows.filter(({ n }) => !rejected.includes(n));
  t.deepEqual(
    await db.sql('SELECT * FROM long'),
    kept.map(({ n, name }) => `${n}|${name}`),
  );
});

test('a locked SQLite database is an outage, and waiting for it does not block the event loop', async (t) => {
  const db = database(t);
  const open = await db.submit('locked');
  const writer = await open();
  const other = new DatabaseSync(db.path);
  t.teardown(() => other.close());
  other.exec('BEGIN IMMEDIATE');
  await t.throwsAsync(writer.append('{"n":1}'), {
    code: 'CONNECTOR_UNAVAILABLE',
    message: /locked/,
  });
  // Only this thread can release the lock, while the sink is waiting for it.
  const reopened = open();
  await sleep(systemClock, 100);
  other.exec('COMMIT');
  await (await reopened).append('{"n":1}');
  t.deepEqual(await db.sql('SELECT n FROM locked'), ['1']);
});

test('a wrong SQLite path is refused at submission, which creates no file', async (t) => {
  const dir = tmpDir(t);
  writeFileSync(join(dir, 'notes.txt'), 'not a database\n'.repeat(100));
  const submit = (rest: string) => submitSink(t, sqliteConnector, { url: `sqlite:${dir}/${rest}` });
  await t.throwsAsync(submit('out.db'), { message: /the table is missing/ });
  await t.throwsAsync(submit('nowhere/out.db/t'), { message: /cannot write to .*nowhere/ });
  await t.throwsAsync(submit('notes.txt/t'), { message: /not a database/ });
  await t.throwsAsync(submit('t'), { message: /is not a file/ });
  await submit('out.db/t');
  t.false(existsSync(join(dir, 'out.db')));
});

test('a name that declared fields rule out is refused before the job starts', async (t) => {
  const place = new Place(t);
  place.write('trips.csv', 'trip,km\n7,12\n');
  await place.done(t, ['sql', "FROM 'trips.csv'", '-o', 'trips.parquet']);
  const refusal = async (file: string, text: string): Promise<string> => {
    const { code, stderr } = await place.run(['run', place.write(file, text)]);
    t.is(code, 2, stderr);
    return stderr;
  };
  const followed = "csv('trips.csv', follow=True)";
  const counted = `${followed}.aggregate({'n': rainstorm.agg.count()}, key='trip')`;
  const typed = "jsonl('trips.parquet').filter(lambda trip: trip['km'])";
  for (const [stream, sink] of [
    [followed, 'sqlite:out.db/t'],
    [counted, 'sqlite:out.db/t'],
    [typed, 'out.csv'],
    [`sql('FROM t', t=rainstorm.${followed})`, 'sqlite:out.db/t'],
  ]) {
    const script = `import rainstorm\nrainstorm.${stream}.to('${sink}', columns=['trp']).run()\n`;
    t.regex(await refusal('copy.py', script), /no column 'trp'.*did you mean 'trip'/s);
  }
  const keyed = `sources: [{ file: trips.parquet }]
stages: [{ name: copy, type: transform, run: identity, keyBy: trp }]
sink: { file: out.txt }
`;
  t.regex(await refusal('job.yaml', keyed), /uses the field 'trp'.*did you mean 'trip'/s);
  await sqlite(place.path('in.db'), 'CREATE TABLE trips (trip INTEGER, trp)');
  const untyped = keyed.replace('file: trips.parquet', "url: 'sqlite:in.db/trips'");
  await place.done(t, ['run', place.write('job.yaml', untyped)]);
});

test('`columns` reaches a table from a URL, --columns, to() and a job file', async (t) => {
  const place = new Place(t);
  place.write('trips.jsonl', '{"trip": 7, "km": 12, "driver": {"name": "A"}}\n');
  place.write(
    'copy.py',
    `import rainstorm
trips = rainstorm.jsonl()
trips.to('sqlite:out.db/declared', columns=['km', 'trip'])
trips.to('sqlite:out.db/in_url?columns=km,trip')
trips.run()
`,
  );
  const to = ['--to', 'sqlite:out.db/flag', '--columns', 'km,trip'];
  await place.done(t, ['run', 'copy.py', 'trips.jsonl', ...to]);
  const file = place.write(
    'job.yaml',
    `sources: [{ file: trips.jsonl }]
stages: [{ name: copy, type: transform, run: identity }]
sink: { url: 'sqlite:out.db/job_file', columns: [km, trip, drivr] }
`,
  );
  const misspelled = await place.run(['run', file]);
  t.is(misspelled.code, 1);
  t.regex(misspelled.stderr, /has the field 'drivr'/);
  for (const table of ['declared', 'in_url', 'flag', 'job_file']) {
    t.deepEqual(await sqlite(place.path('out.db'), `SELECT * FROM ${table}`), ['12|7']);
  }
});

test('a SQLite database that is replaced or loses its log takes no more results', async (t) => {
  const db = database(t);
  const open = await db.submit('moved');
  const gone = { code: 'CONNECTOR_UNAVAILABLE', message: /deleted or replaced/ };
  const first = await open();
  await first.append('{"n":1}');
  rmSync(`${db.path}-wal`);
  await t.throwsAsync(first.append('{"n":2}'), gone);
  await first.destination.close();
  const second = await open();
  await second.append('{"n":2}');
  renameSync(db.path, `${db.path}.old`);
  await sqlite(`${db.path}.new`, 'CREATE TABLE moved (n); INSERT INTO moved VALUES (7)');
  renameSync(`${db.path}.new`, db.path);
  await t.throwsAsync(second.append('{"n":3}'), gone);
  await second.destination.close();
  await t.throwsAsync(open(), { code: 'CONNECTOR_FAILED', message: /has been replaced/ });
  t.deepEqual(await db.sql('SELECT n FROM moved'), ['7']);
  t.deepEqual(await sqlite(`${db.path}.old`, 'SELECT n FROM moved'), ['1', '2']);
});

test('a job does not finish if its SQLite database was deleted after the last result', async (t) => {
  const place = new Place(t);
  const path = place.path('out.db');
  place.write('visits.jsonl', '{"n": 1}\n');
  const sources = [{ file: 'visits.jsonl', follow: true }];
  const spec = { name: 'visits', sources, stages: [same], sink: { url: 'sqlite:out.db/t' } };
  const job = place.start(['run', place.write('job.json', JSON.stringify(spec))]);
  t.teardown(() => job.interrupt());
  const isWritten = async () =>
    existsSync(`${path}-wal`) &&
    (await sqlite(path, "SELECT 1 FROM sqlite_master WHERE name = 't'")).length > 0;
  await until(isWritten, { what: 'the result' });
  for (const suffix of ['', '-wal', '-shm']) rmSync(path + suffix);
  await place.start(['stop', 'visits']).ended;
  const { code, stderr } = await job.ended;
  t.is(code, 1);
  t.regex(stderr, /out\.db is not on/);
});

test('a SQLite trigger that rolls back the transaction has the batch split', async (t) => {
  const db = database(t);
  await db.sql(`CREATE TABLE strict (n integer); CREATE TRIGGER positive BEFORE INSERT ON strict
    WHEN new.n < 0 BEGIN SELECT RAISE(ROLLBACK, 'negative'); END`);
  const writer = await (await db.submit('strict'))();
  t.deepEqual(await writer.append('{"n":1}', '{"n":-1}'), [{ index: null, reason: 'negative' }]);
  await writer.append('{"n":1}');
  t.deepEqual(await db.sql('SELECT n FROM strict'), ['1']);
});

test('one instant is one key in SQLite, whatever its offset', async (t) => {
  const db = database(t);
  await db.sql('CREATE TABLE visits (site, at, n, PRIMARY KEY (site, at))');
  await db.sql("INSERT INTO visits VALUES ('a', '2025-05-01T09:00:00-03:00', 0)");
  const writer = await (await db.submit('visits', { keep: 'last', keyBy: ['site', 'at'] }))();
  const visit = (site: string, time: string, n?: number) =>
    `\t${JSON.stringify({ site, at: `2025-05-01T${time}`, n })}`;
  const rejections = await writer.apply(
    '\\T{"at":"timestamptz"}',
    visit('a', '12:00:00+00:00', 1),
    visit('b', '13:00:00+01:00', 2),
    visit('b', '12:00:00+00:00', 3),
    visit('c', '12:00:00+00:00', 4),
    `\\D${visit('c', '21:00:00+09:00')}`,
  );
  t.deepEqual(rejections, []);
  t.deepEqual(await db.sql('SELECT * FROM visits ORDER BY site'), [
    'a|2025-05-01T09:00:00-03:00|1',
    'b|2025-05-01T13:00:00+01:00|3',
  ]);
});

test('a JSON column of a query holds JSON, unless the table declares another type', async (t) => {
  const place = new Place(t);
  const values = ['"123"', '123', '"str"', 'true', '""', '"{}"', '{}'];
  place.write('in.jsonl', values.map((doc) => `{"doc":${doc}}\n`).join(''));
  const path = place.path('out.db');
  await sqlite(path, 'CREATE TABLE declared (doc JSON, name TEXT)');
  for (const table of ['created', 'declared']) {
    const query = "SELECT doc, doc AS name FROM 'in.jsonl'";
    await place.done(t, ['sql', query, '--types', 'doc=JSON', '--to', `sqlite:${path}/${table}`]);
    t.deepEqual(await sqlite(path, `SELECT doc FROM ${table}`), values);
  }
  t.deepEqual(await sqlite(path, 'SELECT name FROM declared WHERE rowid = 3'), ['str']);
});

test('a query in a Python file appends JSON as the command does', async (t) => {
  const place = new Place(t);
  const values = new Array(50).fill(['"123"', '123', 'true', '"{}"', '{}']).flat();
  place.write('in.jsonl', values.map((doc) => `{"doc":${doc}}\n`).join(''));
  place.write(
    'job.py',
    `import rainstorm
rows = rainstorm.jsonl('in.jsonl')
rainstorm.sql('FROM t', t=rows, types={'doc': 'JSON'}).to('sqlite:out.db/direct')
rows.transform(lambda row: row)
rainstorm.sql('FROM t', t=rows, types={'doc': 'JSON'}).to('sqlite:out.db/after_step')
rainstorm.run()`,
  );
  await place.done(t, ['run', 'job.py']);
  for (const table of ['direct', 'after_step'])
    t.deepEqual(await sqlite(place.path('out.db'), `SELECT doc FROM ${table}`), values, table);
});

test('a JSON key is what ->> gives, and two that become one fail the job', async (t) => {
  const place = new Place(t);
  const run = (table: string, values: string[]) => {
    place.write('in.jsonl', values.map((doc, n) => `{"n":${n},"doc":[${doc}]}\n`).join(''));
    place.write(
      `${table}.sql`,
      `COPY (SELECT n, doc->0 AS k, [k] AS list FROM 'in.jsonl')
        TO 'sqlite:out.db/${table}' (key (k), keep 'last')`,
    );
    return place.run(['run', `${table}.sql`, '--types', 'doc=JSON']);
  };
  const values = ['null', '"tea"', '"{}"', '"null"', 'true', '"1"'];
  const kept = await run('kept', [...values, ...values]);
  t.is(kept.code, 0, kept.stderr);
  t.deepEqual(
    await sqlite(place.path('out.db'), 'SELECT quote(k), list FROM kept ORDER BY n'),
    ['NULL', "'tea'", "'{}'", "'null'", '1', "'1'"].map((key, n) => `${key}|[${values[n]}]`),
  );
  const merged = await run('merged', ['true', '1']);
  t.is(merged.code, 1);
  t.regex(oneLine(merged.stderr), /two results have the key .* cast k to VARCHAR/);
});
