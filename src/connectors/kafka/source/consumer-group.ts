/** The consumer group of a source, which holds its delivered position. The job never joins it. */
import type { Acknowledgements } from '../../capabilities/acknowledgements.ts';
import { type Cluster, withCluster } from '../client/cluster.ts';
import { translating } from '../client/failures.ts';
import { commitOffsets } from '../client/offsets.ts';
import type { KafkaSourceOptions } from '../client/options.ts';
import { continuedStarts } from './continued-starts.ts';
import { loadPosition, type TopicOffsets } from './source-position.ts';
import { type CheckedSource, groupOf, messagesMax, startGroupOf } from './start-offsets.ts';

export const groupAcknowledgements: Acknowledgements<KafkaSourceOptions, CheckedSource> = {
  areWanted: (source) => groupOf(source) !== null,
  areStart: (source) => groupOf(source) !== null && startGroupOf(source) === groupOf(source),
  isAtEnd: (checked) => messagesMax(checked) === 0,
  send: (context, position) =>
    translating(context, () =>
      withCluster(context, context.checked.cluster, async (cluster) => {
        const group = groupOf(context);
        const { topics } = loadPosition(context, position);
        if (group !== null) await commitPosition(cluster, group, topics);
      }),
    ),
  continued: continuedStarts,
};

/** Leaves out deleted topics, whose offsets would apply to a new topic of the same name. */
export async function commitPosition(
  cluster: Cluster,
  group: string,
  position: readonly TopicOffsets[],
): Promise<void> {
  const read = position.filter(({ isGone }) => !isGone);
  if (read.length === 0) return;
  const topics = await cluster.findNamedTopics(read.map(({ name }) => name));
  const ids = new Map(topics.map(({ name, id }) => [name, id]));
  const existing = read.filter(({ name, id }) => {
    const now = ids.get(name);
    return now !== undefined && (id === null || now === null || id === now);
  });
  if (existing.length > 0) await commitOffsets(cluster, group, existing);
}
