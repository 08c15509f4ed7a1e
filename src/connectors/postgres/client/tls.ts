/**
 * Chooses the encryption of a connection by libpq's rules ("SSL Support" in the PostgreSQL manual),
 * with two differences.
 *
 * 1. Without a root certificate, libpq refuses to verify a server. Here the authorities of Node.js
 *    are used, and then the host name is always checked, since anyone can get a certificate from a
 *    public authority.
 * 2. A root certificate that is named without an `sslmode` means `verify-full`.
 */
import { existsSync } from 'node:fs';
import { isIP } from 'node:net';
import { join } from 'node:path';
import type { PeerCertificate, ConnectionOptions as TlsOptions } from 'node:tls';
import { invalid } from '../../external/errors.ts';
import { loadLibrary } from '../../external/library.ts';
import { readSecret } from '../../external/secrets.ts';
import type { ConnectionOptions, PostgresContext } from './connection-options.ts';

/** The boundary between two certificate revocation lists in a PEM file. */
const BETWEEN_LISTS = /(?<=-----END X509 CRL-----)\s*(?=\S)/;

/** What to try, in order; false is no encryption. @throws CONNECTOR_INVALID, SECRET_MISSING */
export async function tlsChoices(
  context: PostgresContext,
  options: ConnectionOptions,
  host: string,
): Promise<(TlsOptions | false)[]> {
  const mode = options.sslmode ?? (options.sslrootcert ? 'verify-full' : 'prefer');
  const isOptional = mode === 'disable' || mode === 'allow' || mode === 'prefer';
  if (isOptional && options.sslnegotiation === 'direct') {
    throw invalid(
      context,
      `sslnegotiation=direct cannot be used with sslmode=${mode}; use require`,
    );
  }
  if (mode === 'disable') return [false];
  const tls: TlsOptions = {
    host,
    ...(await clientCertificate(context, options)),
    ...(isOptional || mode === 'no-verify'
      ? { rejectUnauthorized: false }
      : await verification(context, { ...options, sslmode: mode }, host)),
    minVersion: options.ssl_min_protocol_version,
    maxVersion: options.ssl_max_protocol_version,
  };
  if (!isOptional) return [tls];
  return mode === 'allow' ? [false, tls] : [tls, false];
}

async function verification(
  context: PostgresContext,
  { sslmode, sslrootcert, sslcrl }: ConnectionOptions,
  host: string,
): Promise<TlsOptions> {
  const isSystem = sslrootcert === 'system';
  const ca = isSystem ? undefined : await readPem(context, sslrootcert, 'root.crt');
  if (sslmode === 'require' && ca === undefined && !isSystem) return { rejectUnauthorized: false };
  // Anyone can get a certificate from a public authority, so the name must then match (1).
  const checksName = sslmode === 'verify-full' || ca === undefined;
  const lists = await readPem(context, sslcrl, isSystem ? null : 'root.crl');
  return {
    ca,
    // Node.js reads only the first list of a file.
    crl: lists?.split(BETWEEN_LISTS),
    rejectUnauthorized: true,
    checkServerIdentity: (_, certificate) =>
      checksName ? checkName(host, certificate) : undefined,
  };
}

/**
 * Unlike Node.js, libpq also finds an IP address among the DNS names, or in the common name if no
 * address is listed.
 */
function checkName(host: string, certificate: PeerCertificate): Error | undefined {
  const names = certificate.subjectaltname?.split(', ') ?? [];
  const listsAddress = names.some((name) => name.startsWith('IP Address:'));
  const isNamed =
    names.includes(`DNS:${host}`) || (!listsAddress && certificate.subject?.CN === host);
  if (isIP(host) !== 0 && isNamed) return undefined;
  return library().checkServerIdentity(host, certificate);
}

async function clientCertificate(
  context: PostgresContext,
  { sslcertmode, sslcert, sslkey, sslpassword }: ConnectionOptions,
): Promise<TlsOptions> {
  if (sslcertmode === 'disable') return {};
  const cert = await readPem(context, sslcert, 'postgresql.crt');
  if (cert === undefined) return {};
  const key = await readPem(context, sslkey, 'postgresql.key');
  if (key === undefined) throw invalid(context, 'the client certificate has no key; set sslkey');
  return { cert, key, passphrase: sslpassword && (await readSecret(context, sslpassword)) };
}

/** Reads the file that is `named`, or else the `usual` one in ~/.postgresql if it exists. */
async function readPem(
  context: PostgresContext,
  named: string | undefined,
  usual: string | null,
): Promise<string | undefined> {
  if (named !== undefined) return readSecret(context, { file: named });
  const { HOME } = context.env;
  if (!HOME || usual === null) return undefined;
  const file = join(HOME, '.postgresql', usual);
  return existsSync(file) ? readSecret(context, { file }) : undefined;
}

const library = () => loadLibrary<typeof import('../library.ts')>('postgres');
