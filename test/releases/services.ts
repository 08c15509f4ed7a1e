/**
 * What a program needs beside RainStorm: free ports, servers or libraries.
 *
 * PostgreSQL and Kafka start once. Programs that use them must run one after another, because they reuse the names of topics and
 * count replication slots.
 */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { Broker, Client, freePorts } from '../connectors/kafka/servers.ts';
import { MySqlServer } from '../connectors/mysql/server.ts';
import { PASSWORD, PostgresServer } from '../connectors/postgres/server.ts';
import { S3Server } from '../connectors/s3/server.ts';
import { startRegistry } from '../manual/schema-registry.ts';
import { SPARK_VARIABLES } from '../servers/spark-variables.ts';
import {
  EXAMPLE_BROKER,
  EXAMPLE_DATABASE,
  EXAMPLE_MYSQL,
  EXAMPLE_OBJECT_STORE,
  EXAMPLE_REGISTRY,
  type Program,
} from './program.ts';

const EXAMPLE_PORTS = /\b707[1-3]\b/g;
const SERVERS = join(import.meta.dirname, '..', 'servers');
/** The developer's own settings must not send a program to AWS, or change its credentials. */
const NO_AWS_SETTINGS = {
  AWS_CONFIG_FILE: '/dev/null',
  AWS_SHARED_CREDENTIALS_FILE: '/dev/null',
  AWS_IGNORE_CONFIGURED_ENDPOINT_URLS: 'false',
  AWS_PROFILE: '',
  AWS_SESSION_TOKEN: '',
};

export interface Provisions {
  /** The real address for each one that the program names. */
  readonly addresses: Map<string, string>;
  readonly env: Record<string, string>;
  /** Folders that come first in PATH. */
  readonly path: string[];
}

export interface Kafka {
  readonly url: string;
  readonly client: Client;
}

export class Services {
  readonly #cleanups = new AsyncDisposableStack();
  #postgres: Promise<PostgresServer> | null = null;
  #kafka: Promise<Kafka> | null = null;
  #databases = 0;
  /** The topics of the previous program. */
  readonly #topics: string[] = [];

  async provide(program: Program): Promise<Provisions> {
    const provisions = { addresses: await freePortsFor(program), env: {}, path: [] };
    for (const need of program.needs) await this.#meet(need, provisions);
    return provisions;
  }

  kafka(): Promise<Kafka> {
    this.#kafka ??= this.#startKafka();
    return this.#kafka;
  }

  close(): Promise<void> {
    return this.#cleanups.disposeAsync();
  }

  async #meet(need: string, { addresses, env, path }: Provisions): Promise<void> {
    const [kind, name] = need.split('=');
    switch (kind) {
      case 'postgres':
        addresses.set(EXAMPLE_DATABASE, await this.#newDatabase());
        env.PGPASSWORD = PASSWORD;
        break;
      case 'mariadb': {
        const server = await this.#start(new MySqlServer('mariadb'));
        const { PATH, ...variables } = server.variables;
        const user = `CREATE USER app IDENTIFIED BY '${variables.MYSQL_PWD}'`;
        server.sql(`CREATE DATABASE shop; ${user}; GRANT ALL ON *.* TO app`);
        addresses.set(EXAMPLE_MYSQL, `mysql://app@${server.address}/shop`);
        Object.assign(env, variables);
        path.push(...PATH.split(delimiter).slice(0, 2));
        break;
      }
      case 'kafka':
        addresses.set(EXAMPLE_BROKER, await this.#emptyBroker());
        break;
      case 'topic':
        await this.#createTopic(name, 'delete');
        break;
      case 'compacted-topic':
        await this.#createTopic(name, 'compact');
        break;
      case 'registry':
        addresses.set(EXAMPLE_REGISTRY, await this.#newRegistry());
        break;
      case 's3':
        addresses.set(EXAMPLE_OBJECT_STORE, await this.#newObjectStore());
        Object.assign(env, NO_AWS_SETTINGS);
        break;
      case 'spark':
        path.push(
          dirname(askInstaller('spark.sh', 'run', '-c', 'import sys; print(sys.executable)')),
        );
        Object.assign(env, SPARK_VARIABLES);
        break;
      case 'table-formats':
        path.push(askInstaller('table-formats.sh', 'bin'));
        break;
      default:
        throw new Error(`a program needs "${need}"; provide it in services.ts`);
    }
  }

  async #newDatabase(): Promise<string> {
    this.#postgres ??= this.#start(new PostgresServer());
    const server = await this.#postgres;
    this.#databases += 1;
    const name = `shop${this.#databases}`;
    await server.sql(`CREATE DATABASE ${name}`);
    return `postgres://test@127.0.0.1:${server.port}/${name}`;
  }

  async #newObjectStore(): Promise<string> {
    const { endpoint } = await this.#start(new S3Server());
    return endpoint;
  }

  #newRegistry(): Promise<string> {
    const teardown = (cleanup: () => void) => this.#cleanups.defer(cleanup);
    return startRegistry({ teardown } as ExecutionContext);
  }

  async #emptyBroker(): Promise<string> {
    const { url, client } = await this.kafka();
    for (const topic of this.#topics.splice(0)) await client.call('delete', topic);
    return url;
  }

  async #createTopic(name: string, cleanupPolicy: string): Promise<void> {
    const { client } = await this.kafka();
    await client.create(name, 1, { 'cleanup.policy': cleanupPolicy });
    this.#topics.push(name);
  }

  async #start<Server extends PostgresServer | MySqlServer | S3Server>(
    server: Server,
  ): Promise<Server> {
    this.#cleanups.defer(() => server.remove());
    await server.start();
    return server;
  }

  async #startKafka(): Promise<Kafka> {
    const [port] = await freePorts(1);
    const broker = new Broker(mkdtempSync(join(tmpdir(), 'rainstorm-kafka-')), port);
    this.#cleanups.defer(() => rmSync(broker.dir, { recursive: true, force: true }));
    this.#cleanups.defer(() => broker.kill());
    await broker.start();
    const client = new Client(broker.address);
    this.#cleanups.defer(() => client.close());
    return { url: `kafka://${broker.address}`, client };
  }
}

/** Installs a tool unless it is there, and returns what its script prints for `args`. */
function askInstaller(script: string, ...args: string[]): string {
  execFileSync(join(SERVERS, script), ['install']);
  return execFileSync(join(SERVERS, script), args, { encoding: 'utf8' }).trim();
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
