/** The URL of a PostgreSQL table, and the connection options of sources and sinks. */
import { z } from 'zod';
import { invalid } from '../external/errors.ts';
import { secretSchema } from '../external/secrets.ts';
import { quoteName } from '../sql/statements.ts';

/** PostgreSQL silently truncates longer names. */
export const NAME_BYTES_MAX = 63;
export const SSL_MODES = ['disable', 'prefer', 'require', 'verify-ca', 'verify-full'] as const;

const path = z.string().min(1).max(4096).optional().describe('the path of a PEM file');

/** Named as in libpq, so that a provider's connection string can be pasted. */
export const connectionOptions = z.strictObject({
  password: secretSchema.optional(),
  sslmode: z
    .enum(SSL_MODES)
    .optional()
    .describe(`one of ${SSL_MODES.join(', ')}`),
  sslrootcert: path,
  sslcert: path,
  sslkey: path,
});

export type ConnectionOptions = z.output<typeof connectionOptions>;

export interface TableName {
  readonly schema: string;
  readonly table: string;
}

export interface Address {
  /** Empty if the URL has none; so are `port` and `schema`. */
  readonly user: string;
  readonly host: string;
  readonly port: string;
  readonly database: string;
  readonly schema: string;
  readonly table: string;
}

const FORM = 'postgres://USER@HOST[:PORT]/DATABASE/[SCHEMA.]TABLE';
const PARTS =
  /^\w+:\/\/(?:([^/]*)@)?(?:\[([\da-f:.]+)\]|([^/:@,]+))(?::(\d{1,5}))?\/([^/]+)\/(?:([^/.]+)\.)?([^/.]+)$/i;

/** @throws CONNECTOR_INVALID */
export function parseAddress(endpoint: { readonly url: string }): Address {
  const parts = PARTS.exec(endpoint.url);
  if (parts === null || Number(parts[4]) > 65_535) {
    throw invalid(endpoint, `the URL must name one host, a database and a table; write ${FORM}`);
  }
  const [user, ipv6, host, port, database, schema, table] = parts.slice(1).map((part = '') => {
    try {
      return decodeURIComponent(part);
    } catch {
      throw invalid(endpoint, `'${part}' is not valid percent-encoding; write % as %25`);
    }
  });
  for (const name of [user, database, schema, table]) {
    const problem = nameProblem(name);
    if (problem !== null) throw invalid(endpoint, `${problem}; choose another name`);
  }
  return { user, host: ipv6 || host, port, database, schema, table };
}

export function nameProblem(name: string): string | null {
  if (name.includes('\0')) return 'a name contains a NUL character';
  if (Buffer.byteLength(name) <= NAME_BYTES_MAX) return null;
  return `the name '${name.slice(0, NAME_BYTES_MAX)}...' is longer than ${NAME_BYTES_MAX} bytes`;
}

/** Without a schema, the name is looked up in the search path. */
export function quoteTable({ schema, table }: TableName): string {
  return schema === '' ? quoteName(table) : `${quoteName(schema)}.${quoteName(table)}`;
}
