/** Protobuf and JSON Schema in topics, and messages of a foreign format. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { ExecutionContext } from 'ava';
import { textOfBytes } from '../../../src/kernels/index.ts';
import { oneLine } from '../../helpers/one-line.ts';
import { NOTE, PLACE, TRIP_HEX, TRIP_JSON, TRIPS } from '../schemas/samples.ts';
import { copyJob, follow, lettersOf, readAll, untilRead } from './jobs.ts';
import { kafkaTest } from './shared-broker.ts';

const place = { name: 'place.proto', subject: 'place', version: 1 };
const trips = { id: 1, schemaType: 'PROTOBUF', schema: TRIPS, references: [place] };
const counts = { id: 2, schemaType: 'JSON', schema: '{"required": ["count"]}' };
const ROUTES: Readonly<Record<string, object>> = {
  '/schemas/ids/1': trips,
  '/schemas/ids/2': counts,
  '/schemas/ids/3': { schema: '{"type": "Unknown"}' },
  '/schemas/ids/4': { ...trips, references: [{ ...place, version: 2 }] },
  '/schemas/ids/5': { schema: '{"type": "array", "items": "null"}' },
  [`/schemas/guids/${NOTE.guid}`]: trips,
  '/subjects/place/versions/1?deleted=true': { schemaType: 'PROTOBUF', schema: PLACE },
  '/subjects/trips-value/versions/latest': trips,
  '/subjects/trips-out-value/versions/latest': trips,
  '/subjects/trips-out-key/versions/latest': counts,
};

const bytes = (hex: string): string => textOfBytes(Buffer.from(hex, 'hex'));
const framed = (id: number, data: string): string => bytes(`000000000${id}`) + data;

async function startRegistry(t: ExecutionContext, routes = ROUTES): Promise<{ url: string }> {
  const server = createServer(({ url = '' }, response) => {
    if (url in routes) response.end(JSON.stringify(routes[url]));
    else response.writeHead(404).end(url.includes('ids/42949') ? '' : '{"error_code": 40403}');
  }).listen(0, '127.0.0.1');
  t.teardown(() => void server.close());
  await once(server, 'listening');
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}` };
}

kafkaTest(
  'a topic is read in its format, and every other message is a dead letter',
  async (t, { client, url, place }) => {
    const registry = await startRegistry(t);
    await client.create('trips', 1);
    await client.produce('trips', [
      { value: framed(1, bytes(TRIP_HEX)) },
      { value: framed(2, '{"count":\n9007199254740993}') },
      { value: framed(3, '') },
      { value: framed(4, '') },
      { value: framed(5, bytes('feffffff0f00')) },
      { value: bytes('00ffffffff00') },
      { value: bytes(NOTE.valueHex), headers: [['__value_schema_id', bytes(NOTE.headerHex)]] },
    ]);
    const source = { url: url('trips'), registry };
    t.deepEqual(await readAll(t, place, 'trips', source, 4), [TRIP_JSON, '{"text":"hi"}']);
    t.deepEqual(
      (await lettersOf(place, 'trips')).map(({ reason }) => reason),
      [
        'value: has the schema 2, which is of another format; set valueFormat to json-schema to read such messages',
        'value: has the schema 3, which is not valid (the type Unknown is not defined)',
        'value: has the schema 4, which is incomplete: the registry lacks version 2 of place',
        'value: is longer than 16 MiB as JSON',
        'value: is not in the wire format of the schema registry',
      ],
    );
    t.deepEqual(await readAll(t, place, 'counts', { ...source, valueFormat: 'json-schema' }, 4), [
      '{"count": 9007199254740993}',
    ]);
  },
);

kafkaTest('Protobuf and JSON Schema are written', async (t, { client, url, place }) => {
  const registry = await startRegistry(t);
  await client.create('trips-out', 1);
  const headers = '[["__value_schema_id","stale"],["kept","yes"]]';
  const results = [
    `{"key":{"count":1},"value":${TRIP_JSON},"headers":${headers}}`,
    '{"key":{},"value":{}}',
    '{"key":{"count":1},"value":{"mode":"SAIL"}}',
  ];
  place.write('in.txt', `${results.join('\n')}\n`);
  const copy = (more: object): string[] => {
    const sink = { url: url('trips-out'), registry, envelope: true, keyFormat: 'json-schema' };
    return copyJob(place, 'trips', { file: 'in.txt', format: 'lines' }, { ...sink, ...more });
  };
  const refused = await place.run(copy({ valueFormat: 'avro' }));
  t.regex(refused.stderr, /trips-out-value has the format protobuf, not avro/);
  await place.run(copy({ valueMessage: 'Log.Trip' }));
  const messages = await untilRead(() => client.consume('trips-out'), 1);
  t.deepEqual(
    messages.map(({ key, value, headers }) => [key, value, headers]),
    [[framed(2, '{"count":1}'), framed(1, bytes(TRIP_HEX)), [['kept', 'yes']]]],
  );
  const [key, value] = (await lettersOf(place, 'trips')).map(({ reason }) => reason);
  t.regex(key, /^key: does not match its JSON Schema .*'count'/);
  t.regex(value, /^value: does not match its Protobuf schema .*unknown enum value: "SAIL"/);
});

kafkaTest(
  'a job follows its registry to another address, but not to other schemas',
  async (t, { client, url, place }) => {
    const withField = (name: string) => {
      const record = { type: 'record', name: 'Row', fields: [{ name, type: 'int' }] };
      const schema = { id: 1, schema: JSON.stringify(record) };
      return { '/schemas/ids/1': schema, '/subjects/rehoused-value/versions/latest': schema };
    };
    const jobAt = (registry: object): string[] =>
      copyJob(place, 'rehoused', { url: url('rehoused'), follow: true, registry });
    const oldRoutes: Record<string, object> = withField('n');
    await client.create('rehoused', 1);
    await client.produce('rehoused', [{ value: framed(1, bytes('02')) }]);
    follow(t, place, jobAt(await startRegistry(t, oldRoutes)));
    await place.untilLines(1, 'rehoused.txt');
    for (const path of Object.keys(oldRoutes)) delete oldRoutes[path];

    jobAt(await startRegistry(t, withField('other')));
    const { stderr } = await place.run(['update', 'rehoused.yaml']);
    t.regex(oneLine(stderr), /has another schema with the id 1/);
    jobAt(await startRegistry(t, withField('n')));
    await place.done(t, ['update', 'rehoused.yaml']);
    await client.produce('rehoused', [{ value: framed(1, bytes('04')) }]);
    await place.untilLines(2, 'rehoused.txt');
    t.deepEqual(place.lines('rehoused.txt'), ['{"n":1}', '{"n":2}']);
  },
);
