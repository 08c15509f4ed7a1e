/**
 * Serves the web UI over HTTP.
 *
 *   S1  Every request passes the guard (`guard.ts`) before anything is done for it.
 *   S2  Responses are for this origin only, and are never cached: no CORS headers, `no-store`.
 *   S3  Without a request nothing is done.
 */
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import { createServer as createSecureServer } from 'node:https';
import { type AddressInfo, isIPv6 } from 'node:net';
import { networkInterfaces } from 'node:os';
import { promisify } from 'node:util';
import { gzip } from 'node:zlib';
import * as z from 'zod';
import { type Clock, fault, type Logger, reasonOf } from '../core/index.ts';
import { pageDocument } from './document.ts';
import { type Guard, hostName, refusalOf } from './guard.ts';
import { JobLosses } from './job-losses.ts';
import { OWN_HEADER } from './own-header.ts';
import type { Place } from './places.ts';
import { type RouteOptions, routes, statusOf, TextAnswer } from './routes.ts';
import { Viewer } from './viewer.ts';

/** Ports that are tried behind one that is taken. */
const PORTS_TRIED = 20;
/** How long pending responses may take when the server closes. */
const CLOSE_MS = 500;
const BODY_BYTES_MAX = 16 * 1024;
/** Shorter answers are sent as they are. */
const COMPRESS_BYTES_MIN = 1024;

const HEADERS = {
  [OWN_HEADER]: '1',
  'Cache-Control': 'no-store',
  'Referrer-Policy': 'no-referrer',
  'X-Content-Type-Options': 'nosniff',
  'Cross-Origin-Resource-Policy': 'same-origin',
  'Cross-Origin-Opener-Policy': 'same-origin',
};

export interface PageOptions {
  readonly place: Place;
  readonly clock: Clock;
  readonly log: Logger;
  /** Address to listen on. */
  readonly host: string;
  /** The first port that is tried; 0 takes a free one. */
  readonly port: number;
  /** No other port will do. */
  readonly isPortFixed: boolean;
  /** Names under which a proxy is reached. */
  readonly names: readonly string[];
  /** A certificate and its key, as PEM; null: plain HTTP. */
  readonly certificate: Uint8Array | null;
  /** Gives access to everything. */
  readonly token: string;
  /** Gives access to the metrics; null: there are none, because any node of a cluster answers. */
  readonly metricsToken: string | null;
  readonly mayStop: boolean;
  /** What a command needs to reach the same jobs, such as ` --cluster 10.0.0.1:7070`; may be empty. */
  readonly reach: () => string;
  /** Whether it shows live samples of records. */
  readonly maySample: boolean;
}

export interface OpenPage {
  /** What to open in a browser; it ends in the token. */
  readonly link: string;
  /** Keeps serving until open pages have shown the end of the run: a few seconds at most. */
  finish(): Promise<void>;
  close(): Promise<void>;
}

/** @throws PAGE_NOT_SERVED, PAGE_CERTIFICATE_UNUSABLE */
export async function openPage(options: PageOptions): Promise<OpenPage> {
  const { place, clock, mayStop, reach, token, metricsToken, host, names, certificate } = options;
  const { html, policy } = await pageDocument();
  const server = makeServer(certificate);
  const port = await listen(server, options);
  const proxies = names.map((name) => `https://${name.toLowerCase().replace(/:443$/, '')}`);
  const guard: Guard = { hosts: hostsOf(host, names), proxies, token, metricsToken };
  const viewer = new Viewer({ place, clock, mayStop, reach });
  const answers = { ...options, viewer, scrapedLosses: new JobLosses(clock) };
  server.on('request', (request, response) => {
    new Exchange({ request, response, guard, answers, html, policy })
      .answer()
      .catch((error: unknown) => {
        options.log.debug('failed to send a web UI response', { reason: reasonOf(error) });
        response.destroy();
      });
  });
  const scheme = certificate === null ? 'http' : 'https';
  const name = names.at(0) ?? (isEverywhere(host) ? 'localhost' : inAddress(host));
  const origin = names.length > 0 ? `https://${name}` : `${scheme}://${name}:${port}`;
  return {
    link: `${origin}/#${token}`,
    finish: () => {
      place.finish();
      return viewer.finish();
    },
    close: async () => {
      // the last answer may be on its way
      const late = clock.timer(CLOSE_MS, () => server.closeAllConnections());
      await promisify(server.close.bind(server))();
      late.cancel();
      place.close();
    },
  };
}

/** @throws PAGE_CERTIFICATE_UNUSABLE */
function makeServer(certificate: Uint8Array | null): Server {
  if (certificate === null) return createServer();
  const pem = Buffer.from(certificate);
  try {
    return createSecureServer({ cert: pem, key: pem });
  } catch (error) {
    throw fault('PAGE_CERTIFICATE_UNUSABLE', { reason: reasonOf(error) }, error);
  }
}

/** Takes the first port that is free. */
async function listen(server: Server, { host, port, isPortFixed }: PageOptions): Promise<number> {
  const last = isPortFixed ? port : Math.min(65_535, port + PORTS_TRIED);
  for (let next = port; ; next++) {
    try {
      await new Promise<void>((resolve, reject) => {
        server.once('error', reject);
        server.listen({ host, port: next }, () => {
          server.off('error', reject);
          resolve();
        });
      });
      return (server.address() as AddressInfo).port;
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (code === 'EADDRINUSE' && next < last) continue;
      throw fault(
        'PAGE_NOT_SERVED',
        { address: `${host}:${next}`, reason: reasonOf(error) },
        error,
      );
    }
  }
}

/** What `Host` may say: where we listen, and the names of proxies. */
function hostsOf(host: string, names: readonly string[]): ReadonlySet<string> {
  const own = isEverywhere(host)
    ? Object.values(networkInterfaces()).flatMap((all) => (all ?? []).map(({ address }) => address))
    : [host];
  return new Set(['localhost', ...own.map(inAddress), ...names.map(hostName)]);
}

function isEverywhere(host: string): boolean {
  return host === '0.0.0.0' || host === '::';
}

function inAddress(host: string): string {
  return isIPv6(host) ? `[${host}]` : host;
}

interface ExchangeOptions {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly guard: Guard;
  readonly answers: RouteOptions;
  readonly html: string;
  readonly policy: string;
}

/** One request and its answer. */
class Exchange {
  readonly #options: ExchangeOptions;

  constructor(options: ExchangeOptions) {
    this.#options = options;
  }

  async answer(): Promise<void> {
    const { request, response, guard, html, policy } = this.#options;
    const { method = 'GET', headers, url = '/' } = request;
    // Resolved against a base, a path that begins with two slashes would name a host.
    const target = URL.parse(url.startsWith('/') ? `http://page${url}` : url);
    if (target === null) return this.#refuse(400, 'the request target is not a path or URL');
    const { pathname: path, searchParams } = target;
    // every request passes the guard first (S1)
    const refusal = refusalOf({ method, path, headers }, guard);
    if (refusal !== null) return this.#refuse(refusal.status, refusal.problem);
    if (path === '/') {
      if (method !== 'GET' && method !== 'HEAD')
        return this.#refuse(405, 'this path accepts only GET and HEAD requests');
      const type = { 'Content-Type': 'text/html; charset=utf-8' };
      return this.#send(200, html, { ...type, 'Content-Security-Policy': policy });
    }
    const endpoint = `${method === 'HEAD' ? 'GET' : method} ${path}`;
    const route = Object.hasOwn(routes, endpoint) ? routes[endpoint] : null;
    if (route === null) return this.#refuse(404, `no such endpoint: ${method} ${path}`);
    const gone = new AbortController();
    response.once('close', () => gone.abort()); // its connection may answer further requests
    let answered: object;
    try {
      const given = method === 'POST' ? await this.#body() : Object.fromEntries(searchParams);
      answered = await route(this.#options.answers, given, gone.signal);
    } catch (error) {
      const problem = error instanceof z.ZodError ? z.prettifyError(error) : reasonOf(error);
      return this.#refuse(statusOf(error), problem);
    }
    if (!(answered instanceof TextAnswer)) return this.#json(200, answered);
    return this.#send(200, answered.text, { 'Content-Type': answered.type });
  }

  async #body(): Promise<Record<string, string>> {
    const pieces: Uint8Array[] = [];
    let length = 0;
    for await (const piece of this.#options.request) {
      length += piece.length;
      if (length > BODY_BYTES_MAX)
        throw fault('PAGE_REQUEST_INVALID', { problem: 'the request body is too large' });
      pieces.push(piece);
    }
    try {
      return JSON.parse(Buffer.concat(pieces).toString('utf8'));
    } catch (error) {
      throw fault('PAGE_REQUEST_INVALID', { problem: reasonOf(error) }, error);
    }
  }

  #refuse(status: number, problem: string): Promise<void> {
    return this.#json(status, { problem });
  }

  #json(status: number, body: object): Promise<void> {
    return this.#send(status, JSON.stringify(body), { 'Content-Type': 'application/json' });
  }

  async #send(status: number, text: string, headers: Record<string, string>): Promise<void> {
    const { request, response } = this.#options;
    const body = Buffer.from(text);
    const acceptsGzip = /\bgzip\b/.test(String(request.headers['accept-encoding']));
    const isCompressed = acceptsGzip && body.length >= COMPRESS_BYTES_MIN;
    const sent = isCompressed ? await promisify(gzip)(body) : body;
    response.writeHead(status, {
      ...HEADERS,
      ...headers,
      ...(isCompressed ? { 'Content-Encoding': 'gzip', Vary: 'Accept-Encoding' } : {}),
      ...(status === 401 ? { 'WWW-Authenticate': 'Bearer' } : {}),
      'Content-Length': sent.length,
    });
    response.end(request.method === 'HEAD' ? undefined : sent);
  }
}
