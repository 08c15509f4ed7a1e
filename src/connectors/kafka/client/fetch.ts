/**
 * The Fetch request. The client library builds it; the response is parsed here, to keep the batches raw and
 * the errors per partition.
 *
 * Version 13 (Kafka 3.1) names the topic by its id, so it cannot read from a topic that was deleted and created
 * again.
 */
import type { ProtocolError, Reader } from '@platformatic/kafka';
import { present } from '../../../core/index.ts';
import { temporary } from '../../external/errors.ts';
import { retrying } from '../../external/outage.ts';
import type { Cluster, Topic } from './cluster.ts';
import { kafka } from './load-kafka.ts';
import { type Batch, markerOf, splitBatches } from './record-batch.ts';

export const Isolation = { uncommitted: 0, committed: 1 } as const;

/** The most that one response holds, unless its first batch or the limit for a partition is larger. */
const RESPONSE_BYTES = 8 * 1024 * 1024;
/** The first version with each feature. */
const SINCE = { logStart: 5, sessions: 7, replicas: 11, flexible: 12, topicIds: 13 } as const;

interface FetchedFrom {
  readonly topic: Topic;
  readonly index: number;
  readonly offset: number;
}

export interface FetchRequest {
  /** These share a leader. The broker serves them in this order. */
  readonly partitions: readonly FetchedFrom[];
  readonly partitionBytes: number;
  /** How long the broker may wait for data. */
  readonly waitMs: number;
  readonly isolation: keyof typeof Isolation;
}

export interface Fetched {
  /** The topic's name. */
  readonly topic: string;
  readonly index: number;
  readonly error: ProtocolError | null;
  readonly highWatermark: number;
  /** The last stable offset: every transaction before it has ended. */
  readonly stableOffset: number;
  readonly aborted: readonly { readonly producerId: bigint; readonly firstOffset: number }[];
  readonly records: Buffer;
}

interface Response {
  readonly throttleTimeMs: number;
  readonly partitions: Fetched[];
}

/** Over its quota, a client gets an empty response with a throttle time, and asks again after that time. */
export function fetchPartitions(cluster: Cluster, request: FetchRequest): Promise<Fetched[]> {
  const { context } = cluster;
  let isThrottled = false;
  const once = async (): Promise<Fetched[]> => {
    isThrottled = false;
    const { partitions, throttleTimeMs } = await send(cluster, request);
    isThrottled = partitions.length === 0 && throttleTimeMs > 0;
    if (isThrottled) throw temporary(context, 'the fetch quota of this client is exceeded');
    return partitions;
  };
  return retrying(context, once, { firstPauseMs: 1, when: () => isThrottled });
}

async function send(cluster: Cluster, request: FetchRequest): Promise<Response> {
  const { waitMs, partitions: wanted } = request;
  const leader = await cluster.leader(wanted[0].topic, wanted[0].index);
  const newest = wanted.some(({ topic }) => topic.id === null) ? SINCE.topicIds - 1 : undefined;
  const {
    api: { key, version },
    createRequest,
  } = leader.negotiate('fetch', newest);
  const partitionOf = ({ topic, index, offset }: FetchedFrom): object => ({
    partition: index,
    currentLeaderEpoch: topic.partitions[index].leaderEpoch,
    fetchOffset: BigInt(offset),
    lastFetchedEpoch: -1,
    partitionMaxBytes: request.partitionBytes,
  });
  const byTopic = Map.groupBy(wanted, ({ topic }) =>
    version >= SINCE.topicIds ? topic.id : topic.name,
  );
  const topics = [...byTopic].map(([topicId, own]) => ({
    topicId,
    partitions: own.map(partitionOf),
  }));
  const nameOf = (topicId: string): string =>
    present(byTopic.get(topicId), 'a broker answers for the topics in the request')[0].topic.name;
  const isFlexible = version >= SINCE.flexible;
  const api = kafka().createAPI<unknown[], Response>(
    key,
    version,
    createRequest,
    (_id, _key, _version, reader) => parseResponse(reader, version, nameOf),
    isFlexible,
    isFlexible,
  );
  const isolation = Isolation[request.isolation];
  const responseBytes = Math.max(RESPONSE_BYTES, request.partitionBytes);
  const values = [waitMs, 1, responseBytes, isolation, 0, -1, topics, [], ''];
  return leader.send(api, ...values);
}

/** Fetches from one partition, and throws its error. */
export async function fetchPartition(
  cluster: Cluster,
  request: Omit<FetchRequest, 'partitions'> & FetchedFrom,
): Promise<Fetched> {
  const [fetched] = await fetchPartitions(cluster, { ...request, partitions: [request] });
  if (fetched === undefined) throw temporary(cluster.context, 'a fetch returned no partition');
  if (fetched.error) throw fetched.error;
  return fetched;
}

/** Throws unless the topic may be read. Listing offsets needs only the permission Describe, so that proves nothing. */
export async function checkRead(cluster: Cluster, topic: Topic, endOffset: number): Promise<void> {
  const { partitions } = await send(cluster, {
    partitions: [{ topic, index: 0, offset: endOffset }],
    partitionBytes: 1,
    waitMs: 0,
    isolation: 'committed',
  });
  // Submission cannot wait for a quota, so an empty response passes.
  if (partitions[0]?.error) throw partitions[0].error;
}

/** In a flexible version, arrays and bytes have compact lengths, and each structure ends with tagged fields. */
function parseResponse(
  reader: Reader,
  version: number,
  nameOf: (topicId: string) => string,
): Response {
  const isFlexible = version >= SINCE.flexible;
  const array = <T>(read: () => T): T[] => reader.readArray(read, isFlexible, isFlexible);
  const partition = (topic: string): Fetched => {
    const index = reader.readInt32();
    const code = reader.readInt16();
    const highWatermark = Number(reader.readInt64());
    const stableOffset = Number(reader.readInt64());
    if (version >= SINCE.logStart) reader.readInt64(); // log start offset
    const aborted = array(() => ({
      producerId: reader.readInt64(),
      firstOffset: Number(reader.readInt64()),
    }));
    if (version >= SINCE.replicas) reader.readInt32(); // preferred read replica
    const records = reader.readNullableBytes(isFlexible) ?? Buffer.alloc(0);
    const error = code === 0 ? null : new (kafka().ProtocolError)(code);
    return { topic, index, error, highWatermark, stableOffset, aborted, records };
  };
  const throttleTimeMs = reader.readInt32();
  if (version >= SINCE.sessions) {
    const code = reader.readInt16();
    if (code !== 0) throw new (kafka().ProtocolError)(code);
    reader.readInt32(); // session id
  }
  const partitions = array(() => {
    const topic = nameOf(
      version >= SINCE.topicIds ? reader.readUUID() : reader.readString(isFlexible),
    );
    return array(() => partition(topic));
  }).flat();
  return { throttleTimeMs, partitions };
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
