/**
 * Connects to a host and logs in, through whatever lies before it.
 *
 *   S1  Nothing is sent before the host's key is trusted (`HostTrust`); the library would trust any.
 *       That holds for each jump host too.
 *   S2  Every wait has a limit, except for a person who types a secret.
 *   S3  When the signal aborts, the connection is dropped at once and every wait ends.
 */
import { connect as connectTcp } from 'node:net';
import type { Duplex } from 'node:stream';
import type { Client, ConnectConfig, ServerHostKeyAlgorithm } from 'ssh2';
import { type Clock, type Fault, fault, isFault, reasonOf, type Timer } from '../core/index.ts';
import type { Credentials } from './credentials.ts';
import type { Destination } from './destination.ts';
import { CERTIFICATE_ALGORITHMS, type Certified, HostTrust, NOT_CERTIFIED } from './host-trust.ts';
import { LoginAttempts } from './login-attempts.ts';
import { startProxyCommand } from './proxy-command.ts';
import { scanCertificate } from './scan-certificate.ts';

/** For connecting, and for each answer while logging in. */
const CONNECT_MS = 20_000;
const KEEPALIVE_MS = 5000;
const KEEPALIVES_MISSED_MAX = 3;
/**
 * Connections for one login, each of them good for MaxAuthTries keys (6 by default). OpenSSH 9.8 shuts
 * out an address for a while after three that failed.
 */
const LOGIN_CONNECTIONS_MAX = 3;

export interface ConnectOptions {
  readonly credentials: Credentials;
  /** replaces the known_hosts files of the SSH configuration */
  readonly trust?: HostTrust;
  readonly clock: Clock;
  readonly signal: AbortSignal;
  readonly connectMs?: number;
}

/** One connection to be made. */
interface Connection {
  readonly destination: Destination;
  readonly options: ConnectOptions;
  readonly attempts: LoginAttempts;
  readonly trust: HostTrust;
  readonly certified: Certified;
  /** ways for the host to prove its key */
  readonly serverHostKey: ServerHostKeyAlgorithm[];
}

/**
 * Connects to `destination` and logs in.
 * @throws HOST_KEY_*, HOST_CERTIFICATE_INVALID, KNOWN_HOSTS_UNREADABLE,
 *   SSH_UNREACHABLE, SSH_AUTH_REFUSED, SSH_TOO_MANY_KEYS, PROVISION_INTERRUPTED
 */
export async function connect(destination: Destination, options: ConnectOptions): Promise<Client> {
  const attempts = new LoginAttempts(destination, options.credentials);
  const trust = options.trust ?? (await HostTrust.read(destination.knownHostsFiles));
  const certified = await checkCertificate(destination, options, trust);
  for (let connections = 1; ; connections++) {
    try {
      return await connectByAnyKey({ destination, options, attempts, trust, certified });
    } catch (error) {
      const ended = isFault(error, 'SSH_TOO_MANY_KEYS') && !options.signal.aborted;
      if (!ended || connections === LOGIN_CONNECTIONS_MAX) throw error;
    }
  }
}

async function checkCertificate(
  destination: Destination,
  options: ConnectOptions,
  trust: HostTrust,
): Promise<Certified> {
  if (!trust.hasAuthority(destination)) return NOT_CERTIFIED;
  const { clock, signal, connectMs = CONNECT_MS } = options;
  const route = await openRoute(destination, options);
  const stream = route.stream ?? connectTcp(destination.port, destination.host);
  const { promise: givenUp, reject } = Promise.withResolvers<never>();
  const timer = clock.timer(connectMs, () => reject(noResponse(destination, connectMs)));
  const stop = (): void => reject(interrupted(destination));
  signal.addEventListener('abort', stop, { once: true });
  if (signal.aborted) stop();
  try {
    const bytes = await Promise.race([scanCertificate(stream, CERTIFICATE_ALGORITHMS), givenUp]);
    if (bytes === null) return NOT_CERTIFIED;
    return trust.judgeCertificate(destination, bytes, clock.wall());
  } catch (error) {
    if (isFault(error)) throw error;
    throw unreachable(destination, (await route.close()) || reasonOf(error), error);
  } finally {
    timer.cancel();
    signal.removeEventListener('abort', stop);
    stream.destroy();
    await route.close();
  }
}

async function connectByAnyKey(connection: Omit<Connection, 'serverHostKey'>): Promise<Client> {
  const { destination, options, trust, certified } = connection;
  const groups = trust.algorithmsFor(destination, certified);
  let refused: unknown = null;
  for (const serverHostKey of groups) {
    if (options.signal.aborted) throw interrupted(destination);
    try {
      return await connectOnce({ ...connection, serverHostKey });
    } catch (error) {
      // With a pinned fingerprint the key may be one of another type.
      const another = isFault(error, 'HOST_KEY_CHANGED') || hasNoSuchKey(error);
      if (!another || groups.length === 1) throw error;
      if (refused === null || isFault(error, 'HOST_KEY_CHANGED')) refused = error;
    }
  }
  throw refused;
}

async function connectOnce(connection: Connection): Promise<Client> {
  const route = await openRoute(connection.destination, connection.options);
  try {
    const client = await login(connection, route.stream);
    client.once('close', () => void route.close());
    return client;
  } catch (error) {
    const said = await route.close();
    if (!isFault(error, 'SSH_UNREACHABLE') || said === '') throw error;
    throw unreachable(connection.destination, said, error);
  }
}

/** The path to the SSH server of a host. */
interface Route {
  /** null when the host is reached directly */
  readonly stream: Duplex | null;
  /** Resolves with the error output of a `ProxyCommand`, if any. Idempotent. */
  close(): Promise<string>;
}

async function openRoute(destination: Destination, options: ConnectOptions): Promise<Route> {
  const { proxy } = destination;
  if (proxy.kind === 'none') return { stream: null, close: async () => '' };
  if (proxy.kind === 'command') {
    const { stream, end } = startProxyCommand(proxy.command);
    return { stream, close: end };
  }
  const jump = await connect(proxy.through, options);
  jump.on('error', () => undefined); // its end is that of the connection through it
  const close = async (): Promise<string> => {
    jump.end();
    return '';
  };
  try {
    return { stream: await forwarded(jump, destination), close };
  } catch (error) {
    await close();
    throw error;
  }
}

/** A connection from the host behind `jump` to `destination`. */
function forwarded(jump: Client, destination: Destination): Promise<Duplex> {
  const { host, port } = destination;
  return new Promise((resolve, reject) => {
    jump.once('close', () =>
      reject(unreachable(destination, 'the jump host closed the connection')),
    );
    jump.forwardOut('127.0.0.1', 0, host, port, (error, channel) =>
      error === undefined || error === null
        ? resolve(channel)
        : reject(unreachable(destination, reasonOf(error), error)),
    );
  });
}

/** Logs in over `sock`, or over a connection of its own. */
async function login(
  { destination, options, attempts, trust, certified, serverHostKey }: Connection,
  sock: Duplex | null,
): Promise<Client> {
  const { clock, signal, connectMs = CONNECT_MS } = options;
  // Loaded when it is needed: no other command waits for it.
  const { default: ssh2 } = await import('ssh2');
  const client = new ssh2.Client();
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  const patience = new Patience(clock, connectMs, () => reject(noResponse(destination, connectMs)));
  const config: ConnectConfig = {
    host: destination.host,
    port: destination.port,
    username: destination.user,
    ...(sock === null ? {} : { sock }),
    readyTimeout: 0, // ours stands still while somebody types
    keepaliveInterval: KEEPALIVE_MS,
    keepaliveCountMax: KEEPALIVES_MISSED_MAX,
    algorithms: { serverHostKey },
    hostVerifier: (key: Buffer) => {
      const problem = trust.problemOf(destination, key, certified);
      if (problem !== null) reject(problem);
      return problem === null;
    },
    authHandler: (taken, _partly, next) => {
      patience.pause();
      attempts.next(taken).then((method) => {
        patience.start();
        // `false` means that there is no other method, which the types do not know.
        next(method ?? (false as never));
      }, reject);
    },
  };
  const stop = (): void => reject(interrupted(destination));
  signal.addEventListener('abort', stop, { once: true });
  client.once('ready', resolve);
  client.on('error', (error) => {
    // An agent that does not sign is one attempt less.
    if (!('level' in error) || error.level !== 'agent')
      reject(connectFault(destination, error, attempts));
  });
  client.once('close', () => reject(unreachable(destination, 'the connection was closed')));
  try {
    patience.start();
    client.connect(config);
    await promise;
    return client;
  } catch (error) {
    client.destroy();
    throw isFault(error) ? error : connectFault(destination, error, attempts);
  } finally {
    patience.pause();
    signal.removeEventListener('abort', stop);
  }
}

/** A time limit that stands still while it is paused, and begins anew afterwards. */
class Patience {
  readonly #clock: Clock;
  readonly #limitMs: number;
  readonly #over: () => void;
  #timer: Timer | null = null;

  constructor(clock: Clock, limitMs: number, over: () => void) {
    this.#clock = clock;
    this.#limitMs = limitMs;
    this.#over = over;
  }

  start(): void {
    this.pause();
    this.#timer = this.#clock.timer(this.#limitMs, this.#over);
  }

  pause(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }
}

function connectFault(destination: Destination, error: unknown, { tried }: LoginAttempts): Fault {
  const { name: host, user } = destination;
  if (error instanceof Error && /too many authentication failures/i.test(error.message)) {
    return fault('SSH_TOO_MANY_KEYS', { host, user, tried }, error);
  }
  const level = error instanceof Error && 'level' in error ? error.level : null;
  if (level === 'client-authentication') {
    return fault('SSH_AUTH_REFUSED', { host, user, tried }, error);
  }
  return unreachable(destination, reasonOf(error), error);
}

function unreachable({ name: host }: Destination, reason: string, cause?: unknown): Fault {
  return fault('SSH_UNREACHABLE', { host, reason }, cause);
}

function noResponse(destination: Destination, limitMs: number): Fault {
  return unreachable(destination, `no response for ${Math.round(limitMs / 1000)} s`);
}

/** The host has no key of the type that was asked for. */
function hasNoSuchKey(error: unknown): boolean {
  return isFault(error, 'SSH_UNREACHABLE') && /no matching host key/i.test(error.message);
}

function interrupted({ name: host }: Destination): Fault {
  return fault('PROVISION_INTERRUPTED', { host });
}
