/** Connection options and TLS, against a real server with certificates from a private authority. */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { chownSync, copyFileSync, mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { getCACertificates, setDefaultCACertificates } from 'node:tls';
import test, { type ExecutionContext } from 'ava';
import { checkOptions, splitUrl } from '../../../src/connectors/endpoints/url-options.ts';
import { loginsFor, serversOf } from '../../../src/connectors/postgres/client/client-config.ts';
import { Connection } from '../../../src/connectors/postgres/client/connection.ts';
import { connectionOptions } from '../../../src/connectors/postgres/client/connection-options.ts';
import { until } from '../../helpers/poll.ts';
import { testUnless } from '../../helpers/skip.ts';
import { tmpDir } from '../../helpers/tmp-dir.ts';
import { contextFor } from '../context.ts';
import { freePort, PASSWORD, PostgresServer, poolerMissing, postgresMissing } from './server.ts';

const server = new PostgresServer();
const USES_TLS = '(SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid())';
const FAILED = 'CONNECTOR_FAILED';
const file = (name: string): string => join(server.dir, 'data', name);

/** Writes NAME.crt and NAME.key. */
function issue(name: string, subject: string, ...more: string[]): void {
  const request = 'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256'.split(' ');
  const [cert, key] = [file(`${name}.crt`), file(`${name}.key`)];
  const rest = ['-subj', `/CN=${subject}`, '-out', cert, '-keyout', key, ...more];
  execFileSync('openssl', [...request, ...rest], { stdio: 'ignore' });
  const { uid, gid } = statSync(server.dir);
  for (const path of [cert, key]) chownSync(path, uid, gid);
}

test.before(async () => {
  if (postgresMissing !== null) return;
  await server.start();
  const signed = ['-CA', file('ca.crt'), '-CAkey', file('ca.key')];
  issue('ca', 'authority', '-nodes');
  issue('stranger', 'stranger', '-nodes');
  issue('server', '127.0.0.1', '-nodes', ...signed, '-addext', 'subjectAltName=DNS:db.test');
  issue('client', 'certified', '-passout', 'pass:unlock', ...signed);
  const rules = [
    'hostssl all certified all cert',
    'hostssl all tls_only all scram-sha-256',
    'hostnossl all plain_only all scram-sha-256',
    'host all trusted all trust',
    'host all cleartext all password',
    'host all test all scram-sha-256',
  ];
  writeFileSync(file('pg_hba.conf'), rules.join('\n'));
  const users = ['certified', 'tls_only', 'plain_only', 'trusted', 'cleartext'];
  await server.sql(users.map((user) => `CREATE USER ${user} PASSWORD '${PASSWORD}'`).join(';'));
  await server.sql('ALTER SYSTEM SET ssl = on');
  await server.sql("ALTER SYSTEM SET ssl_ca_file = 'ca.crt'");
  await server.sql('SELECT pg_reload_conf()');
  await until(async () => (await server.sql('SHOW ssl'))[0] === 'on', { what: 'TLS' });
});
test.after.always(() => server.remove());

interface Settings {
  readonly url?: string;
  readonly env?: Readonly<Record<string, string>>;
  readonly select?: string;
  readonly onAnswer?: () => void;
}

/** Connects with the parameters in `query`, and returns one value: by default, whether TLS is used. */
async function connect(t: ExecutionContext, query: string, settings: Settings = {}) {
  const { url = server.directUrl('t'), env, select = USES_TLS, onAnswer } = settings;
  const given = checkOptions(url, connectionOptions, splitUrl(`?${query}`, () => true).options);
  const context = contextFor(t, { url, env: { PGPASSWORD: PASSWORD, ...env } }, null);
  const options = connectionOptions.parse(given);
  const connection = await Connection.open({ ...context, options, onAnswer });
  const [{ value }] = await connection.query(`SELECT ${select} AS value`);
  connection.close();
  return value;
}

const withServer = (title: string, body: (t: ExecutionContext) => Promise<void>): void =>
  testUnless(postgresMissing, title, body);

withServer("the parameters of providers' connection strings are accepted", async (t) => {
  for (const query of [
    'sslmode=require&channel_binding=require',
    'sslmode=require&supa=base-pooler.x&pgbouncer=true&connection_limit=1&connect_timeout=15',
    'ssl=true',
    'sslmode=no-verify',
    'sslsni=0&gssencmode=disable&client_encoding=utf8&target_session_attrs=read-write',
    'keepalives=1&keepalives_idle=30&keepalives_interval=10&keepalives_count=5',
  ]) {
    t.is(await connect(t, query), 't', query);
  }
  const select = "current_setting('work_mem') || ' ' || current_setting('application_name')";
  const query = 'options=-c%20work_mem%3D7MB&application_name=billing';
  t.regex(await connect(t, query, { select }), /^7MB billing /);
  const url = 'postgres:///postgres/t';
  const place = `host=127.0.0.1&port=${server.port}&user=trusted`;
  t.is(await connect(t, place, { url, select: 'user' }), 'trusted');
  await t.throwsAsync(connect(t, '', { url }), { message: /has no host/ });
  await t.throwsAsync(connect(t, 'gssencmode=require'), { code: 'CONNECTOR_INVALID' });
  await t.throwsAsync(connect(t, '', { env: { PGSSLMODE: 'on' } }), { message: /PGSSLMODE is/ });
});

withServer('allow and prefer fall back to the other encryption, and no other mode', async (t) => {
  const expected = {
    'user=test': 't',
    'sslmode=disable': 'f',
    'sslmode=allow': 'f',
    'sslmode=allow&user=tls_only': 't',
    'sslmode=prefer&user=plain_only': 'f',
  };
  for (const [query, tls] of Object.entries(expected)) t.is(await connect(t, query), tls, query);
  await t.throwsAsync(connect(t, 'sslmode=require&user=plain_only'), { code: FAILED });
  for (const user of ['tls_only', 'plain_only']) {
    await t.throwsAsync(connect(t, `user=${user}`, { env: { PGPASSWORD: 'wrong' } }), {
      message: /password authentication failed/,
    });
  }
});

withServer('a root certificate verifies the server, and verify-full also its name', async (t) => {
  const [own, other] = ['ca.crt', 'stranger.crt'].map((name) => `sslrootcert=${file(name)}`);
  const named = (host: string) => `host=${host}&hostaddr=127.0.0.1`;
  for (const query of [
    `sslmode=verify-full&${own}`,
    `sslmode=verify-full&${own}&${named('db.test')}`,
    `sslmode=verify-ca&${own}&${named('other.test')}`,
  ]) {
    t.is(await connect(t, query), 't', query);
  }
  await t.throwsAsync(connect(t, `${own}&${named('other.test')}`), { message: /does not match/ });
  for (const query of [`sslmode=require&${other}`, `sslmode=verify-ca&${other}`]) {
    await t.throwsAsync(connect(t, query), { code: FAILED, message: /certificate/ });
  }
  const env = { HOME: tmpDir(t) };
  const usual = join(env.HOME, '.postgresql', 'root.crt');
  mkdirSync(join(env.HOME, '.postgresql'));
  copyFileSync(file('stranger.crt'), usual);
  await t.throwsAsync(connect(t, 'sslmode=require', { env }), { message: /certificate/ });
  copyFileSync(file('ca.crt'), usual);
  t.is(await connect(t, `sslmode=verify-ca&${named('other.test')}`, { env }), 't');
});

withServer("a public authority's certificate counts only for its own host", async (t) => {
  const before = getCACertificates();
  t.teardown(() => setDefaultCACertificates(before));
  setDefaultCACertificates([readFileSync(file('ca.crt'))]);
  for (const mode of ['verify-ca', 'verify-ca&sslrootcert=system', 'require&sslrootcert=system']) {
    const query = `sslmode=${mode}&hostaddr=127.0.0.1`;
    t.is(await connect(t, `${query}&host=db.test`), 't');
    await t.throwsAsync(connect(t, `${query}&host=other.test`), { message: /does not match/ });
  }
});

withServer('a client certificate may have an encrypted key', async (t) => {
  const query = `user=certified&sslmode=require&sslcert=${file('client.crt')}&sslkey=${file('client.key')}&sslpassword.env=KEY`;
  t.is(await connect(t, query, { env: { KEY: 'unlock' }, select: 'user' }), 'certified');
  await t.throwsAsync(connect(t, query, { env: { KEY: 'wrong' } }), { code: FAILED });
});

withServer('an encrypted login offers channel binding unless that is disabled', async (t) => {
  const context = contextFor(t, { url: server.directUrl('t') }, null);
  const offers = async (given: object) => {
    const options = connectionOptions.parse(given);
    const logins = await loginsFor(context, options, serversOf(context)[0]);
    return logins.map(({ config }) => config.enableChannelBinding);
  };
  t.deepEqual(await offers({}), [true, false]);
  t.deepEqual(await offers({ channel_binding: 'disable' }), [false, false]);
});

withServer('channel_binding=require and require_auth refuse a weaker login', async (t) => {
  for (const weaker of ['sslmode=disable', 'user=trusted', 'user=cleartext']) {
    await t.throwsAsync(connect(t, `channel_binding=require&${weaker}`), {
      code: FAILED,
      message: /did not offer channel binding/,
    });
  }
  t.is(await connect(t, 'require_auth=!password,!none'), 't');
  for (const query of ['!password&user=cleartext', 'scram-sha-256&user=trusted']) {
    await t.throwsAsync(connect(t, `require_auth=${query}`), { message: /does not allow/ });
  }
});

withServer('connect_timeout limits the wait for a silent server', async (t) => {
  const silent = createServer((socket) => socket.resume()).listen(0, '127.0.0.1');
  t.teardown(() => void silent.close());
  await once(silent, 'listening');
  const { port } = silent.address() as AddressInfo;
  const onAnswer = (): void => t.fail('a silent server has not answered');
  const connecting = connect(t, `port=${port}&connect_timeout=1`, { onAnswer });
  await t.throwsAsync(connecting, { message: /within 1 s/ });
});

withServer('each kind of login reports an answer, so a slow check may go on', async (t) => {
  for (const user of ['test', 'trusted', 'cleartext']) {
    let hasAnswered = false;
    const onAnswer = (): void => {
      hasAnswered = true;
    };
    await connect(t, 'sslmode=disable', { url: server.directUrl('t', user), onAnswer });
    t.true(hasAnswered, user);
  }
});

withServer('the first host that is up and suitable is used', async (t) => {
  const url = `postgres://test@127.0.0.1:${await freePort()},127.0.0.1:${server.port}/postgres/t`;
  t.is(await connect(t, '', { url, select: 'inet_server_port()' }), String(server.port));
  t.is(await connect(t, 'target_session_attrs=prefer-standby'), 't');
  await t.throwsAsync(connect(t, 'target_session_attrs=standby'), { message: /does not meet/ });
});

testUnless(poolerMissing, "a pooler's refusal is permanent, and not an outage", async (t) => {
  await server.startPooler();
  const url = server.pooledUrl('t');
  await t.throwsAsync(connect(t, '', { url, env: { PGPASSWORD: 'wrong' } }), {
    code: FAILED,
    message: /authentication failed/,
  });
  await t.throwsAsync(connect(t, 'sslmode=require', { url }), {
    code: FAILED,
    message: /not support SSL/,
  });
});
