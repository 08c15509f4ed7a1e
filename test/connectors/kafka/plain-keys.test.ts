/** The warning of a sink whose topic has a key schema. It needs no broker. */
import test from 'ava';
import { sinkOptions } from '../../../src/connectors/kafka/client/options.ts';
import { warningOfPlainKeys } from '../../../src/connectors/kafka/sink/sink-schemas.ts';
import { contextFor } from '../context.ts';
import { startReceiver } from '../http/tools.ts';

test('a Kafka sink warns if it writes plain keys although they have a subject', async (t) => {
  const server = await startReceiver(t);
  server.answer = ({ url }, response) => {
    if (url === '/subjects/trips-key/versions/latest') response.end('{"id": 1, "schema": "{}"}');
    else response.writeHead(404).end('{"error_code": 40401}');
    return null;
  };
  const registry = { url: new URL(server.url()).origin };
  const context = contextFor(t, { url: 'kafka://127.0.0.1/trips' }, {});
  const warning = (topic: string, given = {}) =>
    warningOfPlainKeys({ ...context, options: sinkOptions.parse({ registry, ...given }) }, topic);
  t.regex(String(await warning('trips')), /subject trips-key.* set keyFormat to avro/);
  t.is(await warning('trips', { keyFormat: 'text' }), null);
  t.is(await warning('fares'), null);
});
