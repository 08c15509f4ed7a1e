/** Looks up the offsets of partitions, and reads and writes those of a consumer group. */
import { byLeader, type Cluster, type Topic } from './cluster.ts';
import { Isolation } from './fetch.ts';
import { kafka } from './load-kafka.ts';

export const EARLIEST = -2;
export const LATEST = -1;

/**
 * For each partition of `topic`, the first offset at or after `time` in milliseconds, or -1 if there is none.
 * `time` may also be `EARLIEST` or `LATEST`.
 */
export async function listOffsets(
  cluster: Cluster,
  topic: Topic,
  time: number,
  isolation: keyof typeof Isolation = 'committed',
): Promise<number[]> {
  const offsets = topic.partitions.map(() => -1);
  const ask = async (indexes: readonly number[]): Promise<void> => {
    const partitions = indexes.map((partitionIndex) => ({
      partitionIndex,
      currentLeaderEpoch: topic.partitions[partitionIndex].leaderEpoch,
      timestamp: BigInt(time),
    }));
    const connection = await cluster.leader(topic, indexes[0]);
    const { topics } = await kafka().listOffsetsV4.api.async(connection, -1, Isolation[isolation], [
      { name: topic.name, partitions },
    ]);
    for (const { partitionIndex, offset } of topics[0].partitions) {
      offsets[partitionIndex] = Number(offset);
    }
  };
  await Promise.all(byLeader(topic, offsets.keys()).map(ask));
  return offsets;
}

/** For each partition of `topic`, the offset that `group` has committed, or -1. */
export async function groupOffsets(
  cluster: Cluster,
  topic: Topic,
  group: string,
): Promise<number[]> {
  const offsets = topic.partitions.map(() => -1);
  const topics = [{ name: topic.name, partitionIndexes: [...offsets.keys()] }];
  const connection = await cluster.coordinator('group', group);
  const response = await kafka().offsetFetchV5.api.async(
    connection,
    [{ groupId: group, topics }],
    false,
  );
  for (const { partitionIndex, committedOffset } of response.topics[0].partitions) {
    offsets[partitionIndex] = Number(committedOffset);
  }
  return offsets;
}

/** Commits without joining `group`. The broker refuses while the group has members. */
export async function commitOffsets(
  cluster: Cluster,
  topic: string,
  group: string,
  offsets: readonly number[],
): Promise<void> {
  const partitions = offsets.map((offset, partitionIndex) => ({
    partitionIndex,
    committedOffset: BigInt(offset),
    committedLeaderEpoch: -1,
  }));
  const connection = await cluster.coordinator('group', group);
  await kafka().offsetCommitV7.api.async(connection, group, -1, '', null, [
    { name: topic, partitions },
  ]);
}
