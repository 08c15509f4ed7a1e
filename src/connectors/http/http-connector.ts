/** HTTP: a download or a listener as a source, and a webhook as a sink. */
import { isFault } from '../../core/index.ts';
import { isUpsert, type SourceSpec } from '../../job/index.ts';
import type { Connector, Endpoint, SinkConnector, SourceConnector } from '../connector.ts';
import { failed, invalid } from '../external/errors.ts';
import { isLoopback } from '../external/proxy-settings.ts';
import { Client } from './client.ts';
import { download } from './download.ts';
import { Listener } from './listener.ts';
import {
  checkHeaders,
  type HttpSinkOptions,
  type HttpSourceOptions,
  parseUrl,
  sinkOptions,
  sourceOptions,
} from './options.ts';
import { BUSY, PostServer } from './post-server.ts';
import { checkToken, Webhook } from './webhook.ts';

const REQUEST_BYTES = 1024 * 1024;

const source: SourceConnector<HttpSourceOptions, null> = {
  options: sourceOptions,
  editableOptions: ['maxBytes', 'cert', 'key', 'token', 'ca', 'timeout'],
  isEndless: ({ listen }) => listen,
  downloads: { isWanted: ({ listen }) => !listen, start: download },
  open: (context, task) => Listener.open(context, task),
  guarantee(endpoint) {
    const { options, spec } = endpoint;
    if (options.listen) {
      checkListener(endpoint);
      return 'exactly-once for requests with an Idempotency-Key, otherwise at-least-once when a client retries';
    }
    parseUrl(endpoint);
    checkHeaders(endpoint);
    if (spec.follow || options.cert !== undefined || options.key !== undefined) {
      const remedy = 'remove them, or add listen=true to receive POST requests';
      throw invalid(
        endpoint,
        `\`follow\`, \`cert\` and \`key\` do not apply to a download; ${remedy}`,
      );
    }
    return 'exactly-once; the download is stored before the job starts';
  },
  async check(context) {
    if (!context.options.listen) return null;
    const server = await PostServer.create(context, async () => BUSY);
    context.note(`${context.url} is at-least-once for requests without an Idempotency-Key`);
    // On a cluster, another node may be the one that listens.
    if (context.isOnCluster) return null;
    await server.listen().catch((error: unknown) => {
      if (!isFault(error, 'CONNECTOR_UNAVAILABLE')) throw error;
      throw failed(context, 'the port is in use; choose another one', error);
    });
    await server.close();
    return null;
  },
};

function checkListener(endpoint: Endpoint<HttpSourceOptions, SourceSpec>): void {
  const { token, cert, key, headers, suffix, ca } = endpoint.options;
  const url = parseUrl(endpoint);
  const { protocol, port, search } = url;
  const refuse = (problem: string): never => {
    throw invalid(endpoint, problem);
  };
  if (token === undefined && !isLoopback(url)) {
    refuse('other machines could post to it; listen on 127.0.0.1, or set `token: { env: NAME }`');
  }
  if ([cert, key].some((given) => (given !== undefined) !== (protocol === 'https:'))) {
    refuse('a listener needs `cert` and `key` for https, and neither for http; set both or none');
  }
  if (port === '0') refuse('clients could not know its port; choose one');
  if (search !== '') refuse(`${search} is not an option of a listener; remove it`);
  if (Object.keys(headers).length > 0 || suffix !== undefined || ca !== undefined) {
    refuse('`headers`, `suffix` and `ca` do not apply to a listener; remove them');
  }
}

const sink: SinkConnector<HttpSinkOptions, null> = {
  options: sinkOptions,
  editableOptions: ['batch', 'idempotent', 'token', 'headers', 'suffix', 'ca', 'timeout'],
  batch: ({ options }) => ({
    records: options.batch,
    bytes: REQUEST_BYTES,
    waitMs: 0,
    splitsTransactions: true,
  }),
  open: async (context) => new Webhook(context, await Client.open(context)),
  guarantee(endpoint) {
    parseUrl(endpoint);
    checkHeaders(endpoint);
    const { format } = endpoint.spec;
    if (format === 'csv') throw invalid(endpoint, 'a webhook cannot receive CSV; send JSON');
    if (isUpsert(endpoint.spec)) {
      throw invalid(endpoint, 'a request cannot replace an earlier one; remove `keep: last`');
    }
    return endpoint.options.idempotent
      ? 'exactly-once, provided that the receiver drops requests with a known Idempotency-Key'
      : 'at-least-once: a request may be repeated after a failure, with the same Idempotency-Key';
  },
  async check(context) {
    const client = await Client.open(context);
    await client.reach();
    if (context.options.token !== undefined) await checkToken(context, client);
    return null;
  },
};

export const httpConnector: Connector = {
  kind: 'http',
  schemes: ['http', 'https'],
  keepsQuery: true,
  source,
  sink,
};
