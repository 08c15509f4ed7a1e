/** Turns a batch of results into the messages of each topic and partition. The same batch is divided in the same way again. */
import type { SinkSpec } from '../../../job/index.ts';
import type { ConnectorContext } from '../../connector.ts';
import type { DeliveryBatch, Rejection } from '../../destination.ts';
import { BadData } from '../../schemas/bad-data.ts';
import type { Topic } from '../client/cluster.ts';
import type { KafkaSinkOptions } from '../client/options.ts';
import type { Messages, Outgoing } from '../client/sender.ts';
import { LiveKeys } from './live-keys.ts';
import { MessageEncoder } from './message-encoder.ts';
import type { OutputTopics } from './output-topics.ts';
import { partitionMessages, partitionOf, partitionValues } from './partitioner.ts';
import type { Division } from './progress-reader.ts';
import type { Schemas } from './sink-schemas.ts';

type Context = ConnectorContext<KafkaSinkOptions, SinkSpec>;

interface Target {
  readonly topic: Topic;
  readonly division: Division;
}

export interface TopicShare extends Target {
  /** By partition, without the partitions that have theirs already. */
  readonly messages: ReadonlyMap<number, Messages>;
}

export type DividedBatch =
  | { readonly kind: 'unreadable'; readonly rejections: readonly Rejection[] }
  | {
      readonly kind: 'divided';
      readonly records: number;
      /** A sink with one topic always has one. */
      readonly shares: readonly TopicShare[];
      readonly hasAllKeys: boolean;
    };

type Placed = Outgoing & { readonly partition?: number };

interface Encoded {
  readonly byTopic: Map<string, Placed[]>;
  readonly rejections: Rejection[];
}

export class BatchDivider {
  readonly #context: Context;
  readonly #topics: OutputTopics;
  readonly #encoder: MessageEncoder;

  constructor(context: Context, topics: OutputTopics, schemas: Schemas) {
    this.#context = context;
    this.#topics = topics;
    this.#encoder = new MessageEncoder(context, schemas);
  }

  /** @param earlier how the batch was divided for a transaction that only some partitions have committed */
  async divide(batch: DeliveryBatch, earlier: readonly Division[]): Promise<DividedBatch> {
    const { from, block } = batch;
    const now = Math.floor(this.#context.clock.wall());
    const { only } = this.#topics;
    const single = only === null ? null : await this.#targetOf(only, earlier);
    const layoutOf = ({ division }: Target) => ({ count: division.partitions, position: from });
    // Plain results need no encoding: they become values as they are, without keys.
    if (single !== null && block?.hasOnlyPuts === true && this.#encoder.isPlain(block)) {
      const share = shareOf(single, partitionValues(block, now, layoutOf(single)));
      return { kind: 'divided', records: block.count, shares: [share], hasAllKeys: false };
    }
    const { byTopic, rejections } = await this.#encode(batch, now, single);
    const shares: TopicShare[] = [];
    for (const [name, messages] of byTopic) {
      const target = single ?? (await this.#targetOf(name, earlier));
      if (target !== null) {
        shares.push(shareOf(target, partitionMessages(messages, layoutOf(target))));
        continue;
      }
      const reason = `the topic ${name} does not exist; create it`;
      for (const { index } of messages) rejections.push({ index, reason });
    }
    if (rejections.length > 0) return { kind: 'unreadable', rejections };
    const hasAllKeys = [...byTopic.values()].every((list) => list.every(({ key }) => key !== null));
    return { kind: 'divided', records: batch.records.length, shares, hasAllKeys };
  }

  async #targetOf(name: string, earlier: readonly Division[]): Promise<Target | null> {
    const topic = await this.#topics.find(name);
    if (topic === null) return null;
    const fresh = { topic: name, partitions: topic.partitions.length, kept: [] };
    return { topic, division: earlier.find((division) => division.topic === name) ?? fresh };
  }

  /**
   * A deletion becomes a tombstone. A truncation becomes a tombstone for each key in the topic or
   * earlier in the batch.
   */
  async #encode(
    { records, block }: DeliveryBatch,
    now: number,
    single: Target | null,
  ): Promise<Encoded> {
    const messages: Placed[] = [];
    const byTopic = new Map(single === null ? [] : [[single.topic.name, messages]]);
    const rejections: Rejection[] = [];
    const truncates =
      block?.hasOnlyPuts === false && records.some((_, i) => block.operationAt(i) === 'truncate');
    const live = truncates && single ? await LiveKeys.of(this.#topics.cluster, single.topic) : null;
    const valueAt = block && (await this.#encoder.valuesOf(block, this.#context.kernels));
    records.forEach((record, index) => {
      const operation = block?.operationAt(index) ?? 'put';
      if (operation === 'truncate') {
        if (live === null) rejections.push({ index, reason: 'a pattern cannot be truncated' });
        for (const { partition, key } of live?.take() ?? [])
          messages.push({ key, value: null, headers: [], time: now, index, partition });
        return;
      }
      try {
        const name = this.#topics.nameOf(this.#encoder.topicOf(record));
        const { key, value, headers, time } =
          operation === 'put'
            ? this.#encoder.encode(record, now, block?.typesAt(index), valueAt?.(index))
            : this.#encoder.tombstone(record, now);
        const list = byTopic.get(name) ?? [];
        if (list.length === 0) byTopic.set(name, list);
        list.push({ key, value, headers, time, index });
        if (key !== null && live !== null && single !== null)
          live.apply(partitionOf(key, single.division.partitions), { key, value });
      } catch (error) {
        if (!(error instanceof BadData)) throw error;
        rejections.push({ index, reason: error.message });
      }
    });
    return { byTopic, rejections };
  }
}

function shareOf(target: Target, messages: Map<number, Messages>): TopicShare {
  for (const partition of target.division.kept) messages.delete(partition);
  return { ...target, messages };
}
