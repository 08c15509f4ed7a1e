/** The one broker of `kafka.service.ts`. Its tests take turns, because some stop it. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { Place } from '../../e2e/helpers/place.ts';
import { testUnless } from '../../helpers/skip.ts';
import { MarkerFilter } from './marker-filter.ts';
import { type KafkaProxy, startProxy } from './proxy.ts';
import { Broker, Client, freePorts, whyNoKafka } from './servers.ts';

export interface Kafka {
  readonly broker: Broker;
  readonly client: Client;
  readonly markers: MarkerFilter;
  readonly place: Place;
  /** The URL of a topic at the plain port. */
  url(topic: string): string;
}

interface Started {
  readonly broker: Broker;
  readonly client: Client;
  readonly proxy: KafkaProxy;
}

const markers = new MarkerFilter();
let started: Promise<Started> | null = null;
let turn: Promise<unknown> = Promise.resolve();

/** The broker sends its own requests, and so its transaction markers, through a proxy. */
async function start(): Promise<Started> {
  const [port, inner] = await freePorts(2);
  const proxy = await startProxy(inner, markers.handle);
  const at = (name: string, own: number): string => `${name}://127.0.0.1:${own}`;
  const outer = [at('PLAINTEXT', port), at('SASL_SSL', port + 2), at('SSL', port + 3)];
  const broker = new Broker(mkdtempSync(join(tmpdir(), 'rainstorm-kafka-')), port, [
    'inter.broker.listener.name=INNER',
    'listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_SSL:SASL_SSL,SSL:SSL,INNER:PLAINTEXT',
    `listeners=${[...outer, at('CONTROLLER', port + 1), at('INNER', inner)]}`,
    `advertised.listeners=${[...outer, at('INNER', proxy.port)]}`,
  ]);
  await broker.start();
  return { broker, client: new Client(broker.address), proxy };
}

test.after.always(async () => {
  if (started === null) return;
  const { broker, client, proxy } = await started;
  await client.close();
  await broker.kill();
  proxy.close();
  rmSync(broker.dir, { recursive: true, force: true });
});

export function kafkaTest(
  title: string,
  body: (t: ExecutionContext, kafka: Kafka) => Promise<void>,
  alsoMissing: string | null = null,
): void {
  testUnless(whyNoKafka ?? alsoMissing, title, (t) => {
    const run = turn.then(async () => {
      started ??= start();
      const { broker, client } = await started;
      const url = (topic: string): string => `kafka://${broker.address}/${topic}`;
      markers.toDrop.clear();
      await body(t, { broker, client, markers, url, place: new Place(t) });
    });
    turn = run.catch(() => 'ava reports it');
    return run;
  });
}
