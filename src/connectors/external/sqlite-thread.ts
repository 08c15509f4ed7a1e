/**
 * A SQLite connection in a worker thread. `node:sqlite` is synchronous, and a commit, a checkpoint or
 * a locked database would otherwise stall every task of the node.
 *
 * A job opens its database several times in a row, and a thread is slow to start. So the thread of a closed connection
 * waits a moment for the next one. A thread serves one connection at a time, over that connection's own channel.
 */
import { on, once } from 'node:events';
import { MessageChannel, type MessagePort, Worker } from 'node:worker_threads';
import type { Fault } from '../../core/index.ts';
import { failed, temporary } from './errors.ts';

/** How long a statement waits for another connection's lock. */
const BUSY_TIMEOUT_MS = 2000;
/** How long a thread without a connection keeps its memory. */
const IDLE_MS = 3000;
/** A page of lines ends after this many characters or bytes. */
const PAGE_SIZE = 1024 * 1024;
/** SQLITE_BUSY, LOCKED, FULL and PROTOCOL. */
const TEMPORARY_CODES = [5, 6, 13, 15];
/** SQLITE_ERROR, TOOBIG, CONSTRAINT and MISMATCH. All other codes concern the file or the machine. */
const STATEMENT_CODES = [1, 18, 19, 20];

/** A SQL function that gives a real as JSON, with its shortest exact digits. SQLite itself would round it. */
export const REAL_AS_JSON = 'rainstorm_real_as_json';

/** The thread's whole program. It is text, so that it needs no file beside the executable. */
const PROGRAM = String.raw`
const { parentPort } = require('node:worker_threads');
const ESCAPES = { t: '\t', n: '\n', r: '\r', '\\': '\\' };
const BINDINGS = {
  boolean: (cell) => (cell === 'true' ? 1n : 0n),
  bytes: (cell) => Buffer.from(cell.slice(3), 'hex'),
  number: (cell) => (cell.includes('.') ? Number(cell) : BigInt(cell)),
  text: (cell) => (cell.includes('\\') ? cell.replace(/\\(.)/g, (_, one) => ESCAPES[one]) : cell),
};
function load(statement, { text, count, bindings }) {
  const all = Buffer.from(text.buffer, text.byteOffset, text.length).toString();
  const converters = bindings.map((name) => BINDINGS[name]);
  const values = bindings.map(() => null);
  for (let row = 0, at = 0; row < count; row++) {
    for (let i = 0; i < values.length; i++) {
      const end = all.indexOf(i === values.length - 1 ? '\n' : '\t', at);
      const cell = all.slice(at, end);
      values[i] = cell === '\\N' ? null : converters[i](cell);
      at = end + 1;
    }
    statement.run(...values);
  }
}
function realAsJson(real) {
  const text = String(real);
  if (!Number.isFinite(real)) return '"' + text + '"';
  return /[.e]/.test(text) ? text : text + '.0';
}
function pageOf(lines) {
  const text = typeof lines[0] === 'string'
    ? new TextEncoder().encode(lines.join('\n') + '\n')
    : new Uint8Array(Buffer.concat(lines.flatMap((line) => [line, Uint8Array.of(10)])));
  return { text, lines: lines.length };
}
// An aggregate function gets the rows several times as fast as a loop over them, and in the same order.
function pagesOf(database, sql) {
  const pages = [];
  let [lines, size] = [[], 0];
  const step = (_, line) => {
    lines.push(line);
    size += line.length;
    if (size < ${PAGE_SIZE}) return 0;
    pages.push(pageOf(lines));
    [lines, size] = [[], 0];
    return 0;
  };
  database.aggregate('rainstorm_collect', { start: 0, step });
  database.exec('WITH rainstorm_query(line) AS (' + sql + ') SELECT rainstorm_collect(line) FROM rainstorm_query');
  return lines.length > 0 ? [...pages, pageOf(lines)] : pages;
}
function answer(connection, request) {
  let isCompiled = false;
  try {
    if (connection.database === undefined) {
      const { DatabaseSync } = require('node:sqlite');
      connection.database = new DatabaseSync(connection.path, { readOnly: connection.readOnly });
      connection.database.exec('PRAGMA busy_timeout = ${BUSY_TIMEOUT_MS}');
      connection.database.function('${REAL_AS_JSON}', { deterministic: true }, realAsJson);
    }
    if (request.asLines) return { pages: pagesOf(connection.database, request.sql) };
    const statement = connection.database.prepare(request.sql);
    isCompiled = true;
    const { values = [], count = 0, loaded } = request;
    if (loaded !== undefined) load(statement, loaded);
    const [rows, width] = [[], values.length / count];
    for (let i = 0; i < count; i++) {
      for (const row of statement.all(...values.slice(i * width, (i + 1) * width))) rows.push(row);
    }
    return { rows };
  } catch ({ message, errcode }) {
    return { error: { message, errcode, isCompiled } };
  }
}
let idleTimer;
parentPort.on('message', (connection) => {
  const { port } = connection;
  clearTimeout(idleTimer);
  port.on('message', (request) => {
    if (request !== 'close') {
      const reply = answer(connection, request);
      const isInTransaction = connection.database?.isTransaction === true;
      return port.postMessage({ ...reply, isInTransaction }, reply.pages?.map(({ text }) => text.buffer));
    }
    connection.database?.close();
    port.close();
    parentPort.postMessage('closed');
    idleTimer = setTimeout(() => parentPort.postMessage('idle'), ${IDLE_MS});
  });
});`;

export type SqliteValue = null | bigint | number | string | Uint8Array;
export type SqliteRow = Readonly<Record<string, string | number | null>>;

export type Binding = 'boolean' | 'bytes' | 'number' | 'text';

/** The first `count` rows of a text from the copy kernel. */
export interface TextRows {
  readonly text: Uint8Array;
  readonly count: number;
  readonly bindings: readonly Binding[];
}

export type Runs = readonly (readonly SqliteValue[])[];

/** UTF-8 text with a line feed after each of its lines. */
export interface LinePage {
  readonly text: Uint8Array;
  readonly lines: number;
}

interface Failure {
  readonly message: string;
  readonly errcode?: number;
  readonly isCompiled: boolean;
}

type Reply<Result> = Result & { readonly isInTransaction: boolean; readonly error?: Failure };

export class SqliteError extends Error {
  /** SQLite's primary result code; 0 if the error came from Node.js. */
  readonly resultCode: number;
  /** True if the statement is valid, and failed on its values. */
  readonly blamesRow: boolean;

  constructor({ message, errcode = 0, isCompiled }: Failure) {
    super(message);
    this.resultCode = errcode & 0xff;
    this.blamesRow = isCompiled && STATEMENT_CODES.includes(this.resultCode);
  }

  get isTemporary(): boolean {
    return TEMPORARY_CODES.includes(this.resultCode);
  }

  asFault(endpoint: { readonly url: string }): Fault {
    return this.isTemporary
      ? temporary(endpoint, this.message, { cause: this })
      : failed(endpoint, `${this.message}; check the database file and the table`, this);
  }
}

/** The threads without a connection. They do not keep the process alive. */
const idleWorkers = new Set<Worker>();

function takeWorker(): Worker {
  const [idle] = idleWorkers;
  if (idle !== undefined) {
    idleWorkers.delete(idle);
    idle.ref();
    return idle;
  }
  const worker = new Worker(PROGRAM, { eval: true, execArgv: [] });
  const retire = (): void => {
    if (idleWorkers.delete(worker)) void worker.terminate();
  };
  worker.on('message', (state) => state === 'idle' && retire());
  return worker.on('error', retire);
}

export class SqliteThread {
  readonly #worker = takeWorker();
  readonly #port: MessagePort;
  readonly #ended = new AbortController();
  readonly #fail = (error: unknown): void => this.#ended.abort(error);
  #closing: Promise<void> | null = null;
  #isInTransaction = false;

  /** The first statement opens the database, and creates it if necessary unless it is `readOnly`. */
  constructor(path: string, { readOnly = false } = {}) {
    const { port1, port2 } = new MessageChannel();
    this.#port = port1;
    this.#worker.on('error', this.#fail);
    this.#worker.postMessage({ path, readOnly, port: port2 }, [port2]);
  }

  /**
   * Runs `sql` once for each list of values, up to the first error. The lists have the same length. Only one call
   * may be pending.
   * @throws SqliteError
   */
  async run(sql: string, runs: Runs | TextRows = [[]]): Promise<SqliteRow[]> {
    if ('text' in runs) this.#port.postMessage({ sql, loaded: runs });
    else {
      // One long array is copied to the thread much faster than many short ones.
      const values: SqliteValue[] = [];
      for (const run of runs) for (const value of run) values.push(value);
      this.#port.postMessage({ sql, values, count: runs.length });
    }
    return (await this.#reply<{ rows: SqliteRow[] }>()).rows;
  }

  /**
   * Runs a query whose only column has a line in each row, as text or as a blob. In text, U+FFFD replaces invalid UTF-8.
   * @throws SqliteError
   */
  async lines(sql: string): Promise<LinePage[]> {
    this.#port.postMessage({ sql, asLines: true });
    return (await this.#reply<{ pages: LinePage[] }>()).pages;
  }

  async #reply<Result>(): Promise<Result> {
    const { signal } = this.#ended;
    const reply: Reply<Result> = (await once(this.#port, 'message', { signal }))[0];
    this.#isInTransaction = reply.isInTransaction;
    if (reply.error !== undefined) throw new SqliteError(reply.error);
    return reply;
  }

  /** As of the last statement. Some errors roll a transaction back. */
  get isInTransaction(): boolean {
    return this.#isInTransaction;
  }

  /** Rolls back an open transaction. */
  close(): Promise<void> {
    this.#closing ??= this.#release();
    return this.#closing;
  }

  async #release(): Promise<void> {
    const { signal } = this.#ended;
    this.#port.postMessage('close');
    try {
      // The channel closes after the reply to a pending statement, but also if the thread fails.
      await Promise.all([once(this.#port, 'close', { signal }), this.#untilConfirmed(signal)]);
    } catch (error) {
      if (signal.aborted) return; // the connection has ended with its thread
      throw error;
    }
    this.#ended.abort();
    this.#worker.off('error', this.#fail).unref();
    idleWorkers.add(this.#worker);
  }

  async #untilConfirmed(signal: AbortSignal): Promise<void> {
    for await (const [state] of on(this.#worker, 'message', { signal })) {
      if (state === 'closed') return;
    }
  }
}
