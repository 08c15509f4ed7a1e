/** PostgreSQL and Kafka, each started when the first combination needs it. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Broker, Client, freePorts } from '../connectors/kafka/servers.ts';
import { PostgresServer } from '../connectors/postgres/server.ts';

export interface Topic {
  readonly url: string;
  readonly name: string;
  readonly client: Client;
}

export class Servers {
  #postgres: Promise<PostgresServer> | null = null;
  #kafka: Promise<{ broker: Broker; client: Client }> | null = null;
  #names = 0;

  /** A new table with the columns `k` and `v`. */
  async table(): Promise<{ name: string; server: PostgresServer }> {
    this.#postgres ??= startPostgres();
    const server = await this.#postgres;
    const name = `orders${++this.#names}`;
    // The server has few replication slots, and a job that was left unfinished keeps its own.
    await server.sql(`SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots
      WHERE NOT active`);
    await server.sql(`CREATE TABLE ${name} (id serial PRIMARY KEY, k bigint, v bigint)`);
    return { name, server };
  }

  async topic(): Promise<Topic> {
    this.#kafka ??= startKafka();
    const { broker, client } = await this.#kafka;
    const name = `topic${++this.#names}`;
    await client.create(name, 1);
    return { url: `kafka://${broker.address}/${name}`, name, client };
  }

  async stop(): Promise<void> {
    await (await this.#postgres)?.remove();
    if (this.#kafka === null) return;
    const { broker, client } = await this.#kafka;
    await client.close();
    await broker.kill();
    rmSync(broker.dir, { recursive: true, force: true });
  }
}

async function startPostgres(): Promise<PostgresServer> {
  const server = new PostgresServer();
  await server.start();
  return server;
}

async function startKafka(): Promise<{ broker: Broker; client: Client }> {
  const [port] = await freePorts(1);
  const broker = new Broker(mkdtempSync(join(tmpdir(), 'rainstorm-kafka-')), port);
  await broker.start();
  return { broker, client: new Client(broker.address) };
}
