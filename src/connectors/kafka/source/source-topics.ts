/**
 * Finds the Kafka topics that a source reads, and the offsets to start from, by comparing its
 * stored position with the cluster's metadata. A source names one topic or a pattern. It is
 * *followed* if it waits for new messages, and otherwise *bounded*. A *gap* is a loss of unread
 * messages.
 *
 * 1. A named topic must exist, and be the one that was there at submission.
 * 2. A bounded pattern reads the topics that matched at submission. A followed one also reads later
 *    ones from offset 0.
 * 3. A deleted topic of a pattern may have had unread messages, so it is a gap. If gaps are
 *    skipped, its offsets are kept: a broker's metadata can be out of date, and the topic's id then
 *    shows that it is back.
 */
import { type SourceSpec, sinkSpecs } from '../../../job/index.ts';
import type { CheckedContext } from '../../connector.ts';
import { failed, temporary } from '../../external/errors.ts';
import type { SourceOptions } from '../../source.ts';
import type { Cluster, KnownCluster, Topic } from '../client/cluster.ts';
import { type KafkaSourceOptions, parseUrl } from '../client/options.ts';
import { isPattern, overlaps } from '../client/topic-pattern.ts';
import type { Offsets } from './read-range.ts';
import type { TopicOffsets } from './source-position.ts';
import { type CheckedSource, matchingTopics, startsOf } from './start-offsets.ts';

export type SourceContext = CheckedContext<KafkaSourceOptions, SourceSpec, CheckedSource>;

export interface FoundTopic {
  readonly topic: Topic;
  readonly from: Offsets;
  /** Null if the topic is followed. */
  readonly to: Offsets | null;
}

export interface FoundTopics {
  readonly found: FoundTopic[];
  /** The topics in the position that no longer exist. */
  readonly absent: TopicOffsets[];
  /** The names of those that may have had unread messages, and so are new gaps (3). */
  readonly lost: string[];
}

/** The source's topics as they are now. */
export async function currentTopics(context: SourceContext, cluster: Cluster): Promise<Topic[]> {
  const { checked, url } = context;
  const { topic: name } = parseUrl(url);
  if ('topics' in checked) return matchingTopics(cluster, name); // the name is a pattern
  const topic = await cluster.topic(name);
  if (isSameId(checked.topicId, topic.id)) return [topic];
  const problem = `the topic ${name} was deleted and created again after the job was submitted`;
  // A named topic must be the one that existed at submission (1).
  throw failed(context, `${problem}; start over with --restart`);
}

/** An unknown topic id matches any other. */
export function isSameId(a: string | null, b: string | null): boolean {
  return a === null || b === null || a === b;
}

export function checkPartitions(context: SourceContext, topic: Topic, known: number): void {
  if (topic.partitions.length >= known) return;
  throw temporary(context, `the topic ${topic.name} has fewer partitions than before`);
}

export async function findTopics(
  context: SourceContext,
  cluster: Cluster,
  stored: readonly TopicOffsets[],
): Promise<FoundTopics> {
  const submitted = new Map(startsOf(context).map((start) => [start.name, start]));
  const byName = Map.groupBy(stored, ({ name }) => name);
  const unmatched = new Set(stored);
  const found: FoundTopic[] = [];
  for (const topic of await currentTopics(context, cluster)) {
    const position = byName.get(topic.name)?.find((offsets) => belongsTo(offsets, topic));
    const { ends = null, epochs, topicId = null } = submitted.get(topic.name) ?? {};
    const isWanted = context.spec.follow || (ends !== null && isSameId(topicId, topic.id));
    if (!isWanted) continue; // a bounded pattern reads only the topics of its submission (2)
    if (position !== undefined) unmatched.delete(position);
    const from = position ?? { offsets: ends?.map(() => 0) ?? [] };
    checkPartitions(context, topic, from.offsets.length);
    found.push({ topic, from, to: ends === null ? null : { offsets: ends, epochs } });
  }
  const lost: string[] = [];
  const absent = [...unmatched].map((topic) => {
    const ends = submitted.get(topic.name)?.ends;
    const isRead = ends?.every((end, index) => topic.offsets[index] >= end) ?? false;
    if (!topic.isGone && !isRead) lost.push(topic.name);
    return { ...topic, isGone: true };
  });
  return { found, absent, lost };
}

/** Whether stored offsets are those of this topic, and not of a deleted one with the same name. */
function belongsTo({ id, isGone }: TopicOffsets, topic: Topic): boolean {
  return id === null || topic.id === null ? !isGone : id === topic.id;
}

/** A job that follows its own results would never stop writing. */
export function refuseOwnSink(context: SourceContext, { plan }: SourceOptions): void {
  const { topic: pattern } = parseUrl(context.url);
  if (!isPattern(pattern) || !context.spec.follow) return;
  for (const { file, connector } of sinkSpecs(plan.spec)) {
    if (connector?.kind !== 'kafka') continue;
    const { cluster } = (connector.checked ?? {}) as { cluster?: KnownCluster };
    const { topic } = parseUrl(file);
    if (cluster?.id !== context.checked.cluster.id || !overlaps(pattern, topic)) continue;
    const problem = `the pattern matches ${topic}, so the job would read its own results`;
    throw failed(context, `${problem}; narrow the pattern, or write to another topic`);
  }
}
