/** The TLS and SASL settings of a connection, with their files and secrets read. */
import { readFile } from 'node:fs/promises';
import { resolve } from 'node:path';
import type { ConnectionOptions } from '@platformatic/kafka';
import { reasonOf } from '../../../core/index.ts';
import type { ConnectorContext } from '../../connector.ts';
import { failed } from '../../external/errors.ts';
import { readSecret } from '../../external/secrets.ts';
import { kafka } from './load-kafka.ts';
import type { CommonOptions } from './options.ts';
import { saslOf } from './sasl.ts';

export type Context = ConnectorContext<CommonOptions, unknown>;

export async function securityOf(context: Context): Promise<ConnectionOptions> {
  const { tls, sasl } = context.options;
  return {
    ...(tls ? { tls: await tlsOf(context, tls === true ? {} : tls) } : {}),
    ...(sasl ? { sasl: await saslOf(context, sasl) } : {}),
  };
}

export async function readCertificate(context: Context, path: string): Promise<string> {
  try {
    return await readFile(resolve(context.baseDir, path), 'utf8');
  } catch (error) {
    const problem = `cannot read the certificate ${path} (${reasonOf(error)})`;
    throw failed(context, `${problem}; provide it on every node that runs the job`, error);
  }
}

async function tlsOf(
  context: Context,
  { ca, cert, key, passphrase }: Extract<CommonOptions['tls'], object>,
): Promise<NonNullable<ConnectionOptions['tls']>> {
  const settings = {
    ...(ca && { ca: await readCertificate(context, ca) }),
    ...(cert && { cert: await readCertificate(context, cert) }),
    ...(key && { key: await readSecret(context, key) }),
    ...(passphrase && { passphrase: await readSecret(context, passphrase) }),
  };
  const { createSecureContext } = kafka();
  try {
    return { secureContext: createSecureContext(settings) };
  } catch (error) {
    const problem = `cannot load the client certificate (${reasonOf(error)})`;
    throw failed(context, `${problem}; tls.cert and tls.key must be a matching pair in PEM format`);
  }
}
