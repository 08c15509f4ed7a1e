/**
 * A real PostgreSQL server on loopback, and psql as a client that shares no code with the connector.
 * With POSTGRES_POOLED=1, the connector reaches it through PgBouncer; psql always connects directly.
 */
import { execFile, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { untilText } from '../../helpers/poll.ts';

const SCRIPT = join(import.meta.dirname, '..', '..', 'servers', 'postgres.sh');
const run = promisify(execFile);

export const PASSWORD = 'test-secret';
export const postgresMissing =
  spawnSync(SCRIPT, ['check']).status === 0 ? null : 'PostgreSQL is not installed';
export const poolerMissing =
  spawnSync(SCRIPT, ['check', 'pool']).status === 0
    ? null
    : 'PostgreSQL or PgBouncer is not installed';
export const isPooled = process.env.POSTGRES_POOLED === '1';

/** A port of loopback that was free a moment ago. */
export async function freePort(): Promise<number> {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  await once(server.close(), 'close');
  return port;
}

function tableUrl(port: number, table: string, user: string): string {
  return `postgres://${user}@127.0.0.1:${port}/postgres/${encodeURIComponent(table)}`;
}

export class PostgresServer {
  dir = '';
  port = 0;
  #poolPort = 0;
  #pooling: Promise<unknown> | null = null;

  async start(): Promise<void> {
    this.dir ||= mkdtempSync(join(tmpdir(), 'rainstorm-postgres-'));
    this.port ||= await freePort();
    await run(SCRIPT, ['start', String(this.port), this.dir]);
    if (isPooled) await this.startPooler();
  }

  /** Starts PgBouncer for `pooledUrl`, unless it runs. It stops with the server. */
  async startPooler(): Promise<void> {
    const start = async () => {
      this.#poolPort ||= await freePort();
      await run(SCRIPT, ['pool', String(this.#poolPort), this.dir]);
    };
    this.#pooling ??= start();
    await this.#pooling;
  }

  /** Replaces PgBouncer with one on another port that has these settings, such as `default_pool_size=1`. */
  async replacePooler(...settings: string[]): Promise<void> {
    this.#poolPort = await freePort();
    this.#pooling = run(SCRIPT, ['pool', String(this.#poolPort), this.dir, ...settings]);
    await this.#pooling;
  }

  /** Like a crash. */
  async stop(): Promise<void> {
    this.#pooling = null;
    await run(SCRIPT, ['stop', this.dir]);
  }

  async remove(): Promise<void> {
    if (this.dir === '') return;
    await this.stop();
    rmSync(this.dir, { recursive: true, force: true });
  }

  url(table: string, user = 'test'): string {
    return isPooled ? this.pooledUrl(table, user) : this.directUrl(table, user);
  }

  /** For what a pooler does not pass on, such as replication and TLS. */
  directUrl(table: string, user = 'test'): string {
    return tableUrl(this.port, table, user);
  }

  pooledUrl(table: string, user = 'test'): string {
    return tableUrl(this.#poolPort, table, user);
  }

  /** The rows that the statements return, with `|` between the columns and `NULL` for null. */
  async sql(text: string): Promise<string[]> {
    const options = { env: this.#env, maxBuffer: 2 ** 30 };
    const { stdout } = await run('psql', [...this.#psqlArguments, '-c', text], options);
    return stdout.split('\n').slice(0, -1);
  }

  /** The same through PgBouncer. */
  async pooledSql(text: string, user: string): Promise<string[]> {
    const address = ['-p', String(this.#poolPort), '-U', user];
    const { stdout } = await run('psql', [...this.#psqlArguments, ...address, '-c', text], {
      env: this.#env,
    });
    return stdout.split('\n').slice(0, -1);
  }

  /** Starts a transaction with `text`, and returns the function that commits it. */
  async begin(text: string): Promise<() => Promise<void>> {
    const psql = spawn('psql', this.#psqlArguments, { env: this.#env });
    const closed = once(psql, 'close');
    psql.stdin.write(`BEGIN; ${text}; SELECT 'begun';\n`);
    await untilText(psql.stdout, /begun/, { what: 'the transaction to begin' });
    return async () => {
      if (!psql.stdin.writableEnded) psql.stdin.end('COMMIT;\n');
      await closed;
    };
  }

  get #psqlArguments(): string[] {
    const address = ['-h', '127.0.0.1', '-p', String(this.port), '-U', 'test', '-d', 'postgres'];
    return ['-XqAt', '-P', 'null=NULL', '-v', 'ON_ERROR_STOP=1', ...address];
  }

  get #env(): NodeJS.ProcessEnv {
    return { PATH: process.env.PATH, PGPASSWORD: PASSWORD, PGCLIENTENCODING: 'UTF8', PGTZ: 'UTC' };
  }
}
