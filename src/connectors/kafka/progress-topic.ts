/**
 * The compacted topic in which sinks keep their progress, in the same transactions as their results. Only its
 * partition 0 is used. A writer has two keys: `ID/epoch` for the attempt that has claimed it, and `ID/delivered`.
 *
 * Consumer offsets cannot hold the progress, because brokers expire them.
 */
import { sleep } from '../../core/index.ts';
import { failed, unavailable } from '../external/errors.ts';
import type { Cluster, Topic } from './cluster.ts';
import { hasCode, withErrors } from './failures.ts';
import { fetchFirstPartition } from './fetch.ts';
import { kafka } from './load-kafka.ts';
import { EARLIEST, LATEST, listOffsets } from './offsets.ts';
import type { Outgoing } from './producer.ts';
import { type Batch, decodeBatch, markerOf, splitBatches } from './record-batch.ts';

export const DEFAULT_PROGRESS_TOPIC = 'rainstorm-progress';
/** The newest segment is never compacted, and each opening reads all of it. */
const SEGMENT_BYTES = 16 * 1024 * 1024;
const CREATE_MS = 5000;
const CREATE_POLL_MS = 50;
const FETCH_BYTES = 4 * 1024 * 1024;
/** The usual number in production. A broker's own default is often 1. */
const REPLICAS = 3;
const TOPIC_RESOURCE = 2;

type Field = 'epoch' | 'delivered';

/** For submission: the topic is compacted, or can be created. */
export async function checkProgressTopic(
  cluster: Cluster,
  name: string,
  replicas: number,
): Promise<void> {
  if ((await cluster.findTopic(name)) === null) return create(cluster, name, replicas, true);
  const { results } = await kafka().describeConfigsV2.api.async(await cluster.controller(), [
    { resourceType: TOPIC_RESOURCE, resourceName: name, configurationKeys: ['cleanup.policy'] },
  ]);
  const policy = results[0].configs[0]?.value;
  if (policy === 'compact') return;
  const problem = `the topic ${name} has cleanup.policy=${policy}, so it would lose the job's progress`;
  throw failed(cluster.context, `${problem}; set cleanup.policy=compact on it`);
}

/** Creates the topic if it is missing, with at least as many `replicas` as the results have. */
export async function openProgressTopic(
  cluster: Cluster,
  name: string,
  replicas: number,
): Promise<Topic> {
  const found = await cluster.findTopic(name);
  if (found !== null) return found;
  await create(cluster, name, replicas, false);
  const { clock, signal } = cluster.context;
  for (let waited = 0; waited < CREATE_MS; waited += CREATE_POLL_MS) {
    await sleep(clock, CREATE_POLL_MS, signal);
    const topic = await cluster.findTopic(name);
    if (topic !== null) return topic;
  }
  return cluster.topic(name);
}

async function create(
  cluster: Cluster,
  name: string,
  replicas: number,
  isDryRun: boolean,
): Promise<void> {
  const configs = [
    { name: 'cleanup.policy', value: 'compact' },
    { name: 'segment.bytes', value: String(SEGMENT_BYTES) },
  ];
  const topic = {
    name,
    numPartitions: 1,
    replicationFactor: Math.max(replicas, Math.min(REPLICAS, cluster.known.brokers.length)),
    assignments: [],
    configs,
  };
  const { createTopicsV4, ProtocolError } = kafka();
  const request = createTopicsV4.api.async(
    await cluster.controller(),
    [topic],
    CREATE_MS,
    isDryRun,
  );
  const [{ errorCode, errorMessage }] = (await withErrors(request)).topics;
  if (errorCode === 0) return;
  const error = new ProtocolError(errorCode, errorMessage);
  if (hasCode(error, 'TOPIC_ALREADY_EXISTS')) return;
  if (error.canRetry || hasCode(error, 'INVALID_REPLICATION_FACTOR')) throw error;
  const problem = `cannot create the topic ${name} for the job's progress (${errorMessage ?? error.message})`;
  throw failed(
    cluster.context,
    `${problem}; create it with one partition and cleanup.policy=compact`,
  );
}

/** The message that sets `field` of the writer `id`. */
export function progressMessage(id: string, field: Field, value: number, time: number): Outgoing {
  const key = Buffer.from(`${id}/${field}`);
  return { key, value: Buffer.from(String(value)), headers: [], time, index: 0 };
}

/**
 * Reads what the topic says about one writer. It reads uncommitted data and applies the markers itself, because the
 * open transaction of any other writer would hide newer progress from `read_committed`.
 */
export class ProgressReader {
  /** The highest epoch that was claimed, also by a transaction that did not commit. */
  epoch = 0;
  /** As of the last commit. */
  delivered = 0;
  readonly #cluster: Cluster;
  readonly #topic: Topic;
  readonly #id: string;
  /** By producer id: the progress in its open transaction. */
  readonly #pending = new Map<bigint, number>();
  #offset: number | null = null;

  constructor(cluster: Cluster, topic: Topic, id: string) {
    this.#cluster = cluster;
    this.#topic = { ...topic, partitions: topic.partitions.slice(0, 1) };
    this.#id = id;
  }

  /** Continues up to the offset `end`, or to the current end of the topic. */
  async read(end?: number): Promise<void> {
    const [cluster, topic] = [this.#cluster, this.#topic];
    this.#offset ??= (await listOffsets(cluster, topic, EARLIEST))[0];
    const until = end ?? (await listOffsets(cluster, topic, LATEST, 'uncommitted'))[0];
    while (this.#offset < until) {
      const offset: number = this.#offset;
      const records = await fetchFirstPartition(cluster, {
        topic,
        offset,
        partitionBytes: FETCH_BYTES,
        waitMs: 1000,
        isolation: 'uncommitted',
      });
      for (const batch of splitBatches(records)) this.#apply(batch);
      if (this.#offset === offset) {
        throw unavailable(
          cluster.context,
          `offset ${offset} of ${topic.name} is not available yet`,
        );
      }
    }
  }

  #apply(batch: Batch): void {
    this.#offset = batch.endOffset;
    const { producerId } = batch;
    if (producerId === null) return;
    if (batch.isControl) {
      const delivered = this.#pending.get(producerId);
      this.#pending.delete(producerId);
      if (delivered !== undefined && markerOf(batch) === 'commit') this.delivered = delivered;
      return;
    }
    for (const { key, value } of decodeBatch(batch)) {
      const [name, number] = [key?.toString(), Number(value?.toString() ?? 0)];
      if (name === `${this.#id}/epoch`) this.epoch = Math.max(this.epoch, number);
      else if (name === `${this.#id}/delivered`) this.#pending.set(producerId, number);
    }
  }
}
