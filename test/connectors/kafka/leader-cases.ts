/** A second broker joins the shared one and is killed. It stays registered, so this test comes last. */
import { range } from '../../e2e/helpers/place.ts';
import { copyJob, follow, untilRead } from './jobs.ts';
import { Broker, freePorts } from './servers.ts';
import { kafkaTest } from './shared-broker.ts';

/** `kafka.sh` keeps formatted data for each id, and the lower ones belong to controllers. */
const SECOND_ID = 9;
const TOPICS = ['moving-in', 'moving-out'];

async function secondBroker(first: Broker, dir: string): Promise<Broker> {
  const [port] = await freePorts(1);
  return new Broker(dir, port, [
    'process.roles=broker',
    `node.id=${SECOND_ID}`,
    `controller.quorum.voters=1@127.0.0.1:${first.port + 1}`,
    'inter.broker.listener.name=INNER',
    'listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,INNER:PLAINTEXT',
    `listeners=PLAINTEXT://127.0.0.1:${port},INNER://127.0.0.1:${port + 1}`,
  ]);
}

kafkaTest(
  'a job follows the partitions of a killed broker to their new leader',
  async (t, kafka) => {
    const { broker, client, place, url } = kafka;
    // Internal topics have one replica. This job creates them on the broker that stays.
    for (const topic of ['staying-in', 'staying-out']) await client.create(topic, 1);
    await client.produce('staying-in', [{ value: 'one' }]);
    await place.done(
      t,
      copyJob(place, 'staying', { url: url('staying-in') }, { url: url('staying-out') }),
    );

    const second = await secondBroker(broker, place.path('broker'));
    t.teardown(() => second.kill());
    await second.start();
    for (const topic of TOPICS) {
      await client.create(topic, 2, {}, 2);
      t.true((await client.call<number[]>('leaders', topic)).includes(SECOND_ID));
    }
    const messages = range(0, 300).map((n) => ({ key: `${n % 10}`, value: `${n}` }));
    const [source, sink] = TOPICS.map((topic) => ({ url: url(topic), envelope: true }));
    await client.produce('moving-in', messages.slice(0, 100));
    const running = follow(t, place, copyJob(place, 'moving', { ...source, follow: true }, sink));
    await untilRead(() => client.values('moving-out'), 100);

    await client.call('wait_for_replicas');
    await client.produce('moving-in', messages.slice(100, 200));
    await second.kill();
    for (const topic of TOPICS) await client.call('wait_for_new_leader', topic, SECOND_ID);
    await client.produce('moving-in', messages.slice(200));
    await untilRead(() => client.values('moving-out'), messages.length);
    await running.suspend();

    const received = (await client.consume('moving-out')).map(({ key, value }) => ({ key, value }));
    t.deepEqual(
      Object.groupBy(received, ({ key }) => `${key}`),
      Object.groupBy(messages, ({ key }) => key),
    );
  },
);
