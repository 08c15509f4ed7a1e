/** The order in which the messages of several partitions are released, without a broker. */
import test from 'ava';
import { encodeBatch, splitBatches } from '../../../src/connectors/kafka/client/record-batch.ts';
import { KeyOrder } from '../../../src/connectors/kafka/source/key-order.ts';
import { PartitionQueue } from '../../../src/connectors/kafka/source/partition-queue.ts';
import { RecentKeys } from '../../../src/connectors/kafka/source/recent-keys.ts';

const PRODUCER = { producerId: 7n, producerEpoch: 1, sequence: 0, compression: 'none' } as const;
const NOW = 60_000;

/** A message such as `a5` has the key `a` and the time 5. */
function batchOf(names: string[], offset: number): Buffer {
  const messages = names.map((name) => ({
    key: Buffer.from(name[0]),
    value: Buffer.from(name),
    headers: [],
    time: Number(name.slice(1)),
  }));
  const bytes = encodeBatch(messages, PRODUCER);
  bytes.writeBigInt64BE(BigInt(offset));
  return bytes;
}

function topicOf(partitions: number, end = Number.POSITIVE_INFINITY, recent = new RecentKeys()) {
  const queues = Array.from(
    { length: partitions },
    (_, index) => new PartitionQueue('t', index, { offset: 0, end }),
  );
  const clock = { time: NOW, wall: () => clock.time };
  const order = new KeyOrder(clock, { rejects: true, recent });
  const rejected: string[] = [];
  return {
    queues,
    clock,
    rejected,
    longWait: () => order.takeLongWait()?.message.value?.toString(),
    remember(index: number, names: string[], isPartial = false): void {
      const messages = names.map((name) => ({ key: name[0], time: Number(name.slice(1)) }));
      order.remember(queues[index], { topic: 't', index, messages, isPartial });
    },
    withhold(index: number, names: string[]): void {
      queues[index].withheld.add({ records: batchOf(names, queues[index].fetchOffset) });
    },
    fetch(index: number, names: string[], { unread = 0, at = NOW } = {}): void {
      const queue = queues[index];
      if (names.length > 0) {
        const batches = splitBatches(batchOf(names, queue.fetchOffset));
        queue.add(batches, queue.fetchOffset + names.length);
      }
      queue.stableOffset = queue.fetchOffset + unread;
      queue.fetchedAt = at;
    },
    /** All groups that can be read now, each from its last partition to its first. */
    read(): string[] {
      const groups: string[] = [];
      for (;;) {
        order.release(queues);
        const taken = queues.toReversed().flatMap((queue) => {
          const messages = queue.take(99, 999);
          for (const { offset, value } of messages)
            if (queue.disordered.has(offset)) rejected.push(`${value}`);
          return messages;
        });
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
  t.deepEqual(topic.rejected, []);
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

test('an open transaction delays only newer messages of its keys, and a long wait is reported', (t) => {
  const topic = topicOf(2);
  topic.fetch(0, []);
  topic.withhold(0, ['a2', 'b9']);
  topic.fetch(1, ['a1', 'b3', 'c4', 'a5']);
  t.deepEqual(topic.read(), ['a1 b3 c4']);
  t.is(topic.longWait(), undefined);
  topic.clock.time += 60_000;
  t.deepEqual(topic.read(), []);
  t.is(topic.longWait(), 'a5');
  topic.fetch(0, ['a2', 'b9']);
  t.deepEqual(topic.read(), ['a2', 'a5 b9']);
  t.deepEqual(topic.rejected, []);
});

test('a message no longer waits once the transaction is aborted', (t) => {
  const topic = topicOf(2);
  topic.fetch(0, []);
  topic.withhold(0, ['a2']);
  topic.fetch(1, ['a5']);
  t.deepEqual(topic.read(), []);
  topic.queues[0].add([], 2);
  t.deepEqual(topic.read(), ['a5']);
});

for (const [problem, first] of [
  ['a timestamp that is too high', ['x99', 'a1']],
  ['equal timestamps', ['x9', 'a5']],
] as const) {
  test(`a key whose order is lost to ${problem} has its second message rejected`, (t) => {
    const topic = topicOf(2);
    topic.fetch(0, [...first]);
    topic.fetch(1, ['a5']);
    topic.read();
    t.deepEqual(topic.rejected, [first[1]]);
  });
}

test('once keys move, a delayed message is rejected if its key may have left the memory', (t) => {
  const topic = topicOf(2, Number.POSITIVE_INFINITY, new RecentKeys(1));
  topic.fetch(0, []);
  const read = (index: number, names: string[]): void => {
    for (const name of names) {
      topic.fetch(index, [name]);
      topic.read();
    }
  };
  read(1, ['a5', 'b6', 'c7', 'd1', 'e8']);
  t.deepEqual(topic.rejected, []);
  read(0, ['e9', 'a1']);
  t.deepEqual(topic.rejected, ['a1']);
});

for (const [next, rejected] of [
  [['a4'], ['a4']],
  [['b6', 'c3', 'a7'], []],
  [['c1'], ['c1']],
] as const) {
  test(`after a restart, ${next} is checked against the messages that were read before`, (t) => {
    const topic = topicOf(2);
    topic.remember(1, ['x2', 'a5'], true);
    topic.remember(0, ['a3', 'b7']);
    topic.fetch(0, [...next]);
    topic.fetch(1, []);
    topic.read();
    t.deepEqual(topic.rejected, [...rejected]);
  });
}
