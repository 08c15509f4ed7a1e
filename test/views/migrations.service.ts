/** The tables of the server's views through releases and changes of types. */
import { spawnSync } from 'node:child_process';
import test, { type ExecutionContext } from 'ava';
import { Connection } from '../../src/connectors/postgres/client/connection.ts';
import { viewColumnTypes } from '../../src/connectors/postgres/source/view-column-types.ts';
import { PROGRESS_COLUMNS } from '../../src/connectors/sql/table-destination.ts';
import {
  claimTable,
  findView,
  notesOnRefreshers,
  readCode,
  releaseSql,
} from '../../src/views/index.ts';
import { serialTest } from '../connectors/postgres/followed-run.ts';
import { PASSWORD, PostgresServer, postgresMissing } from '../connectors/postgres/server.ts';
import { until } from '../helpers/poll.ts';
import { Refreshing } from './refreshing.ts';

const server = new PostgresServer();

test.before(() => (postgresMissing === null ? server.start() : undefined));
test.after.always(() => server.remove());

async function schemaFor(t: ExecutionContext, schema: string, sql: string): Promise<Refreshing> {
  const database = await Refreshing.create(server, schema, sql);
  t.teardown(() => database.stop());
  return database;
}

function release({ schema }: Refreshing, ...views: string[]): string {
  return releaseSql(views.map((table) => ({ schema, table })));
}

/** Like a job, it first claims the tables. */
async function follow(database: Refreshing, views: readonly string[]): Promise<void> {
  await database.sql(`CREATE TABLE IF NOT EXISTS rainstorm_progress ${PROGRESS_COLUMNS}`);
  const connection = await Connection.open(database.context());
  for (const view of views) {
    const table = { schema: database.schema, table: `live_${view}` };
    await claimTable(connection, table, 'job_k0', { jobId: 'job' });
  }
  await database.start(views);
}

function typesOf(database: Refreshing, table: string): Promise<string[]> {
  return database.sql(`SELECT format_type(atttypid, atttypmod) FROM pg_attribute
    WHERE attrelid = '${table}'::regclass AND attnum > 0 AND NOT attisdropped ORDER BY attname`);
}

const TYPES = `CREATE TYPE stage AS ENUM ('open', 'parked'); CREATE DOMAIN price AS numeric(6,2) NOT NULL;
  CREATE TYPE pair AS (a stage, b int); CREATE TYPE span AS RANGE (subtype = float8); CREATE DOMAIN list AS int[]`;
const BOARD = `CREATE MATERIALIZED VIEW "$rainstorm$" AS SELECT id, stage::stage, ARRAY[stage::stage] AS stages,
  id::price AS price, ARRAY[id::price] AS prices, (stage::stage, id)::pair AS pair, span(0, id),
  ARRAY[ARRAY[id]::list] AS lists FROM tickets`;

serialTest('a release frees every kind of type, and the job restores the table', async (t) => {
  const [view, table] = ['"$rainstorm$"', '"live_$rainstorm$"'];
  const desk = await schemaFor(
    t,
    'retyped',
    `CREATE TABLE tickets (id int PRIMARY KEY, stage text); INSERT INTO tickets VALUES (1, 'open'), (2, 'parked');
     ${TYPES}; ${BOARD}`,
  );
  await follow(desk, ['$rainstorm$']);
  await desk.change(`CREATE INDEX kept ON ${table} (id) WHERE stage = 'open';
    CREATE INDEX lost ON ${table} (id) WHERE stage = 'parked'; CREATE INDEX spans ON ${table} USING gist (span);
    ALTER TABLE ${table} ADD UNIQUE (id); CREATE TABLE notes (ticket int REFERENCES ${table} (id));
    INSERT INTO notes VALUES (2)`);
  const types = await typesOf(desk, table);
  desk.stop();

  await desk.sql(`${release(desk, '$rainstorm$')}; DROP MATERIALIZED VIEW ${view};
    DROP TYPE pair, stage, price, span, list; UPDATE tickets SET stage = 'open';
    ${TYPES.replace(", 'parked'", '')}; ${BOARD}`);
  t.deepEqual(await desk.sql(`SELECT stages[1], price + prices[1] FROM ${table} ORDER BY id`), [
    'open|2.00',
    'parked|4.00',
  ]);

  await desk.start(['$rainstorm$']);
  t.is(desk.status('$rainstorm$').problem, null);
  t.deepEqual(await typesOf(desk, table), types);
  t.deepEqual(await desk.sql(`TABLE ${table} ORDER BY 1`), await desk.sql(`TABLE ${view}`));
  const indexes = "SELECT to_regclass('kept'), to_regclass('spans'), to_regclass('lost') IS NULL";
  t.deepEqual(await desk.sql(indexes), ['kept|spans|t']);
});

const LABELS = `CREATE TYPE colour AS ENUM ('red', 'blue'); CREATE TABLE labels (id int PRIMARY KEY, colour colour);
  INSERT INTO labels VALUES (1, 'red'), (2, 'red'), (3, 'blue');
  CREATE VIEW colours AS SELECT colour, count(*) AS labels FROM labels GROUP BY 1`;

serialTest('a release lets a key be replaced, and touches nothing else', async (t) => {
  const shop = await schemaFor(
    t,
    'rekeyed',
    `${LABELS}; CREATE TABLE own AS TABLE colours; CREATE VIEW apart AS SELECT count(*) FROM own`,
  );
  const sql = release(shop, 'colours', 'absent');
  const publications = () => shop.sql("SELECT pubname FROM pg_publication WHERE pubname ~ 'rekey'");
  await shop.sql(`CREATE PUBLICATION rekeyed_stream FOR TABLE labels; ${sql}`);
  t.deepEqual(await publications(), ['rekeyed_stream']);
  t.deepEqual(await typesOf(shop, 'own'), ['colour', 'bigint']);
  await shop.sql('DROP PUBLICATION rekeyed_stream');

  await follow(shop, ['colours']);
  await shop.sql(release(shop, 'apart'));
  await server.sql(`BEGIN; ${sql}; ROLLBACK`);
  await shop.sql(
    `CREATE ROLE visitor; GRANT USAGE ON SCHEMA rekeyed TO visitor; SET LOCAL ROLE visitor; ${sql}`,
  );
  t.deepEqual(await publications(), ['rekeyed']);
  t.deepEqual(await typesOf(shop, 'live_colours'), ['colour', 'bigint']);

  // A view of the user's keeps the table's types, which this migration does not need.
  await shop.change(`CREATE VIEW wrapper AS TABLE live_colours; ${sql};
    ALTER TABLE labels DROP id, ADD uid uuid; UPDATE labels SET uid = gen_random_uuid(), colour = 'blue';
    ALTER TABLE labels ADD PRIMARY KEY (uid)`);
  t.deepEqual(await shop.differences('colours'), []);
  await shop.change("INSERT INTO labels VALUES ('red', gen_random_uuid())");
  t.deepEqual(await shop.differences('colours'), []);
  t.is(shop.status('colours').method?.kind, 'key');
  t.deepEqual(await publications(), ['rekeyed']);
});

/** Runs a client program in a database, and returns its output and its messages. */
function client(program: string, database: string, words: readonly string[], input = '') {
  const url = `postgres://test:${PASSWORD}@127.0.0.1:${server.port}/${database}`;
  const { status, stdout, stderr } = spawnSync(program, [...words, url], {
    input,
    encoding: 'utf8',
  });
  if (status !== 0) throw new Error(`${program} has failed: ${stderr}`);
  return { stdout, stderr };
}

serialTest('a release does nothing in a restored dump, unless it is told to', async (t) => {
  const shop = await schemaFor(t, 'dumped', LABELS);
  await follow(shop, ['colours']);
  shop.stop();
  await server.sql('CREATE DATABASE staging');
  const staging = (sql: string) =>
    client('psql', 'staging', ['-XAtq1', '-vON_ERROR_STOP=1', '-f-'], sql);
  staging(client('pg_dump', 'postgres', []).stdout);
  const sql = release(shop, 'colours');
  const state = `SELECT pg_typeof(colour), (SELECT count(*) FROM pg_publication WHERE pubname = 'dumped')
    FROM dumped.live_colours LIMIT 1`;

  const spared = staging(`${sql} ${state}`);
  t.is(spared.stdout, 'dumped.colour|1\n');
  t.is(
    spared.stderr.match(/NOTICE: .* dumped.*\nHINT: .* SET rainstorm.release_copies = on/g)?.length,
    2,
  );
  t.is(staging(`SET rainstorm.release_copies = on; ${sql} ${state}`).stdout, 'text|0\n');

  // A database of another server may have the same OID.
  const claim = `UPDATE rainstorm_progress SET job = jsonb_set(job::jsonb, '{system}', '"1"')`;
  await shop.sql(`${claim}; ${sql}`);
  t.deepEqual(await shop.sql(state), ['colour|0']);
});

serialTest('a release does not deadlock with a writer of several tables', async (t) => {
  const shop = await schemaFor(t, 'locked', `${LABELS}; CREATE VIEW items AS TABLE labels`);
  await follow(shop, ['colours', 'items']);
  shop.stop();
  const writer = await Connection.open(shop.context());
  const tables = ['locked.live_colours', 'locked.live_items'];
  for (const [first, second] of [tables, tables.toReversed()]) {
    await writer.query(`BEGIN; SET LOCAL lock_timeout = '500ms'; DELETE FROM ${first}`);
    const released = server.sql(`BEGIN; ${release(shop, 'colours', 'items')}; ROLLBACK`);
    const isWaiting = async () =>
      (await shop.sql('SELECT pid FROM pg_locks WHERE NOT granted')).length > 0;
    await until(isWaiting, { what: 'the release to wait' });
    await t.notThrowsAsync(writer.query(`DELETE FROM ${second}; ROLLBACK`));
    await released;
  }
});

const VANS = `CREATE DOMAIN plate AS text NOT NULL; CREATE DOMAIN nested AS plate; CREATE TYPE badge AS (p plate);
  CREATE DOMAIN seats AS int CHECK (VALUE IS NOT NULL); CREATE DOMAIN weight AS int; CREATE DOMAIN free AS int;
  CREATE TABLE vans (id int PRIMARY KEY, plate plate, nested nested, seats seats, weight weight, free free);
  CREATE TABLE parcels (id int PRIMARY KEY, van int);
  INSERT INTO vans VALUES (1, 'A', 'A', 2, 0, 0); INSERT INTO parcels VALUES (1, 1);
  ALTER DOMAIN weight ADD CHECK (VALUE > 0) NOT VALID`;
const loads = (more = ''): string => `DROP VIEW IF EXISTS loads; CREATE VIEW loads AS
  SELECT p.id, plate, seats, weight, ARRAY[plate] AS plates, ROW(plate)::badge AS badge, ARRAY[free] AS free ${more}
  FROM parcels p LEFT JOIN vans v ON v.id = van`;

serialTest('a table takes the values that break the constraints of their domains', async (t) => {
  const depot = await schemaFor(t, 'domains', `${VANS}; ${loads()}`);
  await depot.start(['loads']);
  const changes = [
    'INSERT INTO parcels VALUES (2, NULL), (3, 1)',
    'ALTER TABLE live_loads ADD UNIQUE (id); CREATE TABLE notes (id int REFERENCES live_loads (id))',
    'UPDATE parcels SET van = NULL WHERE id = 1',
    loads(', nested'),
    loads(', seats AS nested'),
  ];
  for (const change of changes) {
    await depot.change(change);
    t.deepEqual(await depot.differences('loads'), [], change);
    t.deepEqual(await typesOf(depot, 'live_loads'), await typesOf(depot, 'loads'));
  }

  // The engine's values arrive as text, which the server does check.
  const connection = await Connection.open(depot.context());
  const view = await findView(connection, { schema: 'domains', table: 'loads' });
  t.deepEqual(
    (await viewColumnTypes(connection, view)).map(({ sqlType }) => sqlType),
    ['integer', 'text', 'integer', 'integer', 'text[]', 'text', 'domains.free[]', 'integer'],
  );
});

serialTest('the time of the refresh advances, and its cost is named', async (t) => {
  const shop = await schemaFor(
    t,
    'stamped',
    `${LABELS}; CREATE VIEW recent AS SELECT id FROM labels WHERE now() > '2020-01-01';
     CREATE VIEW dated AS SELECT id, now(), localtimestamp(3), now() AT TIME ZONE 'UTC' AS utc FROM labels`,
  );
  await shop.start(['dated', 'recent']);
  const before = await shop.sql('SELECT DISTINCT now FROM live_dated');
  await shop.catchUp();
  t.notDeepEqual(await shop.sql('SELECT DISTINCT now FROM live_dated'), before);
  const reasonOf = (view: string) => shop.status(view).method?.reason ?? '';
  t.regex(reasonOf('dated'), /rewrites all rows unless you remove now, localtimestamp, utc$/);
  t.notRegex(reasonOf('recent'), /rewrites/);
});

// The table has the columns that pg_cron documents.
serialTest('the code that refreshes a view is found in the catalog and in cron.job', async (t) => {
  const polls = await schemaFor(
    t,
    'coded',
    `CREATE TABLE votes (id int) PARTITION BY RANGE (id); CREATE TABLE early PARTITION OF votes DEFAULT;
     CREATE MATERIALIZED VIEW tally AS SELECT count(*) FROM votes;
     CREATE PROCEDURE recount() LANGUAGE plpgsql AS 'BEGIN REFRESH MATERIALIZED VIEW tally; END';
     CREATE FUNCTION voted() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN CALL recount(); RETURN NULL; END';
     CREATE FUNCTION atomic() RETURNS int RETURN 1;
     CREATE TRIGGER vote AFTER INSERT ON votes FOR EACH ROW EXECUTE FUNCTION voted();
     CREATE SCHEMA cron; CREATE TABLE cron.job (jobid bigint, command text, database text, jobname text);
     INSERT INTO cron.job VALUES (1, 'REFRESH MATERIALIZED VIEW coded.tally', current_database(), 'hourly'),
       (2, 'REFRESH MATERIALIZED VIEW tally', 'elsewhere', NULL)`,
  );
  const code = await readCode(await Connection.open(polls.context()));
  const warnings = notesOnRefreshers(code, [{ schema: 'coded', table: 'tally' }]);
  t.deepEqual(
    warnings.map((warning) => warning.replace(/ refreshes tally.* switch|; first.*/g, '')),
    [
      'the procedure coded.recount(), and with it the function coded.voted(), the trigger vote on coded.votes',
      'the pg_cron job 1 (hourly)',
    ],
  );
});
