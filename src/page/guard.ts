/**
 * Decides from its headers whether a request to the web UI is answered.
 *
 *   G1  `Host` must be one of the server's names, which defeats DNS rebinding. A scrape that presents the metrics
 *       token may use any name, because Prometheus addresses nodes by names that they do not know.
 *   G2  `Origin`, which browsers send with what a site asks of another one, is our own or that of our proxy.
 *   G3  Only the empty page is given without the token; it is compared in constant time. The token of the metrics
 *       opens nothing else.
 *   G4  What changes something is asked by POST with JSON, which no form of another site can send.
 */
import { createHash, timingSafeEqual } from 'node:crypto';

export interface Guard {
  /** Names and addresses without a port, as they stand in `Host`. */
  readonly hosts: ReadonlySet<string>;
  /** The origins of proxies, which may replace `Host` with our address. */
  readonly proxies: readonly string[];
  readonly token: string;
  /** Null where there are no metrics. */
  readonly metricsToken: string | null;
}

export interface Asked {
  readonly method: string;
  readonly path: string;
  readonly headers: Readonly<Record<string, string | readonly string[] | undefined>>;
}

export interface Refusal {
  readonly status: number;
  readonly problem: string;
}

/** Null for a request that may be answered. */
export function refusalOf({ method, path, headers }: Asked, guard: Guard): Refusal | null {
  const { host, origin, authorization } = headers;
  const { metricsToken } = guard;
  const isScrape =
    path === '/metrics' && metricsToken !== null && hasToken(authorization, metricsToken);
  if (typeof host !== 'string' || !(isScrape || guard.hosts.has(hostName(host)))) {
    return {
      status: 421,
      problem: `the web UI is not served under the host name ${host ?? '(none)'}; open the link that rainstorm printed`,
    };
  }
  if (origin !== undefined && !isOwn(origin, host, guard)) {
    return {
      status: 403,
      problem: 'cross-origin requests are not allowed; open the link that rainstorm printed',
    };
  }
  if (path === '/') return null;
  const token = path === '/metrics' ? metricsToken : guard.token;
  if (token === null) {
    return {
      status: 404,
      problem: 'this server has no metrics; start each node with --ui and scrape the nodes',
    };
  }
  if (!hasToken(authorization, token)) {
    return {
      status: 401,
      problem: 'the access token is missing or invalid; open the full link that rainstorm printed',
    };
  }
  const type = headers['content-type'];
  if (method === 'POST' && !/^application\/json\b/.test(String(type))) {
    return {
      status: 415,
      problem: 'POST requests must be JSON; send Content-Type: application/json',
    };
  }
  return null;
}

/** `[::1]:7080` is `[::1]`. */
export function hostName(host: string): string {
  return host.toLowerCase().replace(/:\d+$/, '');
}

function isOwn(origin: string | readonly string[], host: string, { proxies }: Guard): boolean {
  return [`http://${host}`, `https://${host}`, ...proxies].some((own) => own === origin);
}

/** The name of the scheme is case-insensitive (RFC 9110, section 11.1). */
function hasToken(authorization: unknown, token: string): boolean {
  const given = /^Bearer +(.+)$/i.exec(String(authorization))?.[1];
  const digest = (text: string): Buffer => createHash('sha256').update(text).digest();
  return given !== undefined && timingSafeEqual(digest(given), digest(token));
}
