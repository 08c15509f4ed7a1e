/** The consumer group of a source, which holds its delivered position. The job never joins it. */
import type { Acknowledgements, NamedSource } from '../../connector.ts';
import { type Cluster, withCluster } from '../client/cluster.ts';
import { translating } from '../client/failures.ts';
import { commitOffsets } from '../client/offsets.ts';
import type { KafkaSourceOptions } from '../client/options.ts';
import { loadPosition, type TopicOffsets } from './source-position.ts';
import { type CheckedSource, groupOf, startGroupOf, startsOf } from './start-offsets.ts';

export const groupAcknowledgements: Acknowledgements<KafkaSourceOptions, CheckedSource> = {
  areWanted: (source) => groupOf(source) !== null,
  areStart: startsAtOwnGroup,
  send: (context, position) =>
    translating(context, () =>
      withCluster(context, context.checked.cluster, async (cluster) => {
        const group = groupOf(context);
        const topics = await stillExisting(cluster, loadPosition(context, position).topics);
        if (group !== null && topics.length > 0) await commitOffsets(cluster, group, topics);
      }),
    ),
  // Brokers drop the offsets of a group after a week by default, and its topics would be read again.
  continued(source, earlier) {
    const { checked } = source;
    const isSameGroup =
      groupOf(source) === groupOf(earlier) && checked.cluster.id === earlier.checked.cluster.id;
    if (!isSameGroup) return checked;
    const reached = loadPosition(earlier, earlier.position).topics;
    const topics = startsOf(source).map((topic) => {
      const before = reached.find(({ name, isGone }) => name === topic.name && !isGone);
      const id = before?.id ?? startsOf(earlier).find(({ name }) => name === topic.name)?.topicId;
      if (!topic.isNewToGroup || before === undefined || id === null || id !== topic.topicId)
        return topic;
      return { ...topic, starts: topic.starts.map((_, index) => before.offsets[index] ?? 0) };
    });
    if ('topics' in checked) return { ...checked, topics };
    return { ...checked, starts: topics[0].starts };
  },
};

function startsAtOwnGroup(source: NamedSource<KafkaSourceOptions>): boolean {
  const group = groupOf(source);
  return group !== null && startGroupOf(source) === group;
}

/** The offsets of a deleted topic must not be committed for a new one of its name. */
export function isSameTopic(
  { id, isGone }: TopicOffsets,
  now: { readonly id: string | null } | null | undefined,
): boolean {
  if (isGone || now === null || now === undefined) return false;
  return id === null || now.id === null || id === now.id;
}

async function stillExisting(
  cluster: Cluster,
  topics: readonly TopicOffsets[],
): Promise<TopicOffsets[]> {
  const found = await Promise.all(topics.map(({ name }) => cluster.findTopic(name)));
  return topics.filter((topic, i) => isSameTopic(topic, found[i]));
}
