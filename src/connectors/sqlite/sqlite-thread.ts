/**
 * A SQLite connection in a worker thread. `node:sqlite` is synchronous, and a commit, a checkpoint or
 * a locked database would otherwise stall every task of the node.
 */
import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import type { Fault } from '../../core/index.ts';
import { failed, temporary } from '../external/errors.ts';
import type { SqliteValue } from './sqlite-value.ts';

/** How long a statement waits for another connection's lock. */
const BUSY_TIMEOUT_MS = 2000;
/** SQLITE_BUSY, LOCKED, FULL and PROTOCOL. */
const TEMPORARY_CODES = [5, 6, 13, 15];
/** SQLITE_ERROR, TOOBIG, CONSTRAINT and MISMATCH. All other codes concern the file or the machine. */
const STATEMENT_CODES = [1, 18, 19, 20];

/** The thread's whole program. It is text, so that it needs no file beside the executable. */
const PROGRAM = String.raw`
const { parentPort, workerData } = require('node:worker_threads');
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
let database;
parentPort.on('message', (request) => {
  if (request === 'close') {
    database?.close();
    return parentPort.close();
  }
  let isCompiled = false;
  try {
    if (database === undefined) {
      const { DatabaseSync } = require('node:sqlite');
      database = new DatabaseSync(workerData.path, { readOnly: workerData.readOnly });
      database.exec('PRAGMA busy_timeout = ${BUSY_TIMEOUT_MS}');
    }
    const statement = database.prepare(request.sql);
    isCompiled = true;
    const { values = [], count = 0, loaded } = request;
    if (loaded !== undefined) load(statement, loaded);
    const [rows, width] = [[], values.length / count];
    for (let i = 0; i < count; i++) {
      for (const row of statement.all(...values.slice(i * width, (i + 1) * width))) rows.push(row);
    }
    parentPort.postMessage({ rows });
  } catch ({ message, errcode }) {
    parentPort.postMessage({ error: { message, errcode, isCompiled } });
  }
});`;

export type SqliteRow = Readonly<Record<string, string | number | null>>;

export type Binding = 'boolean' | 'bytes' | 'number' | 'text';

/** The first `count` rows of a text from the copy kernel. */
export interface TextRows {
  readonly text: Uint8Array;
  readonly count: number;
  readonly bindings: readonly Binding[];
}

export type Runs = readonly (readonly SqliteValue[])[];

type Reply =
  | { readonly rows: SqliteRow[] }
  | { readonly error: { message: string; errcode?: number; isCompiled: boolean } };

export class SqliteError extends Error {
  /** SQLite's primary result code; 0 if the error came from Node.js. */
  readonly resultCode: number;
  /** True if the statement is valid, and failed on its values. */
  readonly blamesRow: boolean;

  constructor({ message, errcode = 0, isCompiled }: Extract<Reply, { error: object }>['error']) {
    super(message);
    this.resultCode = errcode & 0xff;
    this.blamesRow = isCompiled && STATEMENT_CODES.includes(this.resultCode);
  }

  asFault(endpoint: { readonly url: string }): Fault {
    return TEMPORARY_CODES.includes(this.resultCode)
      ? temporary(endpoint, this.message, { cause: this })
      : failed(endpoint, `${this.message}; check the database file and the table`, this);
  }
}

export class SqliteThread {
  readonly #worker: Worker;
  readonly #ended = new AbortController();
  readonly #exited: Promise<void>;

  /** The first statement opens the database, and creates it if necessary unless it is `readOnly`. */
  constructor(path: string, { readOnly = false } = {}) {
    // Node.js 22 prints a warning that its SQLite module is experimental.
    const execArgv = ['--no-warnings'];
    this.#worker = new Worker(PROGRAM, { eval: true, workerData: { path, readOnly }, execArgv });
    this.#worker.on('error', (error) => this.#ended.abort(error));
    this.#exited = new Promise((resolve) => {
      this.#worker.once('exit', () => {
        this.#ended.abort();
        resolve();
      });
    });
  }

  /**
   * Runs `sql` once for each list of values, up to the first error. The lists have the same length. Only one call
   * may be pending.
   * @throws SqliteError
   */
  async run(sql: string, runs: Runs | TextRows = [[]]): Promise<SqliteRow[]> {
    if ('text' in runs) this.#worker.postMessage({ sql, loaded: runs });
    else {
      // One long array is copied to the thread much faster than many short ones.
      const values: SqliteValue[] = [];
      for (const run of runs) for (const value of run) values.push(value);
      this.#worker.postMessage({ sql, values, count: runs.length });
    }
    const reply: Reply = (await once(this.#worker, 'message', { signal: this.#ended.signal }))[0];
    if ('error' in reply) throw new SqliteError(reply.error);
    return reply.rows;
  }

  /** Node.js 22.13 has no property for this, but BEGIN fails within a transaction. */
  async isInTransaction(): Promise<boolean> {
    try {
      await this.run('BEGIN');
    } catch (error) {
      if (error instanceof SqliteError) return true;
      throw error;
    }
    await this.run('ROLLBACK');
    return false;
  }

  /** Rolls back an open transaction. */
  close(): Promise<void> {
    this.#worker.postMessage('close');
    return this.#exited;
  }
}
