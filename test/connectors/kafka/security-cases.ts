/** TLS, SASL and ACLs, and what submission says when they or the address are wrong. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { oneLine } from '../../helpers/one-line.ts';
import { copyJob, untilRead } from './jobs.ts';
import { type Broker, freePorts } from './servers.ts';
import { kafkaTest } from './shared-broker.ts';

const PASSWORD = 'test-secret';

function settingsOf({ dir, port }: Broker) {
  const ca = join(dir, 'ca.pem');
  const at = (offset: number, topic: string): string =>
    `kafka://127.0.0.1:${port + offset}/${topic}`;
  return {
    at,
    ca,
    mutual: (topic: string) => ({
      url: at(3, topic),
      tls: { ca, cert: ca, key: { file: join(dir, 'key.pem') } },
    }),
    sasl: (topic: string, mechanism = 'plain', file = 'password') => ({
      ...{ url: at(2, topic), tls: { ca } },
      sasl:
        mechanism === 'oauthbearer'
          ? { mechanism, token: { file }, extensions: { logicalCluster: 'lkc-1' } }
          : { mechanism, user: 'test', password: { file } },
    }),
  };
}

/** An unsigned JSON Web Token, which the broker of the tests accepts until it expires. */
function token(expires: string): string {
  const parts = [{ alg: 'none' }, { sub: 'test', exp: Date.parse(expires) / 1000 }];
  return `${parts.map((part) => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.')}.`;
}

kafkaTest(
  'Kafka is read and written with mutual TLS and each SASL mechanism',
  async (t, { broker, client, place }) => {
    const { mutual, sasl } = settingsOf(broker);
    for (const topic of ['secure-0', 'secure-1', 'secure-2', 'secure-3'])
      await client.create(topic, 1);
    await client.produce('secure-0', [{ value: 'hello' }]);
    place.write('password', `${PASSWORD}\n`);
    place.write('token', token('2100-01-01'));
    const hops = [
      [sasl('secure-0'), sasl('secure-1', 'scram-sha-256')],
      [sasl('secure-1', 'scram-sha-512'), mutual('secure-2')],
      [mutual('secure-2'), sasl('secure-3', 'oauthbearer', 'token')],
    ];
    for (const [i, [source, sink]] of hops.entries()) {
      await place.done(t, copyJob(place, `hop${i}`, source, sink));
      t.deepEqual(await untilRead(() => client.values(`secure-${i + 1}`), 1), ['hello']);
    }
    const stored = readdirSync(place.path('.rainstorm'), { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile())
      .map((entry) => readFileSync(join(entry.parentPath, entry.name), 'latin1'))
      .join('');
    t.true(stored.includes('scram-sha-512'));
    for (const secret of [PASSWORD, token('2100-01-01'), 'PRIVATE KEY'])
      t.false(stored.includes(secret));
  },
);

kafkaTest(
  'submission names what is wrong with a Kafka address, credential or topic',
  async (t, { broker, client, place, url }) => {
    const { at, ca, sasl } = settingsOf(broker);
    const [unused] = await freePorts(1);
    await client.create('open', 1);
    await client.create('private', 1);
    await client.call('restrict', 'private', ['DESCRIBE']);
    place.write('in.txt', 'a\n');
    place.write('password', PASSWORD);
    place.write('wrong', 'not-the-password');
    place.write('expired', token('2001-01-01'));
    const asSource = async (source: Record<string, unknown>) =>
      place.run(copyJob(place, 'refused', source));
    const asSink = async (sink: Record<string, unknown>) =>
      place.run(copyJob(place, 'refused', { file: 'in.txt' }, sink));
    const cases: [typeof asSource, Record<string, unknown>, RegExp][] = [
      [asSource, { url: `kafka://127.0.0.1:${unused}/open` }, /cannot reach .*ECONNREFUSED/],
      [asSource, { url: url('typo') }, /the topic typo does not exist/],
      [asSink, { url: url('typo') }, /the topic typo does not exist/],
      [asSource, sasl('open', 'plain', 'wrong'), /authentication failed/],
      [asSink, sasl('open', 'scram-sha-512', 'wrong'), /authentication failed/],
      [asSource, sasl('open', 'oauthbearer', 'expired'), /authentication failed/],
      [asSource, sasl('open', 'plain', 'absent'), /cannot read the secret in the file .*absent/],
      [asSource, { url: at(2, 'open') }, /requires TLS/],
      [asSource, { url: at(2, 'open'), tls: true }, /certificate is not trusted/],
      [asSource, { url: at(2, 'open'), tls: { ca } }, /require sasl/],
      [asSource, { url: at(3, 'open'), tls: { ca } }, /client certificate/],
      [asSource, { url: url('open'), tls: { ca } }, /may not use TLS/],
      [asSource, { ...sasl('open'), url: url('open'), tls: false }, /does not use SASL/],
      [asSource, sasl('private'), /access to a topic was denied/],
      [asSink, sasl('private'), /access to a topic was denied/],
      [asSink, { url: url('private'), progressTopic: 'open' }, /has cleanup.policy=delete/],
      [asSource, { url: url('a b') }, /a topic name has/],
      [asSource, { url: url('open'), start: 'yesterday' }, /set start to earliest, latest/],
      [asSource, { url: url('open'), start: 'latest' }, /add --follow/],
    ];
    for (const [run, entry, cause] of cases) {
      const { code, stderr } = await run(entry);
      t.not(code, 0);
      t.regex(oneLine(stderr), cause);
      t.notRegex(stderr, /starts|not-the-password/);
    }
  },
);
