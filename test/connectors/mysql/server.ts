/** A real MySQL or MariaDB on loopback (`servers/mysql.sh`). */
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type OwnedServer, startServer } from '../../servers/owned-server.ts';
import { freePorts } from '../kafka/servers.ts';

const SCRIPT = join(import.meta.dirname, '..', '..', 'servers', 'mysql.sh');

export const FLAVORS = ['mysql', 'mariadb'] as const;
export type Flavor = (typeof FLAVORS)[number];
export const mysqlMissing =
  spawnSync(SCRIPT, ['check']).status === 0
    ? null
    : 'MySQL and MariaDB are not installed; run test/servers/mysql.sh install';

export class MySqlServer {
  readonly #flavor: Flavor;
  #dir = '';
  #port = 0;
  #running: OwnedServer | null = null;

  constructor(flavor: Flavor) {
    this.#flavor = flavor;
  }

  async start(): Promise<void> {
    this.#dir = mkdtempSync(join(tmpdir(), 'rainstorm-mysql-'));
    [this.#port] = await freePorts(1);
    const env = { MYSQL_FLAVOR: this.#flavor };
    this.#running = await startServer(SCRIPT, { port: this.#port, dir: this.#dir, env });
  }

  async remove(): Promise<void> {
    await this.#running?.stop();
    if (this.#dir !== '') rmSync(this.#dir, { recursive: true, force: true });
  }

  get address(): string {
    return `127.0.0.1:${this.#port}`;
  }

  /** For the command `mysql`, for jobs, and for tests that restart the server. */
  get variables(): Record<string, string> {
    return {
      PATH: execFileSync(SCRIPT, ['path'], { encoding: 'utf8' }).trim(),
      MYSQL_HOST: '127.0.0.1',
      MYSQL_TCP_PORT: String(this.#port),
      MYSQL_PWD: 'test-secret',
      MYSQL_FLAVOR: this.#flavor,
      MYSQL_DIR: this.#dir,
    };
  }

  sql(statements: string): void {
    const env = { ...process.env, ...this.variables };
    execFileSync('mysql', ['--user=test', '--execute', statements], { env });
  }
}
