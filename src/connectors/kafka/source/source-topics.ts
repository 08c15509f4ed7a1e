/**
 * Finds the Kafka topics that a source reads, and the offsets to start from, by comparing its
 * stored position with the cluster's metadata. A source names one topic or a pattern. It is
 * *followed* if it waits for new messages, and otherwise *bounded*. A *gap* is a loss of unread
 * messages.
 *
 * 1. A named topic must exist. If it has another id than before, it was created again, and that is a
 *    gap. A followed source that skips it reads the new topic from offset 0.
 * 2. A bounded pattern reads the topics that matched at submission. A followed one also reads later
 *    ones from offset 0.
 * 3. A deleted topic may have had unread messages (`gaps.ts`). If the source continues, the topic's
 *    offsets are kept: a broker's metadata can be out of date, and the topic's id then shows that it
 *    is back.
 */
import { type SourceSpec, sinkSpecs } from '../../../job/index.ts';
import type { CheckedContext } from '../../connector.ts';
import { failed, temporary } from '../../external/errors.ts';
import type { SourceOptions } from '../../source.ts';
import type { Cluster, KnownCluster, Topic } from '../client/cluster.ts';
import { type KafkaSourceOptions, parseUrl } from '../client/options.ts';
import { isPattern, overlaps } from '../client/topic-pattern.ts';
import type { Gaps } from './gaps.ts';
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
}

/** The source's topics as they are now. */
export async function currentTopics(context: SourceContext, cluster: Cluster): Promise<Topic[]> {
  const { checked, url } = context;
  const { topic: name } = parseUrl(url);
  if ('topics' in checked) return matchingTopics(cluster, name); // the name is a pattern
  return [await cluster.topic(name)];
}

/** An unknown topic id matches any other. */
export function isSameId(a: string | null, b: string | null): boolean {
  return a === null || b === null || a === b;
}

export function checkPartitions(context: SourceContext, topic: Topic, known: number): void {
  if (topic.partitions.length >= known) return;
  throw temporary(context, `the topic ${topic.name} has fewer partitions than before`);
}

/** @throws what `gaps` throws for a topic that is gone */
export async function findTopics(
  context: SourceContext,
  cluster: Cluster,
  stored: readonly TopicOffsets[],
  gaps: Gaps,
): Promise<FoundTopics> {
  const submitted = new Map(startsOf(context).map((start) => [start.name, start]));
  const byName = Map.groupBy(stored, ({ name }) => name);
  const unmatched = new Set(stored);
  const found: FoundTopic[] = [];
  const current = await currentTopics(context, cluster);
  for (const topic of current) {
    const position = byName.get(topic.name)?.find((offsets) => belongsTo(offsets, topic));
    const { ends = null, epochs, topicId = null } = submitted.get(topic.name) ?? {};
    const isWanted = context.spec.follow || (ends !== null && isSameId(topicId, topic.id));
    if (!isWanted) continue; // a bounded pattern reads only the topics of its submission (2)
    if (position !== undefined) unmatched.delete(position);
    const from = position ?? { offsets: ends?.map(() => 0) ?? [] };
    checkPartitions(context, topic, from.offsets.length);
    found.push({ topic, from, to: ends === null ? null : { offsets: ends, epochs } });
  }
  for (const topic of unmatched) {
    const ends = submitted.get(topic.name)?.ends;
    const isRead = ends?.every((end, index) => topic.offsets[index] >= end) ?? false;
    if (topic.isGone || isRead) continue;
    if ('topics' in context.checked) await gaps.passTopic(topic.name);
    else await gaps.passDeletion(recreation(current[0]));
  }
  return { found, absent: [...unmatched].map((topic) => ({ ...topic, isGone: true })) };
}

/** The gap of a named topic that has another id (1). */
function recreation({ name, id }: Topic): string {
  return `the topic ${name} was deleted and created again with the id ${id}, and the old one may have had unread messages`;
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
