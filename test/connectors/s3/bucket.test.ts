/** What a real test server does not do on request: pages, regions, errors and broken responses. */
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import test, { type ExecutionContext } from 'ava';
import { Bucket, bucketUrl } from '../../../src/connectors/s3/bucket.ts';
import { selectedObjects } from '../../../src/connectors/s3/find-objects.ts';
import { contextOf, KEYS } from './context.ts';

const TEXT = { contentType: 'text/plain' };
const OBJECT = { key: 'a', size: 10, etag: '"1"' };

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

test('a look into a folder continues after an empty page, and after a damaged one', async (t) => {
  const more = '<IsTruncated>true</IsTruncated><NextContinuationToken>t</NextContinuationToken>';
  const last =
    '<ListBucketResult><Contents><Key>log/0</Key><Size>1</Size></Contents></ListBucketResult>';
  const error = '<?xml version="1.0"?>\n<Error><Code>InternalError</Code></Error>';
  for (const damaged of [last.slice(0, 30), last.replace('</Key>', ''), error, '']) {
    const answers = [damaged, last];
    const bucket = await scripted(t, ({ url = '' }, response) => {
      const isFirst = !url.endsWith('continuation-token=t');
      response.end(isFirst ? `<ListBucketResult>${more}</ListBucketResult>` : answers.shift());
    });
    const { objects } = await bucket.peek('log/');
    t.deepEqual(
      objects.map(({ key }) => key),
      ['log/0'],
      damaged,
    );
  }
});

test('a web server that is not S3 is not taken for an empty bucket or a stored object', async (t) => {
  const bucket = await scripted(t, (_, response) => response.end('<html>Welcome</html>'));
  const refused = { code: 'CONNECTOR_FAILED', message: /does not answer like S3/ };
  await t.throwsAsync(keysIn(bucket), refused);
  await t.throwsAsync(bucket.create('a', new Uint8Array(1), TEXT), refused);
});

test('a request is repeated after throttling, an incomplete response or an expired token', async (t) => {
  const errors: RequestListener[] = [
    (_, response) => response.writeHead(503).end('<Error><Code>SlowDown</Code></Error>'),
    (_, response) => response.writeHead(400).end('<Error><Code>ExpiredToken</Code></Error>'),
    (_, response) => response.writeHead(206).end('ab'),
    (_, response) =>
      response.writeHead(206, { 'content-length': 4 }).write('ab', () => response.destroy()),
  ];
  const ranges: unknown[] = [];
  const bucket = await scripted(t, (request, response) => {
    ranges.push(request.headers.range);
    const error = errors.shift();
    if (error === undefined) response.writeHead(206).end('cdef');
    else error(request, response);
  });
  t.is(String(await bucket.read(OBJECT, 2, 4)), 'cdef');
  t.deepEqual(ranges, Array(5).fill('bytes=2-5'));
});

test('an object is read as it is stored, and what prevents that is explained', async (t) => {
  const bucket = await scripted(t, ({ url, headers }, response) => {
    if (url === '/test/cold')
      response.writeHead(403).end('<Error><Code>InvalidObjectState</Code></Error>');
    else if (url === '/test/brotli')
      response.writeHead(206, { 'content-encoding': 'br' }).end('ab');
    else if (url === '/test/a' && headers['accept-encoding'] === 'gzip') response.end('0123456789');
    else response.end('decompressed by the server');
  });
  t.is(String(await bucket.read(OBJECT, 2, 2)), '23');
  const causes = {
    cold: /read cold; the object is archived.*restore-object/,
    brotli: /Content-Encoding br;/,
    transcoded: /does not send the requested range of transcoded/,
  };
  for (const [key, message] of Object.entries(causes)) {
    await t.throwsAsync(bucket.read({ ...OBJECT, key }, 0, 2), {
      code: 'CONNECTOR_FAILED',
      message,
    });
  }
});

test('an upload has a checksum, and is repeated if it arrives damaged', async (t) => {
  const matches: boolean[] = [];
  const bucket = await scripted(t, async (request, response) => {
    const md5 = createHash('md5')
      .update(await buffer(request))
      .digest('base64');
    if (matches.push(request.headers['content-md5'] === md5) > 1)
      response.writeHead(200, { etag: '"1"' }).end();
    else response.writeHead(400).end('<Error><Code>BadDigest</Code></Error>');
  });
  await bucket.create('a', new Uint8Array(5_000_000).fill(7), TEXT);
  t.deepEqual(matches, [true, true]);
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
  await t.notThrowsAsync(bucket.create('a', new Uint8Array(1), TEXT));
});

test('a store that rejects If-None-Match fails the check at submission', async (t) => {
  for (const status of [400, 501]) {
    const bucket = await scripted(t, (_, response) =>
      response.writeHead(status).end('<Error><Code>NotImplemented</Code></Error>'),
    );
    await t.throwsAsync(bucket.checkWritable('a', {}), { message: /header If-None-Match; / });
  }
});

test('an upload and its check ask for server-side encryption, under the signature', async (t) => {
  const asked: unknown[] = [];
  const bucket = await scripted(t, ({ headers }, response) => {
    const names = ['x-amz-server-side-encryption', 'x-amz-server-side-encryption-aws-kms-key-id'];
    asked.push(names.map((name) => headers.authorization?.includes(name) && headers[name]));
    response.writeHead(200, { etag: '"1"' }).end();
  });
  const encryption = { encryption: 'aws:kms', kmsKey: 'alias/lake' } as const;
  await bucket.checkWritable('a', encryption);
  await bucket.create('a', new Uint8Array(1), { ...TEXT, ...encryption });
  await bucket.create('a', new Uint8Array(1), TEXT);
  const sent = ['aws:kms', 'alias/lake'];
  t.deepEqual(asked, [sent, sent, [false, false]]);
});

test('an AWS bucket is part of the host name unless it has a dot', (t) => {
  const server = { endpoint: null, region: 'eu-west-1' };
  t.is(bucketUrl('logs', server), 'https://logs.s3.eu-west-1.amazonaws.com');
  t.is(bucketUrl('my.logs', server), 'https://s3.eu-west-1.amazonaws.com/my.logs');
});
