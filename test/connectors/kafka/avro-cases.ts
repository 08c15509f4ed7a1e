/** Avro against fastavro. The schema registry is a stand-in with the three routes that are used. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { ExecutionContext } from 'ava';
import { oneLine } from '../../helpers/one-line.ts';
import { startReceiver } from '../http/tools.ts';
import { copyJob, lettersOf, untilRead } from './jobs.ts';
import { kafkaTest } from './shared-broker.ts';

const logical = (type: string, logicalType: string, more = {}): object => ({
  type,
  logicalType,
  ...more,
});
const fieldsOf = (types: object): object[] =>
  Object.entries(types).map(([name, type]) => ({ name, type }));

const address = { type: 'record', name: 'shop.Address', fields: fieldsOf({ city: 'string' }) };
const order = (addressType: unknown): object => ({
  type: 'record',
  name: 'shop.Order',
  fields: [
    ...fieldsOf({
      id: 'long',
      price: logical('bytes', 'decimal', { precision: 30, scale: 2 }),
      fee: logical('fixed', 'decimal', { name: 'Fee', size: 4, precision: 8, scale: 3 }),
      at: logical('long', 'timestamp-micros'),
      day: ['null', logical('int', 'date')],
      opens: logical('int', 'time-millis'),
      state: { type: 'enum', name: 'State', symbols: ['NEW', 'PAID'] },
      tags: { type: 'map', values: { type: 'array', items: ['null', 'long', 'double', 'string'] } },
      to: ['null', addressType],
      raw: 'bytes',
      gift: 'boolean',
    }),
    { name: 'count', type: 'long', default: 1 },
  ],
});

/** One order as JSON, and as the Python value that fastavro writes and reads. */
const ORDER_JSON =
  '{"id":-9007199254740993,"price":"1234567890123456789.05","fee":"-0.128","at":"1969-12-31T23:59:59.000001+00:00",' +
  '"day":"2026-02-28","opens":"08:30:00.250","state":"PAID","tags":{"a\\n":[null,1,2.0,"ü"]},"to":{"city":"Oslo"},' +
  '"raw":"AP8=","gift":true,"count":1}';
const ORDER_PYTHON = `{'id': -9007199254740993, 'price': Decimal('1234567890123456789.05'), 'fee': Decimal('-0.128'),
  'at': datetime.datetime(1969, 12, 31, 23, 59, 59, 1, datetime.timezone.utc), 'day': datetime.date(2026, 2, 28),
  'opens': datetime.time(8, 30, 0, 250000), 'state': 'PAID', 'tags': {'a\\n': [None, 1, 2.0, 'ü']},
  'to': {'city': 'Oslo'}, 'raw': b'\\0\\xff', 'gift': True, 'count': 1}`;

/** @returns the option `registry`, and how many more requests for schema 2 fail */
async function startRegistry(t: ExecutionContext) {
  const references = [{ name: 'shop.Address', subject: 'shop/address', version: 1 }];
  const routes: Record<string, object> = {
    '/schemas/ids/1': { schema: JSON.stringify(order('shop.Address')), references },
    '/schemas/ids/2': { schema: '"string"' },
    '/subjects/shop%2Faddress/versions/1?deleted=true': { schema: JSON.stringify(address) },
    '/subjects/avro-out-value/versions/latest': { id: 1, schema: '' },
    '/subjects/avro-out-key/versions/latest': { id: 2, schema: '' },
    '/schemas/ids/3': { schema: JSON.stringify(address) },
    '/subjects/avro-rows-value/versions/latest': { id: 3, schema: '' },
  };
  const outage = { requests: 0 };
  const server = createServer(({ url = '', headers }, response) => {
    if (headers.authorization !== `Basic ${btoa('app:sesame')}`) response.writeHead(401).end();
    else if (url === '/schemas/ids/2' && outage.requests-- > 0) response.writeHead(503).end();
    else if (url in routes) response.end(JSON.stringify(routes[url]));
    else
      response.writeHead(404).end(`{"error_code": ${url.startsWith('/schemas') ? 40403 : 40401}}`);
  }).listen(0, '127.0.0.1');
  t.teardown(() => void server.close());
  await once(server, 'listening');
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { registry: { url, user: 'app', password: { file: 'password' } }, outage };
}

kafkaTest(
  'Avro is read exactly, also across an outage of the registry',
  async (t, { client, url, place }) => {
    const { registry, outage } = await startRegistry(t);
    await client.create('avro-in', 1);
    const value = await client.call<string>('encode_avro', order(address), 1, ORDER_PYTHON);
    const other = (id: number): Promise<string> =>
      client.call('encode_avro', 'string', id, "'text'");
    const values = [value, 'not Avro', value.slice(0, 12), await other(77), await other(2)];
    await client.produce(
      'avro-in',
      values.map((value) => ({ value })),
    );
    const job = copyJob(place, 'avro', { url: url('avro-in'), registry });
    place.write('password', 'wrong');
    t.regex(
      oneLine((await place.run(job)).stderr),
      /status 401 .* check registry.user and registry.password/,
    );
    place.write('password', 'sesame');
    outage.requests = 1;
    await place.run(job);
    t.true(outage.requests < 0);
    t.deepEqual(place.lines('avro.txt'), [ORDER_JSON, '"text"']);
    t.deepEqual(
      (await lettersOf(place, 'avro')).map(
        ({ id, reason }) => `${id} ${reason.replace(/ \(.*/, '')}`,
      ),
      [
        'avro-in/0@1 value: is not in the wire format of the schema registry',
        'avro-in/0@2 value: does not match its Avro schema',
        'avro-in/0@3 value: has the schema 77, which is not in the registry',
      ],
    );

    place.write(
      'typed.py',
      `import datetime, rainstorm
from decimal import Decimal
orders = rainstorm.jsonl(typed=True)
orders.transform(lambda order: 'as written' if order == ${ORDER_PYTHON} else order)
orders.run()
`,
    );
    const typed = place.job(
      {
        sources: [{ url: url('avro-in'), registry }],
        sink: { file: 'out.txt', format: 'value' },
        stages: [{ name: 'typed', type: 'transform', run: 'typed.py' }],
      },
      'typed.yaml',
    );
    await place.run(typed);
    t.deepEqual(place.lines(), ['as written', 'text']);
  },
);

kafkaTest(
  'Avro is written exactly, and a result that does not fit is a dead letter',
  async (t, { client, url, place }) => {
    const { registry } = await startRegistry(t);
    await client.create('avro-out', 1);
    place.write('password', 'sesame');
    const values = [
      ORDER_JSON,
      ORDER_JSON.replace('"1234567890123456789.05"', '1234567890123456789.050').replace(
        ',"count":1',
        '',
      ),
      ORDER_JSON.replace('-0.128', '-0.1285'),
      ORDER_JSON.replace('-9007199254740993', '9223372036854775808'),
      ORDER_JSON.replace('"Oslo"', '5'),
      ORDER_JSON.replace('"gift"', '"present"'),
      'null',
    ];
    place.write('in.txt', values.map((value) => `{"key":"k","value":${value}}\n`).join(''));
    const sink = { url: url('avro-out'), registry, envelope: true, keyFormat: 'avro' };
    await place.run(copyJob(place, 'avro', { file: 'in.txt', format: 'lines' }, sink));
    const messages = await untilRead(() => client.consume('avro-out'), 3);
    t.deepEqual(
      messages.map(({ value }) => value === null),
      [false, false, true],
    );
    for (const { key, value } of messages.slice(0, 2)) {
      t.deepEqual(await client.call('compare_avro', 'string', key, "'k'"), [2, null]);
      t.deepEqual(await client.call('compare_avro', order(address), value, ORDER_PYTHON), [
        1,
        null,
      ]);
    }
    t.deepEqual(
      (await lettersOf(place, 'avro')).map(({ reason }) => reason),
      [
        'value: fee: -0.1285 does not fit decimal(8,3)',
        'value: id: expected a value of type long',
        'value: to: city: expected a value of type string',
        'value: the schema has no field present',
      ],
    );
  },
);

kafkaTest(
  'rows that become Avro together keep their values around a rejected one',
  async (t, { client, url, place }) => {
    const { registry } = await startRegistry(t);
    await client.create('avro-rows', 1);
    place.write('password', 'sesame');
    place.write('in.txt', '{"city":"Oslo"}\n{"city":5}\n{"\\u0063ity":"Rome"}\n{"city":"Bern"}\n');
    const sink = { url: url('avro-rows'), registry };
    await place.run(copyJob(place, 'avro', { file: 'in.txt', format: 'lines' }, sink));
    const messages = await untilRead(() => client.consume('avro-rows'), 3);
    for (const [i, city] of ['Oslo', 'Rome', 'Bern'].entries()) {
      const expected = `{'city': '${city}'}`;
      t.deepEqual(await client.call('compare_avro', address, messages[i].value, expected), [
        3,
        null,
      ]);
    }
    t.is((await lettersOf(place, 'avro')).length, 1);
  },
);

kafkaTest(
  "a query reads Debezium's changes with the newest schema, and fails if a column is removed",
  async (t, { client, url, place }) => {
    const numeric = {
      ...{ type: 'record', name: 'io.debezium.data.VariableScaleDecimal' },
      fields: fieldsOf({ scale: 'int', value: 'bytes' }),
    };
    const day = { type: 'int', 'connect.name': 'io.debezium.time.Date' };
    const change = (...more: object[]): object => {
      const fields = [...fieldsOf({ id: 'int', price: numeric, day }), ...more];
      const before = ['null', { type: 'record', name: 'Value', fields }];
      const types = { before, after: ['null', 'Value'], op: 'string' };
      return { type: 'record', name: 'Envelope', fields: fieldsOf(types) };
    };
    const schemas = [change(), change({ name: 'quantity', type: 'int', default: 1 })];
    const server = await startReceiver(t);
    server.answer = ({ url: path }, response) => {
      const id = path.endsWith('latest') ? schemas.length : Number(path.at(-1));
      response.end(JSON.stringify({ id, schema: JSON.stringify(schemas[id - 1] ?? null) }));
      return null;
    };
    const create = async (schema: number, row: string): Promise<void> => {
      const created = `{'before': None, 'op': 'c', 'after': {'price': {'scale': 1, 'value': b'\\x0f'}, ${row}}}`;
      const value = await client.call<string>('encode_avro', schemas[schema - 1], schema, created);
      await client.produce('avro-changes', [{ value }]);
    };
    await client.create('avro-changes', 1);
    await create(1, "'id': 1, 'day': 31");
    await create(2, "'id': 2, 'day': 0, 'quantity': 2");
    const topic = `${url('avro-changes')}?registry.url=${new URL(server.url()).origin}`;
    const query = `SELECT sum(price * quantity)::DOUBLE AS total, max(day) AS day FROM '${topic}' AS orders`;
    const words = [
      'sql',
      query,
      '--changes',
      'avro-changes',
      '--key',
      'avro-changes=id',
      '--follow',
    ];
    const running = place.run([...words, '--to', 'out.jsonl']);
    const results = async (): Promise<string[]> => {
      const lines = place.files().includes('out.jsonl') ? place.lines('out.jsonl') : [];
      return lines.filter((line) => /4\.5.*\}\}$/.test(line));
    };
    const [line] = await untilRead(results, 1);
    t.deepEqual(JSON.parse(line).after, { total: 4.5, day: '1970-02-01' });
    schemas.push(change());
    await create(3, "'id': 3, 'day': 0");
    t.regex((await running).stderr, /schema 3, which no longer has the field quantity/);
  },
);
