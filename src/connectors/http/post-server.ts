/** The HTTP side of a listener: it authenticates requests, limits them, and reads their bodies. */
import { createHash, timingSafeEqual } from 'node:crypto';
import http, { type IncomingMessage, type ServerResponse } from 'node:http';
import https from 'node:https';
import { unescape as percentDecode } from 'node:querystring';
import { reasonOf } from '../../core/index.ts';
import type { ConnectorContext } from '../connector.ts';
import { codingsIn, transferCodingsOf } from '../external/content-coding.ts';
import { failed, unavailable } from '../external/errors.ts';
import { addressOf } from '../external/proxy-settings.ts';
import { readSecret } from '../external/secrets.ts';
import { readPem } from './client.ts';
import { type HttpSourceOptions, parseUrl } from './options.ts';

/** Bodies that are being read or have not been answered; beyond that, requests get 429. */
const HELD_BYTES_MAX = 64 * 1024 * 1024;
const CONNECTIONS_MAX = 1000;
const REQUEST_MS = 30_000;
/** How long the last answers may take to leave when the server closes. */
const CLOSE_MS = 1000;
const KEY_CHARS_MAX = 255;

export interface Answer {
  readonly status: number;
  readonly body: object;
  readonly headers?: Readonly<Record<string, string>>;
}

export interface Post {
  readonly body: Buffer;
  readonly contentType: string | undefined;
  readonly key: string | undefined;
}

export function refusal(status: number, error: string): Answer {
  return { status, body: { error } };
}

export const BUSY = refusal(
  429,
  'the job is behind; nothing was stored, so send the request again',
);

const COMPRESSED: Answer = {
  ...refusal(415, 'send the body without Content-Encoding'),
  headers: { 'accept-encoding': 'identity' },
};

const HEADERS_BY_STATUS: Readonly<Record<number, Readonly<Record<string, string>>>> = {
  401: { 'www-authenticate': 'Bearer' },
  405: { allow: 'POST' },
  429: { 'retry-after': '1' },
  503: { 'retry-after': '1' },
};

type Context = ConnectorContext<HttpSourceOptions, unknown>;
type Accept = (post: Post) => Promise<Answer>;

export class PostServer {
  readonly #context: Context;
  readonly #server: http.Server;
  readonly #path: string;
  readonly #token: Buffer | null;
  readonly #accept: Accept;
  #heldBytes = 0;

  private constructor(context: Context, server: http.Server, token: Buffer | null, accept: Accept) {
    this.#context = context;
    this.#server = server;
    this.#path = parseUrl(context).pathname;
    this.#token = token;
    this.#accept = accept;
    server.maxConnections = CONNECTIONS_MAX;
    server.on('request', (request, response) => void this.#serve(request, response));
  }

  /** Reads the secrets, and does not listen yet. @throws SECRET_MISSING, CONNECTOR_FAILED */
  static async create(context: Context, accept: Accept): Promise<PostServer> {
    const { token } = context.options;
    const expected = token && digest(await readSecret(context, token));
    return new PostServer(context, await createServer(context), expected ?? null, accept);
  }

  /** @throws CONNECTOR_UNAVAILABLE while the port is taken, CONNECTOR_FAILED */
  listen(): Promise<void> {
    const context = this.#context;
    return new Promise((listening, reject) => {
      this.#server.on('error', (error: NodeJS.ErrnoException) => {
        const problem = `it cannot listen there (${reasonOf(error)}); use an address of this machine`;
        const isTaken = error.code === 'EADDRINUSE';
        reject(isTaken ? unavailable(context, 'the port is in use') : failed(context, problem));
      });
      this.#server.listen(addressOf(parseUrl(context)), listening);
    });
  }

  async close(): Promise<void> {
    const server = this.#server;
    const impatience = this.#context.clock.timer(CLOSE_MS, () => server.closeAllConnections());
    await new Promise((closed) => server.close(closed));
    impatience.cancel();
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const held = { bytes: 0 };
    try {
      const answer = this.#refusalOf(request) ?? (await this.#answer(request, held));
      const { status, body, headers } = answer;
      const isLast = !request.complete || !this.#server.listening;
      response.writeHead(status, {
        'content-type': 'application/json',
        ...HEADERS_BY_STATUS[status],
        ...headers,
        ...(isLast && { connection: 'close' }),
      });
      response.end(`${JSON.stringify(body)}\n`);
    } catch (error) {
      this.#context.log.debug('a request was cut off', { reason: reasonOf(error) });
      response.destroy();
    } finally {
      this.#heldBytes -= held.bytes;
    }
  }

  #refusalOf({ method, url = '', headers }: IncomingMessage): Answer | null {
    if (this.#token === null) {
      // Any web page may post to a loopback address, and only browsers send this header.
      if (headers.origin !== undefined) return refusal(403, 'requests from web pages need a token');
    } else if (!hasBearerToken(headers.authorization, this.#token)) {
      return refusal(401, 'send the token as `Authorization: Bearer TOKEN`');
    }
    if (pathOf(url) !== pathOf(this.#path)) return refusal(404, `post to ${this.#path}`);
    if (method !== 'POST') return refusal(405, 'only POST is supported');
    if (codingsIn(headers['content-encoding']).length > 0) return COMPRESSED;
    if (/aws-chunked/i.test(headers['content-encoding'] ?? '')) return COMPRESSED;
    if (transferCodingsOf(headers).length > 0) {
      return refusal(501, 'chunked is the only supported Transfer-Encoding');
    }
    if ((headers['idempotency-key']?.length ?? 0) > KEY_CHARS_MAX) {
      return refusal(400, `an Idempotency-Key has at most ${KEY_CHARS_MAX} characters`);
    }
    return this.#sizeRefusal(Number(headers['content-length'] ?? 0));
  }

  #sizeRefusal(bytes: number): Answer | null {
    const { maxBytes } = this.#context.options;
    if (bytes > maxBytes) return refusal(413, `the limit for a body is ${maxBytes} bytes`);
    return this.#heldBytes > HELD_BYTES_MAX ? BUSY : null;
  }

  async #answer(request: IncomingMessage, held: { bytes: number }): Promise<Answer> {
    const pieces: Buffer[] = [];
    for await (const piece of request.iterator({ destroyOnReturn: false })) {
      pieces.push(piece);
      held.bytes += piece.length;
      this.#heldBytes += piece.length;
      const refused = this.#sizeRefusal(held.bytes);
      if (refused !== null) return refused;
    }
    const { 'content-type': contentType, 'idempotency-key': key } = request.headers;
    return this.#accept({
      body: Buffer.concat(pieces),
      contentType,
      key: key?.toString() || undefined,
    });
  }
}

/** The scheme is case-insensitive, and the token is not (RFC 9110, section 11.1). */
function hasBearerToken(authorization: string | undefined, expected: Buffer): boolean {
  const token = /^bearer +(.*)$/i.exec(authorization ?? '')?.[1];
  return token !== undefined && timingSafeEqual(digest(token), expected);
}

/** A request target may be an absolute URL, and may escape any character (RFC 9110, section 4.2.3). */
function pathOf(target: string): string {
  return percentDecode(target.replace(/^https?:\/\/[^/?]*/i, '').split('?', 1)[0]) || '/';
}

function digest(text: string): Buffer {
  return createHash('sha256').update(text).digest();
}

async function createServer(context: Context): Promise<http.Server> {
  const { cert, key } = context.options;
  const limits = { requestTimeout: REQUEST_MS, headersTimeout: REQUEST_MS };
  if (cert === undefined || key === undefined) return http.createServer(limits);
  const identity = { cert: await readPem(context, cert), key: await readSecret(context, key) };
  try {
    return https.createServer({ ...limits, ...identity });
  } catch (error) {
    const problem = `its certificate or key is unusable (${reasonOf(error)}); give both in PEM format`;
    throw failed(context, problem, error);
  }
}
