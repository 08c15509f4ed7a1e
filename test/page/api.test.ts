/** What the browser makes of the responses of the server, and of a proxy. */
import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import test, { type ExecutionContext } from 'ava';
import { Api, Refused } from '../../src/page/browser/api.ts';
import { OWN_HEADER } from '../../src/page/own-header.ts';

const JSON_TYPE = { 'Content-Type': 'application/json' };
const OWN = { ...JSON_TYPE, [OWN_HEADER]: '1' };

async function serve(t: ExecutionContext, listener: RequestListener): Promise<string> {
  const server = createServer(listener);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test('the JSON of a proxy is no response, whatever its status', async (t) => {
  for (const status of [200, 401, 502]) {
    const origin = await serve(t, (_, response) => {
      response.writeHead(status, JSON_TYPE).end('{"message":"upstream down"}');
    });
    const view = new Api('secret', origin).get('api/view');
    await t.throwsAsync(view, { message: `No response (HTTP ${status})` });
  }
});

test('a refusal always has a message, because an empty one would mean a current view', async (t) => {
  const origin = await serve(t, (_, response) => {
    response.writeHead(500, OWN).end('{"problem":""}');
  });
  const view = new Api('secret', origin).get('api/view');
  await t.throwsAsync(view, { instanceOf: Refused, message: 'The request failed (HTTP 500)' });
});

test('requests keep the prefix of the page, with or without its final slash', async (t) => {
  const origin = await serve(t, ({ url }, response) => {
    response.writeHead(200, OWN).end(JSON.stringify(url));
  });
  for (const page of ['/rs/#secret', '/rs#secret', '/rs?from=menu']) {
    const api = new Api('secret', origin + page);
    t.is(await api.get('api/job', { job: 'a1' }), '/rs/api/job?job=a1', page);
  }
});
