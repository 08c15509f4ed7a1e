/**
 * Turns a URL and its options into configurations for the client library, following libpq's
 * conventions.
 */
import { createHash } from 'node:crypto';
import { isIP } from 'node:net';
import type { ClientConfig } from 'pg';
import { reasonOf } from '../../../core/index.ts';
import { invalid, unavailable } from '../../external/errors.ts';
import { loadLibrary } from '../../external/library.ts';
import { readSecret } from '../../external/secrets.ts';
import { parseAddress } from './address.ts';
import type { Credentials } from './authentication.ts';
import type { ConnectionOptions, PostgresContext } from './connection-options.ts';
import { tlsChoices } from './tls.ts';

/** Submission has a shorter limit of its own. */
const CONNECT_TIMEOUT_S = 30;
const KEEPALIVE_IDLE_S = 15;
/** The server keeps 63 bytes of an application name, and `applicationName` adds a tag. */
const APPLICATION_CHARS_MAX = 40;

export interface Server {
  /** The name in its certificate, or the folder of its socket. */
  readonly host: string;
  readonly address: string;
  readonly port: number;
}

/** One way to connect to a server. */
export interface Login extends Credentials {
  readonly config: ClientConfig;
  readonly timeoutMs: number;
}

/** The servers to try, in order. @throws CONNECTOR_INVALID */
export function serversOf(context: PostgresContext): Server[] {
  const { options, env } = context;
  const inUrl = parseAddress(context);
  const addresses = options.hostaddr?.split(',');
  const hosts = (options.host || inUrl.host || options.hostaddr || env.PGHOST || '').split(',');
  const ports = (options.port ?? inUrl.port).split(',');
  if (hosts.includes('')) {
    throw invalid(context, 'the URL has no host; add one, or set the option `host` or PGHOST');
  }
  // A single port applies to all hosts.
  const portsMatch = ports.length === 1 || ports.length === hosts.length;
  const addressesMatch = addresses === undefined || addresses.length === hosts.length;
  if (!portsMatch || !addressesMatch) {
    throw invalid(context, 'the lists of hosts, addresses and ports differ in length; match them');
  }
  return hosts.map((host, i) => {
    const givenPort = ports[i] ?? ports[0];
    const port = Number(givenPort || env.PGPORT || 5432);
    if (port >= 1 && port <= 65_535) return { host, address: addresses?.[i] || host, port };
    throw invalid(context, 'the port is not valid; use a number from 1 to 65535');
  });
}

/** One or two logins. The second is tried if the server refuses the first one's encryption. */
export async function loginsFor(
  context: PostgresContext,
  options: ConnectionOptions,
  server: Server,
): Promise<Login[]> {
  const { env } = context;
  const { user, database } = parseAddress(context);
  const password = options.password ? await readSecret(context, options.password) : env.PGPASSWORD;
  const isSocket = server.address.startsWith('/');
  const choices = isSocket ? [false as const] : await tlsChoices(context, options, server.host);
  // With sslsni=0, the TLS handshake must not reveal the host name.
  const sendsName = options.sslsni !== '0';
  const host = sendsName || isSocket ? server.address : await addressOf(context, server.address);
  const hasName = sendsName && isIP(server.host) === 0;
  const timeoutMs = 1000 * (Number(options.connect_timeout) || CONNECT_TIMEOUT_S);
  const allowsBinding = options.channel_binding !== 'disable';
  return choices.map((tls) => {
    const isEncrypted = tls !== false;
    const config = {
      host,
      port: server.port,
      database,
      options: options.options,
      user: user || env.PGUSER || env.USER || 'postgres',
      ssl: tls && hasName ? { ...tls, servername: server.host } : tls,
      sslnegotiation: (tls && options.sslnegotiation) || 'postgres',
      enableChannelBinding: isEncrypted && allowsBinding,
      // Values stay text: the default parsers round numbers and drop microseconds.
      types: { getTypeParser: () => (text: string) => text },
      keepAlive: options.keepalives !== '0',
      keepAliveInitialDelayMillis: 1000 * (Number(options.keepalives_idle) || KEEPALIVE_IDLE_S),
    };
    return { config, password, options, timeoutMs, isEncrypted };
  });
}

/** Resolves a host name here, because the library sends any name that it gets in the handshake. */
async function addressOf(context: PostgresContext, host: string): Promise<string> {
  const { lookup } = loadLibrary<typeof import('../library.ts')>('postgres');
  const { address } = await lookup(host).catch((error: unknown) => {
    throw unavailable(context, reasonOf(error), error);
  });
  return address;
}

/**
 * The `application_name` of a session: the user's own name if there is one, the id of the source or
 * sink, and the epoch, which grows with each attempt. A new attempt finds the older sessions by it.
 */
export function applicationName({ id, options }: PostgresContext, epoch: number): string {
  const name = options.application_name || options.fallback_application_name;
  if (!name) return `rainstorm ${id} ${epoch}`;
  const printable = name.replace(/[^ -~]/g, '?').slice(0, APPLICATION_CHARS_MAX);
  return `${printable} ${shortId(id)} ${epoch}`;
}

/**
 * Matches every `applicationName` of this source or sink, and captures the epoch. A pooler may
 * append an address.
 */
export function applicationPattern({ id }: PostgresContext): string {
  return ` (?:${id}|${shortId(id)}) ([0-9]+)(?: |$)`;
}

function shortId(id: string): string {
  return createHash('sha256').update(id).digest('hex').slice(0, 12);
}
