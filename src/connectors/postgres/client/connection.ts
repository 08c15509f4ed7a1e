/** One connection to PostgreSQL. Every value is text, and every error is a connector's fault. */
import type { EventEmitter } from 'node:events';
import type { Duplex } from 'node:stream';
import { finished } from 'node:stream/promises';
import type { Client } from 'pg';
import type { Fault } from '../../../core/index.ts';
import { timedOut, unavailable } from '../../external/errors.ts';
import { loadLibrary } from '../../external/library.ts';
import { Authentication } from './authentication.ts';
import { applicationName, applicationPattern, type Login } from './client-config.ts';
import { connectToAny } from './connect.ts';
import { faultOf } from './connection-errors.ts';
import type { PostgresContext } from './connection-options.ts';
import { joinCopyData } from './copy-joiner.ts';
import { Inbox } from './inbox.ts';

export { serverError } from './connection-errors.ts';

const QUERY_TIMEOUT_MS = 60_000;
/** The events with which pg reports a server's first answer. */
const FIRST_ANSWERS = [
  'sslconnect',
  'authenticationCleartextPassword',
  'authenticationMD5Password',
  'authenticationSASL',
  'authenticationOk',
];

/** The methods of pg's protocol connection that its type declarations leave out. */
interface Wire extends EventEmitter {
  readonly stream: Duplex;
  sendCopyFromChunk(chunk: Buffer): void;
}

export interface ConnectOptions {
  /** Of the attempt that connects; see `endOlderSessions`. */
  readonly epoch?: number;
  readonly isReplication?: boolean;
}

const library = () => loadLibrary<typeof import('../library.ts')>('postgres');

export class Connection {
  /** Resolves when the connection is broken or closed. */
  readonly lost: Promise<Fault>;
  readonly #context: PostgresContext;
  readonly #client: Client;
  readonly #authentication: Authentication;
  readonly #epoch: number | undefined;
  readonly #lose: (reason: Fault) => void;
  #loss: Fault | null = null;
  /** Only an answered query shows that the server is up, since a pooler accepts connections without it. */
  #hasAnswered = false;
  #queue: Promise<unknown> = Promise.resolve();
  readonly #onAbort = (): void => this.close();

  /** The connection is closed when `context.signal` aborts. */
  static open(context: PostgresContext, options: ConnectOptions = {}): Promise<Connection> {
    return connectToAny(context, (login) =>
      new Connection(context, login, options).#connect(login.timeoutMs),
    );
  }

  private constructor(context: PostgresContext, login: Login, options: ConnectOptions) {
    const { promise, resolve } = Promise.withResolvers<Fault>();
    this.lost = promise;
    this.#lose = resolve;
    this.#context = context;
    this.#epoch = options.epoch;
    this.#authentication = new Authentication(context, login);
    this.#client = new (library().Client)({
      ...login.config,
      password: () => this.#authentication.password(),
      application_name: applicationName(context, options.epoch ?? 0),
      ...(options.isReplication ? { replication: 'database' } : {}),
    });
    this.#client.on('error', (error) => this.close(this.#faultOf(error)));
    this.#authentication.watch(this.#wire);
    for (const event of FIRST_ANSWERS) this.#wire.once(event, () => context.onAnswer?.());
  }

  get isLost(): boolean {
    return this.#loss !== null;
  }

  /** Calls are run in order. Several statements are allowed without `values`, and return no rows. */
  query<Row = Record<string, string>>(
    sql: string,
    values: readonly unknown[] = [],
    timeoutMs: number | null = QUERY_TIMEOUT_MS,
  ): Promise<Row[]> {
    const run = async () => {
      const { rows = [] } = await this.#client.query(sql, [...values]);
      this.#hasAnswered = true;
      return rows;
    };
    const result = this.#queue.then(() => this.#request(run, timeoutMs));
    this.#queue = Promise.allSettled([result]);
    return result;
  }

  /** Runs `COPY ... FROM STDIN`. It asks for the next piece of `data` once the last has been sent. */
  copyIn(sql: string, data: string | AsyncIterable<Uint8Array>): Promise<void> {
    const run = async () => {
      const stream = this.#client.query(library().copyFrom(sql));
      let hasFailed = false;
      const ended = finished(stream);
      const failure = ended.catch(() => {
        hasFailed = true;
      });
      for await (const piece of typeof data === 'string' ? [data] : data) {
        if (hasFailed) break;
        await Promise.race([failure, new Promise((resolve) => stream.write(piece, resolve))]);
      }
      if (!hasFailed) stream.end();
      await ended;
    };
    return this.#request(run, QUERY_TIMEOUT_MS);
  }

  /** Runs `COPY ... TO STDOUT` while no other statement is running. Each item has whole rows. */
  copyOut(sql: string): Inbox<Buffer> {
    this.#wire.once('readyForQuery', joinCopyData(this.#wire.stream));
    return this.frames(sql);
  }

  /** The CopyData messages that answer a statement, such as `START_REPLICATION`. */
  frames(sql: string): Inbox<Buffer> {
    const inbox = new Inbox<Buffer>(this.#wire.stream);
    // The library reuses the memory of a chunk.
    const handleCopyData = ({ chunk }: { chunk: Buffer }) =>
      inbox.push(Buffer.from(chunk), chunk.length);
    const query = Object.assign(new (library().Query)(sql), { handleCopyData });
    query.on('error', (error) => inbox.end(this.#loss ?? this.#faultOf(error)));
    query.on('end', () => inbox.end(null));
    this.#client.query(query);
    return inbox;
  }

  sendFrame(frame: Buffer): void {
    if (this.#loss === null) this.#wire.sendCopyFromChunk(frame);
  }

  /**
   * Terminates the other sessions of this source or sink, up to this epoch or, without one, all of
   * them. A paused process would otherwise keep its locks and its replication slot indefinitely.
   * An idle session has neither, and may be a pooler's, which is about to serve another client.
   */
  async endOlderSessions(): Promise<void> {
    await this.query(
      `SELECT pg_terminate_backend(pid) FROM pg_stat_activity
       WHERE pid <> pg_backend_pid() AND usename = session_user
         AND (state IS DISTINCT FROM 'idle' OR backend_type = 'walsender')
         AND substring(application_name FROM $1)::numeric <= $2`,
      [applicationPattern(this.#context), this.#epoch ?? Number.MAX_SAFE_INTEGER],
    );
  }

  /** Pending calls fail, and the server rolls back an open transaction. */
  close(reason: Fault = unavailable(this.#context, 'the connection was closed')): void {
    if (this.#loss !== null) return;
    this.#loss = reason;
    this.#lose(reason);
    this.#context.signal.removeEventListener('abort', this.#onAbort);
    const { stream } = this.#wire;
    // Without the Terminate message, the server would log each disconnect as an error.
    if (stream.writable) stream.write(Buffer.from([0x58, 0, 0, 0, 4]));
    stream.destroy();
  }

  get #wire(): Wire {
    return this.#client.connection as Client['connection'] & Wire;
  }

  async #connect(timeoutMs: number): Promise<this> {
    const { signal } = this.#context;
    signal.throwIfAborted();
    signal.addEventListener('abort', this.#onAbort);
    try {
      await this.#request(() => this.#client.connect(), timeoutMs);
      this.#authentication.finish();
      return this;
    } catch (error) {
      this.close();
      throw error;
    }
  }

  async #request<T>(run: () => Promise<T>, timeoutMs: number | null): Promise<T> {
    const context = this.#context;
    const giveUp = () => {
      const reason = `no answer within ${Number(timeoutMs) / 1000} s`;
      this.close((this.#hasAnswered ? timedOut : unavailable)(context, reason));
    };
    const timer = timeoutMs === null ? null : context.clock.timer(timeoutMs, giveUp);
    try {
      return await run();
    } catch (error) {
      throw this.#loss ?? this.#faultOf(error);
    } finally {
      timer?.cancel();
    }
  }

  #faultOf(error: unknown): Fault {
    return faultOf(this.#context, error, this.#hasAnswered);
  }
}
