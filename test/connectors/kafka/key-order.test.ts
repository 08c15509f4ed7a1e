/** The order in which the messages of several partitions are released, without a broker. */
import test from 'ava';
import { encodeBatch, splitBatches } from '../../../src/connectors/kafka/client/record-batch.ts';
import { KeyOrder } from '../../../src/connectors/kafka/source/key-order.ts';
import { PartitionQueue } from '../../../src/connectors/kafka/source/partition-queue.ts';

const PRODUCER = { producerId: 7n, producerEpoch: 1, sequence: 0, compression: 'none' } as const;
const NOW = 60_000;

function topicOf(partitions: number, end = Number.POSITIVE_INFINITY) {
  const queues = Array.from(
    { length: partitions },
    (_, index) => new PartitionQueue('t', index, { offset: 0, end }),
  );
  const order = new KeyOrder({ wall: () => NOW });
  return {
    queues,
    /** A message such as `a5` has the key `a` and the time 5. */
    fetch(index: number, names: string[], { unread = 0, at = NOW } = {}): void {
      const queue = queues[index];
      const messages = names.map((name) => ({
        key: Buffer.from(name[0]),
        value: Buffer.from(name),
        headers: [],
        time: Number(name.slice(1)),
      }));
      if (messages.length > 0) {
        const bytes = encodeBatch(messages, PRODUCER);
        bytes.writeBigInt64BE(BigInt(queue.fetchOffset));
        queue.add(splitBatches(bytes), queue.fetchOffset + messages.length);
      }
      queue.stableOffset = queue.fetchOffset + unread;
      queue.fetchedAt = at;
    },
    /** All groups that can be read now, each from its last partition to its first. */
    read(): string[] {
      const groups: string[] = [];
      for (;;) {
        order.release(queues);
        const taken = queues.toReversed().flatMap((queue) => queue.take(99, 999));
        if (taken.length === 0) return groups;
        groups.push(taken.map(({ value }) => value).join(' '));
      }
    },
  };
}

test('partitions alternate only where a key has moved', (t) => {
  const topic = topicOf(2);
  topic.fetch(0, ['a1', 'b3', 'c7']);
  topic.fetch(1, ['c2', 'd4', 'a5', 'd6']);
  t.deepEqual(topic.read(), ['c2 d4 a1 b3', 'a5 d6 c7']);
});

test('a partition keeps its order when its timestamps go backwards', (t) => {
  const topic = topicOf(2);
  topic.fetch(0, ['a9', 'a1']);
  topic.fetch(1, ['a5']);
  t.deepEqual(topic.read(), ['a5', 'a9 a1']);
});

test('a message waits for each partition that may have an older one, and so does its position', (t) => {
  const topic = topicOf(2);
  topic.fetch(1, ['a5']);
  t.deepEqual(topic.read(), []);
  topic.fetch(0, ['b1'], { unread: 1 });
  t.deepEqual(topic.read(), ['b1']);
  t.deepEqual(
    topic.queues.map(({ position }) => position),
    [1, 0],
  );
  topic.fetch(0, ['a2']);
  t.deepEqual(topic.read(), ['a2', 'a5']);
});

test('a partition that was caught up long ago is fetched first', (t) => {
  const topic = topicOf(2);
  topic.fetch(0, [], { at: 0 });
  topic.fetch(1, ['a5']);
  t.deepEqual(topic.read(), []);
  topic.fetch(0, []);
  t.deepEqual(topic.read(), ['a5']);
});

test('a bounded read waits for the messages behind an open transaction', (t) => {
  const topic = topicOf(2, 1);
  topic.fetch(0, []);
  topic.fetch(1, ['a5']);
  t.deepEqual(topic.read(), []);
  topic.fetch(0, ['a1']);
  t.deepEqual(topic.read(), ['a1', 'a5']);
});
