/** The commit protocol, by opening destinations as the attempts of a delivery task would. */
import { range } from '../../e2e/helpers/place.ts';
import { until } from '../../helpers/poll.ts';
import { parseLog } from '../result-blocks.ts';
import { readAll, untilRead } from './jobs.ts';
import { kafkaTest } from './shared-broker.ts';
import { append, SMALL_TOPIC, submit, TOO_LARGE } from './writers.ts';

kafkaTest(
  'a Kafka writer fences its predecessor and continues at its progress',
  async (t, { client, url }) => {
    await client.create('fence', 1);
    const open = await submit(t, url('fence'));
    const zombie = await open(1);
    t.is(zombie.delivered, 0);
    await append(zombie, 10, ['a', 'b']);
    const successor = await open(2);
    t.is(successor.delivered, 10);
    await t.throwsAsync(append(zombie, 20, ['zombie']), { code: 'CONNECTOR_UNAVAILABLE' });
    await t.throwsAsync(open(1), { code: 'FENCED' });
    // The late opener has not disturbed the successor.
    await append(successor, 20, ['c']);
    await append(successor, 30, []);
    t.is((await open(2)).delivered, 30);
    t.deepEqual(await client.values('fence'), ['a', 'b', 'c']);
  },
);

kafkaTest(
  'a Kafka transaction that a dead writer left open is aborted',
  async (t, { client, url }) => {
    await client.create('left-open', 1, SMALL_TOPIC);
    const open = await submit(t, url('left-open'));
    const dead = await open(1);
    await append(dead, 10, ['a']);
    // A rejection leaves the transaction open, with `b` in it.
    t.is((await append(dead, 20, ['b', TOO_LARGE])).length, 1);
    const successor = await open(2);
    t.is(successor.delivered, 10);
    await t.throwsAsync(append(dead, 20, ['b']), { code: 'CONNECTOR_UNAVAILABLE' });
    await append(successor, 20, ['b']);
    t.deepEqual(await untilRead(() => client.values('left-open'), 2), ['a', 'b']);
    t.deepEqual(await client.values('left-open', 'read_uncommitted'), ['a', 'b', 'b']);
  },
);

kafkaTest(
  'progress in Kafka is found behind open transactions, and aborted progress is ignored',
  async (t, { client, url }) => {
    await client.create('hidden', 1);
    await client.create('own-progress', 1, { 'cleanup.policy': 'compact' });
    const open = await submit(t, url('hidden'), { progressTopic: 'own-progress' });
    await client.call('transact', 'other', 'own-progress', [{ key: 'other', value: '1' }]);
    await append(await open(1), 10, ['a']);
    const { key } = (await client.consume('own-progress', 'read_uncommitted')).at(-1) ?? {};
    t.regex(key ?? '', /\/delivered$/);
    await client.call('transact', 'aborted', 'own-progress', [{ key, value: '99' }]);
    await client.call('end', 'aborted', false);
    t.is((await open(2)).delivered, 10);
    await client.call('end', 'other', true);
  },
);

kafkaTest(
  'of Kafka writers that open at once, the highest epoch wins and nothing is repeated',
  async (t, { client, url }) => {
    await client.create('race', 2);
    const open = await submit(t, url('race'));
    const RECORDS = 30;
    const attempt = async (epoch: number): Promise<string> => {
      for (;;) {
        try {
          const destination = await open(epoch);
          for (let next = destination.delivered ?? 0; next < RECORDS; next++) {
            await append(destination, next + 1, [`${next}`]);
          }
          return 'done';
        } catch (error) {
          const { code } = error as { code: string };
          if (code !== 'CONNECTOR_UNAVAILABLE') return code;
        }
      }
    };
    const outcomes = await Promise.all([4, 1, 3, 2].map(attempt));
    t.is(outcomes[0], 'done');
    t.true(
      outcomes.every((outcome) => outcome === 'done' || outcome === 'FENCED'),
      `${outcomes}`,
    );
    const values = await untilRead(() => client.values('race'), RECORDS);
    t.deepEqual(
      values.map(Number).sort((a, b) => a - b),
      range(0, RECORDS),
    );
  },
);

kafkaTest('messages that a broker rejects cost only themselves', async (t, { client, url }) => {
  await client.create('strict', 1, {
    ...SMALL_TOPIC,
    'cleanup.policy': 'compact',
    'message.timestamp.after.max.ms': '3600000',
  });
  const destination = await (await submit(t, url('strict'), { envelope: true }))(1);
  const envelopes = range(0, 100).map((i): object => ({ key: `k${i}`, value: `${i}`.repeat(30) }));
  envelopes[7] = { key: 'large', value: TOO_LARGE };
  envelopes[40] = { value: 'no key' };
  envelopes[41] = { key: 'future', value: 'v', time: '2999-01-01' };
  const lines = envelopes.map((envelope) => JSON.stringify(envelope));
  const rejections = (await append(destination, 10, lines)).toSorted(
    (a, b) => (a.index ?? 0) - (b.index ?? 0),
  );
  t.deepEqual(
    rejections.map(({ index }) => index),
    [7, 40, 41],
  );
  [/max.message.bytes/, /without key/, /out of range/].map((reason, i) =>
    t.regex(rejections[i].reason, reason),
  );
  t.deepEqual(await client.values('strict'), []);
  const isAccepted = (_: unknown, i: number): boolean => ![7, 40, 41].includes(i);
  t.deepEqual(await append(destination, 10, lines.filter(isAccepted)), []);
  const expected = range(0, 100)
    .filter(isAccepted)
    .map((i) => `${i}`.repeat(30));
  t.deepEqual(await untilRead(() => client.values('strict'), 97), expected);
  t.deepEqual(await client.values('strict', 'read_uncommitted'), expected);

  await client.create('plain', 1, SMALL_TOPIC);
  const plain = await (await submit(t, url('plain')))(1);
  const from = plain.delivered ?? 0;
  const [large, ...others] = await append(plain, from + 10, ['a', 'b', TOO_LARGE, 'c']);
  t.deepEqual([large.index, others], [2, []]);
  t.deepEqual(await append(plain, from + 10, ['a', 'b', 'c']), []);
  t.deepEqual(await untilRead(() => client.values('plain'), 3), ['a', 'b', 'c']);
});

kafkaTest(
  'a malformed envelope is rejected before anything is sent to Kafka',
  async (t, { client, url }) => {
    await client.create('malformed', 1);
    const destination = await (await submit(t, url('malformed'), {}, ['id']))(1);
    const wrapped = (message: object): string => JSON.stringify({ $message: message });
    const rejections = await append(destination, 10, [
      '{"id": 1}',
      '{"name": "no id"}',
      wrapped({ key: 'k' }),
      wrapped({ key: 'k', value: 1, headers: ['x'] }),
      wrapped({ key: 'k', value: 1, time: '2026-02-30' }),
      wrapped({ key: 'k', value: 1, time: -1 }),
    ]);
    t.deepEqual(
      rejections.map(({ index, reason }) => `${index} ${reason.split(' ').slice(0, 4).join(' ')}`),
      [
        '1 the result lacks the',
        '2 an envelope must be',
        '3 headers: expected an object',
        '4 time: expected ISO 8601',
        '5 time: expected ISO 8601',
      ],
    );
    t.deepEqual(await client.values('malformed', 'read_uncommitted'), []);
  },
);

kafkaTest(
  "keys go to the partitions that Java's partitioner chooses",
  async (t, { client, url }) => {
    await client.create('ours', 7);
    await client.create('theirs', 7);
    const keys = range(0, 1000).map((i) => `${'ü'.repeat(i % 5)}${i * 7919}`);
    const destination = await (await submit(t, url('ours'), {}, ['user.id']))(1);
    await append(
      destination,
      10,
      keys.map((id) => JSON.stringify({ user: { id } })),
    );
    await client.produce(
      'theirs',
      keys.map((key) => ({ key, value: '' })),
    );
    const places = async (topic: string): Promise<unknown[]> =>
      (await untilRead(() => client.consume(topic), 1000)).map(({ key, partition }) => [
        key,
        partition,
      ]);
    t.deepEqual(await places('ours'), await places('theirs'));
  },
);

kafkaTest(
  'every codec is written, in batches that a broker accepts',
  async (t, { client, url }) => {
    await client.create('codecs-out', 3);
    const lines = range(0, 2500).map((i) => `${i} ${'ab'.repeat(i % 1000)}`);
    const expected: string[] = [];
    for (const compression of ['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const) {
      const destination = await (await submit(t, url('codecs-out'), { compression }))(1);
      const own = lines.map((line) => `${compression} ${line}`);
      t.deepEqual(await append(destination, 10, own), []);
      expected.push(...own);
    }
    const messages = await untilRead(() => client.consume('codecs-out'), expected.length);
    t.deepEqual(messages.map(({ value }) => value).sort(), expected.sort());
    t.is(new Set(messages.map(({ partition }) => partition)).size, 3);
  },
);

kafkaTest(
  'progress and results in Kafka are read correctly after compaction',
  async (t, { client, url, place }) => {
    const eager = {
      'cleanup.policy': 'compact',
      'segment.ms': '1',
      'min.cleanable.dirty.ratio': '0',
      'delete.retention.ms': '0',
    };
    await client.create('compacted', 1, eager);
    await client.create('compacted-progress', 1, eager);
    const options = { progressTopic: 'compacted-progress' };
    const open = await submit(t, url('compacted'), options, ['id']);
    const destination = await open(3);
    for (const n of range(1, 6))
      await append(destination, n, [`{"id":"k","n":${n}}`, `{"id":${n}}`]);
    // The newest segment is never compacted, so another job writes after this one.
    const other = await (await submit(t, url('compacted'), options, ['id']))(1);
    await append(other, 1, ['{"id":"last"}']);
    const isCompacted = async (): Promise<boolean> =>
      (await client.values('compacted-progress')).length === 4 &&
      (await client.values('compacted')).length === 7;
    await until(isCompacted, { what: 'compaction' });
    await t.throwsAsync(open(2), { code: 'FENCED' });
    t.is((await open(4)).delivered, 5);
    t.deepEqual(
      await readAll(t, place, 'compacted', { url: url('compacted') }),
      await client.values('compacted'),
    );
  },
);

kafkaTest(
  'a deletion is a tombstone, and a truncation one for each committed key that has a value',
  async (t, { client, url }) => {
    await client.create('mirror', 1, SMALL_TOPIC);
    const open = await submit(t, url('mirror'), {}, ['id'], { keep: 'last', apply: true });
    const apply = async (epoch: number, to: number, lines: readonly string[]) => {
      const destination = await open(epoch);
      const block = parseLog(lines.map((line) => `${line}\n`).join(''), 'keyed');
      const from = destination.delivered ?? 0;
      return destination.append({ from, to, block, records: block.records() });
    };
    const put = (id: number, text = '') => `${id}\t${JSON.stringify({ id, text })}`;
    await apply(1, 10, [put(1), put(2), '\\D1\t{"id":1}']);
    await t.throwsAsync(apply(2, 20, [put(3), put(4, TOO_LARGE)]), {
      message: /a mirror leaves out no change/,
    });
    await apply(3, 20, [put(5), '\\X', put(2)]);
    await client.call('wait_for_markers', 'mirror');
    const messages = await client.consume('mirror');
    t.deepEqual(
      messages.map(({ key, value }) => `${value === null ? '-' : '+'}${key}`),
      ['+1', '+2', '-1', '+5', '-2', '-5', '+2'],
    );
  },
);
