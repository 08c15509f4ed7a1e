/** The one broker of `kafka.test.ts`. Its tests take turns, because some stop it. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { Place } from '../../e2e/helpers/place.ts';
import { testUnless } from '../../helpers/skip.ts';
import { Broker, Client, freePorts, whyNoKafka } from './servers.ts';

export interface Kafka {
  readonly broker: Broker;
  readonly client: Client;
  readonly place: Place;
  /** The URL of a topic at the plain port. */
  url(topic: string): string;
}

let started: Promise<{ broker: Broker; client: Client }> | null = null;
let turn: Promise<unknown> = Promise.resolve();

async function start(): Promise<{ broker: Broker; client: Client }> {
  const [port] = await freePorts(1);
  const broker = new Broker(mkdtempSync(join(tmpdir(), 'rainstorm-kafka-')), port);
  await broker.start();
  return { broker, client: new Client(broker.address) };
}

test.after.always(async () => {
  if (started === null) return;
  const { broker, client } = await started;
  await client.close();
  await broker.kill();
  rmSync(broker.dir, { recursive: true, force: true });
});

export function kafkaTest(
  title: string,
  body: (t: ExecutionContext, kafka: Kafka) => Promise<void>,
): void {
  testUnless(whyNoKafka, title, (t) => {
    const run = turn.then(async () => {
      started ??= start();
      const { broker, client } = await started;
      const url = (topic: string): string => `kafka://${broker.address}/${topic}`;
      await body(t, { broker, client, url, place: new Place(t) });
    });
    turn = run.catch(() => 'ava reports it');
    return run;
  });
}
