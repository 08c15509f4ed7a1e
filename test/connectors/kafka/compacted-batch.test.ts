/** A batch with a tombstone, whose base time compaction has replaced by the time to delete it. */
import test from 'ava';
import { kafka } from '../../../src/connectors/kafka/client/load-kafka.ts';
import { encodeBatch, splitBatches } from '../../../src/connectors/kafka/client/record-batch.ts';
import { PartitionQueue } from '../../../src/connectors/kafka/source/partition-queue.ts';

const AT = { crc: 17, attributes: 21, maxTime: 35 };
const DELETE_HORIZON = 0x40;
const PRODUCER = { producerId: 7n, producerEpoch: 0, sequence: 0, compression: 'none' } as const;

test('the delete horizon of a Kafka batch is not the time of its messages', (t) => {
  // The first message only sets the base time, and is not read.
  const messages = [9000, 1000].map((time) => ({ key: null, value: null, headers: [], time }));
  const bytes = encodeBatch(messages, PRODUCER);
  bytes.writeInt16BE(DELETE_HORIZON, AT.attributes);
  bytes.writeBigInt64BE(1000n, AT.maxTime);
  bytes.writeUInt32BE(kafka().crc32c(bytes.subarray(AT.attributes)), AT.crc);
  const queue = new PartitionQueue('orders', 0, { offset: 1, end: 2 });
  queue.add(splitBatches(bytes), 2);
  t.is(queue.nextTime, 1000);
  t.like(queue.take(1, 1)[0], { offset: 1, time: 1000 });
});
