/** The sinks of the combinations, each with the query that fills it. Their rows are read as `k:v`. */
import { DatabaseSync } from 'node:sqlite';
import { type Folder, PRINTED } from './folder.ts';
import type { Servers } from './servers.ts';

export const FILE = 'out.jsonl';
const TABLE = 'sqlite:out.db/t';
const UPSERT = { keep: 'last', key: 'k' };
const USER_ROW = 'INSERT INTO t VALUES (7, 7)';
const USER_TABLE = `CREATE TABLE t (k INTEGER, v INTEGER); ${USER_ROW}`;
const KEYED_USER_TABLE = `CREATE TABLE t (k INTEGER PRIMARY KEY, v INTEGER); ${USER_ROW}`;

interface Definition {
  readonly query: 'rows' | 'distinct' | 'totals';
  readonly url: string;
  /** A sink with options is declared in the job's file, and any other with `--to`. */
  readonly options?: Readonly<Record<string, string>>;
  /** The statements with which the user has created the table. */
  readonly created?: string;
}

export const SINKS: Record<string, Definition> = {
  stdout: { query: 'rows', url: '-' },
  file: { query: 'distinct', url: FILE },
  'keyed-file': { query: 'totals', url: FILE, options: UPSERT },
  'changes-file': { query: 'totals', url: FILE },
  table: { query: 'totals', url: TABLE },
  appended: { query: 'distinct', url: TABLE },
  'append-table': { query: 'rows', url: `${TABLE}?again=append` },
  upserted: { query: 'rows', url: TABLE, options: UPSERT },
  user: { query: 'rows', url: TABLE, created: USER_TABLE },
  'user-upsert': { query: 'rows', url: TABLE, options: UPSERT, created: KEYED_USER_TABLE },
  'user-totals': { query: 'totals', url: TABLE, created: KEYED_USER_TABLE },
  topic: { query: 'distinct', url: 'kafka' },
  'keyed-topic': { query: 'totals', url: 'kafka', options: UPSERT },
};

export interface Sink extends Definition {
  /** Null if the file or table does not exist. */
  rows(): Promise<string[] | null>;
}

export async function openSink(name: string, folder: Folder, servers: Servers): Promise<Sink> {
  const sink = SINKS[name];
  if (sink === undefined) throw new Error(`unknown sink ${name}`);
  if (sink.url === 'kafka') return topicSink(sink, servers);
  if (sink.url.startsWith(TABLE)) {
    if (sink.created !== undefined) execute(folder, sink.created);
    return { ...sink, rows: async () => tableRows(folder) };
  }
  const rows = async () => {
    const lines = folder.read(sink.url === '-' ? PRINTED : FILE)?.split('\n');
    return lines === undefined ? null : applied(lines.slice(0, -1));
  };
  return { ...sink, rows };
}

export function execute(folder: Folder, statements: string): void {
  using database = new DatabaseSync(folder.path('out.db'), { timeout: 60_000 });
  database.exec(statements);
}

function tableRows(folder: Folder): string[] | null {
  if (folder.read('out.db') === null) return null;
  using database = new DatabaseSync(folder.path('out.db'), { timeout: 60_000 });
  if (database.prepare("SELECT 1 FROM sqlite_master WHERE name = 't'").get() === undefined)
    return null;
  return database.prepare('SELECT * FROM t').all().map(textOf);
}

async function topicSink(sink: Definition, servers: Servers): Promise<Sink> {
  const { url, name, client } = await servers.topic();
  const rows = async () => {
    const messages = await client.consume(name);
    const latest = new Map(messages.map(({ key, offset, value }) => [key ?? offset, value]));
    return applied([...latest.values()].filter((value) => value !== null));
  };
  return { ...sink, url, rows };
}

/** Changes are applied, because timing decides how many there are. Retracting a missing row leaves `-k:v`. */
function applied(lines: readonly string[]): string[] {
  const rows: string[] = [];
  for (const line of lines) {
    const value = JSON.parse(line);
    const { before, after } = 'op' in value ? value : { before: null, after: value };
    if (before) {
      const position = rows.indexOf(textOf(before));
      if (position === -1) rows.push(`-${textOf(before)}`);
      else rows.splice(position, 1);
    }
    if (after) rows.push(textOf(after));
  }
  return rows;
}

function textOf({ k, v }: Record<string, unknown>): string {
  return `${k}:${v}`;
}
