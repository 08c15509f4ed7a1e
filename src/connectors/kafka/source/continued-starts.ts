/**
 * Compares a source that has `start=group` with where the previous run has ended. The group alone is not enough.
 *
 * 1. Brokers drop its offsets after a week by default. A partition without one continues after the previous run.
 * 2. A partition or topic that is new since then starts at 0, so that what retention has deleted is a gap.
 * 3. Its offsets go with a deleted topic, which may have had unread messages. That is a gap too.
 */
import type { SourceSpec } from '../../../job/index.ts';
import type { EarlierSource } from '../../capabilities/acknowledgements.ts';
import type { CheckContext } from '../../connector.ts';
import { type KafkaSourceOptions, parseUrl } from '../client/options.ts';
import { gapsAtSubmission } from './gaps.ts';
import { loadPosition } from './source-position.ts';
import { type CheckedSource, groupOf, startsOf, withinEnds } from './start-offsets.ts';

/** @throws CONNECTOR_FAILED for a gap that is not to be skipped */
export async function continuedStarts(
  context: CheckContext<KafkaSourceOptions, SourceSpec> & { readonly checked: CheckedSource },
  earlier: EarlierSource<KafkaSourceOptions, CheckedSource>,
): Promise<CheckedSource> {
  const { checked, options, url } = context;
  const isSameSource =
    groupOf(context) === groupOf(earlier) &&
    checked.cluster.id === earlier.checked.cluster.id &&
    parseUrl(url).topic === parseUrl(earlier.url).topic;
  if (options.start !== 'group' || !isSameSource) return checked;

  const gaps = gapsAtSubmission(context);
  const now = startsOf(context);
  const reached = new Map<string, readonly number[]>();
  for (const { name, id, offsets, isGone } of loadPosition(earlier, earlier.position).topics) {
    if (isGone) continue;
    const before = id ?? startsOf(earlier).find((topic) => topic.name === name)?.topicId ?? null;
    const topic = now.find((each) => each.name === name);
    const isSame = topic !== undefined && (before === null || before === topic.topicId);
    if (isSame) reached.set(name, offsets);
    else
      await gaps.passDeletion(
        `the topic ${name} was deleted after the last run, and may have had unread messages`,
      );
  }

  const topics = [];
  for (const topic of now) {
    const { name, ends } = topic;
    const starts = [...topic.starts];
    for (const index of topic.uncommitted ?? []) starts[index] = reached.get(name)?.[index] ?? 0;
    const kept = ends === null ? starts : await withinEnds(context, { name, starts, ends });
    topics.push({ ...topic, starts: kept });
  }
  return 'topics' in checked ? { ...checked, topics } : { ...checked, starts: topics[0].starts };
}
