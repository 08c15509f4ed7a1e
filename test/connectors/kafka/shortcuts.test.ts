/** The sink's fast path against its general one, without a broker. */
import test from 'ava';
import { encodeBatch } from '../../../src/connectors/kafka/client/record-batch.ts';
import {
  partitionMessages,
  partitionValues,
} from '../../../src/connectors/kafka/sink/partitioner.ts';
import { type Random, seededRandom } from '../../../src/core/index.ts';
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
