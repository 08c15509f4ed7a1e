/**
 * Writes batches of results to Kafka without transactions, for brokers that have none. The broker keeps no progress and
 * fences no writer, so a batch whose acknowledgement was lost is written again.
 */
import type { DeliveryBatch, Destination, Rejection } from '../../destination.ts';
import { changeRejected } from '../../external/mirror-errors.ts';
import { Cluster } from '../client/cluster.ts';
import { translating } from '../client/failures.ts';
import { Sender } from '../client/sender.ts';
import { BatchDivider } from './batch-divider.ts';
import type { Context } from './kafka-destination.ts';
import { OutputTopics } from './output-topics.ts';
import { loadSchemas } from './sink-schemas.ts';

export class AtLeastOnceDestination implements Destination {
  readonly delivered = null;
  readonly allowsDuplicates = true;
  readonly #context: Context;
  readonly #cluster: Cluster;
  readonly #divider: BatchDivider;
  readonly #sender: Sender;
  /** The end of the last batch that the broker has taken. Delivery repeats one without the rejected messages. */
  #writtenTo: number | null = null;

  static async open(context: Context): Promise<AtLeastOnceDestination> {
    const schemas = await loadSchemas(context, context.checked.schemaIds);
    const cluster = await Cluster.connect(context, context.checked.cluster);
    try {
      const divider = new BatchDivider(context, await OutputTopics.open(cluster), schemas);
      return new AtLeastOnceDestination(context, cluster, divider);
    } catch (error) {
      cluster.close();
      throw error;
    }
  }

  private constructor(context: Context, cluster: Cluster, divider: BatchDivider) {
    this.#context = context;
    this.#cluster = cluster;
    this.#divider = divider;
    this.#sender = new Sender(cluster, null);
  }

  async append(batch: DeliveryBatch): Promise<readonly Rejection[]> {
    if (batch.to === this.#writtenTo) return [];
    const rejections = await translating(this.#context, () => this.#write(batch));
    const { apply, isMaintained } = this.#context.spec;
    if (rejections.length > 0 && (apply || isMaintained)) {
      throw changeRejected(this.#context, batch, rejections);
    }
    return rejections;
  }

  async close(): Promise<void> {
    this.#cluster.close();
  }

  async #write(batch: DeliveryBatch): Promise<readonly Rejection[]> {
    const divided = await this.#divider.divide(batch, []);
    if (divided.kind === 'unreadable') return divided.rejections;
    const compression = this.#context.options.compression ?? 'none';
    const results = await Promise.all(
      divided.shares.map(({ topic, messages }) => this.#sender.send(topic, messages, compression)),
    );
    this.#writtenTo = batch.to;
    return results.flatMap(({ rejections }) => rejections);
  }
}
