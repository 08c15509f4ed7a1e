/**
 * A stand-in for a schema registry, with the three requests of Confluent's API that the manual's examples need:
 * register a schema, get the latest one of a subject, and get one by its id. It does not validate schemas.
 */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import type { ExecutionContext } from 'ava';

const VERSIONS_OF_SUBJECT = /^\/subjects\/[^/]+\/versions$/;
const SUBJECT_NOT_FOUND = 40401;
const SCHEMA_NOT_FOUND = 40403;

/** Returns the URL of an empty registry, which ends with the test. */
export async function startRegistry(t: ExecutionContext): Promise<string> {
  const schemasByPath = new Map<string, object>();
  let lastId = 0;
  const server = createServer(async (request, response) => {
    const path = request.url ?? '';
    if (request.method === 'POST' && VERSIONS_OF_SUBJECT.test(path)) {
      const posted = (await json(request)) as object;
      lastId += 1;
      schemasByPath.set(`/schemas/ids/${lastId}`, posted);
      schemasByPath.set(`${path}/latest`, { ...posted, id: lastId });
      response.end(JSON.stringify({ id: lastId }));
    } else if (schemasByPath.has(path)) {
      response.end(JSON.stringify(schemasByPath.get(path)));
    } else {
      const code = path.startsWith('/subjects/') ? SUBJECT_NOT_FOUND : SCHEMA_NOT_FOUND;
      response.writeHead(404).end(`{"error_code": ${code}}`);
    }
  });
  t.teardown(() => void server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}
