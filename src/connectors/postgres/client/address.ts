/** The URL of a PostgreSQL table. */
import { invalid } from '../../external/errors.ts';
import { quoteName } from '../../sql/statements.ts';
import type { ConnectionOptions } from './connection-options.ts';

/** PostgreSQL silently truncates longer names. */
export const NAME_BYTES_MAX = 63;

export interface TableName {
  readonly schema: string;
  readonly table: string;
}

/** What the URL leaves out is empty. */
export interface Address extends TableName {
  readonly user: string;
  /** One or more, separated by commas; so are the ports. */
  readonly host: string;
  readonly port: string;
  readonly database: string;
}

const FORM = 'postgres://USER@HOST[:PORT]/DATABASE/[SCHEMA.]TABLE';
const PARTS = /^\w+:\/\/(?:([^/]*)@)?([^/@]*)\/([^/]+)\/(?:([^/.]+)\.)?([^/.]+)$/;
const HOST = /^(?:\[([\da-f:.]+)\]|([^:]*))(?::(\d{1,5}))?$/i;

/** Applies the options `user`, `dbname` and `schema`. @throws CONNECTOR_INVALID */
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
  const parts = PARTS.exec(endpoint.url);
  if (parts === null) throw malformed();
  const servers = parts[2].split(',').map((server) => {
    const found = HOST.exec(server);
    if (found === null || Number(found[3]) > 65_535) throw malformed();
    return { host: found[1] ?? decoded(found[2]), port: found[3] ?? '' };
  });
  const { options = {} } = endpoint;
  const names = {
    user: options.user || decoded(parts[1]),
    database: options.dbname || decoded(parts[3]),
    schema: decoded(parts[4]) || (options.schema ?? ''),
    table: decoded(parts[5]),
  };
  for (const name of Object.values(names)) {
    const problem = nameProblem(name);
    if (problem !== null) throw invalid(endpoint, `${problem}; choose another name`);
  }
  const list = (part: 'host' | 'port') => servers.map((server) => server[part]).join();
  return { ...names, host: list('host'), port: list('port') };
}

/** Equal for the URLs of one table that spell its host alike. The check has found its schema. */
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

/** A string constant, for a statement that cannot have parameters. */
export function quoteText(text: string): string {
  return `E'${text.replace(/['\\]/g, '$&$&')}'`;
}
