/**
 * Keep-alive connections for connectors that speak HTTP, direct or through the proxy that the environment names.
 * Node.js has its own proxy support only from release 24.5.
 *
 *   const transport = new HttpTransport(context, { timeoutMs: 30_000 });
 *   transport.request(url, { method: 'GET', headers })
 *     .on('response', read)
 *     .on('error', (error) => reject(transport.failureOf(error, 'check the endpoint')))
 *     .end();
 *
 * An `http` request is sent to the proxy with its absolute URL. An `https` request goes through a CONNECT tunnel, so
 * the proxy sees only the host and port (RFC 9110, section 9.3.6).
 */
import { once, setMaxListeners } from 'node:events';
import http, { type ClientRequest } from 'node:http';
import https from 'node:https';
import net from 'node:net';
import type { Duplex } from 'node:stream';
import tls from 'node:tls';
import { type Fault, isFault } from '../../core/index.ts';
import type { ConnectorContext } from '../connector.ts';
import { unavailable } from './errors.ts';
import { socketFailure, statusFailure } from './http-failures.ts';
import { addressOf, type ProxyContext, type ProxyServer, proxyFor } from './proxy-settings.ts';

export interface TransportOptions {
  /** After this much silence, a request emits `timeout`, and a tunnel that is not open yet fails. */
  readonly timeoutMs: number;
  /** Replaces the trusted certificates, for servers and proxies. */
  readonly ca?: Buffer | undefined;
}

export interface RequestHead {
  readonly method: string;
  /** With lower-case names. */
  readonly headers: Readonly<Record<string, string>>;
}

type Context = ProxyContext & Pick<ConnectorContext<unknown, unknown>, 'clock' | 'onAnswer'>;

export class HttpTransport {
  readonly #context: Context;
  readonly #options: TransportOptions;
  readonly #closed = new AbortController();
  readonly #agents = new Map<string, http.Agent>();

  constructor(context: Context, options: TransportOptions) {
    this.#context = context;
    this.#options = options;
    setMaxListeners(0, this.#closed.signal); // one for each request in flight
  }

  /** Starts a request, which the caller ends. */
  request(url: URL, head: RequestHead): ClientRequest {
    return this.#request(url, head).once('response', () => this.#context.onAnswer?.());
  }

  #request(url: URL, { method, headers }: RequestHead): ClientRequest {
    const proxy = proxyFor(this.#context, url);
    const { signal } = this.#closed;
    const common = { method, signal, timeout: this.#options.timeoutMs };
    if (proxy === null || url.protocol === 'https:') {
      const agent = this.#agent(url, proxy);
      return moduleOf(url).request(url, { ...common, headers, agent });
    }
    return moduleOf(proxy.url).request(proxy.url, {
      ...common,
      ...serverNameOf(proxy.url),
      agent: this.#agent(proxy.url, null),
      path: url.origin + url.pathname + url.search,
      headers: { host: url.host, ...headers, ...proxy.headers },
    });
  }

  /** Connects as `request` would, and sends no request. For `http` through a proxy, this reaches only the proxy. */
  async reach(url: URL): Promise<void> {
    const proxy = proxyFor(this.#context, url);
    const isTunneled = proxy !== null && url.protocol === 'https:';
    const peer = proxy === null || isTunneled ? url : proxy.url;
    const tunnel = isTunneled && { socket: await this.#tunnel(proxy, url) };
    const isTls = peer.protocol === 'https:';
    const socket = isTls
      ? tls.connect({ ...addressOf(peer), ...serverNameOf(peer), ca: this.#options.ca, ...tunnel })
      : net.connect(addressOf(peer));
    try {
      await once(socket, isTls ? 'secureConnect' : 'connect', { signal: this.#closed.signal });
    } finally {
      socket.destroy();
    }
  }

  /**
   * Classifies an error of `request` or `reach`.
   * @param remedy what to do about an untrusted certificate
   * @param url that of the request, so that the message can name its proxy
   */
  failureOf(error: unknown, remedy: string, url?: URL): Fault {
    if (isFault(error)) return error;
    const proxy = url === undefined ? null : proxyFor(this.#context, url);
    const route =
      proxy === null ? '' : `, using the proxy ${proxy.url.host} from ${proxy.variable}`;
    return socketFailure(this.#context, error, remedy, route);
  }

  /** Fails pending and later requests. */
  close(): void {
    this.#closed.abort();
    for (const agent of this.#agents.values()) agent.destroy();
  }

  #agent(url: URL, tunnelProxy: ProxyServer | null): http.Agent {
    const key = `${url.origin} ${tunnelProxy?.url.origin}`;
    const known = this.#agents.get(key);
    if (known !== undefined) return known;
    const settings = { keepAlive: true, ca: this.#options.ca };
    const agent =
      tunnelProxy === null
        ? new (moduleOf(url).Agent)(settings)
        : tunnelAgent(settings, () => this.#tunnel(tunnelProxy, url));
    this.#agents.set(key, agent);
    return agent;
  }

  #tunnel(proxy: ProxyServer, target: URL): Promise<Duplex> {
    const { timeoutMs, ca } = this.#options;
    const authority = `${target.hostname}:${addressOf(target).port}`;
    const request = moduleOf(proxy.url).request(proxy.url, {
      method: 'CONNECT',
      path: authority,
      headers: { host: authority, ...proxy.headers },
      agent: false,
      signal: this.#closed.signal,
      timeout: timeoutMs,
      ca,
      ...serverNameOf(proxy.url),
    });
    return new Promise((opened, reject) => {
      request.on('error', reject);
      request.on('timeout', () =>
        request.destroy(unavailable(this.#context, `the proxy ${proxy.url.host} did not answer`)),
      );
      request.on('connect', ({ statusCode: status = 0, headers }, socket) => {
        if (status >= 200 && status < 300) return opened(socket.setTimeout(0));
        socket.destroy();
        const statusLine = `${status} ${http.STATUS_CODES[status] ?? ''}`.trim();
        const answer = `the proxy ${proxy.url.host} answered ${statusLine}`;
        // Proxies use all three when they cannot connect to the server.
        if ([502, 503, 504].includes(status)) return reject(unavailable(this.#context, answer));
        const remedy = proxyRemedy(proxy, target);
        reject(statusFailure(this.#context, { status, headers }, { answer, remedy }));
      });
      request.end();
    });
  }
}

/** What to do when a proxy refuses a request. */
export function proxyRemedy({ variable }: ProxyServer, target: URL): string {
  return `check the address and credentials in ${variable}, or add ${target.hostname} to NO_PROXY`;
}

/** Not a subclass, because the startup snapshot cannot be built once `node:https` has been used. */
function tunnelAgent(settings: https.AgentOptions, open: () => Promise<Duplex>): https.Agent {
  const createConnection = (
    options: tls.ConnectionOptions,
    done: (error: Error | null, socket?: Duplex) => void,
  ): void => {
    open()
      .then((socket) => tls.connect({ ...options, socket }))
      .then((socket) => done(null, socket), done);
  };
  return Object.assign(new https.Agent(settings), { createConnection });
}

function moduleOf(url: URL): typeof http | typeof https {
  return url.protocol === 'https:' ? https : http;
}

/** Node.js would take the name from the `Host` header, which is the target's. An address is never sent as a name. */
function serverNameOf(url: URL): { readonly servername: string } {
  const { host } = addressOf(url);
  return { servername: net.isIP(host) === 0 ? host : '' };
}
