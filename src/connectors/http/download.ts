/** The body of a GET request, after its redirects. */
import type { IncomingMessage } from 'node:http';
import { withTimeout } from '../../core/index.ts';
import type { ConnectorContext } from '../connector.ts';
import { failed, unavailable } from '../external/errors.ts';
import { Client } from './client.ts';
import type { HttpSourceOptions } from './options.ts';

const REDIRECTS_MAX = 5;
const REDIRECTS: readonly number[] = [301, 302, 303, 307, 308];
/** A submission with a wrong address fails within ten seconds. */
const CONNECT_MS = 8000;

type Context = ConnectorContext<HttpSourceOptions, unknown>;

/** @throws CONNECTOR_FAILED, CONNECTOR_UNAVAILABLE, also when the body is cut off */
export async function* download(context: Context): AsyncGenerator<Uint8Array> {
  const client = await Client.open(context);
  const late = (): Error => unavailable(context, `no answer within ${CONNECT_MS / 1000} s`);
  try {
    await withTimeout(client.reach(), { clock: context.clock, ms: CONNECT_MS, late });
    const response = await lastResponse(context, client);
    try {
      yield* response;
    } catch (error) {
      throw client.faultOf(error);
    }
  } finally {
    client.close();
  }
}

async function lastResponse(context: Context, client: Client): Promise<IncomingMessage> {
  let { url } = client;
  for (let redirects = 0; redirects <= REDIRECTS_MAX; redirects++) {
    const response = await client.send({ method: 'GET', url });
    const { statusCode = 0, headers } = response;
    if (statusCode === 200) return response;
    const answer = `it answered ${await client.describe(response)}`;
    if (statusCode >= 500 || statusCode === 429) throw unavailable(context, answer);
    const { location } = headers;
    if (!REDIRECTS.includes(statusCode) || !location || !URL.canParse(location, url.href)) {
      throw failed(context, `${answer}; check the URL and the credentials`);
    }
    const next = new URL(location, url);
    if (next.protocol !== 'https:' && next.protocol !== url.protocol) {
      throw failed(
        context,
        `it redirects from ${url.protocol} to ${next.protocol}; use another URL`,
      );
    }
    url = next;
  }
  throw failed(context, `it redirects more than ${REDIRECTS_MAX} times; use the final URL`);
}
