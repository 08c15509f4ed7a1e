/** The connector's fast paths against its general ones, without a broker. */
import test from 'ava';
import {
  decodeBatch,
  encodeBatch,
  splitBatches,
} from '../../../src/connectors/kafka/client/record-batch.ts';
import {
  partitionMessages,
  partitionValues,
} from '../../../src/connectors/kafka/sink/partitioner.ts';
import {
  type Decoded,
  MessageDecoder,
} from '../../../src/connectors/kafka/source/message-decoder.ts';
import { type Random, seededRandom } from '../../../src/core/index.ts';
import { ByteSink } from '../../../src/kernels/index.ts';
import { blockOf } from '../result-blocks.ts';

const options = { producerId: 7n, producerEpoch: 1, sequence: 3, compression: 'none' } as const;

function below(random: Random, limit: number): number {
  return random.u32() % limit;
}

function pick<T>(random: Random, choices: readonly T[]): T {
  return choices[below(random, choices.length)];
}

test('plain values give the same partitions and record batches as one message for each', (t) => {
  const random = seededRandom(1);
  for (let round = 0; round < 60; round++) {
    const longest = pick(random, [1, 12, 140, 9000, 40_000]);
    const values = Array.from({ length: 1 + below(random, longest > 200 ? 8 : 400) }, () =>
      Buffer.alloc(below(random, longest), random.bytes(pick(random, [1, 11]))),
    );
    const time = 1_800_000_000_000 + round;
    const messages = values.map((value, index) => ({ key: null, value, headers: [], time, index }));
    const layout = { count: 1 + below(random, 4), position: below(random, 100_000) };
    const general = partitionMessages(messages, layout);
    const plain = partitionValues(blockOf(values), time, layout);
    t.deepEqual([...plain.keys()], [...general.keys()]);
    for (const [partition, list] of plain) {
      const expected = encodeBatch(general.get(partition) ?? [], options);
      t.true(encodeBatch(list, options).equals(expected));
      t.true(encodeBatch(list.messages(), options).equals(expected));
    }
  }
});

async function decode(format: string, values: readonly (Buffer | null)[]): Promise<object> {
  const messages = values.map((value) => ({ key: null, value, headers: [], time: 0 }));
  const [batch] = splitBatches(encodeBatch(messages, options));
  const context = { url: 'kafka://localhost/orders', options: {}, spec: { format } };
  const queue = { topic: 'orders', index: 0, take: () => decodeBatch(batch) };
  const decoded: Decoded = { text: new ByteSink(64), count: 0, rejected: [], runs: [] };
  await new MessageDecoder(context as never).decode(
    queue as never,
    { most: 9, bytes: 999 },
    decoded,
  );
  return { ...decoded, text: decoded.text.take() };
}

test('fetched values give the same records and dead letters together as one by one', async (t) => {
  const usual = ['{}', '{"a": [1.10, "\\n"]}', '["\xc3\xa9"]', '[NaN] '];
  const odd = ['', '7', ' {}', '{', '{}x', '["\xff"]', '[\n1]', '[\r1]', '{}\n', '{}\n{}'];
  for (const format of ['json', 'lines']) {
    for (const text of [...usual, ...odd]) {
      const values = [...usual, text, '[]'].map((value) => Buffer.from(value, 'latin1'));
      // A tombstone gives no record, but has the whole batch converted one by one.
      t.deepEqual(await decode(format, values), await decode(format, [...values, null]), text);
    }
  }
});
