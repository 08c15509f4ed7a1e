/** What a program needs beside RainStorm: free ports, a database of its own, or libraries. */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { PASSWORD, PostgresServer } from '../connectors/postgres/server.ts';
import type { Program } from './program.ts';

/** Programs name this database, as the manual does. */
export const EXAMPLE_DATABASE = 'postgres://app@localhost/shop';
const EXAMPLE_PORTS = /\b707[1-3]\b/g;
const TABLE_FORMATS = join(import.meta.dirname, '..', 'servers', 'table-formats.sh');

export interface Provisions {
  /** The real address for each one that the program names. */
  readonly addresses: ReadonlyMap<string, string>;
  readonly env: Readonly<Record<string, string>>;
}

export class Services {
  readonly #postgres = new PostgresServer();
  #starting: Promise<void> | null = null;
  #databases = 0;

  async provide(program: Program): Promise<Provisions> {
    const addresses = await freePortsFor(program);
    const env: Record<string, string> = {};
    for (const need of program.needs) {
      if (need === 'postgres') {
        addresses.set(EXAMPLE_DATABASE, await this.#newDatabase());
        env.PGPASSWORD = PASSWORD;
      } else if (need === 'table-formats') {
        execFileSync(TABLE_FORMATS, ['install']);
        env.PYTHON = join(execFileSync(TABLE_FORMATS, ['bin']).toString().trim(), 'python3');
      } else throw new Error(`${program.name} needs "${need}"; provide it in services.ts`);
    }
    return { addresses, env };
  }

  close(): Promise<void> {
    return this.#postgres.remove();
  }

  async #newDatabase(): Promise<string> {
    this.#databases += 1;
    const name = `shop${this.#databases}`;
    this.#starting ??= this.#postgres.start();
    await this.#starting;
    await this.#postgres.sql(`CREATE DATABASE ${name}`);
    return `postgres://test@127.0.0.1:${this.#postgres.port}/${name}`;
  }
}

async function freePortsFor(program: Program): Promise<Map<string, string>> {
  const commands = program.steps.map((step) => (step.kind === 'command' ? step.line : ''));
  const named = [...new Set(commands.join('\n').match(EXAMPLE_PORTS))];
  // All are open at once, so that they differ.
  const servers = named.map(() => createServer().listen(0, '127.0.0.1'));
  await Promise.all(servers.map((server) => once(server, 'listening')));
  const free = servers.map((server) => String((server.address() as AddressInfo).port));
  await Promise.all(servers.map((server) => once(server.close(), 'close')));
  return new Map(named.map((port, index) => [port, free[index]]));
}
