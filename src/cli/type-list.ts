/** Reads and writes the value of `--types` for a query, as in `zip=VARCHAR,"a,b"=DECIMAL(9,2)`. */
import { fault } from '../core/index.ts';
import { typeItems } from './stream-job.ts';

/** A quoted identifier of SQL, where the name of a column or of a struct's member may begin. */
const QUOTED = /(?<=^|[,(\s])"(?:[^"]|"")*"/g;
const NEEDS_QUOTES = /[,="]|^\s|\s$/;

/** The SQL types by column. @throws USAGE */
export function parseTypeList(list: string): Record<string, string> {
  // Commas and equals signs in quotes separate nothing, so they are located in a copy that has none of those.
  const masked = list.replace(QUOTED, (quoted) => '_'.repeat(quoted.length));
  const pairs: [string, string][] = [];
  let start = 0;
  for (const maskedItem of typeItems(masked)) {
    const item = list.slice(start, start + maskedItem.length);
    const equals = maskedItem.lastIndexOf('=');
    const name = item.slice(0, Math.max(0, equals)).trim();
    const type = item.slice(equals + 1).trim();
    if (name === '' || type === '') {
      const problem = `--types must list COLUMN=TYPE, as in 'zip=VARCHAR,price=DECIMAL(9,2)', not '${item}'`;
      throw fault('USAGE', { problem });
    }
    pairs.push([unquoted(name), type]);
    start += item.length + 1;
  }
  return Object.fromEntries(pairs);
}

/** The option that declares `types`, quoted for a POSIX shell. */
export function typesOption(types: readonly (readonly [column: string, type: string])[]): string {
  const items = types.map(([column, type]) => {
    const name = NEEDS_QUOTES.test(column) ? `"${column.replaceAll('"', '""')}"` : column;
    return `${name}=${type}`;
  });
  return `--types='${items.join(',').replaceAll("'", "'\\''")}'`;
}

function unquoted(name: string): string {
  return name.match(QUOTED)?.[0] === name ? name.slice(1, -1).replaceAll('""', '"') : name;
}
