/**
 * Answers the liveness and readiness probes of a container platform or a load balancer.
 *
 *   GET /livez    200 whenever the main thread runs. A missing leader or server is no reason to restart a process.
 *   GET /readyz   200 or 503 (`readiness.ts`)
 *
 * Probes carry no token, so an answer reveals nothing but its status, and concurrent probes share one check.
 */
import { once } from 'node:events';
import { createServer, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { fault, reasonOf } from '../core/index.ts';
import type { Readiness } from './readiness.ts';

const CONNECTIONS_MAX = 64;
const IDLE_MS = 5000;

export interface ProbeOptions {
  readonly host: string;
  readonly port: number;
  readonly readiness: Readiness;
  /** Called when the reason for not being ready changes; null means ready. */
  readonly changed: (awaited: string | null) => void;
}

export interface OpenProbes {
  readonly port: number;
  close(): Promise<void>;
}

/** @throws PROBES_NOT_SERVED */
export async function openProbes(options: ProbeOptions): Promise<OpenProbes> {
  const { host, port } = options;
  const isReady = sharedCheck(options);
  const statusOf = async ({ method, url }: IncomingMessage): Promise<number> => {
    if (url !== '/livez' && url !== '/readyz') return 404;
    if (method !== 'GET' && method !== 'HEAD') return 405;
    return url === '/livez' || (await isReady()) ? 200 : 503;
  };
  const server = createServer(async (request, response) => {
    response.writeHead(await statusOf(request), { Connection: 'close' }).end();
  });
  server.maxConnections = CONNECTIONS_MAX;
  server.timeout = IDLE_MS;
  await once(server.listen({ host, port }), 'listening').catch((error: unknown) => {
    const address = `${host}:${port}`;
    throw fault('PROBES_NOT_SERVED', { address, reason: reasonOf(error) }, error);
  });
  return {
    port: (server.address() as AddressInfo).port,
    async close() {
      const closed = once(server.close(), 'close');
      server.closeAllConnections();
      await closed;
    },
  };
}

function sharedCheck({ readiness, changed }: ProbeOptions): () => Promise<boolean> {
  let pending: Promise<boolean> | null = null;
  let last: string | null | undefined;
  const check = async (): Promise<boolean> => {
    const awaited = await readiness().catch((error: unknown) => `an answer (${reasonOf(error)})`);
    if (awaited !== last) changed(awaited);
    last = awaited;
    pending = null;
    return awaited === null;
  };
  return () => {
    pending ??= check();
    return pending;
  };
}
