/**
 * The Fetch request. The client library builds it; the response is parsed here, to keep the batches raw and
 * the errors per partition.
 *
 * Version 13 (Kafka 3.1) names the topic by its id, so it cannot read from a topic that was deleted and created
 * again. Older brokers get version 11.
 */
import type { ProtocolError, Reader } from '@platformatic/kafka';
import type { Cluster, Topic } from './cluster.ts';
import { kafka } from './load-kafka.ts';
import { type Batch, markerOf, splitBatches } from './record-batch.ts';

export const Isolation = { uncommitted: 0, committed: 1 } as const;

/** The most that one response holds, unless its first batch is larger. */
const RESPONSE_BYTES = 8 * 1024 * 1024;

export interface FetchRequest {
  readonly topic: Topic;
  /** These share a leader. The broker serves them in this order. */
  readonly partitions: readonly { readonly index: number; readonly offset: number }[];
  readonly partitionBytes: number;
  /** How long the broker may wait for data. */
  readonly waitMs: number;
  readonly isolation: keyof typeof Isolation;
}

export interface Fetched {
  readonly index: number;
  readonly error: ProtocolError | null;
  /** The last stable offset: every transaction before it has ended. */
  readonly stableOffset: number;
  readonly aborted: readonly { readonly producerId: bigint; readonly firstOffset: number }[];
  readonly records: Buffer;
}

export async function fetchPartitions(cluster: Cluster, request: FetchRequest): Promise<Fetched[]> {
  const { topic, waitMs } = request;
  const { createAPI, fetchV11, fetchV13 } = kafka();
  const hasIds = topic.id !== null && cluster.supports(fetchV13.api);
  const partitions = request.partitions.map(({ index, offset }) => ({
    partition: index,
    currentLeaderEpoch: topic.partitions[index].leaderEpoch,
    fetchOffset: BigInt(offset),
    lastFetchedEpoch: -1,
    partitionMaxBytes: request.partitionBytes,
  }));
  const topics = [{ topicId: hasIds ? topic.id : topic.name, partitions }];
  const connection = await cluster.leader(topic, request.partitions[0].index);
  const isolation = Isolation[request.isolation];
  const {
    api: { key, version },
    createRequest,
  } = hasIds ? fetchV13 : fetchV11;
  const api = createAPI<unknown[], Fetched[]>(
    key,
    version,
    createRequest,
    (_id, _key, _version, reader) => parseResponse(reader, hasIds),
    hasIds,
    hasIds,
  );
  return api.async(connection, waitMs, 1, RESPONSE_BYTES, isolation, 0, -1, topics, [], '');
}

/** Fetches from partition 0, and throws its error. */
export async function fetchFirstPartition(
  cluster: Cluster,
  request: Omit<FetchRequest, 'partitions'> & { readonly offset: number },
): Promise<Buffer> {
  const partitions = [{ index: 0, offset: request.offset }];
  const [fetched] = await fetchPartitions(cluster, { ...request, partitions });
  if (fetched?.error) throw fetched.error;
  // The response is empty while a quota is exceeded.
  return fetched?.records ?? Buffer.alloc(0);
}

/** `isFlexible`: arrays and bytes have compact lengths, and each structure ends with tagged fields. */
function parseResponse(reader: Reader, isFlexible: boolean): Fetched[] {
  const array = <T>(read: () => T): T[] => reader.readArray(read, isFlexible, isFlexible);
  const partition = (): Fetched => {
    const index = reader.readInt32();
    const code = reader.readInt16();
    reader.readInt64(); // high watermark
    const stableOffset = Number(reader.readInt64());
    reader.readInt64(); // log start offset
    const aborted = array(() => ({
      producerId: reader.readInt64(),
      firstOffset: Number(reader.readInt64()),
    }));
    reader.readInt32(); // preferred read replica
    const records = reader.readNullableBytes(isFlexible) ?? Buffer.alloc(0);
    const error = code === 0 ? null : new (kafka().ProtocolError)(code);
    return { index, error, stableOffset, aborted, records };
  };
  reader.readInt32(); // throttle time
  const code = reader.readInt16();
  if (code !== 0) throw new (kafka().ProtocolError)(code);
  reader.readInt32(); // session id
  return array(() => {
    if (isFlexible) reader.readUUID();
    else reader.readString(false);
    return array(partition);
  }).flat();
}

/**
 * The batches that a `read_committed` consumer sees, and the offset after the last fetched batch of any kind.
 * This follows `CompletedFetch` in Kafka's Java client.
 */
export function committedBatches({ records, aborted }: Fetched): {
  readonly batches: Batch[];
  readonly endOffset: number | null;
} {
  const all = splitBatches(records);
  const upcoming = aborted.toSorted((a, b) => a.firstOffset - b.firstOffset);
  const aborting = new Set<bigint>();
  let next = 0;
  const batches = all.filter((batch) => {
    for (; next < upcoming.length && upcoming[next].firstOffset < batch.endOffset; next++) {
      aborting.add(upcoming[next].producerId);
    }
    if (batch.producerId === null) return !batch.isControl;
    if (!batch.isControl) return !aborting.has(batch.producerId);
    if (markerOf(batch) === 'abort') aborting.delete(batch.producerId);
    return false;
  });
  return { batches, endOffset: all.at(-1)?.endOffset ?? null };
}
