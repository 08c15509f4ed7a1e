/**
 * One connection to PostgreSQL, wrapped around a client of the `pg` library.
 *
 * Values are returned as text. Errors become faults that tell the engine whether to retry. A
 * statement may take any time, but the connection is closed if the server shows no sign of life
 * (`silence-watch.ts`).
 */
import type { EventEmitter } from 'node:events';
import type { Socket } from 'node:net';
import { finished } from 'node:stream/promises';
import type { Client } from 'pg';
import { type Fault, fault } from '../../../core/index.ts';
import { timedOut, unavailable } from '../../external/errors.ts';
import { loadLibrary } from '../../external/library.ts';
import { Authentication } from './authentication.ts';
import { runCatalogQuery } from './catalog-query.ts';
import { applicationName, type Login } from './client-config.ts';
import { connectToAny } from './connect.ts';
import { faultOf, serverError } from './connection-errors.ts';
import type { PostgresContext } from './connection-options.ts';
import { joinCopyData } from './copy-joiner.ts';
import { Inbox } from './inbox.ts';
import { endSessionsSql, isWorkingSql } from './other-sessions.ts';
import { ping } from './ping.ts';
import { identifySystem, type ServerIdentity, withPoolerRemedy } from './replication.ts';
import { PROBE_AFTER_MS, SILENCE_MS_MAX, SilenceWatch } from './silence-watch.ts';

export { serverError } from './connection-errors.ts';

/** Leaves time for a ping within the limit on silence, whatever `connect_timeout` is. */
const PROBE_LOGIN_MS = SILENCE_MS_MAX / 2;
const BUSY = 'the server is still running a statement';
/** The protocol's Terminate message: the letter X and its own length. */
const TERMINATE = Buffer.from([0x58, 0, 0, 0, 4]);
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
  readonly stream: Socket;
  sendCopyFromChunk(chunk: Buffer): void;
}

export interface ConnectOptions {
  /** The epoch of the task's attempt. A later attempt has a higher one; see `endOlderSessions`. */
  readonly epoch?: number;
}

/** A connection that has proved to be a replication connection (`replication.ts`). */
export interface Replication extends ServerIdentity {
  readonly connection: Connection;
  /** As the server has it, since a pooler may change it. */
  readonly applicationName: string;
}

interface SessionOptions extends ConnectOptions {
  readonly isReplication?: boolean;
  /** It only asks about another session, and starts no probe of its own. */
  readonly isProbe?: boolean;
}

const library = () => loadLibrary<typeof import('../library.ts')>('postgres');

export class Connection {
  /** Resolves when the connection is broken or closed. */
  readonly lost: Promise<Fault>;
  readonly serverError = serverError;
  #context: PostgresContext;
  readonly #login: Login;
  readonly #client: Client;
  readonly #authentication: Authentication;
  readonly #epoch: number | undefined;
  readonly #isProbe: boolean;
  readonly #lose: (reason: Fault) => void;
  #loss: Fault | null = null;
  /**
   * Only an answered query shows that the server is up, since a pooler accepts connections without
   * it.
   */
  #hasAnswered = false;
  /** Pieces of `copyIn` that the socket has taken. */
  #piecesSent = 0;
  /** The server has answered the last request, and no transaction is open. */
  #isIdle = false;
  #queue: Promise<unknown> = Promise.resolve();
  readonly #onAbort = (): void => this.close();

  /** The connection is closed when `context.signal` aborts. */
  static open(context: PostgresContext, options: ConnectOptions = {}): Promise<Connection> {
    return connectToAny(context, (login) => new Connection(context, login, options).#connect());
  }

  /**
   * The only way to a replication connection.
   * @throws CONNECTOR_FAILED if a pooler refuses it, or opens an ordinary session instead
   */
  static async openReplication(
    context: PostgresContext,
    options: ConnectOptions = {},
  ): Promise<Replication> {
    const logIn = (login: Login) =>
      new Connection(context, login, { ...options, isReplication: true }).#connect();
    let connection: Connection | undefined;
    try {
      connection = await connectToAny(context, logIn);
      const identity = await identifySystem(connection);
      const [{ application_name }] = await connection.query('SHOW application_name');
      return { ...identity, connection, applicationName: application_name };
    } catch (error) {
      connection?.close();
      throw withPoolerRemedy(context, error);
    }
  }

  private constructor(context: PostgresContext, login: Login, options: SessionOptions) {
    const { promise, resolve } = Promise.withResolvers<Fault>();
    this.lost = promise;
    this.#lose = resolve;
    this.#context = context;
    this.#login = login;
    this.#epoch = options.epoch;
    this.#isProbe = options.isProbe === true;
    this.#authentication = new Authentication(context, login);
    this.#client = new (library().Client)({
      ...login.config,
      password: () => this.#authentication.password(),
      application_name: applicationName(context, options.epoch ?? 0),
      ...(options.isReplication ? { replication: 'database' } : {}),
    });
    this.#client.on('error', (error) => this.close(this.#faultOf(error)));
    this.#authentication.watch(this.#wire);
    this.#wire.on('readyForQuery', ({ status }: { status: string }) => {
      this.#isIdle = status === 'I';
    });
    for (const event of FIRST_ANSWERS) this.#wire.once(event, () => context.onAnswer?.());
  }

  get isLost(): boolean {
    return this.#loss !== null;
  }

  get isIdle(): boolean {
    return this.#isIdle && !this.isLost;
  }

  /** From now on, it names the URL of `context` in its errors, and ends with its signal. */
  handOver(context: PostgresContext): void {
    this.#context.signal.removeEventListener('abort', this.#onAbort);
    this.#context = context;
    if (context.signal.aborted) this.close();
    if (!this.isLost) context.signal.addEventListener('abort', this.#onAbort);
  }

  /**
   * Calls are run in order. Several statements are allowed without `values`, and return the rows of
   * the last.
   * @param busyReason is shown if the statement takes long
   */
  query<Row = Record<string, string>>(
    sql: string,
    values: readonly unknown[] = [],
    busyReason = BUSY,
  ): Promise<Row[]> {
    return this.#inOrder(busyReason, async () => {
      const results = [await this.#client.query(sql, [...values])].flat();
      return results[results.length - 1].rows;
    });
  }

  /** Like `query`, for one SELECT whose names are all built in (`catalog-query.ts`). */
  queryCatalog<Row = Record<string, string>>(
    sql: string,
    values: readonly unknown[] = [],
  ): Promise<Row[]> {
    return this.#inOrder(BUSY, () => runCatalogQuery(this.#client, sql, values) as Promise<Row[]>);
  }

  #inOrder<T>(busyReason: string, ask: () => Promise<T>): Promise<T> {
    const run = async () => {
      const answer = await ask();
      this.#hasAnswered = true;
      return answer;
    };
    const result = this.#queue.then(() => this.#request(run, this.#watchStatement(busyReason)));
    this.#queue = Promise.allSettled([result]);
    return result;
  }

  /**
   * Runs `COPY ... FROM STDIN`. It asks for the next piece of `data` once the last has been sent.
   */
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
        this.#piecesSent += 1;
      }
      if (!hasFailed) stream.end();
      await ended;
    };
    return this.#request(run, this.#watchStatement(BUSY));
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
    const watch = this.#watchStatement(BUSY);
    const end = (error: Fault | null): void => {
      watch.stop();
      inbox.end(error);
    };
    query.on('error', (error) => end(this.#loss ?? this.#faultOf(error)));
    query.on('end', () => end(null));
    this.#client.query(query);
    return inbox;
  }

  /** Sends CopyData messages in one write. */
  sendFrames(frames: readonly Buffer[]): void {
    if (this.#loss !== null) return;
    const { stream } = this.#wire;
    stream.cork();
    for (const frame of frames) this.#wire.sendCopyFromChunk(frame);
    stream.uncork();
  }

  /**
   * Terminates the other sessions of this source or sink, up to this epoch or, without one, all of
   * them. A paused process would otherwise keep its locks and its replication slot indefinitely.
   */
  async endOlderSessions(): Promise<void> {
    await this.query(endSessionsSql(this.#context, this.#epoch ?? Number.MAX_SAFE_INTEGER));
  }

  /** Pending calls fail, and the server rolls back an open transaction. */
  close(reason: Fault = unavailable(this.#context, 'the connection was closed')): void {
    if (this.#loss !== null) return;
    this.#loss = reason;
    this.#lose(reason);
    this.#context.signal.removeEventListener('abort', this.#onAbort);
    const { stream } = this.#wire;
    // Without the Terminate message, the server would log each disconnect as an error.
    if (stream.writable) stream.write(TERMINATE);
    stream.destroy();
  }

  /** A pooler makes up the process id that it reports at the login. */
  async isPooled(): Promise<boolean> {
    const [{ pid }] = await this.query('SELECT pg_catalog.pg_backend_pid() AS pid');
    return Number(pid) !== this.#processId;
  }

  get #wire(): Wire {
    return this.#client.connection as Client['connection'] & Wire;
  }

  get #processId(): number {
    return (this.#client as Client & { readonly processID: number }).processID;
  }

  async #connect(): Promise<this> {
    const { signal } = this.#context;
    signal.throwIfAborted();
    signal.addEventListener('abort', this.#onAbort);
    try {
      await this.#request(() => this.#client.connect(), this.#watchLogin());
      this.#authentication.finish();
      return this;
    } catch (error) {
      this.close();
      throw error;
    }
  }

  async #request<T>(run: () => Promise<T>, watch: SilenceWatch): Promise<T> {
    this.#isIdle = false;
    try {
      return await run();
    } catch (error) {
      throw this.#loss ?? this.#faultOf(error);
    } finally {
      watch.stop();
    }
  }

  /** As in libpq, `connect_timeout` limits the whole login. */
  #watchLogin(): SilenceWatch {
    const limitMs = this.#login.timeoutMs;
    return new SilenceWatch({
      clock: this.#context.clock,
      limitMs,
      onSilent: () => this.#giveUp(`no answer within ${limitMs / 1000} s`),
    });
  }

  #watchStatement(reason: string): SilenceWatch {
    const { url, clock, waitsFor } = this.#context;
    const { stream } = this.#wire;
    let traffic = stream.bytesRead + this.#piecesSent;
    const hasTraffic = (): boolean => {
      const before = traffic;
      traffic = stream.bytesRead + this.#piecesSent;
      return traffic > before || stream.isPaused(); // a reader that is behind keeps the server waiting
    };
    const limitMs = this.#isProbe ? PROBE_AFTER_MS : SILENCE_MS_MAX;
    const silence = `no answer within ${limitMs / 1000} s, and no sign that the server is working on it`;
    return new SilenceWatch({
      clock,
      limitMs,
      hasTraffic,
      ...(!this.#isProbe && { probe: (signal) => this.#probe(signal) }),
      onBusy: (isBusy) => waitsFor?.(isBusy ? fault('CONNECTOR_WAITING', { url, reason }) : null),
      onSilent: () => this.#giveUp(silence),
    });
  }

  /**
   * Asks on a second connection whether this session may still be working. The result is false only
   * if the server reports the session as idle or gone, or if nothing answers at all.
   *
   * A full server or pooler refuses or queues the probe, which still shows that it is alive. In
   * that case we rely on TCP keepalive to detect a broken connection, and on the pooler to detect a
   * lost server.
   */
  async #probe(signal: AbortSignal): Promise<boolean> {
    // A name may have several addresses, and only this server knows the session.
    const host = this.#wire.stream.remoteAddress ?? this.#login.config.host;
    const config = { ...this.#login.config, host };
    const login = { ...this.#login, config, timeoutMs: PROBE_LOGIN_MS };
    const options = { epoch: this.#epoch ?? 0, isProbe: true };
    const probe = new Connection({ ...this.#context, signal }, login, options);
    let isLoggedIn = false;
    try {
      await probe.#connect();
      isLoggedIn = true;
      const processIds = { watched: this.#processId, asking: probe.#processId };
      const [{ working }] = await probe.query(isWorkingSql(this.#context, processIds));
      return working === 't';
    } catch (error) {
      return isLoggedIn || serverError(error) !== null || (await ping(config, signal));
    } finally {
      probe.close();
    }
  }

  #giveUp(reason: string): void {
    const toFault = this.#hasAnswered ? timedOut : unavailable;
    this.close(toFault(this.#context, reason));
  }

  #faultOf(error: unknown): Fault {
    return faultOf(this.#context, error, this.#hasAnswered);
  }
}
