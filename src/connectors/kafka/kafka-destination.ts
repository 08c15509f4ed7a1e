/**
 * A topic as a destination. Each append is one transaction that holds the results and the progress, so
 * `read_committed` consumers see each result once.
 *
 * Kafka fences in favor of the producer that started last, whatever its attempt's epoch. So opening has three steps:
 * 1. Read the progress topic, and give up if a higher epoch is in it. Without this, an old attempt and its
 *    successor would keep fencing each other.
 * 2. Start the producer, which fences the previous one and ends its transaction.
 * 3. Write a claim with this epoch, read up to it, and check the epoch again. Everything that an earlier producer
 *    committed is before the claim, also if the broker in step 1 was out of date.
 *
 * A fenced producer reports an outage, since Kafka fences after a transaction timeout too. Opening again then
 * shows whether there is a successor.
 */
import { assert, present } from '../../core/index.ts';
import type { SinkSpec } from '../../job/index.ts';
import type { CheckedContext } from '../connector.ts';
import type { DeliveryBatch, Destination, Rejection } from '../destination.ts';
import { failed, fenced } from '../external/errors.ts';
import { BadData } from './bad-data.ts';
import { Cluster, type KnownCluster, type Topic } from './cluster.ts';
import { translating } from './failures.ts';
import { MessageEncoder, type Part, type Schemas } from './message-encoder.ts';
import { type KafkaSinkOptions, parseUrl } from './options.ts';
import { partitionMessages, partitionValues } from './partitioner.ts';
import { type Outgoing, Producer } from './producer.ts';
import {
  DEFAULT_PROGRESS_TOPIC,
  openProgressTopic,
  ProgressReader,
  progressMessage,
} from './progress-topic.ts';
import { SchemaRegistry } from './schema-registry.ts';

export interface CheckedSink {
  readonly cluster: KnownCluster;
  /** For the parts that are written as Avro. */
  readonly schemaIds: Partial<Record<Part, number>>;
}

type Context = CheckedContext<KafkaSinkOptions, SinkSpec, CheckedSink>;

/** How old the number of partitions may be. */
const METADATA_MS = 5000;

export function transactionalId({ id }: { readonly id: string }): string {
  return `rainstorm-${id}`;
}

interface Opened {
  readonly cluster: Cluster;
  readonly producer: Producer;
  readonly topic: Topic;
  readonly progress: Topic;
  readonly schemas: Schemas;
}

export class KafkaDestination implements Destination {
  delivered = 0;
  readonly #context: Context;
  readonly #opened: Opened;
  readonly #encoder: MessageEncoder;
  #topic: Topic;
  #describedAt: number;
  /** The open transaction, if the broker rejected a part of it. It holds the other `count` messages. */
  #pending: { readonly to: number; readonly count: number } | null = null;

  static async open(context: Context, epoch: number): Promise<KafkaDestination> {
    const schemas = await loadSchemas(context);
    const cluster = await Cluster.connect(context, context.checked.cluster);
    try {
      const topic = await cluster.topic(parseUrl(context.url).topic);
      const name = context.options.progressTopic ?? DEFAULT_PROGRESS_TOPIC;
      const progress = await openProgressTopic(cluster, name, topic.replicas);
      const reader = new ProgressReader(cluster, progress, context.id);
      await reader.read();
      if (reader.epoch > epoch) throw fenced(context, { epoch, newest: reader.epoch }); // (1)
      const producer = await Producer.start(cluster, transactionalId(context)); // (2)
      const destination = new KafkaDestination(context, {
        cluster,
        producer,
        topic,
        progress,
        schemas,
      });
      await destination.#claim(epoch, reader); // (3)
      return destination;
    } catch (error) {
      cluster.close();
      throw error;
    }
  }

  private constructor(context: Context, opened: Opened) {
    this.#context = context;
    this.#opened = opened;
    this.#encoder = new MessageEncoder(context, opened.schemas);
    this.#topic = opened.topic;
    this.#describedAt = context.clock.now();
  }

  append(batch: DeliveryBatch): Promise<readonly Rejection[]> {
    return translating(this.#context, async () => {
      assert(batch.from === this.delivered, 'an append begins where the previous one ended');
      const pending = this.#pending;
      this.#pending = null;
      if (pending === null) {
        const rejections = await this.#write(batch);
        if (rejections.length > 0) return rejections;
      } else {
        const isRest = pending.to === batch.to && pending.count === batch.records.length;
        assert(isRest, 'a batch is repeated without its rejected records');
      }
      await this.#opened.producer.end('commit');
      this.delivered = batch.to;
      return [];
    });
  }

  async close(): Promise<void> {
    this.#opened.cluster.close();
  }

  async #claim(epoch: number, reader: ProgressReader): Promise<void> {
    const { producer, progress } = this.#opened;
    await producer.begin([{ name: progress.name, partitions: [0] }]);
    await reader.read(await this.#setProgress('epoch', epoch));
    await producer.end(reader.epoch > epoch ? 'abort' : 'commit');
    if (reader.epoch > epoch) throw fenced(this.#context, { epoch, newest: reader.epoch });
    this.delivered = reader.delivered;
  }

  /**
   * Begins a transaction with the records and the progress. If the broker rejects some, the transaction stays open for the next
   * append: aborting it would show the others twice to `read_uncommitted` consumers.
   */
  async #write(batch: DeliveryBatch): Promise<readonly Rejection[]> {
    const { from, to, block } = batch;
    const { clock, options } = this.#context;
    const { cluster, producer, progress } = this.#opened;
    const now = Math.floor(clock.wall());
    const isPlain = block !== undefined && this.#encoder.isPlain(block);
    const { messages, unreadable } = this.#encode(isPlain ? [] : batch.records, now);
    if (unreadable.length > 0) return unreadable;
    if (clock.now() - this.#describedAt > METADATA_MS) {
      this.#topic = await cluster.topic(this.#topic.name);
      this.#describedAt = clock.now();
    }
    const layout = { count: this.#topic.partitions.length, position: from };
    const partitions = isPlain
      ? partitionValues(block, now, layout)
      : partitionMessages(messages, layout);
    const topics = [
      { name: progress.name, partitions: [0] },
      { name: this.#topic.name, partitions: [...partitions.keys()] },
    ];
    await producer.begin(topics.filter(({ partitions }) => partitions.length > 0));
    const [{ rejections }] = await Promise.all([
      producer.send(this.#topic, partitions, options.compression ?? 'none'),
      this.#setProgress('delivered', to),
    ]);
    if (rejections.length > 0)
      this.#pending = { to, count: batch.records.length - rejections.length };
    return rejections;
  }

  #encode(
    records: readonly Buffer[],
    now: number,
  ): { messages: Outgoing[]; unreadable: Rejection[] } {
    const messages: Outgoing[] = [];
    const unreadable: Rejection[] = [];
    records.forEach((record, index) => {
      try {
        const { key, value, headers, time } = this.#encoder.encode(record, now);
        messages.push({ key, value, headers, time, index });
      } catch (error) {
        if (!(error instanceof BadData)) throw error;
        unreadable.push({ index, reason: error.message });
      }
    });
    return { messages, unreadable };
  }

  /** Returns the offset after the message. */
  async #setProgress(field: 'epoch' | 'delivered', value: number): Promise<number> {
    const { producer, progress } = this.#opened;
    const { id, clock } = this.#context;
    const message = progressMessage(id, field, value, Math.floor(clock.wall()));
    const { rejections, endOffsets } = await producer.send(
      progress,
      new Map([[0, [message]]]),
      'none',
    );
    if (rejections.length === 0)
      return present(endOffsets.get(0), 'a written message has an offset');
    const problem = `cannot write to ${progress.name}: ${rejections[0].reason}`;
    throw failed(this.#context, `${problem}; check that topic's settings and this machine's clock`);
  }
}

async function loadSchemas(context: Context): Promise<Schemas> {
  const schemas: Schemas = {};
  for (const part of ['key', 'value'] as const) {
    const id = context.checked.schemaIds[part];
    if (id === undefined) continue;
    const schema = await new SchemaRegistry(context).schema(id);
    if (schema === null)
      throw failed(context, `schema ${id} is no longer in the registry; restore it`);
    schemas[part] = { id, schema };
  }
  return schemas;
}
