/**
 * A transactional producer, for one producer epoch.
 *
 * It repeats a request only if the broker has said that it did nothing. After any other failure it is discarded,
 * and its successor's higher producer epoch voids whatever is still in flight. A delayed `EndTxn` could otherwise
 * commit half of the next transaction.
 */
import type { produceV8 } from '@platformatic/kafka';
import { present } from '../../core/index.ts';
import type { Rejection } from '../destination.ts';
import { byLeader, type Cluster, REQUEST_TIMEOUT_MS, type Topic } from './cluster.ts';
import { hasCode, withErrors } from './failures.ts';
import { kafka } from './load-kafka.ts';
import { patiently } from './patiently.ts';
import {
  type Compression,
  encodeBatch,
  type Message,
  PlainValues,
  type ProducerIdentity,
  sizeOf,
} from './record-batch.ts';

/** How long the open transaction of a dead writer can hold back consumers. It is also Java's default. */
const TRANSACTION_TIMEOUT_MS = 60_000;
/** Below the default `message.max.bytes`. A batch that a topic finds too large is halved. */
const BATCH_BYTES = 1_000_000;
const ALL_REPLICAS = -1;
const TOO_LARGE = ['MESSAGE_TOO_LARGE', 'RECORD_LIST_TOO_LARGE'];
const INVALID = ['INVALID_RECORD', 'INVALID_TIMESTAMP'];

/** A message, and its place in the caller's list. */
export interface Outgoing extends Message {
  readonly index: number;
}

/** The messages for one partition. */
export type Messages = readonly Outgoing[] | PlainValues;

export interface Sent {
  readonly rejections: Rejection[];
  /** By partition, the offset after the last message that was written. */
  readonly endOffsets: Map<number, number>;
}

type Answer = produceV8.ProduceResponsePartition;

export class Producer {
  readonly #cluster: Cluster;
  readonly #id: string;
  readonly #identity: ProducerIdentity;
  /** The next sequence number, by topic and partition. */
  readonly #sequences = new Map<string, number>();

  /** Fences every earlier producer with this transactional id, and waits until its transaction has ended. */
  static async start(cluster: Cluster, id: string): Promise<Producer> {
    const { producerId, producerEpoch } = await patiently(cluster, async () => {
      const coordinator = await cluster.coordinator('transaction', id);
      return kafka().initProducerIdV1.api.async(coordinator, id, TRANSACTION_TIMEOUT_MS);
    });
    return new Producer(cluster, id, { producerId, producerEpoch });
  }

  private constructor(cluster: Cluster, id: string, identity: ProducerIdentity) {
    this.#cluster = cluster;
    this.#id = id;
    this.#identity = identity;
  }

  /** Begins a transaction that may write to these partitions. */
  async begin(topics: { name: string; partitions: number[] }[]): Promise<void> {
    const transaction = { transactionalId: this.#id, ...this.#identity, verifyOnly: false, topics };
    await patiently(this.#cluster, async () => {
      const coordinator = await this.#cluster.coordinator('transaction', this.#id);
      await kafka().addPartitionsToTxnV1.api.async(coordinator, [transaction]);
    });
  }

  async end(outcome: 'commit' | 'abort'): Promise<void> {
    const { producerId, producerEpoch } = this.#identity;
    const coordinator = await this.#cluster.coordinator('transaction', this.#id);
    await kafka().endTxnV1.api.async(
      coordinator,
      this.#id,
      producerId,
      producerEpoch,
      outcome === 'commit',
    );
  }

  /** Proves that this producer may write to `topic`, without writing: a request that names a missing partition adds none. */
  async checkAccess({ name }: Topic): Promise<void> {
    try {
      await this.begin([{ name, partitions: [2 ** 31 - 1] }]);
    } catch (error) {
      if (!hasCode(error, 'UNKNOWN_TOPIC_OR_PARTITION')) throw error;
    }
  }

  /** Writes the messages of each partition in order, except those that the broker rejects. */
  async send(
    topic: Topic,
    messages: ReadonlyMap<number, Messages>,
    compression: Compression,
  ): Promise<Sent> {
    const sent: Sent = { rejections: [], endOffsets: new Map() };
    const toLeader = async (partitions: number[]): Promise<void> => {
      let queues = partitions.map((index) => ({ index, batches: cut(messages.get(index) ?? []) }));
      while (queues.length > 0) {
        const firsts = new Map(queues.map(({ index, batches }) => [index, batches[0]]));
        const answers = await this.#produce(topic, firsts, compression);
        for (const { index, batches } of queues) {
          const answer = present(answers.get(index), 'a broker answers for each partition');
          batches.splice(0, 1, ...this.#remainder(topic, batches[0], answer, sent));
        }
        queues = queues.filter(({ batches }) => batches.length > 0);
      }
    };
    await Promise.all(byLeader(topic, messages.keys()).map(toLeader));
    return sent;
  }

  /** Records the answer to `batch`, and returns what must be sent again. A refused batch was not written at all. */
  #remainder(topic: Topic, messages: Messages, answer: Answer, sent: Sent): Messages[] {
    if (answer.errorCode === 0) {
      const next = (this.#sequence(topic, answer.index) + messages.length) % 2 ** 31;
      this.#sequences.set(`${topic.name}/${answer.index}`, next);
      sent.endOffsets.set(answer.index, Number(answer.baseOffset) + messages.length);
      return [];
    }
    const error = new (kafka().ProtocolError)(answer.errorCode, answer.errorMessage);
    const isTooLarge = TOO_LARGE.includes(error.apiId);
    if (!isTooLarge && !INVALID.includes(error.apiId)) throw error;
    const batch = messages instanceof PlainValues ? messages.messages() : messages;
    const reasons = new Map(
      answer.recordErrors.map((e) => [e.batchIndex, e.batchIndexErrorMessage]),
    );
    if (reasons.size === 0 && batch.length > 1) {
      return [batch.slice(0, batch.length >> 1), batch.slice(batch.length >> 1)];
    }
    if (reasons.size === 0)
      reasons.set(0, isTooLarge ? 'it exceeds max.message.bytes' : answer.errorMessage);
    for (const [at, reason] of reasons) {
      const detail = `${error.apiId}: ${reason ?? error.message}`;
      sent.rejections.push({
        index: batch[at].index,
        reason: `Kafka rejected the message (${detail})`,
      });
    }
    const rest = batch.filter((_, at) => !reasons.has(at));
    return rest.length === 0 ? [] : [rest];
  }

  #sequence(topic: Topic, partition: number): number {
    return this.#sequences.get(`${topic.name}/${partition}`) ?? 0;
  }

  /** Sends one batch for each of some partitions that share a leader. */
  async #produce(
    topic: Topic,
    batches: ReadonlyMap<number, Messages>,
    compression: Compression,
  ): Promise<Map<number, Answer>> {
    const { createAPI, produceV8, Writer } = kafka();
    const request = Writer.create()
      .appendString(this.#id, false)
      .appendInt16(ALL_REPLICAS)
      .appendInt32(REQUEST_TIMEOUT_MS)
      .appendInt32(1) // topics
      .appendString(topic.name, false)
      .appendInt32(batches.size);
    for (const [partition, messages] of batches) {
      const sequence = this.#sequence(topic, partition);
      const batch = encodeBatch(messages, { ...this.#identity, sequence, compression });
      request.appendInt32(partition).appendBytes(batch, false);
    }
    const { key, version } = produceV8.api;
    const api = createAPI<[], produceV8.ProduceResponse>(
      key,
      version,
      () => request,
      produceV8.parseResponse,
      false,
      false,
    );
    const [first] = batches.keys();
    const { responses } = await withErrors(api.async(await this.#cluster.leader(topic, first)));
    return new Map(responses[0].partitionResponses.map((answer) => [answer.index, answer]));
  }
}

function cut(messages: Messages): Messages[] {
  const starts: number[] = [];
  let room = 0;
  for (let i = 0; i < messages.length; i++) {
    const size = messages instanceof PlainValues ? messages.sizeAt(i) : sizeOf(messages[i]);
    if (size > room) {
      starts.push(i);
      room = BATCH_BYTES;
    }
    room -= size;
  }
  return starts.map((start, i) => messages.slice(start, starts[i + 1] ?? messages.length));
}
