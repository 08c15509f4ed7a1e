/**
 * A real PostgreSQL server on loopback. Each test file has its own, because a new replication slot waits for the
 * transactions of the whole server, and decodes its whole log.
 * With POSTGRES_POOLED=1, the connector reaches it through PgBouncer; `sql` always connects directly.
 */
import { execFile, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { type OwnedServer, startServer } from '../../servers/owned-server.ts';
import { Sessions, sqlOnce } from './sessions.ts';

const SCRIPT = join(import.meta.dirname, '..', '..', 'servers', 'postgres.sh');
const run = promisify(execFile);

export const PASSWORD = 'test-secret';
export const postgresMissing =
  spawnSync(SCRIPT, ['bin']).status === 0 ? null : 'PostgreSQL is not installed';
export const poolerMissing =
  spawnSync(SCRIPT, ['check', 'pool']).status === 0
    ? null
    : (postgresMissing ?? 'PgBouncer is not installed; run apt-get install pgbouncer');
export const isPooled = process.env.POSTGRES_POOLED === '1';

/** The folder with the programs of the release that has failover slots, or null if it is not installed. */
export function failoverBin(): string | null {
  const { status, stdout } = spawnSync(SCRIPT, ['bin', 'failover'], { encoding: 'utf8' });
  return status === 0 ? stdout.trim() : null;
}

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
  readonly #env: Readonly<Record<string, string>>;
  #running: OwnedServer | null = null;
  #poolPort = 0;
  #pooling: Promise<unknown> | null = null;
  #sessions: Sessions | null = null;

  /** @param env variables for `postgres.sh` and the server */
  constructor(env: Readonly<Record<string, string>> = {}) {
    this.#env = env;
  }

  async start(): Promise<void> {
    this.dir ||= mkdtempSync(join(tmpdir(), 'rainstorm-postgres-'));
    this.port ||= await freePort();
    this.#running = await startServer(SCRIPT, { port: this.port, dir: this.dir, env: this.#env });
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

  /**
   * Replaces PgBouncer with one that has these settings, such as `default_pool_size=1`. It gets another
   * port if the earlier one is still running.
   */
  async replacePooler(...settings: string[]): Promise<void> {
    if (this.#poolPort === 0 || this.#pooling !== null) this.#poolPort = await freePort();
    this.#pooling = run(SCRIPT, ['pool', String(this.#poolPort), this.dir, ...settings]);
    await this.#pooling;
  }

  /** Like a crash. */
  async stop(): Promise<void> {
    this.#pooling = null;
    await this.#running?.stop();
    this.renewSessions();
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
  sql(text: string): Promise<string[]> {
    return this.#direct().sql(text);
  }

  /** The same through PgBouncer. */
  pooledSql(text: string, user: string): Promise<string[]> {
    return sqlOnce({ port: this.#poolPort, user, password: PASSWORD }, text);
  }

  /** Starts a transaction with `text`, and returns the function that commits it. */
  begin(text: string): Promise<() => Promise<void>> {
    return this.#direct().begin(text);
  }

  /** Later statements use new connections. Call it after changing what a session reads only at its start. */
  renewSessions(): void {
    this.#sessions = null;
  }

  #direct(): Sessions {
    const options = '-c TimeZone=UTC';
    this.#sessions ??= new Sessions({ port: this.port, user: 'test', password: PASSWORD, options });
    return this.#sessions;
  }
}
