/** Sinks whose broker drops transaction markers. */
import type { ExecutionContext } from 'ava';
import type { Destination } from '../../../src/connectors/destination.ts';
import { until } from '../../helpers/poll.ts';
import { type Kafka, kafkaTest } from './shared-broker.ts';
import { append, SMALL_TOPIC, type Submitted, submit, TOO_LARGE } from './writers.ts';

const PROGRESS = 'rainstorm-progress/0';
/** Of two partitions, these keys go to 0 and 1. */
const [LEFT, RIGHT] = ['{"id":"a"}', '{"id":"d"}'];

function untilDropped({ markers }: Kafka): Promise<unknown> {
  return until(() => markers.toDrop.size === 0, { what: 'dropped markers' });
}

/** Commits a batch up to 20, whose markers are dropped at `places`, and dies while it waits for them. */
async function loseCommit(
  t: ExecutionContext,
  kafka: Kafka,
  writer: Destination,
  { lines, places }: { lines: string[]; places: string[] },
): Promise<void> {
  for (const place of places) kafka.markers.toDrop.add(place);
  const fails = t.throwsAsync(append(writer, 20, lines), { code: 'CONNECTOR_UNAVAILABLE' });
  await untilDropped(kafka);
  await writer.close();
  await fails;
}

/** A sink whose user has the permission Write on `topic`, but not Read. */
async function submitWriteOnly(
  t: ExecutionContext,
  kafka: Kafka,
  topic: string,
): Promise<Submitted> {
  await kafka.client.call('restrict', topic, ['WRITE']);
  return submit(t, `kafka://127.0.0.1:${kafka.broker.port + 2}/${topic}`, {
    tls: { ca: `${kafka.broker.dir}/ca.pem` },
    sasl: { mechanism: 'plain', user: 'test', password: { env: 'PASSWORD' } },
  });
}

kafkaTest('a dropped abort marker does not revive the aborted messages', async (t, kafka) => {
  const { client, url, markers } = kafka;
  for (const topic of ['no-abort', 'no-abort-write-only']) {
    await client.create(topic, 1, SMALL_TOPIC);
    const open = await (topic === 'no-abort'
      ? submit(t, url(topic))
      : submitWriteOnly(t, kafka, topic));
    const dead = await open(1);
    await append(dead, 10, ['a']);
    // A rejection leaves the transaction open, with `b` in it.
    await append(dead, 20, ['b', TOO_LARGE]);
    markers.toDrop.add(`${topic}/0`).add(PROGRESS);
    const successor = await open(2, 10);
    t.is(markers.toDrop.size, 0);
    await append(successor, 20, ['b']);
    t.deepEqual(await client.values(topic), ['a', 'b']);
  }
});

kafkaTest('a dropped commit marker is written again, wherever it is missing', async (t, kafka) => {
  const { client, url } = kafka;
  await client.create('no-commit', 2);
  const [left, right] = ['no-commit/0', 'no-commit/1'];
  const expected: string[] = [];
  for (const places of [[right], [PROGRESS], [left, right, PROGRESS]]) {
    const open = await submit(t, url('no-commit'), {}, ['id']);
    await loseCommit(t, kafka, await open(1), { lines: [LEFT, RIGHT], places });
    t.is((await open(2)).delivered, 20);
    t.is((await open(3, 20)).delivered, 20);
    expected.push(LEFT, RIGHT);
    t.deepEqual(await client.values('no-commit'), expected.toSorted());
  }
});

kafkaTest(
  "a dropped commit marker is noticed behind another producer's open transaction",
  async (t, kafka) => {
    const { client, url } = kafka;
    await client.create('shared', 1);
    await client.call('transact', 'neighbor', 'shared', [{ value: 'other' }]);
    const open = await submit(t, url('shared'));
    const writer = await open(1);
    await append(writer, 10, ['a']);
    await loseCommit(t, kafka, writer, { lines: ['b'], places: ['shared/0'] });
    t.is((await open(2, 10)).delivered, 20);
    await client.call('end', 'neighbor', true);
    t.deepEqual(await client.finalValues('shared'), ['other', 'a', 'b']);
  },
);

kafkaTest(
  'a committed batch that a later abort has destroyed is written again only there',
  async (t, kafka) => {
    const { client, url } = kafka;
    await client.create('destroyed', 2);
    const open = await submit(t, url('destroyed'), {}, ['id']);
    await loseCommit(t, kafka, await open(1), { lines: [LEFT, RIGHT], places: ['destroyed/1'] });
    // As if a writer had died in its empty transaction.
    await client.call('transact', `rainstorm-${open.id}`, 'destroyed', [
      { value: '', partition: 1 },
    ]);
    await client.call('end', `rainstorm-${open.id}`, false);
    t.deepEqual(await client.finalValues('destroyed'), [LEFT]);
    await t.throwsAsync(append(await open(2), 10, [LEFT]), {
      message: /only partitions 0 of destroyed have/,
    });
    const successor = await open(3);
    t.is(successor.delivered, 0);
    await append(successor, 20, [LEFT, RIGHT]);
    t.is((await open(4)).delivered, 20);
    t.deepEqual(await client.values('destroyed'), [LEFT, RIGHT]);
  },
);

kafkaTest(
  'a sink without Read warns, repairs a dropped commit, and does not guess an outcome',
  async (t, kafka) => {
    const { client } = kafka;
    await client.create('write-only', 1);
    const open = await submitWriteOnly(t, kafka, 'write-only');
    t.regex(open.notes.join(), /^warning: the job may not read the topic write-only/);
    await loseCommit(t, kafka, await open(1), { lines: ['a'], places: ['write-only/0'] });
    t.is((await open(2)).delivered, 20);

    const unsure = await submitWriteOnly(t, kafka, 'write-only');
    await loseCommit(t, kafka, await unsure(1), { lines: ['b'], places: [PROGRESS] });
    await t.throwsAsync(unsure(2), { code: 'CONNECTOR_FAILED', message: /grant Read on it/ });
    await client.call('restrict', 'write-only', ['READ']);
    t.is((await unsure(3)).delivered, 20);
    t.deepEqual(await client.values('write-only'), ['a', 'b']);
  },
);

kafkaTest(
  'progress without a manifest, as earlier releases wrote it, is recovered',
  async (t, kafka) => {
    const { client, url, markers } = kafka;
    for (const isCommitted of [true, false]) {
      const topic = `old-${isCommitted}`;
      await client.create(topic, 1);
      const open = await submit(t, url(topic), { progressTopic: `${topic}-progress` });
      await client.create(`${topic}-progress`, 1, { 'cleanup.policy': 'compact' });
      const producer = `rainstorm-${open.id}`;
      await client.call('transact', producer, topic, [{ value: 'a' }]);
      await client.call('transact', producer, `${topic}-progress`, [
        { key: `${open.id}/epoch`, value: '1' },
        { key: `${open.id}/delivered`, value: '10' },
      ]);
      markers.toDrop.add(`${topic}/0`);
      await client.call('end', producer, isCommitted);
      await untilDropped(kafka);
      const writer = await open(2, isCommitted ? 10 : 0);
      t.is(writer.delivered, isCommitted ? 10 : 0);
      if (!isCommitted) await append(writer, 10, ['a']);
      await append(writer, 20, ['b']);
      t.deepEqual(await client.values(topic), ['a', 'b']);
    }
  },
);

kafkaTest('dropped markers are repaired in each topic of a pattern', async (t, kafka) => {
  const { client, url, markers } = kafka;
  for (const topic of ['spread-a', 'spread-d']) await client.create(topic, 1, SMALL_TOPIC);
  const lines = ['{"to":"spread-a"}', '{"to":"spread-d"}'];
  const open = await submit(t, url('spread-*'), { topicField: 'to' });
  const both = async () => [
    await client.finalValues('spread-a'),
    await client.finalValues('spread-d'),
  ];
  // The commit reaches one topic, and an abort then destroys the batch in the other.
  await loseCommit(t, kafka, await open(1), { lines, places: ['spread-d/0'] });
  await client.call('transact', `rainstorm-${open.id}`, 'spread-d', [{ value: '' }]);
  await client.call('end', `rainstorm-${open.id}`, false);
  const second = await open(2);
  t.is(second.delivered, 0);
  await append(second, 20, lines);
  t.deepEqual(await both(), [[lines[0]], [lines[1]]]);
  // A rejection leaves a transaction open in one topic, and its abort marker is dropped.
  await append(second, 30, [lines[1], `{"to":"spread-a","text":"${TOO_LARGE}"}`]);
  markers.toDrop.add('spread-d/0');
  await append(await open(3, 20), 30, [lines[1]]);
  t.deepEqual(await both(), [[lines[0]], [lines[1], lines[1]]]);
});
