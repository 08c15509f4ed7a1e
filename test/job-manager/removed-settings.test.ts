/** Settings that the URL of an earlier release's job may have lost, over a bucket in memory. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import test, { type ExecutionContext } from 'ava';
import { Bucket } from '../../src/connectors/s3/bucket.ts';
import type { FileSystem } from '../../src/hydfs/index.ts';
import { parseJobFile, type SourceSpec, WRITTEN } from '../../src/job/index.ts';
import { judgeRemoval } from '../../src/job-manager/update/removed-settings.ts';
import { contextOf, KEYS } from '../connectors/s3/context.ts';

type Objects = Readonly<Record<string, string>>;

const COMMAS = 'item;price\na;1,5\nb;2,5\n';
const POINTS = COMMAS.replaceAll(',', '.');
const JOB = {
  name: 'job',
  sources: [{ file: 'in.csv' }],
  stages: [{ name: 'copy', type: 'transform', run: 'identity.py' }],
  sink: { file: 'out.txt' },
};

async function serve(t: ExecutionContext, objects: Objects): Promise<string> {
  const server = createServer(({ url = '' }, response) => {
    const body = objects[decodeURIComponent(url.slice('/test/'.length))];
    if (body === undefined) response.writeHead(404).end('<Error><Code>NoSuchKey</Code></Error>');
    else response.writeHead(200, { etag: '"1"', 'content-length': body.length }).end(body);
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  t.teardown(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** For a job that follows the pattern `in[1]`, has sampled `in1`, and has stored `decimal`. */
async function judge(
  t: ExecutionContext,
  name: string,
  objects: Objects,
  decimal: SourceSpec['decimal'] = '.',
) {
  const options = { endpoint: await serve(t, objects) };
  const host = contextOf(KEYS, options);
  const { server } = await Bucket.find(host);
  const edited: SourceSpec = {
    ...WRITTEN.source,
    file: 's3://test/in[1]',
    format: 'csv',
    rate: 0,
    follow: true,
    connector: { kind: 's3', options },
  };
  const sample = { key: 'in1', size: COMMAS.length, etag: '"1"' };
  const stored: SourceSpec = {
    ...edited,
    pattern: true,
    encoding: 'utf-8',
    delimiter: ';',
    header: ['item', 'price'],
    skip: 1,
    decimal,
    connector: { kind: 's3', options, checked: { server, sample } },
  };
  const spec = { ...parseJobFile(JSON.stringify(JOB), 'job.yaml', '/'), sources: [stored] };
  return judgeRemoval({ id: 'job', spec, fs: {} as FileSystem, host }, 0, edited, name);
}

function needs(option: string): string {
  return `its URL needs "${option}" to be read as before`;
}

test('a pattern needs its setting only if an object has that very key', async (t) => {
  t.is(await judge(t, 'pattern', { in1: COMMAS }), null);
  t.is(await judge(t, 'pattern', { 'in[1]': COMMAS }), needs('pattern=true'));
});

test('decimals need their setting only if the sample shows others', async (t) => {
  t.is(await judge(t, 'decimal', { in1: POINTS }, '.'), null);
  t.is(await judge(t, 'decimal', { in1: COMMAS }, ['PRICE']), null);
  t.is(await judge(t, 'decimal', { in1: COMMAS }, '.'), needs('decimal=.'));
  t.is(await judge(t, 'decimal', { in1: POINTS }, ['price']), needs('decimal=price'));
});

test('a deleted sample is refused, with the option that keeps the value', async (t) => {
  await t.throwsAsync(judge(t, 'decimal', {}, ['price']), {
    code: 'USAGE',
    message: /add "decimal=price" to its URL/,
  });
});
