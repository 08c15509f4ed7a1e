/** Real Kafka brokers (`test/servers/kafka.sh`), and the independent client that talks to them (`client.py`). */
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { until } from '../../helpers/poll.ts';
import { type OwnedServer, startServer } from '../../servers/owned-server.ts';
import { PythonProcess } from '../python-process.ts';

const script = join(import.meta.dirname, '..', '..', 'servers', 'kafka.sh');
const check = spawnSync(script, ['check'], { encoding: 'utf8' });
/** A broker's ports, which lie below those of outgoing connections, and below the fixed ones of other tests. */
const PORTS = 4;
const PORT_MIN = 20_000;
const PORT_MAX = 29_000;

/** Why the tests cannot run here, or null. */
export const whyNoKafka = check.status === 0 ? null : check.stderr.replace('kafka.sh:', '').trim();

export interface Sent {
  readonly key?: string | null;
  readonly value: string | null;
  readonly headers?: readonly (readonly [string, string | null])[];
  readonly time?: number;
  readonly partition?: number;
}

export type Received = Required<Sent> & { readonly offset: number };

/** The first of the consecutive free ports that `brokers` brokers need. */
export async function freePorts(brokers: number): Promise<number[]> {
  for (;;) {
    const first = PORT_MIN + Math.floor(Math.random() * (PORT_MAX - PORT_MIN));
    const ports = Array.from({ length: brokers * PORTS }, (_, i) => first + i);
    const free = await Promise.all(ports.map(isFree));
    if (free.every(Boolean)) return ports.filter((_, i) => i % PORTS === 0);
  }
}

function isFree(port: number): Promise<boolean> {
  const server = createServer();
  return new Promise((resolve) => {
    server.once('error', () => resolve(false));
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)));
  });
}

export class Broker {
  readonly dir: string;
  readonly port: number;
  readonly #properties: string;
  #running: OwnedServer | null = null;

  constructor(dir: string, port: number, properties: readonly string[] = []) {
    this.dir = dir;
    this.port = port;
    this.#properties = properties.join('\n');
  }

  get address(): string {
    return `127.0.0.1:${this.port}`;
  }

  async start(): Promise<void> {
    const env = { KAFKA_PROPERTIES: this.#properties };
    this.#running = await startServer(script, { port: this.port, dir: this.dir, env });
  }

  /** With SIGKILL. */
  async kill(): Promise<void> {
    await this.#running?.stop();
  }

  /** Shuts down in order. Unlike a kill in Kafka 3.9, that always gives its partitions a new leader epoch. */
  async shutDown(): Promise<void> {
    this.signal('SIGTERM');
    await until(() => isFree(this.port + 1), { what: 'the end of the broker' });
    await this.kill();
  }

  signal(name: 'SIGSTOP' | 'SIGCONT' | 'SIGTERM'): void {
    process.kill(Number(readFileSync(join(this.dir, 'pid'), 'utf8')), name);
  }
}

/** `call` takes the name of a method of `client.py`, and its arguments. */
export class Client extends PythonProcess {
  constructor(brokers: string) {
    super(check.stdout.trim(), [join(import.meta.dirname, 'client.py'), brokers]);
  }

  create(topic: string, partitions: number, config: object = {}, replicas = 1): Promise<void> {
    return this.call('create', topic, partitions, config, replicas);
  }

  produce(topic: string, messages: readonly Sent[], config: object = {}): Promise<void> {
    return this.call('produce', topic, messages, config);
  }

  consume(topic: string, isolation = 'read_committed'): Promise<Received[]> {
    return this.call('consume', topic, isolation);
  }

  async values(topic: string, isolation?: string): Promise<(string | null)[]> {
    return (await this.consume(topic, isolation)).map(({ value }) => value);
  }

  /** The values of a topic that is no longer written to. */
  async finalValues(topic: string): Promise<(string | null)[]> {
    await this.call('wait_for_markers', topic);
    return this.values(topic);
  }
}
