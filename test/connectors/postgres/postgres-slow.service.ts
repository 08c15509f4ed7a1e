/** A slow server is waited for, and a lost one is not. The server is real, and the connector's clock is the test's. */
import test, { type ExecutionContext } from 'ava';
import { asRetryable } from '../../../src/connectors/external/errors.ts';
import { Connection } from '../../../src/connectors/postgres/client/connection.ts';
import {
  PROBE_AFTER_MS,
  SILENCE_MS_MAX,
  TICK_MS,
} from '../../../src/connectors/postgres/client/silence-watch.ts';
import { postgresConnector } from '../../../src/connectors/postgres/postgres-connector.ts';
import { ChangeStream } from '../../../src/connectors/postgres/source/change-stream.ts';
import { type Fault, present } from '../../../src/core/index.ts';
import { until } from '../../helpers/poll.ts';
import { testUnless } from '../../helpers/skip.ts';
import { ManualClock } from '../../transport/helpers/manual-clock.ts';
import { contextFor } from '../context.ts';
import { submitSink } from '../sql/table-sink.ts';
import { Relay } from './relay.ts';
import { PASSWORD, PostgresServer, poolerMissing, postgresMissing } from './server.ts';
import { ids, insert, submitSource } from './source-reader.ts';

const server = new PostgresServer();
const env = { PGPASSWORD: PASSWORD };
const options = { sslmode: 'disable' } as const;

test.before(async () => {
  if (postgresMissing !== null) return;
  await server.start();
  // A sequence ignores snapshots, so every transaction sees the gate open.
  await server.sql(`CREATE SEQUENCE gate; GRANT SELECT ON gate TO public;
    CREATE FUNCTION pass() RETURNS boolean LANGUAGE plpgsql AS $$ BEGIN
      WHILE NOT (SELECT is_called FROM gate) LOOP PERFORM pg_sleep(0.05); END LOOP; RETURN true; END $$;
    CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pass(); RETURN new; END';
    CREATE ROLE owner; CREATE USER member PASSWORD '${PASSWORD}' IN ROLE owner;
    ALTER ROLE member SET role = owner`);
});
test.after.always(() => server.remove());

function withServer(
  title: string,
  body: (t: ExecutionContext, task: Task) => Promise<void>,
  missing = postgresMissing,
): void {
  const run = async (t: ExecutionContext): Promise<void> => {
    await server.sql("SELECT setval('gate', 1, false)");
    await body(t, new Task());
  };
  testUnless(missing, title, run, { isSerial: true });
}

async function openGate(): Promise<void> {
  await server.sql("SELECT nextval('gate')");
}

async function untilSession(condition: string): Promise<void> {
  const sql = `SELECT FROM pg_stat_activity WHERE application_name LIKE 'rainstorm%' AND ${condition}`;
  await until(async () => (await server.sql(`SELECT EXISTS (${sql})`))[0] === 't', {
    what: `a session with ${condition}`,
  });
}

class Task {
  readonly clock = new ManualClock();
  readonly shown: (string | null)[] = [];
  readonly waitsFor = (reason: Fault | null): void => void this.shown.push(reason?.message ?? null);

  /** Lets more than the limit pass while `work` waits at the server, and then lets it finish. */
  async outlast<T>(work: Promise<T>, waitEvent = 'PgSleep', release = openGate): Promise<T> {
    const wait = async (): Promise<void> => {
      await untilSession(`wait_event = '${waitEvent}'`);
      for (let ms = 0; ms <= SILENCE_MS_MAX; ms += PROBE_AFTER_MS) {
        const before = this.shown.length;
        this.clock.advance(TICK_MS + PROBE_AFTER_MS); // the first tick may find earlier traffic
        await until(() => this.shown.length > before, { what: 'the result of a probe' });
      }
      await release();
    };
    const [result] = await Promise.all([work, wait()]);
    return result;
  }

  connect(t: ExecutionContext, url: string): Promise<Connection> {
    return Connection.open({ ...contextFor(t, { url, env, task: this }, null), options });
  }
}

const urlThrough = (relay: Relay, table = 't', user = 'test'): string =>
  `postgres://${user}@127.0.0.1:${relay.port}/postgres/${table}`;

async function relayToPooler(t: ExecutionContext, ...settings: string[]): Promise<Relay> {
  await server.replacePooler(...settings);
  return Relay.start(t, Number(new URL(server.pooledUrl('t')).port));
}

/** Cuts off one connection, and expects its request to time out exactly at the limit. */
async function expectTimeout(
  t: ExecutionContext,
  task: Task,
  relay: Relay,
  {
    user = 'test',
    request = (connection: Connection): Promise<unknown> => connection.query('SELECT 1'),
  } = {},
): Promise<void> {
  const connection = await task.connect(t, urlThrough(relay, 't', user));
  await connection.query('SELECT 1');
  const first = relay.links.length - 1;
  const link = relay.links[first];
  link.isCut = true;
  const failure = t.throwsAsync(request(connection));
  await until(() => link.isWaiting, { what: 'the request' });
  for (let probe = 1; probe < SILENCE_MS_MAX / PROBE_AFTER_MS; probe++) {
    task.clock.advance(PROBE_AFTER_MS);
    await until(() => relay.links[first + probe]?.isClosed, { what: 'a probe to end' });
  }
  t.false(connection.isLost);
  task.clock.advance(PROBE_AFTER_MS);
  t.true(connection.isLost);
  t.is(asRetryable(await failure)?.kind, 'timeout');
  t.is(task.clock.pending, 0);
}

for (const [table, trigger] of Object.entries({
  copy: 'TRIGGER slow BEFORE INSERT ON copy',
  commit: 'CONSTRAINT TRIGGER slow AFTER INSERT ON commit INITIALLY DEFERRED',
})) {
  withServer(`a sink waits for a slow ${table}, and shows that`, async (t, task) => {
    await server.sql(
      `CREATE TABLE ${table} (id int); CREATE ${trigger} FOR EACH ROW EXECUTE FUNCTION slow()`,
    );
    const open = await submitSink(t, postgresConnector, { url: server.url(table), env, task });
    const writer = await open();
    t.deepEqual(await task.outlast(writer.append(...ids(1, 100))), []);
    t.deepEqual(await server.sql(`SELECT count(*) FROM ${table}`), ['100']);
    t.regex(String(task.shown[0]), /the server is still running a statement/);
    t.is(task.shown.at(-1), null);
  });
}

withServer('a source waits for a slow snapshot', async (t, task) => {
  await server.sql('CREATE VIEW slow_rows AS SELECT id FROM generate_series(1, 3) id WHERE pass()');
  const { open } = await submitSource(t, server, 'slow_rows', { follow: false }, task);
  t.deepEqual(await task.outlast((await open()).read(3)), ids(1, 3));
});

withServer('a source waits for the transactions that delay its slot', async (t, task) => {
  await server.sql(`CREATE TABLE delayed (id int PRIMARY KEY); ${insert('delayed', 1, 2)}`);
  const commit = await server.begin('SELECT txid_current()');
  t.teardown(commit);
  const { open } = await submitSource(t, server, 'delayed', {}, task);
  t.deepEqual(await task.outlast((await open()).read(2), 'transactionid', commit), ids(1, 2));
  t.regex(String(task.shown.findLast(Boolean)), /once all open transactions have ended/);
});

withServer('a check that fails during a step is reported with its own error', async (t, task) => {
  await server.sql(`CREATE TABLE checked (id int PRIMARY KEY); ${insert('checked', 1, 1)}`);
  const cause = new Error('the view has changed');
  const openStream = ChangeStream.open;
  t.teardown(() => {
    ChangeStream.open = openStream;
  });
  ChangeStream.open = async (tables, sessions, from, events) => {
    const stream = await openStream(tables, sessions, from, events);
    stream.take = async () => {
      events.failed(cause);
      await sessions.control.run((connection) => connection.query('SELECT 1'));
      return null;
    };
    return stream;
  };
  const { open } = await submitSource(t, server, 'checked', {}, task);
  await t.throwsAsync((await open()).read(2), { is: cause });
});

withServer('a slow statement completes if the server allows no probe', async (t, task) => {
  await server.sql(`CREATE USER single PASSWORD '${PASSWORD}' CONNECTION LIMIT 1`);
  const connection = await task.connect(t, server.directUrl('t', 'single'));
  t.deepEqual(await task.outlast(connection.query('SELECT pass()')), [{ pass: 't' }]);
});

withServer('a stall of this process is not blamed on the server', async (t, task) => {
  const relay = await Relay.start(t, server.port);
  const opening = task.connect(t, urlThrough(relay));
  // Polling with a timer could miss the login.
  while (task.clock.pending === 0) await new Promise(setImmediate);
  task.clock.stall(10 * SILENCE_MS_MAX);
  const answer = (await opening).query('SELECT pass()');
  await untilSession("wait_event = 'PgSleep'");
  task.clock.stall(10 * SILENCE_MS_MAX);
  await openGate();
  t.deepEqual(await answer, [{ pass: 't' }]);
});

for (const [name, settings] of Object.entries({
  'a query': {},
  'a query of a login with a default role': { user: 'member' },
  'a snapshot': {
    request: (connection: Connection) => connection.copyOut('COPY (SELECT 1) TO STDOUT').take(),
  },
})) {
  withServer(`${name} times out if only its own connection is cut off`, async (t, task) => {
    await expectTimeout(t, task, await Relay.start(t, server.port), settings);
  });
}

withServer('a server that falls silent during a statement is given up', async (t, task) => {
  const relay = await Relay.start(t, server.port);
  const connection = await task.connect(t, urlThrough(relay));
  const failure = t.throwsAsync(connection.query('SELECT pass()'));
  t.teardown(openGate);
  await untilSession("wait_event = 'PgSleep'");
  relay.cutAll();
  task.clock.advance(SILENCE_MS_MAX);
  t.true(connection.isLost);
  t.regex((await failure).message, /no answer within 60 s/);

  const refusal = t.throwsAsync(task.connect(t, urlThrough(relay)));
  await until(() => task.clock.pending > 0, { what: 'the login' });
  task.clock.advance(30_000);
  t.like(asRetryable(await refusal), { kind: 'unavailable', reason: 'no answer within 30 s' });
});

withServer(
  'a proxy that accepts connections without a server is no sign of life',
  async (t, task) => {
    const relay = await Relay.start(t, server.port);
    const connection = await task.connect(t, urlThrough(relay));
    relay.cutAll();
    const failure = t.throwsAsync(connection.query('SELECT 1'));
    await until(() => relay.links[0].isWaiting, { what: 'the request' });
    task.clock.advance(PROBE_AFTER_MS);
    await until(() => relay.links[1]?.isWaiting, { what: 'the login of a probe' });
    task.clock.advance(SILENCE_MS_MAX / 2);
    await until(() => relay.links[2]?.isWaiting, { what: 'a ping' });
    task.clock.advance(SILENCE_MS_MAX / 2 - PROBE_AFTER_MS);
    t.true(connection.isLost);
    t.regex((await failure).message, /no answer within 60 s/);
    await until(() => relay.links.every((link) => link.isClosed), { what: 'the end of the ping' });
  },
);

withServer('a quiet table is followed until its stream is cut off', async (t, task) => {
  await server.sql(`CREATE TABLE quiet (id int PRIMARY KEY); ${insert('quiet', 1, 1)}`);
  const relay = await Relay.start(t, server.port);
  const settings = { url: urlThrough(relay, 'quiet'), ...options };
  const reader = await (await submitSource(t, server, 'quiet', settings, task)).open();
  t.deepEqual(await reader.read(1), ids(1, 1));
  const reading = reader.read(1);
  await server.sql(insert('quiet', 2, 2));
  t.deepEqual(await reading, ids(2, 2));
  const stream = present(
    relay.links.find((link) => link.isReplication),
    'the source is streaming',
  );
  const pass = async (ms: number): Promise<void> => {
    task.clock.advance(ms);
    const isBusy = () =>
      relay.links.some((link) => link !== stream && link.isWaiting && !link.isClosed);
    await until(() => !isBusy(), { what: 'the answers to all checks' });
  };

  const failure = t.throwsAsync(reader.read(1));
  for (let ms = 0; ms <= SILENCE_MS_MAX; ms += PROBE_AFTER_MS / 2) {
    const before = stream.answers;
    await pass(PROBE_AFTER_MS / 2);
    await until(() => stream.answers > before, { what: 'a keepalive' });
  }
  t.false(stream.isClosed);

  stream.isCut = true;
  await until(() => pass(PROBE_AFTER_MS / 2).then(() => stream.isClosed), { what: 'the end' });
  t.regex((await failure).message, /no answer within 60 s/);
});

// The remaining tests replace the pooler.
function withPooler(title: string, body: (t: ExecutionContext, task: Task) => Promise<void>): void {
  withServer(title, body, poolerMissing);
}

const ADDS_HOST = 'application_name_add_host=1';

function withoutTag(chunk: Buffer): Buffer {
  const tag = /(?<=application_name\0rainstorm)[^\0]*/;
  const text = chunk.toString('latin1').replace(tag, (found) => '_'.repeat(found.length));
  return Buffer.from(text, 'latin1');
}

for (const [name, { settings = [], rewrite }] of Object.entries<{
  settings?: string[];
  rewrite?: Relay['rewrite'];
}>({
  'keeps the names of sessions': {},
  'appends to the names of sessions': { settings: [ADDS_HOST] },
  'replaces the names of sessions': { rewrite: withoutTag },
})) {
  withPooler(
    `a slow session differs from a lost one behind a pooler that ${name}`,
    async (t, task) => {
      const relay = await relayToPooler(t, ...settings);
      if (rewrite !== undefined) relay.rewrite = rewrite;
      const user = 'member'; // the test's own sessions have no tag either
      const connection = await task.connect(t, urlThrough(relay, 't', user));
      t.deepEqual(await task.outlast(connection.query('SELECT pass()')), [{ pass: 't' }]);
      await expectTimeout(t, task, relay, { user });
    },
  );
}

withPooler('a slow statement completes if the pooler allows no probe', async (t, task) => {
  await server.replacePooler('max_client_conn=1');
  // The pooler may still count the connection with which its script checked that it had started.
  const connectIfFree = () =>
    task.connect(t, server.pooledUrl('t')).catch((error: Error) => {
      if (!error.message.includes('max_client_conn')) throw error;
      return null;
    });
  const connection = await until(connectIfFree, { what: 'a free connection' });
  t.deepEqual(await task.outlast(connection.query('SELECT pass()')), [{ pass: 't' }]);
});

withPooler('a pooler that queues probes is waited for until it falls silent', async (t, task) => {
  const relay = await relayToPooler(t, 'default_pool_size=1');
  const connection = await task.connect(t, urlThrough(relay));
  const failure = t.throwsAsync(connection.query('SELECT pass()'));
  t.teardown(openGate);
  await untilSession("wait_event = 'PgSleep'");
  for (let probe = 1; task.clock.now() <= 2 * SILENCE_MS_MAX; probe++) {
    task.clock.advance(PROBE_AFTER_MS);
    await until(() => relay.links[probe]?.hasAsked, { what: 'a queued probe' });
    task.clock.advance(PROBE_AFTER_MS);
    await until(() => task.shown.length === probe, { what: 'a sign of life' });
  }
  t.false(connection.isLost);

  relay.cutAll();
  task.clock.advance(SILENCE_MS_MAX);
  t.true(connection.isLost);
  t.regex((await failure).message, /no answer within 60 s/);
});

withPooler('a slow statement completes if the pooler queues logins', async (t, task) => {
  // The pooler needs a server connection to look up this user's password.
  const relay = await relayToPooler(t, 'max_db_connections=1');
  const connection = await task.connect(t, urlThrough(relay, 't', 'member'));
  const answer = connection.query('SELECT pass()');
  await untilSession("wait_event = 'PgSleep'");
  for (let probe = 1; task.clock.now() <= SILENCE_MS_MAX; probe++) {
    task.clock.advance(PROBE_AFTER_MS);
    const login = 2 * probe - 1; // a ping follows each
    await until(() => relay.links[login]?.isWaiting, { what: 'a queued login' });
    task.clock.advance(SILENCE_MS_MAX / 2);
    await until(() => task.shown.length === probe, { what: 'a sign of life' });
  }
  await openGate();
  t.deepEqual(await answer, [{ pass: 't' }]);
});

withPooler(
  'an older session is ended despite a default role and a longer name',
  async (t, task) => {
    await server.replacePooler(ADDS_HOST);
    const url = server.pooledUrl('t', 'member');
    const context = { ...contextFor(t, { url, env, task }, null), options };
    const [older, newer, newest] = await Promise.all(
      [1, 2, 10].map((epoch) => Connection.open(context, { epoch })),
    );
    await Promise.all([older.query('BEGIN'), newest.query('BEGIN')]);
    await newer.endOlderSessions();
    await until(() => older.isLost, { what: 'the end of the older session' });
    for (const connection of [newer, newest]) {
      t.deepEqual(await connection.query('SELECT current_user'), [{ current_user: 'owner' }]);
    }
  },
);
