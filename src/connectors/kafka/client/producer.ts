/**
 * A transactional producer, for one producer epoch.
 *
 * It repeats a request only if the broker has said that it did nothing. After any other failure it is discarded,
 * and its successor's higher producer epoch voids whatever is still in flight. A delayed `EndTxn` could otherwise
 * commit half of the next transaction.
 */
import { failed } from '../../external/errors.ts';
import type { BrokerLink } from './broker-link.ts';
import type { Cluster, Topic } from './cluster.ts';
import { hasCode } from './failures.ts';
import type { ProducerIdentity } from './record-batch.ts';
import { Sender } from './sender.ts';

/** How long the open transaction of a dead writer can hold back consumers. It is also Java's default. */
const TRANSACTION_TIMEOUT_MS = 60_000;
const TRANSACTION_REQUESTS = ['initProducerId', 'addPartitionsToTxn', 'endTxn'] as const;
/** How a service that offers these requests may refuse them. */
const UNSUPPORTED = ['UNSUPPORTED_VERSION', 'UNSUPPORTED_FOR_MESSAGE_FORMAT', 'INVALID_REQUEST'];

export class Producer {
  readonly identity: ProducerIdentity;
  readonly sender: Sender;
  readonly #cluster: Cluster;
  readonly #id: string;

  /** Fences every earlier producer with this transactional id, and waits until its transaction has ended. */
  static async start(cluster: Cluster, id: string): Promise<Producer> {
    const unsupported = (): Error =>
      failed(
        cluster.context,
        'the broker does not support transactions, which exactly-once delivery needs; set transactions=false to write each result at least once',
      );
    const broker = await cluster.contact();
    if (!TRANSACTION_REQUESTS.every((name) => broker.supports(name))) throw unsupported();
    const { producerId, producerEpoch } = await cluster.askCoordinator(
      'transaction',
      id,
      async (coordinator) => {
        try {
          return await coordinator.request('initProducerId', id, TRANSACTION_TIMEOUT_MS, -1n, -1);
        } catch (error) {
          throw UNSUPPORTED.some((code) => hasCode(error, code)) ? unsupported() : error;
        }
      },
    );
    return new Producer(cluster, id, { producerId, producerEpoch });
  }

  private constructor(cluster: Cluster, id: string, identity: ProducerIdentity) {
    this.#cluster = cluster;
    this.#id = id;
    this.identity = identity;
    this.sender = new Sender(cluster, { id, identity });
  }

  /** Begins a transaction that may write to these partitions. */
  async begin(wanted: { name: string; partitions: number[] }[]): Promise<void> {
    const topics = wanted.filter(({ partitions }) => partitions.length > 0);
    const transaction = { transactionalId: this.#id, ...this.identity, verifyOnly: false, topics };
    await this.#ask((coordinator) => coordinator.request('addPartitionsToTxn', [transaction]));
  }

  /** The coordinator writes the markers after it has answered. */
  async end(outcome: 'commit' | 'abort'): Promise<void> {
    const { producerId, producerEpoch } = this.identity;
    await this.#ask((coordinator) =>
      coordinator.request('endTxn', this.#id, producerId, producerEpoch, outcome === 'commit'),
    );
  }

  /** Proves that this producer may write to `topic`, without writing: a request that names a missing partition adds none. */
  async checkAccess({ name }: Topic): Promise<void> {
    const topics = [{ name, partitions: [2 ** 31 - 1] }];
    const transaction = { transactionalId: this.#id, ...this.identity, verifyOnly: false, topics };
    await this.#ask(async (coordinator) => {
      try {
        await coordinator.request('addPartitionsToTxn', [transaction]);
      } catch (error) {
        if (!hasCode(error, 'UNKNOWN_TOPIC_OR_PARTITION')) throw error;
      }
    });
  }

  #ask<T>(ask: (coordinator: BrokerLink) => Promise<T>): Promise<T> {
    return this.#cluster.askCoordinator('transaction', this.#id, ask);
  }
}
