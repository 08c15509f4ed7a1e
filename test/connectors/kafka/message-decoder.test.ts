/** Which fetched values become records, without a broker. */
import test from 'ava';
import {
  decodeBatch,
  encodeBatch,
  splitBatches,
} from '../../../src/connectors/kafka/client/record-batch.ts';
import {
  type Decoded,
  MessageDecoder,
} from '../../../src/connectors/kafka/source/message-decoder.ts';
import { ByteSink } from '../../../src/kernels/index.ts';

const options = { producerId: 7n, producerEpoch: 1, sequence: 3, compression: 'none' } as const;

async function decode(
  format: string,
  texts: readonly (string | null)[],
  source: object = {},
): Promise<object> {
  const values = texts.map((text) => (text === null ? null : Buffer.from(text, 'latin1')));
  const messages = values.map((value) => ({ key: null, value, headers: [], time: 0 }));
  const [batch] = splitBatches(encodeBatch(messages, options));
  const context = { url: 'kafka://localhost/orders', options: source, spec: { format } };
  const queue = {
    topic: 'orders',
    index: 0,
    take: () => decodeBatch(batch),
    disordered: new Map(),
  };
  const decoded: Decoded = { text: new ByteSink(4), count: 0, rejected: [], runs: [] };
  await new MessageDecoder(context as never).decode(
    queue as never,
    { most: 99, bytes: 999 },
    decoded,
  );
  const lines = Buffer.from(decoded.text.take()).toString('latin1');
  return { lines, rejected: decoded.rejected.map(({ offset }) => offset) };
}

test('each value becomes one line or a dead letter with its offset, and a tombstone neither', async (t) => {
  const valid = ['[1.10]', '7', null, '[\r\n1]', '["\xc3\xa9"]'];
  const invalid = ['', '{', '{}x', '["\xff"]', '{}\n{}'];
  t.deepEqual(await decode('json', [...invalid, ...valid]), {
    lines: '[1.10]\n7\n[  1]\n["\xc3\xa9"]\n',
    rejected: invalid.map((_, index) => `orders/0@${index}`),
  });
  t.deepEqual(await decode('lines', ['', 'a\n', 'b\nc', null, '\xff']), {
    lines: '\na\n\xff\n',
    rejected: ['orders/0@2'],
  });
});

test("Java's longs and ints are read with all their digits, and other sizes are rejected", async (t) => {
  const values = ['\x7f'.padEnd(8, '\xff'), '\xff'.repeat(8), '\0\0\x01\0'];
  t.deepEqual(await decode('lines', values, { valueFormat: 'long' }), {
    lines: '9223372036854775807\n-1\n',
    rejected: ['orders/0@2'],
  });
  t.like(await decode('json', values, { valueFormat: 'int' }), { lines: '256\n' });
});

test("a job that keeps rows by key rejects a tombstone, unless it repeats Debezium's deletion", async (t) => {
  const sent = [
    ['a', '{"op":"d"}'],
    ['a', null],
    ['b', null],
    ['c', '{"payload":{"op":"d"}}'],
    ['c', null],
    ['d', '{"op":"u"}'],
    ['d', null],
  ] as const;
  const messages = sent.map(([key, value], offset) => {
    return { key: Buffer.from(key), value: value && Buffer.from(value), headers: [], offset };
  });
  const context = { url: 'kafka://localhost/orders', options: {}, spec: { format: 'json' } };
  for (const size of [1, messages.length]) {
    const unread = [...messages];
    const take = () => unread.splice(0, size);
    const queue = { topic: 'orders', index: 0, take, disordered: new Map() };
    const decoder = new MessageDecoder(context as never, { rejectsTombstones: true });
    const decoded: Decoded = { text: new ByteSink(4), count: 0, rejected: [], runs: [] };
    while (unread.length > 0)
      await decoder.decode(queue as never, { most: 99, bytes: 999 }, decoded);
    t.deepEqual(
      decoded.rejected.map(({ offset }) => offset),
      ['orders/0@2', 'orders/0@6'],
    );
  }
});
