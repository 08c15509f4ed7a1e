/** Reads the oldest messages of a source without moving anything, so that a query can infer their types. */
import { ByteSink } from '../../../kernels/index.ts';
import type { Cluster } from '../client/cluster.ts';
import { EARLIEST, LATEST, listOffsets } from '../client/offsets.ts';
import { Gaps } from './gaps.ts';
import { type Decoded, MessageDecoder } from './message-decoder.ts';
import { currentTopics, type SourceContext } from './source-topics.ts';
import { TopicReader } from './topic-reader.ts';

const RECORDS_MAX = 10_000;

/** About `bytes` of records, one on each line. */
export async function firstMessages(
  source: SourceContext,
  cluster: Cluster,
  bytes: number,
  decoder = new MessageDecoder(source),
): Promise<Uint8Array> {
  const context = { ...source, spec: { ...source.spec, follow: false } };
  const ranges = await Promise.all(
    (await currentTopics(context, cluster)).map(async (topic) => ({
      topic,
      offsets: await listOffsets(cluster, topic, EARLIEST, 'committed'),
      ends: await listOffsets(cluster, topic, LATEST, 'committed'),
    })),
  );
  let change = Promise.withResolvers<void>();
  const changed = (): void => change.resolve();
  const gaps = new Gaps(context);
  const reader = new TopicReader({ context, cluster, ranges, absent: [], gaps, changed });
  const decoded: Decoded = { text: new ByteSink(2 * bytes), count: 0, rejected: [], runs: [] };
  const isEnough = (): boolean =>
    decoded.text.length >= bytes || decoded.count + decoded.rejected.length >= RECORDS_MAX;
  try {
    while (!isEnough() && !reader.queues.every((queue) => queue.hasEnded)) {
      reader.throwIfFailed();
      change = Promise.withResolvers();
      const queue = reader.queues.find(({ isEmpty }) => !isEmpty);
      if (queue === undefined) await change.promise;
      else await decoder.decode(queue, { most: RECORDS_MAX, bytes }, decoded);
      reader.resume();
    }
    return decoded.text.bytes.subarray(0, decoded.text.length);
  } finally {
    reader.close();
  }
}
