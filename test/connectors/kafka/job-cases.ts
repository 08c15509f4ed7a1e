/** Whole jobs from topic to topic: in Python, with event time, and through crashes and outages. */
import { seededRandom } from '../../../src/core/index.ts';
import { range } from '../../e2e/helpers/place.ts';
import { until } from '../../helpers/poll.ts';
import { rainstormCommand } from '../../helpers/processes.ts';
import { copyJob, follow, untilRead } from './jobs.ts';
import { runKilledPipeline } from './killed-pipeline.ts';
import { kafkaTest } from './shared-broker.ts';

kafkaTest(
  'a job from topic to topic that is killed at random moments writes each message once',
  async (t, { client, url, place }) => {
    const pipeline = {
      name: 'killed',
      client,
      url,
      replicas: 1,
      dir: place.dir,
      random: seededRandom(1),
    };
    const { sent, received, kills } = await runKilledPipeline({
      ...pipeline,
      command: rainstormCommand(),
    });
    t.true(kills > 0);
    t.deepEqual(received, sent);
  },
);

kafkaTest(
  'a job waits for a broker that was killed, says why, and loses nothing',
  async (t, { broker, client, url, place }) => {
    await client.create('outage-in', 2);
    await client.create('outage-out', 2);
    const send = (from: number, to: number): Promise<void> =>
      client.produce(
        'outage-in',
        range(from, to).map((i) => ({ key: `${i}`, value: `${i}` })),
      );
    const source = { url: url('outage-in'), follow: true, rate: 2000 };
    await send(0, 4000);
    const running = follow(t, place, copyJob(place, 'outage', source, { url: url('outage-out') }));
    await untilRead(() => client.values('outage-out', 'read_uncommitted'), 1);
    await broker.kill();
    try {
      const isShown = (): boolean =>
        /waiting for kafka:.*(ECONNREFUSED|closed)/.test(running.stderr());
      await until(isShown, { what: 'the reason for the pause' });
    } finally {
      await broker.start();
    }
    await send(4000, 5000);
    await untilRead(() => client.values('outage-out'), 5000);
    await running.suspend();
    t.deepEqual(
      (await client.values('outage-out')).map(Number).sort((a, b) => a - b),
      range(0, 5000),
    );
  },
);
