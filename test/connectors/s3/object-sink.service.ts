/** The objects of a sink as one table, over a bucket in memory. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import test, { type ExecutionContext } from 'ava';
import type { DeliveryBatch } from '../../../src/connectors/destination.ts';
import { ResultBlock } from '../../../src/connectors/result-block.ts';
import { s3Sink } from '../../../src/connectors/s3/object-sink.ts';
import { sinkOptions } from '../../../src/connectors/s3/options.ts';
import { parseJobFile, type SinkSpec } from '../../../src/job/index.ts';
import { Place } from '../../e2e/helpers/place.ts';
import { testUnless } from '../../helpers/skip.ts';
import { runTool, toolsMissing } from '../parquet/tools.ts';
import { contextOf, KEYS } from './context.ts';

type Objects = Map<string, Buffer>;
/** The result of a query, and the types of its columns. */
type Typed = readonly [string, Record<string, string>];

async function serve(t: ExecutionContext, objects: Objects): Promise<string> {
  const server = createServer(async (request, response) => {
    const { pathname, searchParams } = new URL(request.url ?? '', 'http://bucket');
    const [key, body] = [pathname.slice('/test/'.length), await buffer(request)];
    response.setHeader('etag', '"1"');
    if (request.method === 'PUT' && !objects.has(key)) objects.set(key, body);
    if (!searchParams.has('list-type'))
      return response.end(request.method === 'GET' ? objects.get(key) : '');
    const entries = [...objects.keys()]
      .filter((name) => name.startsWith(searchParams.get('prefix') ?? ''))
      .sort()
      .map((name) => `<Key>${name}</Key><ETag>"1"</ETag><Size>${objects.get(name)?.length}</Size>`);
    const contents = entries.map((entry) => `<Contents>${entry}</Contents>`).join('');
    return response.end(`<ListBucketResult>${contents}</ListBucketResult>`);
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  t.teardown(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

function resultsOf(record: string | Typed): Pick<DeliveryBatch, 'records' | 'block'> {
  if (typeof record === 'string') return { records: [Buffer.from(record)] };
  const line = Buffer.from(`${record[0]}\n`);
  const block = ResultBlock.of(
    line,
    Int32Array.of(line.length - 1),
    'plain',
    JSON.stringify(record[1]),
  );
  return { records: [line.subarray(0, -1)], block };
}

/** Runs a job that stores an object for each record, and is killed once before it remembers any change. */
async function run(
  endpoint: string,
  [folder, id]: readonly [string, string],
  records: readonly (string | Typed)[],
  settings: Partial<SinkSpec> = {},
): Promise<string[]> {
  const url = `s3://test/${folder}`;
  const job = `name: j\nsources: [{ file: in }]\nstages: [{ name: s, type: transform, run: identity }]\nsink: { file: out }`;
  const spec: SinkSpec = {
    ...parseJobFile(job, 'job.yaml', '/').sink,
    ...{ file: url, format: 'parquet', again: 'append', header: { columns: [], newFields: 'add' } },
    ...settings,
  };
  const options = sinkOptions.parse({ endpoint, widen: 'text' });
  const takesQueryResults = typeof records[0] !== 'string';
  const context = {
    ...contextOf(KEYS),
    url,
    id,
    jobName: 'j',
    spec,
    options,
    takesQueryResults,
    note: () => {},
  };
  const checked = await s3Sink.check(context);
  const messages = new Set<string>();
  let remembered: unknown = null;
  for (const [from, record] of records.entries()) {
    for (const isKilled of [true, false]) {
      let isOpen = false;
      const destination = await s3Sink.open(
        { ...context, checked, warn: async ({ message }) => void messages.add(message) },
        {
          epoch: 1,
          begun: isKilled ? from : from + 1,
          remembered,
          async remember(value) {
            if (isKilled && isOpen) throw new Error('killed');
            remembered = value;
          },
        },
      );
      isOpen = true;
      const batch = { from, to: from + 1, ...resultsOf(record) };
      const rejections = await destination.append(batch).catch((error: Error) => {
        if (error.message !== 'killed') throw error;
        return [];
      });
      for (const { reason } of rejections) messages.add(reason);
      await destination.close();
    }
  }
  return [...messages];
}

test('a folder that has the object of a batch that the job has not begun is refused', async (t) => {
  const endpoint = await serve(t, new Map());
  await run(endpoint, ['one', '0'], ['{"n":1}']);
  await t.throwsAsync(run(endpoint, ['one', '0'], ['{"n":2}']), {
    message: /has later results than the job.*part-0-0{16}/s,
  });
});

test('an object of a later batch is found in any partition', async (t) => {
  const later = `part-0-${'7'.padStart(16, '0')}.jsonl`;
  const endpoint = await serve(t, new Map([[`one/day=9/${later}`, Buffer.from('rows')]]));
  const settings = { format: 'json', header: undefined };
  await t.throwsAsync(run(endpoint, ['one', '0'], ['{"n":1}'], settings), {
    message: /has later results than the job/,
  });
});

testUnless(toolsMissing, 'the Parquet objects of a sink are one table', async (t) => {
  const objects: Objects = new Map();
  const endpoint = await serve(t, objects);
  const growing = ['{"a":null,"n":1}', '{"a":"x","n":null}', '{"a":null,"n":2.5}'];
  t.deepEqual(await run(endpoint, ['one', '0'], growing), []);
  for (const [i, record] of growing.entries())
    t.deepEqual(await run(endpoint, ['runs', 'b0a'[i]], [record]), []);
  const late = ['{"n":1}', '{"n":2,"a":"x"}'];
  t.deepEqual(await run(endpoint, ['declared', '0'], late, { types: { a: 'string' } }), []);
  t.regex(String(await run(endpoint, ['late', '0'], late)), /lack the new column 'a'.*--types/);
  t.regex(String(await run(endpoint, ['csv', '0'], late, { format: 'csv' })), /'a'.*--columns/);
  await run(endpoint, ['large', '0'], ['{"n":9007199254740993}', '{"n":1}']);
  t.regex(String(await run(endpoint, ['large', '1'], ['{"n":0.5}'])), /0\.5 does not fit.*'n'/);

  const place = new Place(t);
  for (const [key, content] of objects) place.write(key, content);
  const folders = ['one', 'runs', 'declared', 'late'].map((name) => place.path(name));
  const grown = growing.map((record) => JSON.parse(record));
  const byRun = [grown[1], grown[2], grown[0]];
  const filled = [{ n: 1, a: null }, JSON.parse(late[1])];
  t.deepEqual(await runTool(join(import.meta.dirname, 'one_table.py'), ...folders), [
    { arrow: grown, duckdb: grown },
    { arrow: byRun, duckdb: byRun },
    { arrow: filled, duckdb: filled },
    { arrow: filled, duckdb: null },
  ]);
});

testUnless(toolsMissing, 'a Parquet column follows the wider type of its query', async (t) => {
  const objects: Objects = new Map();
  const endpoint = await serve(t, objects);
  const results = (...pairs: readonly (readonly [unknown, string])[]): Typed[] =>
    pairs.map(([x, type]) => [JSON.stringify({ x }), { x: type }]);
  const texts = results([7, 'int64'], [2.5, 'double'], ['free', 'string']);
  t.deepEqual(await run(endpoint, ['text', '0'], texts), []);
  t.deepEqual(await run(endpoint, ['text', '1'], results(['2.50', 'string'])), []);
  const times = results(['2026-03-01', 'date'], ['2026-03-01T10:00:00', 'timestamp']);
  t.deepEqual(await run(endpoint, ['time', '0'], times), []);
  const large: Typed[] = [
    ...results([7, 'int64']),
    ['{"x":10000000000000000001}', { x: 'integer' }],
  ];
  t.deepEqual(await run(endpoint, ['large', '0'], large), []);
  const declared = await run(endpoint, ['declared', '0'], texts, { types: { x: 'double' } });
  t.regex(String(declared), /"free" does not fit/);

  const place = new Place(t);
  for (const [key, content] of objects) place.write(key, content);
  const folders = ['text', 'time', 'large'].map((name) => place.path(name));
  const expected = [
    ['7', '2.5', 'free', '2.50'],
    ['2026-03-01 00:00:00', '2026-03-01 10:00:00'],
    ['7', '10000000000000000001'],
  ].map((values) => values.map((x) => ({ x })));
  t.deepEqual(
    await runTool(join(import.meta.dirname, 'one_table.py'), ...folders),
    expected.map((rows) => ({ arrow: rows, duckdb: rows })),
  );
});
