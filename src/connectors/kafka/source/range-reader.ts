/**
 * Fetches and decodes ranges of partitions in a task that consumes the source (`connectors/ranges.ts`).
 *
 * A range lists the offset of each record, so a second read finds the same messages, whatever lies between them. A
 * message may be gone by then:
 *
 *   deleted by retention, truncated, or in a deleted topic    a gap, which `Gaps` fails on or skips
 *   different from before, or no longer decodable             a gap too
 *   missing from an intact log                                compacted: a warning, since any later read misses it too
 */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { crc32, warning } from '../../../core/index.ts';
import { ByteSink } from '../../../kernels/index.ts';
import { addOffset, type OffsetRun } from '../../../tuples/index.ts';
import { temporary } from '../../external/errors.ts';
import {
  type FetchedRange,
  type LostRecords,
  RANGE_RECORDS_MAX,
  type RangeReader,
  type RangeReaderOptions,
  type RangeRecords,
} from '../../ranges.ts';
import { Cluster, type Topic } from '../client/cluster.ts';
import { translating } from '../client/failures.ts';
import { fetchPartition, fetchPartitions } from '../client/fetch.ts';
import { EARLIEST, LATEST, listOffsets } from '../client/offsets.ts';
import { Gaps } from './gaps.ts';
import { type Decoded, MessageDecoder } from './message-decoder.ts';
import { PartitionQueue } from './partition-queue.ts';
import {
  offsetsIn,
  type PartitionRange,
  type RangeReport,
  spansOf,
  type WantedRange,
} from './partition-range.ts';
import { type DecodedLines, routeDecoded } from './route-decoded.ts';
import type { SourceContext } from './source-topics.ts';
import { enqueue } from './topic-reader.ts';
import { intactOffsets } from './truncation.ts';

/** A range ends inside its fetch if that decompresses to so much more than the source expects. */
const EXCESS_BYTES_MAX = 3 * 1024 * 1024;
const REFETCH_BYTES = 1024 * 1024;
/** Decoded at once. Fewer messages than a fetch has are cheaper to garbage-collect. */
const SLICE = { most: RANGE_RECORDS_MAX, bytes: 128 * 1024 };
/** A large range must not delay the node's heartbeats. */
const SLICES_PER_TURN = 16;
const TEXT_BYTES = 2 * 1024 * 1024;
const LF = 10;

/** What a partition still has of a range. */
interface Remains {
  /** The records by their offsets, each with its line feed. */
  readonly lines: ReadonlyMap<number, Uint8Array>;
  /** Why the message at `offset` is missing; null if compaction is the only possible cause. */
  causeAt(offset: number): string | null;
}

type Decoding = Decoded & { readonly offsets: OffsetRun[] };

export class KafkaRangeReader implements RangeReader {
  readonly #context: SourceContext;
  readonly #task: RangeReaderOptions;
  readonly #cluster: Cluster;
  readonly #decoder: MessageDecoder;
  readonly #gaps: Gaps;
  readonly #text = new ByteSink(TEXT_BYTES);

  static async open(context: SourceContext, task: RangeReaderOptions): Promise<KafkaRangeReader> {
    const cluster = await Cluster.connect(context, context.checked.cluster);
    return new KafkaRangeReader(context, task, cluster);
  }

  private constructor(context: SourceContext, task: RangeReaderOptions, cluster: Cluster) {
    this.#context = context;
    this.#task = task;
    this.#cluster = cluster;
    this.#decoder = MessageDecoder.ofTask(context, task);
    this.#gaps = new Gaps(context, task);
  }

  read(wanted: object): Promise<FetchedRange> {
    return translating(this.#context, () => this.#read(wanted as WantedRange));
  }

  reread(range: object, skip: number): Promise<(RangeRecords | LostRecords)[]> {
    return translating(this.#context, () => this.#reread(range as PartitionRange, skip));
  }

  async close(): Promise<void> {
    this.#cluster.close();
    this.#decoder.logSkipped();
  }

  async #read(wanted: WantedRange): Promise<FetchedRange> {
    const { topic: name, topicId, index, leader, leaderEpoch, from, end } = wanted;
    const partitions = new Array(index + 1).fill({ leader, leaderEpoch });
    const fetched = await fetchPartition(this.#cluster, {
      topic: { name, id: topicId, replicas: 1, partitions },
      index,
      offset: from,
      partitionBytes: wanted.fetchBytes,
      waitMs: 0,
      isolation: 'committed',
    });
    const bounds = { offset: from, end: end ?? Number.POSITIVE_INFINITY };
    const queue = new PartitionQueue(name, index, bounds);
    enqueue(queue, fetched);
    const fetchedBytes = queue.bufferedBytes;
    const decoded = this.#nothingDecoded();
    decoded.text.reserve(Math.min(fetchedBytes, wanted.expectedBytes));
    const isFull = (): boolean =>
      decoded.text.length >= wanted.expectedBytes + EXCESS_BYTES_MAX ||
      decoded.count + decoded.rejected.length >= RANGE_RECORDS_MAX;
    for (let slices = 1; !queue.isEmpty && !isFull(); slices++) {
      await this.#decoder.decode(queue, SLICE, decoded);
      if (slices % SLICES_PER_TURN === 0) await nextTurn();
    }
    const text = decoded.text.take();
    const spans = spansOf(decoded.offsets, decoded.count);
    const range: PartitionRange = {
      topic: name,
      topicId,
      index,
      leaderEpoch,
      spans,
      crc: crc32(text),
    };
    const report: RangeReport = {
      next: queue.position,
      stableOffset: fetched.stableOffset,
      hasOpenTransaction: queue.hasOpenTransaction,
      storedBytes: fetchedBytes - queue.bufferedBytes || fetchedBytes,
      rejected: decoded.rejected,
    };
    return { records: this.#records({ ...decoded, text }), bytes: text.length, range, report };
  }

  async #reread(range: PartitionRange, skip: number): Promise<(RangeRecords | LostRecords)[]> {
    const offsets = offsetsIn(range.spans);
    const needed = offsets.slice(skip);
    const topic = await this.#topicOf(range);
    if (topic === null) return [{ kind: 'lost', count: needed.length }];
    const { lines, causeAt } = verified(range, offsets, await this.#remains(topic, range, offsets));
    const place = `partition ${range.index} of ${range.topic}`;
    const missing = needed.filter((offset) => !lines.has(offset));
    for (const [cause, lost] of Map.groupBy(missing, causeAt)) {
      const when = 'before a restarted task could read them again';
      if (cause !== null) {
        await this.#gaps.pass(`offsets ${lost[0]} to ${lost.at(-1)} of ${place} ${cause} ${when}`);
        continue;
      }
      const message = warning('COMPACTED_BEFORE_REREAD', {
        count: lost.length,
        first: needed[0],
        last: needed[needed.length - 1],
        place,
      });
      await this.#task.warn?.({ topic: message, message });
    }
    return this.#parts(`${range.topic}/${range.index}`, needed, lines);
  }

  /** Null if the topic is gone, and the job continues without it. */
  async #topicOf({ topic: name, topicId }: PartitionRange): Promise<Topic | null> {
    const isOfPattern = 'topics' in this.#context.checked;
    const topic = await (isOfPattern ? this.#cluster.findTopic(name) : this.#cluster.topic(name));
    if (topic?.id === topicId) return topic;
    if (isOfPattern) await this.#gaps.passTopic(name);
    else
      await this.#gaps.pass(
        `the topic ${name} was deleted and created again before a restarted task could read its messages again`,
      );
    return null;
  }

  async #remains(
    topic: Topic,
    range: PartitionRange,
    offsets: readonly number[],
  ): Promise<Remains> {
    const { index, leaderEpoch } = range;
    const epochs = topic.partitions.map((_, each) => (each === index ? leaderEpoch : -1));
    const intact = await intactOffsets(this.#cluster, topic, epochs);
    let end = Math.min(offsets[offsets.length - 1] + 1, intact[index]);
    let start = 0;
    const queue = new PartitionQueue(topic.name, index, { offset: offsets[0], end });
    const lines = new Map<number, Uint8Array>();
    const rejected = new Set<string>();
    while (queue.fetchOffset < end) {
      const hasAdvanced = await this.#fetchInto(queue, topic);
      while (!queue.isEmpty) {
        const decoded = this.#nothingDecoded();
        await this.#decoder.decode(queue, SLICE, decoded);
        for (const [offset, line] of linesByOffset(decoded)) lines.set(offset, line);
        for (const { id } of decoded.rejected) rejected.add(id);
      }
      if (hasAdvanced) continue;
      const first = (await listOffsets(this.#cluster, topic, EARLIEST, 'committed', [index]))[
        index
      ];
      const last = (await listOffsets(this.#cluster, topic, LATEST, 'uncommitted', [index]))[index];
      if (queue.fetchOffset < first) queue.fetchOffset = start = first;
      else if (queue.fetchOffset >= last) end = queue.fetchOffset;
      else {
        const place = `offset ${queue.fetchOffset} of partition ${index} of ${topic.name}`;
        throw temporary(this.#context, `${place} is not available yet`);
      }
    }
    const causeAt = (offset: number): string | null => {
      if (rejected.has(`${topic.name}/${index}@${offset}`)) return 'became undecodable';
      if (offset >= end) return 'were truncated';
      return offset < start ? 'were deleted' : null;
    };
    return { lines, causeAt };
  }

  /** Fetches the next batches of `queue`. False if the broker has none at its offset. */
  async #fetchInto(queue: PartitionQueue, topic: Topic): Promise<boolean> {
    const { index, fetchOffset: offset } = queue;
    const [fetched] = await fetchPartitions(this.#cluster, {
      partitions: [{ topic, index, offset }],
      partitionBytes: REFETCH_BYTES,
      waitMs: 0,
      isolation: 'committed',
    });
    if (fetched === undefined || fetched.error?.apiId === 'OFFSET_OUT_OF_RANGE') return false;
    enqueue(queue, fetched);
    return queue.fetchOffset > offset;
  }

  /** The records at `offsets`, as runs that are present or lost. */
  #parts(
    partition: string,
    offsets: readonly number[],
    lines: Remains['lines'],
  ): (RangeRecords | LostRecords)[] {
    const groups: number[][] = [];
    for (const offset of offsets) {
      const group = groups.at(-1);
      if (group !== undefined && lines.has(group[0]) === lines.has(offset)) group.push(offset);
      else groups.push([offset]);
    }
    return groups.map((group) => {
      const count = group.length;
      if (!lines.has(group[0])) return { kind: 'lost', count };
      const runs: OffsetRun[] = [];
      for (const [record, offset] of group.entries()) addOffset(runs, [record, partition, offset]);
      return this.#records({ text: textAt(group, lines), count, offsets: runs, runs: [] });
    });
  }

  #records(decoded: DecodedLines): RangeRecords {
    const blocks: RangeRecords['blocks'] = async (first) =>
      (await routeDecoded(this.#task, first, decoded)).blocks;
    return { kind: 'records', count: decoded.count, blocks };
  }

  #nothingDecoded(): Decoding {
    this.#text.reset(TEXT_BYTES);
    return { text: this.#text, count: 0, rejected: [], runs: [], offsets: [] };
  }
}

/** A whole range whose checksum differs counts as lost, since any of its messages may be another one. */
function verified({ crc }: PartitionRange, offsets: readonly number[], remains: Remains): Remains {
  const isWhole = offsets.every((offset) => remains.lines.has(offset));
  if (!isWhole || crc32(textAt(offsets, remains.lines)) === crc) return remains;
  return { lines: new Map(), causeAt: () => 'were replaced' };
}

function linesByOffset({ text, count, offsets }: Decoding): Map<number, Uint8Array> {
  const all = text.take();
  const lines = new Map<number, Uint8Array>();
  let start = 0;
  for (const offset of offsetsIn(spansOf(offsets, count))) {
    const end = all.indexOf(LF, start) + 1;
    lines.set(offset, all.subarray(start, end));
    start = end;
  }
  return lines;
}

function textAt(offsets: readonly number[], lines: Remains['lines']): Buffer {
  return Buffer.concat(offsets.flatMap((offset) => lines.get(offset) ?? []));
}
