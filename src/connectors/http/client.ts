/** Requests to one URL, with its secrets. Errors show only the URL as it was written. */
import { readFile } from 'node:fs/promises';
import http, { type IncomingMessage } from 'node:http';
import https from 'node:https';
import net from 'node:net';
import { resolve } from 'node:path';
import tls from 'node:tls';
import { type Fault, reasonOf, truncate } from '../../core/index.ts';
import { parseDuration } from '../../job/index.ts';
import type { ConnectorContext } from '../connector.ts';
import { failed, unavailable } from '../external/errors.ts';
import { readSecret, type Secret } from '../external/secrets.ts';
import { addressOf, type ClientOptions, HEADER_VALUE, parseUrl } from './options.ts';

/** Of the body of a refusal, so much is read, and so much is shown. */
const ANSWER_BYTES_MAX = 64 * 1024;
const ANSWER_CHARS_MAX = 200;
const CERTIFICATE_ERROR = /CERT|SELF_SIGNED|UNABLE_TO_VERIFY/;

type Context = ConnectorContext<ClientOptions, unknown>;

export interface Request {
  readonly method: 'GET' | 'POST' | 'OPTIONS';
  /** Default: the client's. Another origin gets none of its headers. */
  readonly url?: URL;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array;
}

/** @throws CONNECTOR_FAILED */
export function readPem(context: Omit<Context, 'options'>, path: string): Promise<Buffer> {
  return readFile(resolve(context.baseDir, path)).catch((error: unknown) => {
    throw failed(context, `${path} cannot be read (${reasonOf(error)}); check the path`, error);
  });
}

interface Resolved {
  readonly url: URL;
  readonly headers: Readonly<Record<string, string>>;
  readonly trust: { readonly ca?: Buffer };
  readonly secrets: readonly string[];
}

export class Client {
  readonly url: URL;
  readonly #context: Context;
  readonly #resolved: Resolved;
  readonly #agents: { readonly http: http.Agent; readonly https: https.Agent };

  private constructor(context: Context, resolved: Resolved) {
    this.url = resolved.url;
    this.#context = context;
    this.#resolved = resolved;
    this.#agents = {
      http: new http.Agent({ keepAlive: true }),
      https: new https.Agent({ keepAlive: true, ...resolved.trust }),
    };
    context.signal.addEventListener('abort', () => this.close(), { once: true });
  }

  /** @throws SECRET_MISSING, CONNECTOR_FAILED */
  static async open(context: Context): Promise<Client> {
    const { token, suffix, ca } = context.options;
    const secrets: string[] = [];
    const read = async (secret: Secret): Promise<string> => {
      const value = await readSecret(context, secret);
      if (!HEADER_VALUE.test(value)) {
        throw failed(context, 'one of its secrets has a line break or non-ASCII text; correct it');
      }
      secrets.push(value);
      return value;
    };
    const headers: Record<string, string> = { 'user-agent': 'rainstorm' };
    if (token !== undefined) headers.authorization = `Bearer ${await read(token)}`;
    for (const [name, value] of Object.entries(context.options.headers)) {
      headers[name.toLowerCase()] = typeof value === 'string' ? value : await read(value);
    }
    const written = parseUrl(context);
    const url = suffix === undefined ? written : new URL(written.href + (await read(suffix)));
    const trust = ca === undefined ? {} : { ca: await readPem(context, ca) };
    return new Client(context, { url, headers, trust, secrets });
  }

  /** Connects, with TLS if the URL asks for it, and sends no request. */
  async reach(): Promise<void> {
    const { signal } = this.#context;
    const address = addressOf(this.url);
    const isTls = this.url.protocol === 'https:';
    const servername = net.isIP(address.host) === 0 ? { servername: address.host } : {};
    const socket = isTls
      ? tls.connect({ ...address, ...servername, ...this.#resolved.trust })
      : net.connect(address);
    signal.addEventListener('abort', () => socket.destroy(new Error('cancelled')), { once: true });
    await new Promise((connected, reject) => {
      socket.once(isTls ? 'secureConnect' : 'connect', connected);
      socket.on('error', (error: Error) => reject(this.faultOf(error)));
    });
    socket.destroy();
  }

  /** Resolves with the head of the response; `timeout` limits every silence, also in its body. */
  send({ method, url = this.url, headers = {}, body }: Request): Promise<IncomingMessage> {
    const { options, signal } = this.#context;
    const own = url.origin === this.url.origin ? this.#resolved.headers : {};
    const [transport, agent] =
      url.protocol === 'https:' ? [https, this.#agents.https] : [http, this.#agents.http];
    const timeout = parseDuration(options.timeout) ?? 0;
    return new Promise((answered, reject) => {
      const settings = { method, agent, signal, timeout, headers: { ...headers, ...own } };
      let response: IncomingMessage | null = null;
      const request = transport.request(url, settings, (head) => {
        response = head;
        answered(head);
      });
      request.on('timeout', () => {
        const silence = `no answer within ${options.timeout}, which is its \`timeout\``;
        (response ?? request).destroy(new Error(silence));
      });
      request.on('error', (error) => reject(this.faultOf(error)));
      request.end(body);
    });
  }

  /** Consumes a response and describes it, such as `422 Unprocessable Entity: no such user`. */
  async describe(response: IncomingMessage): Promise<string> {
    const pieces: Buffer[] = [];
    let bytes = 0;
    try {
      for await (const piece of response) {
        pieces.push(piece);
        bytes += piece.length;
        if (bytes > ANSWER_BYTES_MAX) break;
      }
    } catch (error) {
      throw this.faultOf(error);
    }
    // Servers repeat the credentials that they refuse.
    const text = this.#resolved.secrets
      .flatMap((secret) => [secret, ...secret.split(' ').slice(1)])
      .filter((secret) => secret !== '')
      .reduce((rest, secret) => rest.replaceAll(secret, '***'), Buffer.concat(pieces).toString());
    const shown = truncate(text.replace(/[\s\p{Cc}]+/gu, ' ').trim(), ANSWER_CHARS_MAX);
    const status = `${response.statusCode} ${http.STATUS_CODES[response.statusCode ?? 0] ?? ''}`;
    return shown === '' ? status.trim() : `${status.trim()}: ${shown}`;
  }

  /** An error of a socket. Only an untrusted certificate is not retried. */
  faultOf(error: unknown): Fault {
    const { code = '' } = error as NodeJS.ErrnoException;
    const reason = reasonOf(error).split('\n', 1)[0] || code;
    if (!CERTIFICATE_ERROR.test(code)) return unavailable(this.#context, reason, error);
    const remedy = 'check the host name, or set `ca` to the certificate of its authority';
    return failed(this.#context, `its certificate is not trusted (${reason}); ${remedy}`, error);
  }

  close(): void {
    this.#agents.http.destroy();
    this.#agents.https.destroy();
  }
}
