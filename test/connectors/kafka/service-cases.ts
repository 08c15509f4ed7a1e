/** Brokers as other vendors and managed services run them: other versions, quotas and policies. */
import { Writer } from '@platformatic/kafka';
import { asRetryable } from '../../../src/connectors/external/errors.ts';
import { requests } from '../../../src/connectors/kafka/requests.ts';
import { KEY, serviceFor } from './imitated-service.ts';
import { readAll } from './jobs.ts';
import { kafkaTest } from './shared-broker.ts';
import { append, submit } from './writers.ts';

const POLICY_VIOLATION = 44;

kafkaTest(
  'every version of every request works against a broker that has no newer one',
  async (t, kafka) => {
    const { client, place } = kafka;
    const newest = new Map<number, number>();
    const service = await serviceFor(t, kafka, newest);
    await client.create('versions', 2);
    const written: string[] = [];
    const all = Object.values(requests);
    for (let step = 0; step < Math.max(...all.map(({ length }) => length)); step++) {
      for (const modules of all) {
        const { key, version } = (modules[step] ?? modules[modules.length - 1]).api;
        newest.set(key, version);
      }
      const url = `${service}/versions`;
      const open = await submit(t, url, { progressTopic: `versions-${step >> 1}` });
      await append(await open(1), 10, [`${step}`]);
      written.push(`${step}`);
      t.is((await open(2)).delivered, 10);
      // Each job continues at the offsets that the one before it has committed to the group.
      const source = { url, group: 'versions', start: step === 0 ? 'earliest' : 'group:versions' };
      t.deepEqual(await readAll(t, place, `versions-${step}`, source), [`${step}`]);
    }
    t.deepEqual(await client.values('versions'), written);

    newest.set(KEY.coordinator, -1);
    await t.throwsAsync(submit(t, `${service}/versions`), {
      code: 'CONNECTOR_FAILED',
      message: /of FindCoordinator requests, but this program needs one of 1 to 3/,
    });
  },
);

kafkaTest(
  'a sink reads its progress under a fetch quota, and sends nothing while it is throttled',
  async (t, kafka) => {
    const THROTTLE_MS = 40;
    let [fetches, early, mutedUntil] = [0, 0, 0];
    const service = await serviceFor(
      t,
      kafka,
      new Map([[KEY.fetch, 11]]),
      async ({ key }, forward) => {
        // Another connection is not muted, and begins with ApiVersions.
        if (key === KEY.versions) mutedUntil = 0;
        if (performance.now() < mutedUntil) early += 1;
        if (key !== KEY.fetch || ++fetches % 3 === 0) return forward();
        mutedUntil = performance.now() + THROTTLE_MS / 2;
        // No error, no session and no topics.
        return Writer.create().appendInt32(THROTTLE_MS).appendInt16(0).appendInt32(0).appendInt32(0)
          .buffer;
      },
    );
    await kafka.client.create('quota', 1);
    const open = await submit(t, `${service}/quota`);
    await append(await open(1), 10, ['a']);
    t.is((await open(2)).delivered, 10);
    t.true(fetches > 3);
    t.is(early, 0);
  },
);

kafkaTest(
  'the progress topic is created without a setting that the service refuses',
  async (t, kafka) => {
    const { client, url } = kafka;
    const service = await serviceFor(
      t,
      kafka,
      new Map([[KEY.createTopics, 4]]),
      async ({ key, body }, forward) => {
        if (key !== KEY.createTopics || !body.includes('segment.bytes')) return forward();
        const refusal = Writer.create()
          .appendInt32(0)
          .appendInt32(1)
          .appendString('managed-progress', false);
        return refusal.appendInt16(POLICY_VIOLATION).appendString('not editable', false).buffer;
      },
    );
    await client.create('managed', 1);
    await (await submit(t, `${service}/managed`, { progressTopic: 'managed-progress' }))(1);
    t.deepEqual(await client.call('settings', 'managed-progress'), { 'cleanup.policy': 'compact' });
    await (await submit(t, url('managed'), { progressTopic: 'unmanaged-progress' }))(1);
    t.deepEqual(await client.call('settings', 'unmanaged-progress'), {
      'cleanup.policy': 'compact',
      'segment.bytes': '52428800',
    });
  },
);

kafkaTest(
  'a broker that closes the connection on every write counts as answering, not as down',
  async (t, kafka) => {
    const service = await serviceFor(t, kafka, new Map(), async ({ key, body }, forward) => {
      if (key === KEY.produce && body.includes('poison')) throw new Error('closed');
      return forward();
    });
    await kafka.client.create('closing', 1);
    const writer = await (await submit(t, `${service}/closing`))(1);
    t.like(asRetryable(await t.throwsAsync(append(writer, 10, ['poison']))), { kind: 'temporary' });
  },
);
