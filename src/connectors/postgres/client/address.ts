/**
 * Parses the URL of a PostgreSQL table, such as `postgres://app@db:5432/shop/sales.orders`, and
 * quotes names and strings for SQL.
 */
import { invalid } from '../../external/errors.ts';
import { quoteName } from '../../sql/statements.ts';
import type { ConnectionOptions } from './connection-options.ts';

export { quoteText } from '../../../views/index.ts';

/** PostgreSQL silently truncates longer names. */
export const NAME_BYTES_MAX = 63;

export interface TableName {
  readonly schema: string;
  readonly table: string;
}

/** The parts of a URL. A part that the URL leaves out is the empty string. */
export interface Address extends TableName {
  readonly user: string;
  /** One or more, separated by commas; so are the ports. */
  readonly host: string;
  readonly port: string;
  readonly database: string;
}

const FORM = 'postgres://USER@HOST[:PORT]/DATABASE/[SCHEMA.]TABLE';
/** Captures the user, the list of servers, the database, the schema and the table. */
const URL_PARTS = /^\w+:\/\/(?:([^/]*)@)?([^/@]*)\/([^/]+)\/(?:([^/.]+)\.)?([^/.]+)$/;
/** Captures an IPv6 address in brackets or any other host, and then the port. */
const SERVER_PARTS = /^(?:\[([\da-f:.]+)\]|([^:]*))(?::(\d{1,5}))?$/i;

/**
 * The options `user` and `dbname` override the URL. The option `schema` is only a default.
 * @throws CONNECTOR_INVALID
 */
export function parseAddress(endpoint: {
  readonly url: string;
  readonly options?: Pick<ConnectionOptions, 'user' | 'dbname' | 'schema'>;
}): Address {
  const malformed = () =>
    invalid(endpoint, `the URL must name a host, a database and a table; write ${FORM}`);
  const decoded = (part = ''): string => {
    try {
      return decodeURIComponent(part);
    } catch {
      throw invalid(endpoint, `'${part}' is not valid percent-encoding; write % as %25`);
    }
  };
  const parts = URL_PARTS.exec(endpoint.url);
  if (parts === null) throw malformed();
  const [, user, serverList, database, schema, table] = parts;
  const servers = serverList.split(',').map((server) => {
    const found = SERVER_PARTS.exec(server);
    if (found === null) throw malformed();
    const [, ipv6, host, port = ''] = found;
    if (Number(port) > 65_535) throw malformed();
    return { host: ipv6 ?? decoded(host), port };
  });
  const { options = {} } = endpoint;
  const names = {
    user: options.user || decoded(user),
    database: options.dbname || decoded(database),
    schema: decoded(schema) || (options.schema ?? ''),
    table: decoded(table),
  };
  for (const name of Object.values(names)) {
    const problem = nameProblem(name);
    if (problem !== null) throw invalid(endpoint, `${problem}; choose another name`);
  }
  const list = (part: 'host' | 'port') => servers.map((server) => server[part]).join();
  return { ...names, host: list('host'), port: list('port') };
}

/**
 * A key that is equal for two URLs of the same table. `checked` is what the server reported at
 * submission. If it lacks the identity of the database, the URLs must spell the host alike.
 */
export function tableTarget(
  endpoint: Parameters<typeof parseAddress>[0] & {
    readonly checked: { readonly schema: string; readonly database?: string };
  },
): string {
  const { host, port, database, table } = parseAddress(endpoint);
  const { schema, database: identity = [host, port || '5432', database] } = endpoint.checked;
  return JSON.stringify([identity, schema, table]);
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
