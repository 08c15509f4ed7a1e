/** The keys of a sink whose topic has a key schema. It needs no broker. */
import test from 'ava';
import { sinkOptions } from '../../../src/connectors/kafka/client/options.ts';
import { MessageEncoder } from '../../../src/connectors/kafka/sink/message-encoder.ts';
import { checkSchemas, loadSchemas } from '../../../src/connectors/kafka/sink/sink-schemas.ts';
import { contextFor } from '../context.ts';
import { startReceiver } from '../http/tools.ts';

const RECORD = { type: 'record', name: 'Trip', fields: [{ name: 'id', type: 'long' }] };
const SCHEMAS = [RECORD, 'long'].map((schema) => JSON.stringify(schema));
/** The ids of their schemas, from 1. */
const SUBJECTS: Record<string, number> = { 'trips-key': 1, 'fares-key': 2 };

test('a Kafka sink writes the keys of keyBy with the schema of their subject', async (t) => {
  const server = await startReceiver(t);
  server.answer = ({ url }, response) => {
    const [, kind, name, number] = url.split(/[/?]/);
    const ofSubject = name.endsWith('-value') ? 1 : SUBJECTS[name];
    const id = kind === 'subjects' ? ofSubject : Number(number);
    if (id === undefined) response.writeHead(404).end('{"error_code": 40401}');
    else response.end(JSON.stringify({ id, schema: SCHEMAS[id - 1] }));
    return null;
  };
  const registry = { url: new URL(server.url()).origin };
  const keyOf = async (topic: string, given = {}) => {
    const context = {
      ...contextFor(t, { url: `kafka://127.0.0.1/${topic}` }, {}),
      options: sinkOptions.parse({ registry, ...given }),
      spec: { keyBy: ['id'], columns: [] } as never,
    };
    const schemas = await loadSchemas(context, await checkSchemas(context, topic));
    const encoder = new MessageEncoder(context, schemas);
    const result = Buffer.from('{"id": 7}');
    const { key } = encoder.encode(result, 0);
    t.deepEqual(encoder.tombstone(result, 0).key, key);
    return key?.toString('hex');
  };
  t.is(await keyOf('trips'), '00000000010e');
  t.is(await keyOf('fares'), '00000000020e');
  t.is(await keyOf('trips', { keyFormat: 'text' }), '37');
  t.is(await keyOf('tolls'), '37');
});
