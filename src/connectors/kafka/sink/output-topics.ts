/** The topics that a sink writes to: the one in its URL, or those that match its pattern. It never creates one. */
import { BadData } from '../../schemas/bad-data.ts';
import type { Cluster, Topic } from '../client/cluster.ts';
import { isTopicName, type KafkaSinkOptions, parseUrl } from '../client/options.ts';
import { DEFAULT_PROGRESS_TOPIC } from '../client/progress-topic.ts';
import { isPattern, matcherOf } from '../client/topic-pattern.ts';

/** How old the number of partitions may be. */
const METADATA_MS = 5000;

export class OutputTopics {
  readonly cluster: Cluster;
  /** The topic in the URL; null if that is a pattern. */
  readonly only: string | null;
  readonly #pattern: string;
  readonly #matcher: RegExp;
  readonly #progress: string;
  #known = new Map<string, Topic>();
  #describedAt = Number.NEGATIVE_INFINITY;

  static async open(cluster: Cluster): Promise<OutputTopics> {
    const topics = new OutputTopics(cluster);
    await topics.all();
    return topics;
  }

  private constructor(cluster: Cluster) {
    const { url, options } = cluster.context;
    this.cluster = cluster;
    this.#pattern = parseUrl(url).topic;
    this.#matcher = matcherOf(this.#pattern);
    this.#progress = (options as KafkaSinkOptions).progressTopic ?? DEFAULT_PROGRESS_TOPIC;
    this.only = isPattern(this.#pattern) ? null : this.#pattern;
  }

  async all(): Promise<Topic[]> {
    if (this.cluster.context.clock.now() - this.#describedAt > METADATA_MS) await this.#describe();
    return [...this.#known.values()];
  }

  /** Null if it does not exist. The broker is asked before that answer, since the topic may be new. */
  async find(name: string): Promise<Topic | null> {
    await this.all();
    const topic = this.#known.get(name) ?? (await this.cluster.findTopic(name));
    if (topic !== null) this.#known.set(name, topic);
    return topic;
  }

  /** The topic of a result that has named `named`. @throws BadData if the sink does not write there */
  nameOf(named: string | null): string {
    if (this.only !== null) {
      if (named === null || named === this.only) return this.only;
      throw new BadData(
        `the result names the topic ${named}, but the sink writes only to ${this.only}; put a pattern in its URL`,
      );
    }
    if (named === null) {
      throw new BadData(
        'the result names no topic; return rainstorm.Message(topic=...), or set topicField to a field that every result has',
      );
    }
    if (isTopicName(named) && this.#matches(named)) return named;
    throw new BadData(
      `the result's topic ${named} does not match the sink's pattern ${this.#pattern}`,
    );
  }

  #matches(name: string): boolean {
    return this.#matcher.test(name) && name !== this.#progress && name !== DEFAULT_PROGRESS_TOPIC;
  }

  async #describe(): Promise<void> {
    const topics =
      this.only === null
        ? await this.cluster.findTopics((name) => this.#matches(name))
        : [await this.cluster.topic(this.only)];
    this.#known = new Map(topics.map((topic) => [topic.name, topic]));
    this.#describedAt = this.cluster.context.clock.now();
  }
}

/** The progress must be as durable as any of the results. */
export function replicasOf(topics: readonly Topic[]): number {
  return topics.reduce((most, { replicas }) => Math.max(most, replicas), 1);
}
