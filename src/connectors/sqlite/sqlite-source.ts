/**
 * A SQLite table or view as a bounded source of JSON objects. One statement reads all rows into memory, so they are
 * consistent and the database is not locked while the job is slow. A later attempt must find the same rows.
 */
import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { hostname } from 'node:os';
import { resolve } from 'node:path';
import * as z from 'zod';
import { fault } from '../../core/index.ts';
import { type FieldTypes, type SourceSpec, sourceTableOf } from '../../job/index.ts';
import { bytesOf } from '../../kernels/index.ts';
import { LINE_BYTES_MAX, skipLines } from '../../tuples/index.ts';
import type { ConnectorContext, SourceConnector } from '../connector.ts';
import { failed, invalid } from '../external/errors.ts';
import { routeOrReject, routeText } from '../external/route-lines.ts';
import {
  type LinePage,
  SqliteError,
  type SqliteRow,
  SqliteThread,
} from '../external/sqlite-thread.ts';
import type { Source, SourceOptions, SourceStep } from '../source.ts';
import { nameList } from '../sql/statements.ts';
import { isLoose } from './loose-values.ts';
import { convertNumbers, lineOf, linesIn, withEscapes } from './row-lines.ts';
import { declaredFields } from './source-types.ts';
import { parseAddress, relativeSpelling } from './sqlite-address.ts';

const SAMPLE_ROWS = 2000;
export const DESCRIBE_COLUMNS =
  'SELECT name, type, pk FROM pragma_table_xinfo(?) WHERE hidden <> 1';

type Context = ConnectorContext<object, SourceSpec>;

interface Table {
  readonly columns: readonly SqliteRow[];
  /** The rows, as JSON. */
  readonly pages: LinePage[];
  readonly digest: string;
}

interface RowPosition {
  readonly row: number;
  /** Of all rows. */
  readonly digest: string;
}

export const sqliteSource: SourceConnector<object, { readonly host: string }> = {
  options: z.strictObject({}),
  canReread: true,

  guarantee(endpoint) {
    parseAddress(endpoint);
    if (endpoint.spec.follow)
      throw invalid(
        endpoint,
        'a SQLite table cannot be followed; remove `follow` to read it once, and refresh a table of results by running the job again with --replace-rows',
      );
    return 'exactly-once';
  },

  async check(context) {
    await readTable(context, 'LIMIT 0');
    return { host: hostname() };
  },

  declare: async (context) => declaredFields((await readTable(context, 'LIMIT 0')).columns),

  /** A row of nulls comes first, so that an empty table has its columns too. */
  async peek(context) {
    const { columns, pages } = await readTable(context, `LIMIT ${SAMPLE_ROWS}`);
    const nulls = columns.map(({ name }) => `${JSON.stringify(String(name))}:null`);
    return Buffer.concat([Buffer.from(`{${nulls.join()}}\n`), ...pages.map(({ text }) => text)]);
  },

  async open(context, task) {
    const [path, { host }] = [pathOf(context), context.checked];
    if (context.isOnCluster && host !== hostname() && !existsSync(path))
      throw fault('DATABASE_ELSEWHERE', { path, host, here: hostname() });
    const queried = sourceTableOf(task.plan.spec, task.index);
    const columns = queried === null || queried.isShared ? {} : queried.columns;
    return new RowSource(context, task, await readTable(context, '', columns));
  },
};

class RowSource implements Source {
  readonly name: string;
  readonly isReplayable = false;
  position: RowPosition;
  bytesRead = 0;
  readonly #task: SourceOptions;
  /** The rows after `position`. */
  readonly #pages: LinePage[];

  constructor(context: Context, task: SourceOptions, { pages, digest }: Table) {
    this.name = context.url;
    this.position = (task.from as RowPosition | null) ?? { row: 0, digest };
    this.#task = task;
    this.#pages = pages;
    if (this.position.digest !== digest) {
      const problem = 'the table has changed since the job began to read it';
      throw failed(context, `${problem}; start over with --restart`);
    }
    for (let left = this.position.row; left > 0; left -= this.#shift(left).lines);
  }

  async take(first: number, most: number): Promise<SourceStep> {
    const { row, digest } = this.position;
    if (this.#pages.length === 0) return { kind: 'end' };
    const page = this.#shift(most);
    const idOf = (index: number): string => `${this.name}@${row + index}`;
    const records = await (page.text.length <= LINE_BYTES_MAX
      ? routeText(this.#task, first, page)
      : routeOrReject(this.#task, first, { lines: linesIn(page), idOf }));
    this.position = { row: row + page.lines, digest };
    this.bytesRead += records.bytes;
    return { ...records, isUnordered: true };
  }

  /** Removes the first page, or its first `most` lines. */
  #shift(most: number): LinePage {
    const [{ text, lines }] = this.#pages;
    const end = lines <= most ? text.length : skipLines(text, 0, text.length, most).end;
    if (lines <= most) this.#pages.shift();
    else this.#pages[0] = { text: text.subarray(end), lines: lines - most };
    return { text: text.subarray(0, end), lines: Math.min(lines, most) };
  }

  async unreadBytes(): Promise<number> {
    return this.#pages.reduce((sum, { text }) => sum + text.length, 0);
  }

  async confirm(): Promise<void> {}

  async close(): Promise<void> {}
}

function pathOf(context: Context): string {
  return resolve(context.baseDir, parseAddress(context).file);
}

/** @param queried the types as which a query reads its columns */
async function readTable(context: Context, limit = '', queried: FieldTypes = {}): Promise<Table> {
  const [path, { table }] = [pathOf(context), parseAddress(context)];
  if (!existsSync(path)) {
    const remedy = relativeSpelling(context.url) ?? 'check the path';
    throw failed(context, `${path} does not exist; ${remedy}`);
  }
  context.onAnswer?.(); // there is no server to wait for
  const thread = new SqliteThread(path, { readOnly: true });
  try {
    await thread.run('BEGIN');
    const columns = await thread.run(DESCRIBE_COLUMNS, [[table]]);
    const names = columns.map(({ name }) => String(name));
    if (names.length === 0) throw failed(context, 'the table does not exist; check its name');
    const { types, typed, boundColumns } = context.spec;
    const isDecoded = (name: string): boolean =>
      types?.[name] === 'binary(hex)' && (typed === true || boundColumns?.includes(name) === true);
    const fields = names.map((name) => ({
      name,
      value: (isDecoded(name) ? hexAsBlob : String)(nameList([name])),
      looseType: Object.hasOwn(queried, name) && isLoose(queried[name]) ? queried[name] : undefined,
    }));
    const select = async (line: string): Promise<LinePage[]> => {
      const pages = await thread.lines(`SELECT ${line} FROM ${nameList([table])} ${limit}`);
      convertNumbers(pages, fields);
      return pages;
    };
    const pages = await select(lineOf(fields));
    const digest = digestOf(pages);
    // Node.js replaces invalid UTF-8 with U+FFFD. Reading bytes is slower, so only such a table is read again.
    const [{ encoding }] = await thread.run('PRAGMA encoding');
    if (encoding !== 'UTF-8' || !pages.some(({ text }) => bytesOf(text).bytes.includes('\ufffd')))
      return { columns, pages, digest };
    const exact = await select(`CAST(${lineOf(fields)} AS BLOB)`);
    return { columns, pages: exact.map(withEscapes), digest };
  } catch (error) {
    throw error instanceof SqliteError ? error.asFault(context) : error;
  } finally {
    await thread.close();
  }
}

/** Stored positions have the digest of the rows without their line feeds. */
function digestOf(pages: readonly LinePage[]): string {
  const hash = createHash('sha256');
  for (const { text } of pages)
    hash.update(bytesOf(text).bytes.toString('latin1').replaceAll('\n', ''), 'latin1');
  return hash.digest('hex');
}

/** SQL for the values of a column whose reader decodes hex. Text that looks like hex is given as its own bytes. */
function hexAsBlob(column: string): string {
  const looksLikeHex = `typeof(${column}) = 'text' AND lower(substr(${column}, 1, 2)) = '\\x'`;
  return `iif(${looksLikeHex}, CAST(${column} AS BLOB), ${column})`;
}
