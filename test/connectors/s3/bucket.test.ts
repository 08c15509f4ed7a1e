/** What a real test server does not do on request: pages, regions, errors and broken responses. */
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { Bucket, bucketUrl } from '../../../src/connectors/s3/bucket.ts';
import {
  findCredentials,
  findServer,
  type S3Context,
} from '../../../src/connectors/s3/credentials.ts';
import { selectedObjects } from '../../../src/connectors/s3/find-objects.ts';
import { systemClock } from '../../../src/core/index.ts';
import { tmpDir } from '../../helpers/tmp-dir.ts';

const KEYS = { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'secret' };
const OBJECT = { key: 'a', size: 10, etag: '"1"' };

function contextOf(env: S3Context['env'], options: Partial<S3Context['options']> = {}): S3Context {
  const { signal } = new AbortController();
  const url = 's3://test/';
  return {
    url,
    options: { anonymous: false, ...options },
    env,
    baseDir: '/',
    clock: systemClock,
    signal,
  };
}

async function scripted(t: ExecutionContext, answer: RequestListener): Promise<Bucket> {
  const server = createServer(answer).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const bucket = await Bucket.find(contextOf(KEYS, { endpoint }));
  t.teardown(() => {
    bucket.close();
    server.close();
  });
  return bucket;
}

async function keysIn(bucket: Bucket): Promise<string[]> {
  const keys: string[] = [];
  for await (const objects of selectedObjects(bucket, { kind: 'folder', prefix: '' })) {
    keys.push(...objects.map(({ key }) => key));
  }
  return keys;
}

test("an S3 listing is read to its last page, in the bucket's own region", async (t) => {
  const page = (key: string, more: string): string =>
    `<ListBucketResult>${more}<Contents><Key>${key}</Key><Size>1</Size><ETag>&#34;1&quot;</ETag></Contents></ListBucketResult>`;
  const bucket = await scripted(t, ({ url = '', headers }, response) => {
    if (!headers.authorization?.includes('/eu-west-1/')) {
      response.writeHead(301, { 'x-amz-bucket-region': 'eu-west-1' }).end();
    } else if (url.endsWith('continuation-token=t%2B%26')) response.end(page('c+&amp;', ''));
    else {
      const next =
        '<IsTruncated>true</IsTruncated><NextContinuationToken>t+&amp;</NextContinuationToken>';
      response.end(page('a+b%2B', `<EncodingType>url</EncodingType>${next}`));
    }
  });
  t.deepEqual(await keysIn(bucket), ['a b+', 'c+&']);
  t.is(bucket.server.region, 'eu-west-1');
});

test('a web server that is not S3 is not taken for an empty bucket or a stored object', async (t) => {
  const bucket = await scripted(t, (_, response) => response.end('<html>Welcome</html>'));
  const refused = { code: 'CONNECTOR_FAILED', message: /does not answer like S3/ };
  await t.throwsAsync(keysIn(bucket), refused);
  await t.throwsAsync(bucket.create('a', new Uint8Array(1), 'text/plain'), refused);
});

test('throttling and incomplete responses of S3 are outages', async (t) => {
  const answers: RequestListener[] = [
    (_, response) => response.writeHead(503).end('<Error><Code>SlowDown</Code></Error>'),
    (_, response) => response.writeHead(206).end('ab'),
    (_, response) => response.writeHead(200).end('abcd'),
    (_, response) =>
      response.writeHead(206, { 'content-length': 4 }).write('ab', () => response.destroy()),
  ];
  for (const answer of answers) {
    const bucket = await scripted(t, answer);
    await t.throwsAsync(bucket.read(OBJECT, 2, 4), { code: 'CONNECTOR_UNAVAILABLE' });
  }
});

test('another version of an object is noticed even if the server ignores If-Match', async (t) => {
  const bucket = await scripted(t, (_, response) =>
    response.writeHead(206, { etag: '"2"' }).end('ab'),
  );
  await t.throwsAsync(bucket.read(OBJECT, 0, 2), { code: 'SOURCE_CHANGED' });
});

test('an object is created only if it is absent, and one that exists counts as stored', async (t) => {
  const bucket = await scripted(t, ({ headers }, response) => {
    response.writeHead(headers['if-none-match'] === '*' ? 412 : 400).end();
  });
  await t.notThrowsAsync(bucket.create('a', new Uint8Array(1), 'text/plain'));
});

test('AWS settings come from options, then the environment, then a profile', async (t) => {
  const HOME = tmpDir(t);
  mkdirSync(join(HOME, '.aws'));
  const printed = '{"Version":1,"AccessKeyId":"p","SecretAccessKey":"s","SessionToken":"t"}';
  writeFileSync(
    join(HOME, '.aws', 'credentials'),
    '[default]\r\naws_access_key_id = file\r\naws_secret_access_key=a=b\r\n',
  );
  const config = [
    '[default]\nregion = eu-west-1\ns3 =\n  region = nested',
    `[profile tool]\ncredential_process = echo '${printed}'`,
    '[profile chatty]\ncredential_process = echo hunter2',
    '[profile role]\nrole_arn = arn',
  ];
  writeFileSync(join(HOME, '.aws', 'config'), config.join('\n'));
  const found = (env: object, options = {}) =>
    findCredentials(contextOf({ HOME, ...env }, options));
  t.deepEqual(await found({}), { accessKeyId: 'file', secretAccessKey: 'a=b' });
  t.like(await found(KEYS), { accessKeyId: 'id' });
  t.like(await found({ ...KEYS, S: 'x' }, { keyId: 'own', secret: { env: 'S' } }), {
    secretAccessKey: 'x',
  });
  t.like(await found(KEYS, { profile: 'tool' }), { accessKeyId: 'p', sessionToken: 't' });
  t.notRegex((await t.throwsAsync(found({ AWS_PROFILE: 'chatty' }))).message, /hunter2/);
  await t.throwsAsync(found({ AWS_PROFILE: 'role' }), { message: /needs a role/ });
  await t.throwsAsync(found({ AWS_PROFILE: 'typo' }), { message: /no AWS profile 'typo'/ });
  await t.throwsAsync(findCredentials(contextOf({})), { message: /no AWS credentials/ });
  t.deepEqual(await findServer(contextOf({ HOME })), { endpoint: null, region: 'eu-west-1' });
  t.like(await findServer(contextOf({ HOME, AWS_REGION: 'us-west-2' })), { region: 'us-west-2' });
});

test('an AWS bucket is part of the host name unless it has a dot', (t) => {
  const server = { endpoint: null, region: 'eu-west-1' };
  t.is(bucketUrl('logs', server), 'https://logs.s3.eu-west-1.amazonaws.com');
  t.is(bucketUrl('my.logs', server), 'https://s3.eu-west-1.amazonaws.com/my.logs');
});
