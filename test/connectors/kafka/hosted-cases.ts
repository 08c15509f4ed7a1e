/** What hosted services need: OAuth extensions, IAM of Amazon MSK, and writing without transactions. */
import { createHash, createHmac } from 'node:crypto';
import { Reader, Writer } from '@platformatic/kafka';
import test, { type ExecutionContext } from 'ava';
import { checkOptions } from '../../../src/connectors/kafka/client/options.ts';
import { KEY, serviceFor } from './imitated-service.ts';
import { copyJob } from './jobs.ts';
import { type Kafka, kafkaTest } from './shared-broker.ts';
import { append, SMALL_TOPIC, submit, TOO_LARGE } from './writers.ts';

const UNSUPPORTED_FOR_MESSAGE_FORMAT = 43;
const SASL_AUTHENTICATION_FAILED = 58;
const TRANSACTION_REQUESTS = [22, 24, 26];
const AWS = {
  HOME: '/nonexistent',
  AWS_EC2_METADATA_DISABLED: 'true',
  AWS_ACCESS_KEY_ID: 'AKIDEXAMPLE',
  AWS_SECRET_ACCESS_KEY: 'the/secret+key',
  AWS_SESSION_TOKEN: 'session/token+=',
};

/** A service that answers OAUTHBEARER itself. `judge` gives a session's lifetime in milliseconds, or null to refuse. */
function oauthService(
  t: ExecutionContext,
  kafka: Kafka,
  judge: (fields: Record<string, string>) => number | null | Promise<null>,
): Promise<string> {
  return serviceFor(t, kafka, new Map(), async ({ key, body }, forward) => {
    if (key === KEY.saslHandshake) {
      return Writer.create().appendInt16(0).appendInt32(1).appendString('OAUTHBEARER', false)
        .buffer;
    }
    if (key !== KEY.saslAuthenticate) return forward();
    const pairs = Reader.from(body.subarray(1)).readBytes().toString().split('\x01').slice(1, -2);
    const lifetime = await judge(Object.fromEntries(pairs.map((pair) => pair.split(/=(.*)/s, 2))));
    return Writer.create()
      .appendTaggedFields()
      .appendInt16(lifetime === null ? SASL_AUTHENTICATION_FAILED : 0)
      .appendString(null)
      .appendBytes(Buffer.alloc(0))
      .appendInt64(BigInt(lifetime ?? 0))
      .appendTaggedFields().buffer;
  });
}

/** Checks a token as the specification of Signature Version 4 describes, without the signer's library. */
function isSignedForMsk(token: string, region: string): boolean {
  const url = new URL(Buffer.from(token, 'base64url').toString());
  const {
    'X-Amz-Signature': given,
    'User-Agent': agent,
    ...signed
  } = Object.fromEntries(url.searchParams);
  const sha = (text: string) => createHash('sha256').update(text).digest('hex');
  const query = Object.keys(signed)
    .sort()
    .map((name) => `${name}=${encodeURIComponent(signed[name])}`);
  const host = `host:kafka.${region}.amazonaws.com\n`;
  const request = ['GET', '/', query.join('&'), host, 'host', sha('')].join('\n');
  const time = signed['X-Amz-Date'];
  const scope = [time.slice(0, 8), region, 'kafka-cluster', 'aws4_request'];
  let signature = Buffer.from(`AWS4${AWS.AWS_SECRET_ACCESS_KEY}`);
  for (const part of [
    ...scope,
    ['AWS4-HMAC-SHA256', time, scope.join('/'), sha(request)].join('\n'),
  ]) {
    signature = createHmac('sha256', signature).update(part).digest();
  }
  return (
    given === signature.toString('hex') &&
    agent !== undefined &&
    signed.Action === 'kafka-cluster:Connect' &&
    signed['X-Amz-Security-Token'] === AWS.AWS_SESSION_TOKEN
  );
}

test('SASL options that do not belong together are refused', (t) => {
  const token = { env: 'TOKEN' };
  const cases = [
    [{ mechanism: 'oauthbearer', token, extensions: { auth: 'x' } }, /a name of letters/],
    [{ mechanism: 'oauthbearer', token, extensions: { pool: 'a\x01auth=x' } }, /printable ASCII/],
    [{ mechanism: 'plain', user: 'u', password: token, extensions: {} }, /only for .* oauthbearer/],
    [{ mechanism: 'oauthbearer', token, region: 'eu-west-1' }, /only for .* aws-msk-iam/],
    [{ mechanism: 'aws-msk-iam', token }, /signs in with AWS credentials/],
  ] as const;
  for (const [sasl, message] of cases) {
    t.throws(() => checkOptions({ url: 'kafka://broker/topic', options: { sasl } }), { message });
  }
});

kafkaTest('OAuth extensions reach the broker', async (t, kafka) => {
  const extensions = { logicalCluster: 'lkc-1', identityPoolId: 'pool-2' };
  const service = await oauthService(t, kafka, ({ auth, ...sent }) =>
    auth === 'Bearer test-secret' && JSON.stringify(sent) === JSON.stringify(extensions) ? 0 : null,
  );
  await kafka.client.create('extended', 1);
  const sasl = { mechanism: 'oauthbearer', token: { env: 'PASSWORD' } } as const;
  const open = await submit(t, `${service}/extended`, { sasl: { ...sasl, extensions } });
  await append(await open(1), 10, ['a']);
  t.deepEqual(await kafka.client.values('extended'), ['a']);
  await t.throwsAsync(submit(t, `${service}/extended`, { sasl }), {
    message: /authentication failed/,
  });
});

kafkaTest('a job signs in to MSK with keys that its operators do not get', async (t, kafka) => {
  const { client, place } = kafka;
  const service = await oauthService(t, kafka, ({ auth }) =>
    isSignedForMsk(auth.replace('Bearer ', ''), 'eu-west-1') ? 0 : null,
  );
  await client.create('msk', 1);
  await client.produce('msk', [{ value: 'a' }]);
  const url = `${service}/msk`;
  place.write(
    'keys.py',
    "import os, rainstorm\nrainstorm.lines().transform(lambda _: ' '.join(n for n in os.environ if n.startswith('AWS_'))).run()\n",
  );
  const source = `${url}?sasl.mechanism=aws-msk-iam&sasl.region=eu-west-1`;
  const keys = Object.entries(AWS).filter(
    ([name]) => name.includes('_ACCESS_') || name.endsWith('_TOKEN'),
  );
  Object.assign(process.env, Object.fromEntries(keys));
  t.teardown(() => {
    for (const [name] of keys) delete process.env[name];
  });
  await place.done(t, ['run', 'keys.py', source, '-o', 'seen.txt']);
  t.regex(place.text('seen.txt'), /AWS_EC2_METADATA_DISABLED/);
  t.notRegex(place.text('seen.txt'), /ACCESS_KEY|SESSION_TOKEN/);
  const sasl = { mechanism: 'aws-msk-iam' } as const;
  const signIn = (env: Record<string, string>) => submit(t, url, { sasl }, [], {}, env);
  await t.throwsAsync(signIn(AWS), { message: /needs a region; set sasl.region/ });
  await t.throwsAsync(signIn({ ...AWS, AWS_REGION: 'us-east-1' }), {
    message: /authentication failed/,
  });
  await t.throwsAsync(signIn({ ...AWS, AWS_REGION: 'eu-west-1', AWS_ACCESS_KEY_ID: '' }), {
    message: /no AWS credentials; .* or choose a profile$/,
  });
});

kafkaTest('a session that the broker does not renew is an outage', async (t, kafka) => {
  let onRenewal: (() => void) | null = null;
  const answer = Promise.withResolvers<null>();
  const service = await oauthService(t, kafka, () => {
    if (onRenewal === null) return 200;
    onRenewal();
    return answer.promise;
  });
  await kafka.client.create('renewed', 1);
  const sasl = { mechanism: 'oauthbearer', token: { env: 'PASSWORD' } } as const;
  const writer = await (await submit(t, `${service}/renewed`, { sasl, transactions: false }))(1);
  await new Promise<void>((resolve) => {
    onRenewal = resolve;
  });
  const writing = append(writer, 10, ['a']);
  answer.resolve(null);
  await t.throwsAsync(writing, { code: 'CONNECTOR_UNAVAILABLE' });
});

kafkaTest('a broker without transactions names the option that does without', async (t, kafka) => {
  await kafka.client.create('refusing', 1);
  const lacking = await serviceFor(t, kafka, new Map(TRANSACTION_REQUESTS.map((key) => [key, -1])));
  const refusing = await serviceFor(t, kafka, new Map(), async ({ key }, forward) => {
    const response = await forward();
    // The error code follows the header's tagged fields and the throttle time.
    if (key === KEY.initProducerId) response.writeInt16BE(UNSUPPORTED_FOR_MESSAGE_FORMAT, 5);
    return response;
  });
  for (const service of [lacking, refusing]) {
    await t.throwsAsync(submit(t, `${service}/refusing`), { message: /set transactions=false/ });
  }
});

kafkaTest(
  'without transactions, only a batch whose acknowledgement is lost is written twice',
  async (t, kafka) => {
    const { client, place } = kafka;
    let losesAnswer = false;
    const missing = new Map([...TRANSACTION_REQUESTS, KEY.createTopics].map((key) => [key, -1]));
    const service = await serviceFor(t, kafka, missing, async ({ key }, forward) => {
      const response = await forward();
      if (key !== KEY.produce || !losesAnswer) return response;
      losesAnswer = false;
      throw new Error('the answer is lost');
    });
    await client.create('hub', 1, SMALL_TOPIC);
    const open = await submit(t, `${service}/hub`, { transactions: false });
    const writer = await open(1);
    const rejections = await append(writer, 10, ['a', TOO_LARGE, 'b']);
    t.deepEqual(
      rejections.map(({ index }) => index),
      [1],
    );
    t.deepEqual(await append(writer, 10, ['a', 'b']), []);
    t.deepEqual(await client.values('hub'), ['a', 'b']);

    losesAnswer = true;
    place.write('in.txt', 'c\n');
    const sink = { url: `${service}/hub?transactions=false` };
    await place.done(t, copyJob(place, 'hub', { file: 'in.txt' }, sink));
    t.deepEqual(await client.values('hub'), ['a', 'b', 'c', 'c']);
  },
);
