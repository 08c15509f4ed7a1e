/** `status` and `verify --source` for mirrors, with a planted difference in each kind of sink. Kafka has its own. */
import { execFileSync, spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { setImmediate } from 'node:timers/promises';
import test from 'ava';
import { projectRoot } from '../helpers/processes.ts';
import { testUnless } from '../helpers/skip.ts';
import { scaled } from '../helpers/soak.ts';
import { ComparedMirror } from './compared-mirror.ts';
import { FLAVORS, type Flavor, MySqlServer, mysqlMissing } from './mysql/server.ts';
import { PASSWORD, PostgresServer, postgresMissing } from './postgres/server.ts';

const server = new PostgresServer();
const env = { PGPASSWORD: PASSWORD };
const installer = join(projectRoot, 'test/servers/table-formats.sh');
const lakesMissing =
  spawnSync(installer, ['check']).status === 0
    ? postgresMissing
    : 'the lake clients are not installed';

test.before(() => (postgresMissing === null ? server.start() : undefined));
test.after.always(() => server.remove());

const PLANTED = [
  'refuted',
  '1 row is missing: id=40',
  '1 row is extra: id=-1',
  '1 row is changed: id=41 in n',
];
const plant = (table: string): string => `DELETE FROM ${table} WHERE id = 40;
  UPDATE ${table} SET n = 7 WHERE id = 41; INSERT INTO ${table} (id) VALUES (-1)`;

/** A counter that never rests, flags that return to their values, and rows that come and go. */
const churn = (table: string, turn: number): string => `UPDATE ${table} SET n = n + 1 WHERE id = 1;
  UPDATE ${table} SET n = 1 - n WHERE id BETWEEN 2 AND 9;
  INSERT INTO ${table} (id) VALUES (${1000 + turn}); DELETE FROM ${table} WHERE id = ${999 + turn}`;

function createTable(name: string): Promise<unknown> {
  return server.sql(`CREATE TABLE ${name} AS SELECT id, 0 AS n, true AS b, 1.50::numeric(9,2) AS price,
      0.1::real AS f, 'é"'::text AS text, '\\x00ff'::bytea AS bytes, date '2024-02-29' AS day,
      time '01:02:03.5' AS clock, timestamp '2024-01-01' AS local, timestamptz '2024-01-01 10:00:00.12+02' AS instant,
      interval '1 day 2 s' AS length, md5('')::uuid AS uuid, '{"b": 1.10, "aa": ["1"]}'::jsonb AS doc, ARRAY[1, 2] AS list
    FROM generate_series(1, 50) AS id; ALTER TABLE ${name} ADD PRIMARY KEY (id)`);
}

function script(mirror: ComparedMirror, table: string, lines: readonly string[]): string {
  const read = `changes = rainstorm.changes('${server.directUrl(table)}', follow=True)`;
  writeFileSync(
    join(mirror.dir, 'job.py'),
    ['import rainstorm', read, ...lines, 'rainstorm.run()\n'].join('\n'),
  );
  return 'job.py';
}

testUnless(
  postgresMissing,
  'PostgreSQL and SQLite: only wrong rows differ, not changing ones',
  async (t) => {
    await createTable('busy');
    const mirror = new ComparedMirror(t, env);
    const sinks = [server.directUrl('busy_copy'), 'sqlite:copy.db/busy'];
    mirror.start(
      'run',
      script(
        mirror,
        'busy',
        sinks.map((sink) => `changes.to('${sink}', apply=True)`),
      ),
    );
    await mirror.untilFollowing();
    const both = (outcome: string[]) => Object.fromEntries(sinks.map((sink) => [sink, outcome]));
    const write = (turn: number) => server.sql(`${churn('busy', turn)}; SELECT pg_sleep(0.05)`);
    t.deepEqual(await mirror.verifyDuring(write), [0, both(['proved'])]);

    await server.sql(plant('busy_copy'));
    const file = new DatabaseSync(join(mirror.dir, 'copy.db'));
    t.teardown(() => file.close());
    file.exec(`PRAGMA busy_timeout = 60000; ${plant('busy')}`);
    t.deepEqual(await mirror.verifyDuring((turn) => write(turn + 100_000)), [1, both(PLANTED)]);

    // A table whose sink cannot commit is neither healthy nor wrong.
    file.exec('BEGIN IMMEDIATE');
    await server.sql('UPDATE busy SET n = 5 WHERE id = 20');
    const [, stalled] = await mirror.untilTables(
      ([free, locked]) =>
        free.lagMs === 0 && locked.state === 'waiting' && Number(locked.lagMs) > 0,
    );
    t.regex(String(stalled.reason), /locked/);
    file.exec('ROLLBACK');
    await mirror.stop();

    const ended = [
      ...PLANTED,
      'the job is stopped, so it has not applied later changes of the source',
    ];
    t.deepEqual(await mirror.verify(), [1, both(ended)]);
  },
);

testUnless(postgresMissing, 'a mirror behind a step is not said to be equal', async (t) => {
  await createTable('filtered');
  const mirror = new ComparedMirror(t, env);
  const line = "changes.filter(lambda change: True).to('sqlite:copy.db/filtered', apply=True)";
  mirror.start('run', script(mirror, 'filtered', [line]));
  await mirror.untilFollowing();
  const { code, stdout } = await mirror.run('verify', 'copy', '--source');
  t.is(code, 1);
  t.regex(
    stdout,
    /^filtered +unknown.*\nfiltered: a step of .*\ncopy: filtered was not compared$/m,
  );
  await mirror.stop();
});

const PLANT_IN_LAKES = `
import os
import pyarrow as pa
from deltalake import DeltaTable, write_deltalake
from tables import Iceberg
iceberg = Iceberg(os.path.abspath('lake')).load()
rows = iceberg.scan().to_arrow()
def planted(rows):
    kept = [{**row, 'n': 7} if row['id'] == 41 else row for row in rows.to_pylist() if row['id'] != 40]
    return pa.Table.from_pylist([*kept, {**kept[0], 'id': -1}], rows.schema)
iceberg.overwrite(planted(rows))
write_deltalake('delta', planted(DeltaTable('delta').to_pyarrow_table()), mode='overwrite')
`;

testUnless(
  lakesMissing,
  'Iceberg and Delta: lag lasts until the commit, and wrong rows differ',
  async (t) => {
    await createTable('lake');
    const bin = execFileSync(installer, ['bin']).toString().trim();
    const mirror = new ComparedMirror(t, { ...env, PATH: [bin, process.env.PATH].join(delimiter) });
    const sinks = ['iceberg://shop/orders', 'delta://delta'];
    const options = ['?warehouse=lake&', '?'];
    const lines = sinks.map(
      (sink, i) => `changes.to('${sink}${options[i]}commitSeconds=3600', apply=True)`,
    );
    mirror.start('run', script(mirror, 'lake', lines));
    await mirror.untilTables((tables) =>
      tables.every(({ state, copy }) => state === 'copying' && !copy),
    );
    const both = (outcome: string[]) => Object.fromEntries(sinks.map((sink) => [sink, outcome]));
    t.deepEqual(await mirror.verify(), [0, both(['proved'])]);

    const PYTHONPATH = ['operators', 'test/connectors/lake']
      .map((path) => join(projectRoot, path))
      .join(delimiter);
    execFileSync(join(bin, 'python3'), ['-B', '-c', PLANT_IN_LAKES], {
      cwd: mirror.dir,
      env: { PYTHONPATH },
      stdio: 'pipe',
    });
    await server.sql('UPDATE lake SET n = 5 WHERE id = 20');
    await mirror.untilTables((tables) => tables.every(({ lagMs = 0 }) => lagMs > 1000));
    t.deepEqual(await mirror.verify(), [1, both(PLANTED)]);
    await mirror.stop();
  },
);

for (const flavor of scaled<readonly Flavor[]>(['mariadb'], FLAVORS)) {
  testUnless(mysqlMissing, `${flavor}: only wrong rows differ, not changing ones`, async (t) => {
    const mysql = new MySqlServer(flavor);
    t.teardown(() => mysql.remove());
    await mysql.start();
    const rows = Array.from({ length: 50 }, (_, i) => `(${i + 1})`);
    mysql.sql(`CREATE DATABASE shop; CREATE DATABASE copy; CREATE TABLE shop.unused (id INT PRIMARY KEY);
      CREATE TABLE shop.busy (id INT PRIMARY KEY, n INT DEFAULT 0, price DECIMAL(9,2) DEFAULT 1.5, f FLOAT DEFAULT 0.1,
        bytes BINARY(2), length TIME DEFAULT '-30:00:01', instant TIMESTAMP(3) DEFAULT NOW(3), doc JSON);
      INSERT INTO shop.busy (id) VALUES ${rows}; UPDATE shop.busy SET bytes = 0x00ff, doc = '{"b": 1, "aa": ["1"]}'`);
    const mirror = new ComparedMirror(t, mysql.variables);
    const url = `mysql://test@${mysql.address}`;
    mirror.follow(`${url}/shop/*`, `${url}/copy/{table}`);
    await mirror.untilFollowing();
    mysql.sql(plant('copy.busy'));
    const write = (turn: number) =>
      setImmediate(mysql.sql(`${churn('shop.busy', turn)}; DO SLEEP(0.1)`));
    t.deepEqual(await mirror.verifyDuring(write), [1, { busy: PLANTED, unused: ['proved'] }]);
    await mirror.stop();
  });
}
