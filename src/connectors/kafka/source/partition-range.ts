/** What a Kafka source and its readers tell each other about a range of one partition (`connectors/ranges.ts`). */
import type { OffsetRun } from '../../../tuples/index.ts';
import type { RejectedRecord } from '../../source.ts';

/** A partition as the source knows it. A fetch fails if the topic or the leader's epoch is no longer this one. */
interface KnownPartition {
  readonly topic: string;
  readonly topicId: string;
  readonly index: number;
  readonly leaderEpoch: number;
}

export interface WantedRange extends KnownPartition {
  readonly leader: number;
  readonly from: number;
  /** The offset at which a bounded read stops. */
  readonly end: number | null;
  /** How much to fetch. The broker sends at least one batch. */
  readonly fetchBytes: number;
  /** The most that the source expects this to decode to. */
  readonly expectedBytes: number;
}

/** The messages that have become the records of a range. This is logged. */
export interface PartitionRange extends KnownPartition {
  /** In turns, how many offsets have no record and how many have one, starting at offset 0. */
  readonly spans: readonly number[];
  /** The CRC-32 of the records. */
  readonly crc: number;
}

export interface RangeReport {
  /** The next offset to read. */
  readonly next: number;
  readonly stableOffset: number;
  readonly hasOpenTransaction: boolean;
  /** The size of the batches up to `next`, as the broker stores them. */
  readonly storedBytes: number;
  readonly rejected: readonly RejectedRecord[];
}

/** The spans of `count` records that are numbered from 0. */
export function spansOf(runs: readonly OffsetRun[], count: number): number[] {
  const spans: number[] = [];
  let end = 0;
  for (const [i, [record, , offset]] of runs.entries()) {
    const length = (runs.at(i + 1)?.[0] ?? count) - record;
    spans.push(offset - end, length);
    end = offset + length;
  }
  return spans;
}

/** The offset of each record. */
export function offsetsIn(spans: readonly number[]): number[] {
  const offsets: number[] = [];
  let offset = 0;
  for (let at = 0; at < spans.length; at += 2) {
    offset += spans[at];
    for (let left = spans[at + 1]; left > 0; left--) offsets.push(offset++);
  }
  return offsets;
}
