/** Credentials and TLS settings for the client library, following libpq's conventions. */
import type { ConnectionOptions as TlsOptions } from 'node:tls';
import type { ClientConfig } from 'pg';
import type { ConnectorContext } from '../connector.ts';
import { failed, invalid } from '../external/errors.ts';
import { readSecret } from '../external/secrets.ts';
import { type ConnectionOptions, parseAddress, SSL_MODES } from './address.ts';

export type PostgresContext = ConnectorContext<ConnectionOptions, unknown>;

/** The configurations to try: the next one if the server does not allow the previous one's encryption. */
export async function clientConfigs(context: PostgresContext): Promise<ClientConfig[]> {
  const { options, env } = context;
  const { user, host, port, database } = parseAddress(context);
  const secret = options.password ? await readSecret(context, options.password) : env.PGPASSWORD;
  const password = (): string => {
    if (secret) return secret;
    throw failed(
      context,
      'the server asks for a password; set PGPASSWORD, or the option `password`',
    );
  };
  const config = {
    ...{ host, port: Number(port || env.PGPORT || 5432), database, password },
    user: user || env.PGUSER || env.USER || 'postgres',
    // Values stay text: the default parsers round numbers and drop microseconds.
    types: { getTypeParser: () => (text: string) => text },
    ...{ keepAlive: true, keepAliveInitialDelayMillis: 15_000 },
  };
  const choices = host.startsWith('/') ? [false] : await tlsChoices(context);
  return choices.map((ssl) => ({ ...config, ssl }));
}

async function tlsChoices(context: PostgresContext): Promise<(TlsOptions | false)[]> {
  const { options, env } = context;
  const read = (file: string | undefined) => (file ? readSecret(context, { file }) : undefined);
  const root = options.sslrootcert ?? env.PGSSLROOTCERT;
  const mode = options.sslmode ?? (env.PGSSLMODE || (root ? 'verify-full' : 'prefer'));
  if (!SSL_MODES.some((known) => known === mode)) {
    throw invalid(context, `PGSSLMODE is '${mode}'; set it to one of ${SSL_MODES.join(', ')}`);
  }
  if (mode === 'disable') return [false];
  const tls: TlsOptions = {
    ca: await read(root === 'system' ? undefined : root),
    cert: await read(options.sslcert ?? env.PGSSLCERT),
    key: await read(options.sslkey ?? env.PGSSLKEY),
    rejectUnauthorized: mode.startsWith('verify') || (mode === 'require' && Boolean(root)),
    ...(mode === 'verify-full' ? {} : { checkServerIdentity: () => undefined }),
  };
  return mode === 'prefer' ? [tls, false] : [tls];
}
