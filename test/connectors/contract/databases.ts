/** How each failure of the contract is provoked in PostgreSQL and SQLite. */
import { DatabaseSync } from 'node:sqlite';
import { PASSWORD, type PostgresServer } from '../postgres/server.ts';
import type { Pipeline, Subject } from './rules.ts';
import { fileTo, HUGE_CHARS, startGate, type Tools, toFile } from './tools.ts';

const NO_PAUSE = 'the protocol has no throttle time';
const NO_HUGE = 'a result is never longer than a record';
const NO_BATCH = 'a source sends no batches';

let tables = 0;

export async function startPostgres(server: PostgresServer): Promise<void> {
  await server.start();
  await server.sql('CREATE ROLE creators; GRANT CREATE ON DATABASE postgres TO creators');
}

/** A new table, and a role of the same name that owns it. */
async function newTable(
  server: PostgresServer,
  { place }: Tools,
  columns: string,
  port = server.port,
) {
  const name = `t${++tables}`;
  await server.sql(`CREATE ROLE ${name} LOGIN REPLICATION PASSWORD '${PASSWORD}' IN ROLE creators;
    CREATE SCHEMA AUTHORIZATION ${name};
    CREATE TABLE ${name}.items (${columns}); ALTER TABLE ${name}.items OWNER TO ${name}`);
  const table = `${name}.items`;
  const url = `postgres://${name}@127.0.0.1:${port}/postgres/${table}`;
  return { name, table, entry: { url, password: { file: place.write('password', PASSWORD) } } };
}

export function postgresSink(server: PostgresServer): Subject<Tools> {
  const open = async (tools: Tools, port?: number) => {
    const { name, table, entry } = await newTable(server, tools, 'id int', port);
    const read = async () => (await server.sql(`SELECT id FROM ${table}`)).map(Number);
    const trigger = (body: string, each = 'ROW') =>
      server.sql(`CREATE OR REPLACE FUNCTION ${name}.f() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN ${body}; RETURN NULL; END$$;
        CREATE TRIGGER f AFTER INSERT ON ${table} REFERENCING NEW TABLE added FOR EACH ${each} EXECUTE FUNCTION ${name}.f()`);
    return { ...fileTo(tools.place, entry), read, name, table, trigger };
  };
  return {
    async badRecords(tools) {
      const job = await open(tools);
      await server.sql(`ALTER TABLE ${job.table} ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
        CREATE POLICY few ON ${job.table} USING (id NOT BETWEEN -10 AND -1)`);
      await job.trigger(`IF NEW.id < -20 THEN RAISE 'unwanted' USING ERRCODE = 'U0001'; END IF;
        IF NEW.id < 0 THEN PERFORM (NEW.id || ' &')::tsquery; END IF`);
      return { ...job, count: 30, cause: /row-level security|unwanted|tsquery/ };
    },
    hugeRecord: NO_HUGE,
    async down(tools) {
      const gate = await startGate(tools.t, server.port);
      return { ...(await open(tools, gate.port)), ...gate };
    },
    async temporary(tools) {
      const job = await open(tools);
      const begin = () =>
        job.trigger('PERFORM pg_terminate_backend(pg_backend_pid()), pg_sleep(60)');
      const end = () => server.sql(`DROP TRIGGER f ON ${job.table}`);
      return { ...job, begin, end, cause: /terminating connection/ };
    },
    async permanent(tools) {
      const job = await open(tools);
      const begin = () => server.sql(`REVOKE INSERT ON ${job.table} FROM ${job.name}`);
      const end = () => server.sql(`GRANT INSERT ON ${job.table} TO ${job.name}`);
      return { ...job, begin, end, cause: /permission denied/ };
    },
    throttled: NO_PAUSE,
    async slow(tools) {
      const job = await open(tools);
      await server.sql(`ALTER ROLE ${job.name} SET statement_timeout = '1s'`);
      await job.trigger('PERFORM pg_sleep(60) FROM added HAVING count(*) > 10', 'STATEMENT');
      return job;
    },
  };
}

export function postgresSource(server: PostgresServer): Subject<Tools> {
  const open = async (tools: Tools, port?: number) => {
    const { name, table, entry } = await newTable(
      server,
      tools,
      'id int PRIMARY KEY, note text',
      port,
    );
    const add = (ids: readonly number[]) =>
      server.sql(`INSERT INTO ${table} SELECT id, CASE WHEN id < 0 THEN repeat('x', ${HUGE_CHARS}) END
        FROM unnest(ARRAY[${ids}]) id`);
    const disconnect = `SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = '${name}'`;
    const alter = async (setting: string) => {
      await server.sql(`ALTER ROLE ${name} ${setting}`);
      await server.sql(disconnect.replace('(pid)', '(pid, 60000)'));
    };
    return { ...toFile(tools.place, { ...entry, follow: true }), add, alter };
  };
  return {
    badRecords: 'every row has a JSON form',
    hugeRecord: (tools) => open(tools),
    async down(tools) {
      const gate = await startGate(tools.t, server.port);
      return { ...(await open(tools, gate.port)), ...gate };
    },
    async temporary(tools) {
      const job = await open(tools);
      const [begin, end] = [0, -1].map((limit) => () => job.alter(`CONNECTION LIMIT ${limit}`));
      return { ...job, begin, end, cause: /too many connections/ };
    },
    async permanent(tools) {
      const job = await open(tools);
      const [begin, end] = ['NOLOGIN', 'LOGIN'].map((setting) => () => job.alter(setting));
      return { ...job, begin, end, cause: /not permitted to log in/ };
    },
    throttled: NO_PAUSE,
    slow: NO_BATCH,
  };
}

function openDatabase({ t, place }: Tools, columns: string): DatabaseSync {
  const database = new DatabaseSync(place.path('shop.db'));
  t.teardown(() => database.close());
  database.exec(
    `PRAGMA journal_mode = WAL; PRAGMA busy_timeout = 60000; CREATE TABLE items (${columns})`,
  );
  return database;
}

function sqliteJob(tools: Tools, columns = 'id'): Pipeline & { run(sql: string): () => void } {
  const database = openDatabase(tools, columns);
  return {
    ...fileTo(tools.place, { url: 'sqlite:shop.db/items' }),
    read: () =>
      database
        .prepare('SELECT id FROM items')
        .all()
        .map(({ id }) => Number(id)),
    run: (sql) => () => database.exec(sql),
  };
}

export const sqliteSink: Subject<Tools> = {
  badRecords: (tools) => ({
    ...sqliteJob(tools, "id CHECK (json(iif(id < 0, '{', '1')) IS NOT NULL)"),
    ...{ count: 50, cause: /malformed JSON/ },
  }),
  hugeRecord: NO_HUGE,
  down: 'there is no server',
  temporary(tools) {
    const job = sqliteJob(tools);
    return { ...job, begin: job.run('BEGIN IMMEDIATE'), end: job.run('COMMIT'), cause: /locked/ };
  },
  permanent(tools) {
    const job = sqliteJob(tools);
    const begin = job.run(
      'CREATE TRIGGER copy AFTER INSERT ON items BEGIN INSERT INTO audit VALUES (1); END',
    );
    return { ...job, begin, end: job.run('DROP TRIGGER copy'), cause: /no such table/ };
  },
  throttled: NO_PAUSE,
  slow: 'a statement has no time limit',
};

const READ_AT_ONCE = 'the table is read whole when the job starts';

export const sqliteSource: Subject<Tools> = {
  badRecords: 'every row has a JSON form',
  hugeRecord(tools) {
    const insert = openDatabase(tools, 'id INTEGER, note').prepare(
      'INSERT INTO items VALUES (?, ?)',
    );
    const add = (ids: readonly number[]) =>
      ids.map((id) => insert.run(id, 'x'.repeat(id < 0 ? HUGE_CHARS : 0)));
    return { ...toFile(tools.place, { url: 'sqlite:shop.db/items' }), add, isBounded: true };
  },
  down: 'there is no server',
  temporary: READ_AT_ONCE,
  permanent: READ_AT_ONCE,
  throttled: NO_PAUSE,
  slow: NO_BATCH,
};
