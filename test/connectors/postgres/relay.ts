/** Forwards connections to a server, and can cut them off without closing them, as a firewall does. */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import type { ExecutionContext } from 'ava';

const TLS_REQUEST_BYTES = 8;

export interface Link {
  isCut: boolean;
  isClosed: boolean;
  isReplication: boolean;
  /** The client has sent a question about other sessions. */
  hasAsked: boolean;
  /** The client has sent something since the server last did. */
  isWaiting: boolean;
  /** Chunks that the server has sent. */
  answers: number;
}

export class Relay {
  /** In the order of their arrival. */
  readonly links: Link[] = [];
  port = 0;
  /** Changes what clients send. */
  rewrite = (chunk: Buffer): Buffer => chunk;
  #isDown = false;

  static async start(t: ExecutionContext, serverPort: number): Promise<Relay> {
    const relay = new Relay();
    const listener = createServer((client) => relay.#forward(client, serverPort));
    await once(listener.listen(0, '127.0.0.1'), 'listening');
    t.teardown(() => void listener.close());
    relay.port = (listener.address() as AddressInfo).port;
    return relay;
  }

  /** Also cuts off all later connections. */
  cutAll(): void {
    this.#isDown = true;
    for (const link of this.links) link.isCut = true;
  }

  #forward(client: Socket, serverPort: number): void {
    const flags = { isClosed: false, isReplication: false, hasAsked: false, isWaiting: false };
    const link: Link = { ...flags, isCut: this.#isDown, answers: 0 };
    this.links.push(link);
    const server = connect(serverPort, '127.0.0.1');
    client.on('data', (chunk: Buffer) => {
      link.isReplication ||= chunk.includes('START_REPLICATION');
      link.hasAsked ||= chunk.includes('pg_stat_activity');
      link.isWaiting = true;
      if (!link.isCut) server.write(this.rewrite(chunk));
    });
    server.on('data', (chunk: Buffer) => {
      link.isWaiting = false;
      link.answers += 1;
      if (!link.isCut) client.write(chunk);
    });
    const close = (): void => {
      link.isClosed = true;
      client.destroy();
      server.destroy();
    };
    client.on('error', close).on('close', close);
    server.on('error', close).on('end', () => client.end());
  }
}

/** Returns the URL of a pooler that passes replication connections on to the server, as later PgBouncers do. */
export async function startReplicationBypass(
  t: ExecutionContext,
  pooledUrl: string,
  serverPort: number,
): Promise<string> {
  const url = new URL(pooledUrl);
  const poolerPort = Number(url.port);
  const listener = createServer((client) => {
    const route = (message: Buffer): void => {
      if (message.length === TLS_REQUEST_BYTES) {
        client.once('data', route).write('N');
        return;
      }
      const next = connect(
        message.includes('replication\0') ? serverPort : poolerPort,
        '127.0.0.1',
      );
      next.on('error', () => client.destroy()).write(message);
      client.on('close', () => next.destroy());
      client.pipe(next).pipe(client);
    };
    client.on('error', () => client.destroy()).once('data', route);
  });
  await once(listener.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => void listener.close());
  url.port = String((listener.address() as AddressInfo).port);
  return url.href;
}
