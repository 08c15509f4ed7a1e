/** The connection options of sources and sinks. They are named as in libpq, so that a provider's string can be pasted. */
import * as z from 'zod';
import type { ConnectorContext } from '../../connector.ts';
import { invalid } from '../../external/errors.ts';
import { secretSchema } from '../../external/secrets.ts';

const TLS_VERSIONS = ['TLSv1', 'TLSv1.1', 'TLSv1.2', 'TLSv1.3'] as const;
const AUTH_METHOD = '(?:password|md5|scram-sha-256|none|gss|sspi|oauth)';
/** Either all methods are negated, or none. */
const AUTH_METHODS = new RegExp(`^(!?)${AUTH_METHOD}(?:,\\1${AUTH_METHOD})*$`);

const oneOf = <const Values extends readonly [string, ...string[]]>(...values: Values) =>
  z
    .enum(values)
    .optional()
    .describe(values.length === 1 ? values[0] : `one of ${values.join(', ')}`);
const text = (description: string, form = /^[^\0]*$/) =>
  z.string().max(4096).regex(form).optional().describe(description);
const path = text('the path of a PEM file', /^[^\0]+$/);
/** A URL gives text, and a job file a number. */
const digits = (description: string, form: RegExp) =>
  z
    .union([z.string(), z.number()])
    .transform(String)
    .pipe(z.string().regex(form))
    .optional()
    .describe(description);
const seconds = digits('a whole number of seconds', /^\d{1,6}$/);
const flag = digits('0 or 1', /^[01]$/);
const ignored = z.union([z.string(), z.number(), z.boolean()]).optional();

export const connectionOptions = z.strictObject({
  host: text('host names or socket folders, separated by commas'),
  hostaddr: text('IP addresses, separated by commas', /^[\da-f:.,]+$/i),
  port: digits('port numbers, separated by commas', /^\d{1,5}(?:,\d{1,5})*$/),
  user: text('the name of a user'),
  dbname: text('the name of a database'),
  password: secretSchema.optional(),
  sslmode: oneOf('disable', 'allow', 'prefer', 'require', 'verify-ca', 'verify-full', 'no-verify'),
  sslrootcert: path,
  sslcrl: path,
  sslcert: path,
  sslkey: path,
  sslpassword: secretSchema.optional(),
  sslcertmode: oneOf('disable', 'allow'),
  sslsni: flag,
  sslnegotiation: oneOf('postgres', 'direct'),
  ssl_min_protocol_version: oneOf(...TLS_VERSIONS),
  ssl_max_protocol_version: oneOf(...TLS_VERSIONS),
  channel_binding: oneOf('disable', 'prefer', 'require'),
  require_auth: text('a list of methods, such as scram-sha-256 or !password,!md5', AUTH_METHODS),
  target_session_attrs: oneOf(
    'any',
    'read-write',
    'read-only',
    'primary',
    'standby',
    'prefer-standby',
  ),
  connect_timeout: seconds,
  keepalives: flag,
  keepalives_idle: seconds,
  application_name: text('a name'),
  fallback_application_name: text('a name'),
  options: text('settings such as -c search_path=shop'),
  gssencmode: oneOf('disable', 'prefer'),
  client_encoding: text('UTF8', /^(?:utf-?8|unicode|auto)$/i),
  // Parameters of other drivers.
  ssl: z
    .union([z.boolean(), z.enum(['true', 'false', 'require'])])
    .transform(String)
    .optional()
    .describe('true or false'),
  schema: text('the name of a schema'),
  // Tuning that Node.js does not offer, and hints for other drivers' connection pools.
  keepalives_interval: ignored,
  keepalives_count: ignored,
  tcp_user_timeout: ignored,
  sslcompression: ignored,
  load_balance_hosts: ignored,
  pgbouncer: ignored,
  connection_limit: ignored,
  pool_timeout: ignored,
  supa: ignored,
  uselibpqcompat: ignored,
});

/** `parallel` lets each task of a cluster write, on a connection of its own. */
export const sinkOptions = connectionOptions.extend({ parallel: z.boolean().optional() });

/** These choose the database and the role, so the server must confirm an edit (`identity.ts`). */
export const ADDRESS_OPTIONS = ['host', 'hostaddr', 'port', 'user', 'dbname'];
/** These decide which table a URL names, and how its values are spelled. */
const SESSION_OPTIONS = ['schema', 'options'];

export const EDITABLE_OPTIONS = Object.keys(connectionOptions.shape).filter(
  (name) => !ADDRESS_OPTIONS.includes(name) && !SESSION_OPTIONS.includes(name),
);

/** With these, the server may refuse a connection. */
export const LOGIN_OPTIONS = EDITABLE_OPTIONS.filter((name) =>
  /^(?:password|ssl|channel_binding|require_auth|target_session_attrs)/.test(name),
);

export type ConnectionOptions = z.output<typeof connectionOptions>;
export type SinkOptions = z.output<typeof sinkOptions>;
export type PostgresContext = ConnectorContext<ConnectionOptions, unknown>;

const VARIABLES = {
  sslmode: 'PGSSLMODE',
  sslrootcert: 'PGSSLROOTCERT',
  sslcrl: 'PGSSLCRL',
  sslcert: 'PGSSLCERT',
  sslkey: 'PGSSLKEY',
  sslcertmode: 'PGSSLCERTMODE',
  sslsni: 'PGSSLSNI',
  sslnegotiation: 'PGSSLNEGOTIATION',
  ssl_min_protocol_version: 'PGSSLMINPROTOCOLVERSION',
  ssl_max_protocol_version: 'PGSSLMAXPROTOCOLVERSION',
  channel_binding: 'PGCHANNELBINDING',
  require_auth: 'PGREQUIREAUTH',
  target_session_attrs: 'PGTARGETSESSIONATTRS',
  connect_timeout: 'PGCONNECT_TIMEOUT',
  options: 'PGOPTIONS',
} as const satisfies Partial<Record<keyof ConnectionOptions, string>>;

/** The options, with libpq's environment variables for those that are not given. @throws CONNECTOR_INVALID */
export function effectiveOptions(context: PostgresContext): ConnectionOptions {
  const { ssl, sslmode } = context.options;
  const bySsl = ssl === 'false' ? 'disable' : 'require';
  const options = { ...context.options, sslmode: sslmode ?? (ssl === undefined ? ssl : bySsl) };
  for (const name of Object.keys(VARIABLES) as (keyof typeof VARIABLES)[]) {
    const value = context.env[VARIABLES[name]];
    if (options[name] !== undefined || !value) continue;
    const schema = connectionOptions.shape[name];
    if (!schema.safeParse(value).success) {
      throw invalid(context, `${VARIABLES[name]} is '${value}'; set it to ${schema.description}`);
    }
    Object.assign(options, { [name]: value });
  }
  return options;
}
