/** A web server on loopback that notes the requests which it gets. */
import { once } from 'node:events';
import {
  createServer,
  type IncomingHttpHeaders,
  type Server,
  type ServerResponse,
} from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';

export interface Received {
  readonly url: string;
  readonly headers: IncomingHttpHeaders;
  readonly key: string;
  readonly body: string;
}

export class Receiver {
  /** Every request, and those that were answered with 200. */
  readonly requests: Received[] = [];
  readonly accepted: Received[] = [];
  port = 0;
  /** Returns a status, or null after answering by itself. */
  answer: (request: Received, response: ServerResponse) => number | null = () => 200;
  #server: Server | null = null;

  async start(): Promise<this> {
    this.#server = createServer(async (request, response) => {
      const { url = '', headers } = request;
      const body = await text(request).catch(() => null);
      if (body === null) return; // the sender has died
      const received = { url, headers, body, key: String(headers['idempotency-key']) };
      this.requests.push(received);
      const status = this.answer(received, response);
      if (status === 200 && request.method !== 'OPTIONS') this.accepted.push(received);
      if (status !== null) response.writeHead(status).end(status === 200 ? '' : 'no, thanks');
    });
    await once(this.#server.listen(this.port, '127.0.0.1'), 'listening');
    this.port = (this.#server.address() as AddressInfo).port;
    return this;
  }

  async stop(): Promise<void> {
    const server = this.#server;
    if (server === null) return;
    this.#server = null;
    const closed = once(server.close(), 'close');
    server.closeAllConnections();
    await closed;
  }

  url(path = '/hook'): string {
    return `http://127.0.0.1:${this.port}${path}`;
  }

  /**
   * The lines that a receiver keeps which drops repeated keys.
   * @throws if a key came with two bodies
   */
  lines(path?: string): string[] {
    const bodies = new Map<string, string>();
    for (const { url, key, body } of this.accepted) {
      if (path !== undefined && url !== path) continue;
      if ((bodies.get(key) ?? body) !== body) throw new Error(`the key ${key} has two bodies`);
      bodies.set(key, body);
    }
    return [...bodies.values()].flatMap((body) => body.replace(/\n$/, '').split('\n'));
  }
}
