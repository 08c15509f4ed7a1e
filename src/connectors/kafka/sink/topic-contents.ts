/**
 * Compares a topic with what it was at a savepoint. It is the same if no message has been committed since. Its end
 * offsets alone do not show that, because each check of a sink adds a transaction marker.
 */
import type { SinkSpec } from '../../../job/index.ts';
import type { ConnectorContext } from '../../connector.ts';
import type { ContentsFound, SavedContents, SinkFingerprint } from '../../sink-contents.ts';
import type { Cluster, Topic } from '../client/cluster.ts';
import { EARLIEST, LATEST, listOffsets } from '../client/offsets.ts';
import { type KafkaSinkOptions, parseUrl } from '../client/options.ts';
import { DEFAULT_PROGRESS_TOPIC } from '../client/progress-topic.ts';
import { isPattern } from '../client/topic-pattern.ts';
import { committedFrom } from './live-keys.ts';
import { warningWithoutRead } from './markers.ts';
import { ProgressReader } from './progress-reader.ts';

type Context = ConnectorContext<KafkaSinkOptions, SinkSpec>;

/** A comparison needs one topic, and the progress topic to say whether the writer is known. */
function isComparable({ url, options }: Context): boolean {
  return options.transactions !== false && !isPattern(parseUrl(url).topic);
}

export async function topicFingerprint(
  context: Context,
  cluster: Cluster,
): Promise<SinkFingerprint | null> {
  if (!isComparable(context)) return null;
  const topic = await cluster.checkedTopic();
  const ends = await listOffsets(cluster, topic, LATEST, 'uncommitted');
  return { kind: 'topic', id: idOf(cluster, topic), ends, isEmpty: await isUnused(cluster, topic) };
}

/** Null if the sink is not comparable, or may not read its topic. */
export async function compareTopic(
  context: Context,
  cluster: Cluster,
  { fingerprint, takenAt, writer }: SavedContents,
): Promise<ContentsFound | null> {
  if (!isComparable(context)) return null;
  const topic = await cluster.checkedTopic();
  if ((await warningWithoutRead(cluster, topic)) !== null) return null;
  const progress = await cluster.topic(context.options.progressTopic ?? DEFAULT_PROGRESS_TOPIC);
  const reader = new ProgressReader(cluster, progress, writer);
  await reader.read();
  const found = { isEmpty: await isUnused(cluster, topic), knowsWriter: reader.epoch > 0 };
  const ends = await listOffsets(cluster, topic, LATEST, 'uncommitted');
  if (fingerprint?.kind !== 'topic') {
    const later = await listOffsets(cluster, topic, takenAt + 1);
    const from = later.map((offset, i) => (offset < 0 ? ends[i] : offset));
    return {
      ...found,
      matchesFingerprint: false,
      hasMoved: await hasMessages(cluster, topic, from),
    };
  }
  const starts = await listOffsets(cluster, topic, EARLIEST);
  const from = starts.map((start, i) => Math.max(start, fingerprint.ends[i] ?? 0));
  const isSame =
    fingerprint.id === idOf(cluster, topic) &&
    fingerprint.ends.every((end, i) => end <= ends[i]) &&
    !(await hasMessages(cluster, topic, from));
  return { ...found, matchesFingerprint: isSame, hasMoved: !isSame };
}

function idOf(cluster: Cluster, { id, name }: Topic): string {
  return id ?? `${cluster.known.id}/${name}`;
}

/** Messages that have expired count, because consumers have had them. */
async function isUnused(cluster: Cluster, topic: Topic): Promise<boolean> {
  const starts = await listOffsets(cluster, topic, EARLIEST);
  return starts.every((start) => start === 0) && !(await hasMessages(cluster, topic, starts));
}

async function hasMessages(
  cluster: Cluster,
  topic: Topic,
  from: readonly number[],
): Promise<boolean> {
  return (await committedFrom(cluster, topic, from).next()).done !== true;
}
