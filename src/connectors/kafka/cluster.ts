/**
 * Connections to the brokers of one cluster, and the metadata that says which broker to ask. Nothing is retried:
 * after a failure, the engine opens the source or sink again, with a new `Cluster`.
 */
import type { Connection, ConnectionPool, metadataV12 } from '@platformatic/kafka';
import { failed, unavailable } from '../external/errors.ts';
import { withErrors } from './failures.ts';
import { kafka } from './load-kafka.ts';
import { type Broker, parseUrl } from './options.ts';
import { type Context, securityOf } from './security.ts';

const CONNECT_TIMEOUT_MS = 6000;
export const REQUEST_TIMEOUT_MS = 20_000;
/** How many of the brokers found at submission are stored with the job. */
const KNOWN_BROKERS_MAX = 5;
const NO_TOPIC_ID = /^[0-]*$/;

/** What a job stores of its cluster, so that it survives the loss of the brokers in its URL. */
export interface KnownCluster {
  readonly id: string | null;
  readonly brokers: readonly Broker[];
}

export interface Topic {
  readonly name: string;
  /** Differs after the topic was deleted and created again. Null before Kafka 3.1. */
  readonly id: string | null;
  readonly replicas: number;
  readonly partitions: readonly { readonly leader: number; readonly leaderEpoch: number }[];
}

interface Api {
  readonly key: number;
  readonly version: number;
}

/** The broker that answers requests for metadata. */
interface Contact {
  readonly broker: Broker;
  readonly supports: (api: Api) => boolean;
}

type Metadata = metadataV12.MetadataResponse;

export class Cluster {
  readonly context: Context;
  readonly #pool: ConnectionPool;
  readonly #close = (): void => this.close();
  readonly #coordinators = new Map<string, Broker>();
  #contact: Contact;
  #metadata: Pick<Metadata, 'clusterId' | 'brokers' | 'controllerId'>;

  /** Asks all brokers at once, so that a dead or frozen one costs no time. */
  static async connect(context: Context, known: KnownCluster | null): Promise<Cluster> {
    const brokers = [...parseUrl(context.url).brokers, ...(known?.brokers ?? [])];
    const pool = new (kafka().ConnectionPool)('rainstorm', {
      connectTimeout: CONNECT_TIMEOUT_MS,
      requestTimeout: REQUEST_TIMEOUT_MS,
      ...(await securityOf(context)),
    });
    const cluster = new Cluster(context, pool, brokers[0]);
    try {
      const greetings = brokers.map((broker) => cluster.#greet(broker, known));
      [cluster.#contact, cluster.#metadata] = await Promise.any(greetings);
      return cluster;
    } catch (error) {
      cluster.close();
      throw (error as AggregateError).errors[0];
    }
  }

  private constructor(context: Context, pool: ConnectionPool, broker: Broker) {
    this.context = context;
    this.#pool = pool;
    this.#contact = { broker, supports: () => false };
    this.#metadata = { clusterId: null, brokers: [], controllerId: -1 };
    context.signal.addEventListener('abort', this.#close);
    if (context.signal.aborted) this.close();
  }

  get known(): KnownCluster {
    const { clusterId, brokers } = this.#metadata;
    const some = brokers.slice(0, KNOWN_BROKERS_MAX).map(({ host, port }) => ({ host, port }));
    return { id: clusterId ?? null, brokers: some };
  }

  supports(api: Api): boolean {
    return this.#contact.supports(api);
  }

  /** The current partitions and leaders of a topic, or null if it does not exist. Never creates it. */
  async findTopic(name: string): Promise<Topic | null> {
    const metadata = await this.#describe(this.#contact, [name]);
    this.#metadata = metadata;
    const [{ errorCode, topicId, partitions }] = metadata.topics;
    if (errorCode !== 0) {
      const error = new (kafka().ProtocolError)(errorCode);
      if (error.apiId === 'UNKNOWN_TOPIC_OR_PARTITION') return null;
      throw error;
    }
    return {
      name,
      id: NO_TOPIC_ID.test(topicId ?? '') ? null : topicId,
      replicas: partitions[0]?.replicaNodes.length ?? 1,
      partitions: partitions
        .toSorted((a, b) => a.partitionIndex - b.partitionIndex)
        .map(({ leaderId, leaderEpoch }) => ({ leader: leaderId, leaderEpoch })),
    };
  }

  /** For a running job. A broker that has just started may not know the topic yet, so it is waited for. */
  async topic(name: string): Promise<Topic> {
    const topic = await this.findTopic(name);
    if (topic === null) throw unavailable(this.context, `the topic ${name} does not exist`);
    return topic;
  }

  /** For submission: the topic in the URL. */
  async checkedTopic(): Promise<Topic> {
    const name = parseUrl(this.context.url).topic;
    const topic = await this.findTopic(name);
    if (topic !== null) return topic;
    throw failed(this.context, `the topic ${name} does not exist; check its name, or create it`);
  }

  async leader(topic: Topic, partition: number): Promise<Connection> {
    const broker = this.#broker(topic.partitions[partition].leader);
    if (broker !== undefined) return this.#pool.get(broker);
    throw unavailable(this.context, `partition ${partition} of ${topic.name} has no leader`);
  }

  controller(): Promise<Connection> {
    return this.#pool.get(this.#broker(this.#metadata.controllerId) ?? this.#contact.broker);
  }

  async coordinator(kind: 'group' | 'transaction', key: string): Promise<Connection> {
    let broker = this.#coordinators.get(`${kind}:${key}`);
    if (broker === undefined) {
      const connection = await this.#pool.get(this.#contact.broker);
      const type = kind === 'group' ? 0 : 1;
      [broker] = (await kafka().findCoordinatorV2.api.async(connection, type, [key])).coordinators;
      this.#coordinators.set(`${kind}:${key}`, broker);
    }
    return this.#pool.get(broker);
  }

  forgetCoordinators(): void {
    this.#coordinators.clear();
  }

  /** Fails every pending request. */
  close(): void {
    this.context.signal.removeEventListener('abort', this.#close);
    const sockets = [...this.#pool].map(([, connection]) => connection.socket);
    // The pool alone would wait for a frozen broker to read what was sent.
    this.#pool.close(() => undefined);
    for (const socket of sockets) socket?.destroy();
  }

  #broker(id: number): Broker | undefined {
    return this.#metadata.brokers.find(({ nodeId }) => nodeId === id);
  }

  async #greet(broker: Broker, known: KnownCluster | null): Promise<[Contact, Metadata]> {
    const { apiVersionsV1, metadataV8, ProtocolError } = kafka();
    const connection = await this.#pool.get(broker);
    // The library fails a request only with "Connection closed", and reports the cause as an event.
    const broken = new Promise<never>((_, reject) => connection.once('error', reject));
    const { apiKeys } = await Promise.race([broken, apiVersionsV1.api.async(connection, '', '')]);
    const supports = ({ key, version }: Api): boolean =>
      apiKeys.some(
        (api) => api.apiKey === key && api.minVersion <= version && version <= api.maxVersion,
      );
    if (!supports(metadataV8.api)) throw new ProtocolError('UNSUPPORTED_VERSION');
    const metadata = await this.#describe({ broker, supports }, []);
    if (known === null || known.id === metadata.clusterId) return [{ broker, supports }, metadata];
    const problem = `${broker.host}:${broker.port} now belongs to another cluster than at submission`;
    throw failed(this.context, `${problem}; restore that cluster, or start over with --restart`);
  }

  async #describe({ broker, supports }: Contact, topics: string[]): Promise<Metadata> {
    const { metadataV8, metadataV12 } = kafka();
    const { api } = supports(metadataV12.api) ? metadataV12 : metadataV8;
    return withErrors(api.async(await this.#pool.get(broker), topics, false, false));
  }
}

/** Runs `work` with a connection to the cluster that is closed afterwards. */
export async function withCluster<T>(
  context: Context,
  known: KnownCluster | null,
  work: (cluster: Cluster) => Promise<T>,
): Promise<T> {
  const cluster = await Cluster.connect(context, known);
  try {
    return await work(cluster);
  } finally {
    cluster.close();
  }
}

/** Groups partitions of `topic` by their leader, keeping their order. */
export function byLeader(topic: Topic, partitions: Iterable<number>): number[][] {
  return [...Map.groupBy(partitions, (index) => topic.partitions[index].leader).values()];
}
