/**
 * Fetches Kafka messages in the background into a queue for each partition. Each broker that leads
 * some of the partitions has a loop with one fetch at a time. A partition is *caught up* when it
 * has been fetched to its end, and *drained* when its queue is empty too.
 *
 * 1. Memory is bounded: a partition is fetched only while its queue is below its share of
 *    `BUFFER_BYTES`.
 * 2. A broker waits for new data only when all its partitions are caught up. Otherwise the wait
 *    would delay the next fetch of a partition whose queue is full now.
 * 3. The first failure stops every partition. If the others went on, they would advance the
 *    watermark past records that cannot be fetched.
 * 4. A bounded read that stays at an open transaction fails, so that the engine shows why it waits
 *    and limits the wait.
 * 5. For event time, new partitions are added before the messages of a fetch, which would advance
 *    the watermark past theirs.
 */
import { present, sleep } from '../../../core/index.ts';
import { temporary } from '../../external/errors.ts';
import { Cluster, type Topic } from '../client/cluster.ts';
import { translate } from '../client/failures.ts';
import { committedBatches, type Fetched, fetchPartitions } from '../client/fetch.ts';
import { EARLIEST, LATEST, listOffsets } from '../client/offsets.ts';
import type { Gaps } from './gaps.ts';
import { PartitionQueue } from './partition-queue.ts';
import { blockedAt, type ReadRange } from './read-range.ts';
import type { TopicOffsets } from './source-position.ts';
import { checkPartitions, currentTopics, isSameId, type SourceContext } from './source-topics.ts';
import { leaderEpochs } from './truncation.ts';
import { WithheldKeys } from './withheld-keys.ts';

const BUFFER_BYTES = 32 * 1024 * 1024;
const PARTITION_BYTES_MIN = 16 * 1024;
const PARTITION_BYTES_MAX = 1024 * 1024;
const LONG_POLL_MS = 500;
/** How often partitions that are caught up are fetched while others have a backlog (2). */
const SHORT_POLL_MS = 100;
/** How often a followed topic is checked for new partitions. */
const METADATA_MS = 2000;
/** A pattern needs the metadata of the whole cluster, which can be large. */
const PATTERN_METADATA_MS = 5000;
/** After so long without an answer, a partition that was drained may no longer be. */
const SILENCE_MS = 3000;
/** How long a bounded read waits at an open transaction before it fails (4). Most end sooner. */
const BLOCKED_MS = 2000;

export interface TopicRange extends ReadRange {
  readonly topic: Topic;
}

export interface TopicReaderOptions {
  readonly context: SourceContext;
  readonly cluster: Cluster;
  readonly ranges: readonly TopicRange[];
  /** Topics that were deleted. */
  readonly absent: readonly TopicOffsets[];
  readonly gaps: Gaps;
  /** Also fetch the keys that open transactions withhold. */
  readonly scansWithheld?: boolean | undefined;
  /** A queue has changed, or reading has failed. */
  readonly changed: () => void;
  /** A queue has been fetched, and no other fetch of it is pending. */
  readonly fetched?: ((queue: PartitionQueue) => void) | undefined;
}

interface ReadTopic {
  topic: Topic;
  /** By partition. */
  readonly queues: PartitionQueue[];
}

interface Leader {
  /**
   * Its partitions. The ones that were just served come last, so that full responses starve none.
   */
  queues: PartitionQueue[];
  /** When the pending fetch was sent. */
  askedAt: number | null;
  /** Ends the pause between fetches. */
  pause: AbortController | null;
}

export class TopicReader {
  readonly queues: PartitionQueue[] = [];
  readonly #options: TopicReaderOptions;
  readonly #leaders = new Map<number, Leader>();
  readonly #stopped = new AbortController();
  /** Since when each partition has been at an open transaction (4). */
  readonly #blockedSince = new Map<PartitionQueue, number>();
  readonly #topics = new Map<string, ReadTopic>();
  /** The wall time before the last search for new topics and partitions. */
  #listedAt = 0;
  /** A second connection for counting partitions, which does not wait behind a long poll (5). */
  #counter: Promise<Cluster> | null = null;
  #failure: { readonly error: unknown } | null = null;

  constructor(options: TopicReaderOptions) {
    this.#options = options;
    this.#addPartitions(options.ranges);
    if (options.context.spec.follow) this.#run(this.#watchTopics());
  }

  /**
   * False while a broker has not confirmed for a while that its drained partitions are still
   * drained.
   */
  get isReachable(): boolean {
    const oldest = this.#options.cluster.context.clock.now() - SILENCE_MS;
    const isSilent = ({ askedAt, queues }: Leader): boolean =>
      askedAt !== null && askedAt < oldest && queues.some((queue) => queue.isDrained);
    return this.#failure === null && ![...this.#leaders.values()].some(isSilent);
  }

  /**
   * The wall time up to which no new partition, and no message of a drained one, can have been
   * missed.
   */
  get checkedAt(): number {
    const drained = this.queues.filter((queue) => queue.isDrained);
    return drained.reduce((oldest, { fetchedAt }) => Math.min(oldest, fetchedAt), this.#listedAt);
  }

  /** The position of each queue, with the leader epoch in which it is read. */
  get offsets(): TopicOffsets[] {
    return [...this.#topics.values()].map(({ topic, queues }) => ({
      name: topic.name,
      id: topic.id,
      offsets: queues.map(({ position }) => position),
      epochs: leaderEpochs(topic),
    }));
  }

  get topicCount(): number {
    return this.#topics.size;
  }

  queue(topic: string, index: number): PartitionQueue {
    return this.#topicNamed(topic).queues[index];
  }

  /** The topic of a queue, with the leaders that it is fetched from. */
  topicOf(queue: PartitionQueue): Topic {
    return this.#topicNamed(queue.topic).topic;
  }

  throwIfFailed(): void {
    if (this.#failure !== null) throw this.#failure.error;
  }

  /**
   * Looks up the end of each partition. The result says whether all messages before them have been
   * taken. Committed messages may wait behind an open transaction, so that counts too. Null while
   * there is a partition that is not read yet, because that may have messages already.
   */
  async findEnds(): Promise<(() => boolean) | null> {
    const current = await currentTopics(this.#options.context, this.#options.cluster);
    const hasNewPartition = ({ name, partitions }: Topic): boolean =>
      partitions.length > (this.#topics.get(name)?.queues.length ?? 0);
    if (current.some(hasNewPartition)) return null;
    const topics = [...this.#topics.values()].map(async ({ topic, queues }) => {
      const offsets = await listOffsets(this.#options.cluster, topic, LATEST, 'uncommitted');
      return offsets.map((offset, index) => ({ queue: queues[index], offset }));
    });
    const ends = (await Promise.all(topics)).flat();
    return () => ends.every(({ queue, offset }) => offset >= 0 && queue.position >= offset);
  }

  /** Messages were taken, so there may be room for more. */
  resume(): void {
    for (const { pause, queues } of this.#leaders.values()) {
      if (queues.some((queue) => this.#hasRoom(queue) && !queue.isCaughtUp)) pause?.abort();
    }
  }

  close(): void {
    this.#stopped.abort();
    for (const { pause } of this.#leaders.values()) pause?.abort();
    this.#options.cluster.close();
  }

  get #partitionBytes(): number {
    const share = Math.floor(BUFFER_BYTES / this.queues.length);
    return Math.max(PARTITION_BYTES_MIN, Math.min(PARTITION_BYTES_MAX, share));
  }

  #hasRoom(queue: PartitionQueue): boolean {
    if (queue.isLent) return false;
    return queue.fetchOffset < queue.end && queue.bufferedBytes < this.#partitionBytes;
  }

  #run(loop: Promise<void>): void {
    loop.catch((error: unknown) => {
      if (this.#stopped.signal.aborted) return;
      this.#failure = { error: translate(this.#options.cluster.context, error) };
      this.close(); // the first failure stops every partition (3)
      this.#options.changed();
    });
  }

  #topicNamed(topic: string): ReadTopic {
    return present(this.#topics.get(topic), 'a queue belongs to a topic that is read');
  }

  /** Known partitions keep their leaders: a fetch fails if one has moved. */
  #addPartitions(ranges: readonly TopicRange[]): void {
    const newLeaders = new Set<Leader>();
    for (const { topic, offsets, ends } of ranges) {
      const read = this.#topics.get(topic.name) ?? { topic, queues: [] };
      const known = read.topic.partitions;
      read.topic = {
        ...read.topic,
        partitions: [...known, ...topic.partitions.slice(known.length)],
      };
      this.#topics.set(topic.name, read);
      const partitionCount = (ends ?? topic.partitions).length;
      for (let index = read.queues.length; index < partitionCount; index++) {
        const range = {
          offset: offsets[index] ?? 0,
          end: ends?.[index] ?? Number.POSITIVE_INFINITY,
        };
        const queue = new PartitionQueue(topic.name, index, range);
        const id = topic.partitions[index].leader;
        const leader = this.#leaders.get(id) ?? { queues: [], askedAt: null, pause: null };
        if (!this.#leaders.has(id)) newLeaders.add(leader);
        this.#leaders.set(id, leader);
        read.queues.push(queue);
        leader.queues.push(queue);
        this.queues.push(queue);
      }
    }
    for (const leader of newLeaders) this.#run(this.#fetchFrom(leader));
  }

  async #watchTopics(): Promise<void> {
    const { context } = this.#options;
    const intervalMs = 'topics' in context.checked ? PATTERN_METADATA_MS : METADATA_MS;
    for (;;) {
      await sleep(context.clock, intervalMs, this.#stopped.signal);
      if (this.#stopped.signal.aborted) return;
      const topics = await this.#listTopics();
      await Promise.all(topics.map((topic) => this.#refreshLag(topic)));
    }
  }

  /** Lists the source's topics, and starts to read any new topics and partitions. */
  async #listTopics(): Promise<Topic[]> {
    const { context, cluster, changed } = this.#options;
    const wall = context.clock.wall();
    const topics = await currentTopics(context, cluster);
    this.#checkTopics(topics);
    const count = this.queues.length;
    this.#addPartitions(topics.map((topic) => ({ topic, offsets: [], ends: null })));
    this.#listedAt = wall;
    if (this.queues.length > count) changed();
    return topics;
  }

  /** Adds new partitions before fetched messages can advance the watermark past theirs (5). */
  async addNewPartitions(): Promise<void> {
    const { context, cluster } = this.#options;
    if (!context.spec.follow || context.spec.splits === undefined) return;
    this.#counter ??= Cluster.connect(
      { ...cluster.context, signal: AbortSignal.any([context.signal, this.#stopped.signal]) },
      cluster.known,
    );
    const count = await (await this.#counter).countPartitions([...this.#topics.keys()]);
    if (count > this.queues.length) await this.#listTopics();
  }

  /** A topic that is gone or back needs the stored offsets, so the source is opened again. */
  #checkTopics(topics: readonly Topic[]): void {
    const { context, absent } = this.#options;
    const current = new Map(topics.map((topic) => [topic.name, topic]));
    for (const [name, { topic: known, queues }] of this.#topics) {
      const topic = current.get(name);
      if (topic === undefined || !isSameId(topic.id, known.id)) {
        throw temporary(context, `the topic ${name} was deleted`);
      }
      checkPartitions(context, topic, queues.length);
    }
    const back = absent.find(({ name, id }) => id !== null && current.get(name)?.id === id);
    if (back !== undefined) throw temporary(context, `the topic ${back.name} is visible again`);
  }

  /** A full queue is not fetched, so the lag of a stalled job would otherwise stop growing. */
  async #refreshLag(topic: Topic): Promise<void> {
    const { queues } = this.#topicNamed(topic.name);
    if (queues.every((queue) => this.#hasRoom(queue))) return;
    const offsets = await listOffsets(this.#options.cluster, topic, LATEST);
    for (const queue of queues) queue.listedOffset = offsets[queue.index] ?? 0;
  }

  async #fetchFrom(leader: Leader): Promise<void> {
    const { clock } = this.#options.cluster.context;
    while (!this.#stopped.signal.aborted) {
      const wanted = leader.queues.filter((queue) => this.#hasRoom(queue));
      const mayWait = leader.queues.every((queue) => queue.isCaughtUp && this.#hasRoom(queue));
      const hasAdvanced = wanted.length > 0 && (await this.#fetch(leader, wanted, mayWait));
      if (hasAdvanced || mayWait || this.#stopped.signal.aborted) continue;
      const hasGainedRoom = leader.queues.some(
        (queue) => this.#hasRoom(queue) && !wanted.includes(queue),
      );
      if (hasGainedRoom) continue;
      leader.pause = new AbortController();
      await sleep(clock, SHORT_POLL_MS, leader.pause.signal);
      leader.pause = null;
    }
  }

  /** Returns whether any partition has advanced. */
  async #fetch(leader: Leader, wanted: PartitionQueue[], mayWait: boolean): Promise<boolean> {
    const { cluster, changed } = this.#options;
    leader.askedAt = cluster.context.clock.now();
    const wall = cluster.context.clock.wall();
    const responses = await fetchPartitions(cluster, {
      partitions: wanted.map(({ topic, index, fetchOffset: offset }) => ({
        topic: this.#topicNamed(topic).topic,
        index,
        offset,
      })),
      partitionBytes: this.#partitionBytes,
      waitMs: mayWait ? LONG_POLL_MS : 0,
      isolation: 'committed',
    });
    if (responses.some(({ records }) => records.length > 0)) await this.addNewPartitions();
    if (this.#options.scansWithheld && this.queues.length > 1) await this.#scanWithheld(responses);
    const served = new Set<PartitionQueue>();
    for (const response of responses) {
      const queue = this.queue(response.topic, response.index);
      const before = queue.fetchOffset;
      if (response.error?.apiId === 'OFFSET_OUT_OF_RANGE') await this.#passGap(queue);
      else enqueue(queue, response);
      queue.fetchedAt = wall;
      if (queue.fetchOffset !== before) served.add(queue);
      this.#checkBlocked(queue);
      this.#options.fetched?.(queue);
    }
    leader.askedAt = null;
    leader.queues = [...leader.queues.filter((queue) => !served.has(queue)), ...served];
    changed();
    return served.size > 0;
  }

  /** This precedes the update of the queues, so that none looks caught up without its withheld keys. */
  async #scanWithheld(responses: readonly Fetched[]): Promise<void> {
    const partitions = responses.flatMap(({ topic, index, stableOffset, highWatermark, error }) => {
      if (error !== null) return [];
      const { withheld } = this.queue(topic, index);
      const offset = Math.max(stableOffset, withheld.scannedTo);
      const isWanted = offset < highWatermark && withheld.bytes < this.#partitionBytes;
      return isWanted ? [{ topic: this.#topicNamed(topic).topic, index, offset }] : [];
    });
    if (partitions.length === 0) return;
    const scanned = await fetchPartitions(this.#options.cluster, {
      partitions,
      partitionBytes: this.#partitionBytes,
      waitMs: 0,
      isolation: 'uncommitted',
    });
    for (const response of scanned) {
      if (response.error !== null) throw response.error;
      this.queue(response.topic, response.index).withheld.add(response);
    }
  }

  /**
   * Fails a bounded read that stays at an open transaction, so that its wait is shown and limited
   * (4).
   */
  #checkBlocked(queue: PartitionQueue): void {
    const { cluster } = this.#options;
    if (!Number.isFinite(queue.end) || !queue.isDrained || queue.hasEnded) {
      this.#blockedSince.delete(queue);
      return;
    }
    const now = cluster.context.clock.now();
    const since = this.#blockedSince.get(queue) ?? now;
    this.#blockedSince.set(queue, since);
    if (now - since < BLOCKED_MS) return;
    throw blockedAt(
      cluster.context,
      this.#topicNamed(queue.topic).topic,
      queue.index,
      queue.fetchOffset,
    );
  }

  /**
   * Handles a fetch offset that is outside the partition: once the queue is empty, it fails or
   * skips the gap, as the user has chosen.
   */
  async #passGap(queue: PartitionQueue): Promise<void> {
    const { index, fetchOffset } = queue;
    queue.stableOffset = null;
    if (!queue.isEmpty) return;
    const { cluster, context, gaps } = this.#options;
    const { topic } = this.#topicNamed(queue.topic);
    const partition = `partition ${index}${'topics' in context.checked ? ` of ${topic.name}` : ''}`;
    const first = (await listOffsets(cluster, topic, EARLIEST))[index];
    const last = (await listOffsets(cluster, topic, LATEST, 'uncommitted'))[index];
    if (first <= fetchOffset && fetchOffset <= last) {
      throw temporary(context, `offset ${fetchOffset} of ${partition} is not available yet`);
    }
    const gap =
      fetchOffset < first
        ? `offsets ${fetchOffset} to ${first - 1} of ${partition} were deleted before they were read`
        : `${partition} ends at offset ${last}, before the next offset to read, ${fetchOffset}`;
    await gaps.pass(gap);
    gaps.skipped += Math.max(0, Math.min(first, queue.end) - fetchOffset);
    queue.fetchOffset = fetchOffset < first ? first : last;
    queue.withheld = new WithheldKeys();
  }
}

export function enqueue(queue: PartitionQueue, response: Fetched): void {
  if (response.error !== null) throw response.error;
  const { batches, endOffset } = committedBatches(response);
  queue.stableOffset = response.stableOffset;
  queue.hasOpenTransaction = response.stableOffset < response.highWatermark;
  queue.firstStableOffset ??= response.stableOffset;
  if (endOffset !== null) queue.add(batches, endOffset);
}
