/**
 * Posts each batch to a URL. The receiver stores no progress, so a request whose answer is lost is
 * sent again, with the same body and the same `Idempotency-Key`.
 */
import { assert, isFault, withTimeout } from '../../core/index.ts';
import type { ConnectorContext } from '../connector.ts';
import type { DeliveryBatch, Destination, Rejection } from '../destination.ts';
import { failed, unavailable } from '../external/errors.ts';
import { blamesContent } from '../external/http-failures.ts';
import type { Client } from './client.ts';
import type { HttpSinkOptions } from './options.ts';

const OPTIONS_MS = 3000;
const LINE_FEED = Buffer.from('\n');

type Context = ConnectorContext<HttpSinkOptions, unknown>;

export class Webhook implements Destination {
  readonly delivered = null;
  readonly allowsDuplicates: boolean;
  readonly #context: Context;
  readonly #client: Client;

  constructor(context: Context, client: Client) {
    this.allowsDuplicates = !context.options.idempotent;
    this.#context = context;
    this.#client = client;
  }

  async append({ from, to, records }: DeliveryBatch): Promise<readonly Rejection[]> {
    if (records.length === 0) return [];
    const context = this.#context;
    assert(records.length <= context.options.batch, 'a request has at most `batch` results');
    const isSingle = context.options.batch === 1;
    const body = isSingle ? records[0] : Buffer.concat(records.flatMap((r) => [r, LINE_FEED]));
    const json = isSingle ? 'application/json' : 'application/x-ndjson';
    const headers = {
      'content-type': records.every(isJson) ? json : 'text/plain; charset=utf-8',
      'idempotency-key': `${context.id}-${from}-${to}`,
    };
    const client = this.#client;
    const response = await client.send({ method: 'POST', headers, body });
    const { statusCode = 0 } = response;
    if (statusCode >= 200 && statusCode < 300) {
      await client.drain(response);
      return [];
    }
    if (blamesContent(statusCode))
      return [{ index: null, reason: await client.describe(response) }];
    throw await client.failureOf(
      response,
      'check the URL and the credentials, and run the job again',
    );
  }

  async close(): Promise<void> {
    this.#client.close();
  }
}

/**
 * Sends OPTIONS, which has no effects. Only 401 proves that the token is wrong: servers and gateways
 * answer a method that they do not expect with almost any other status, or not at all.
 * @throws CONNECTOR_FAILED
 */
export async function checkToken(context: Context, client: Client): Promise<void> {
  const late = (): Error => unavailable(context, 'no answer to OPTIONS');
  const asking = client.send({ method: 'OPTIONS' });
  const response = await withTimeout(asking, { clock: context.clock, ms: OPTIONS_MS, late }).catch(
    (error: unknown) => {
      if (!isFault(error, 'CONNECTOR_UNAVAILABLE')) throw error;
    },
  );
  if (response?.statusCode !== 401) return void response?.destroy();
  throw failed(context, `${await client.describe(response)}; check the token`);
}

function isJson(record: Buffer): boolean {
  try {
    JSON.parse(record.toString());
    return true;
  } catch {
    return false;
  }
}
