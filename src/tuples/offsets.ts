/**
 * The partitions and offsets of the records from a topic, which their dead letters show.
 *
 * A source numbers its records through all partitions. A *run* says where consecutive ones are:
 * `[40, 'orders/3', 1234]` puts record 40 at `orders/3@1234`, record 41 at `orders/3@1235`, and so
 * on up to the next run.
 */
import { decodeBlock } from './block.ts';
import type { OffsetRun } from './record-layout.ts';
import { TextBlock } from './text-block.ts';
import { lineOf } from './tuple-id.ts';

/** Appends a record to `runs`, which are in the order of their records. */
export function addOffset(runs: OffsetRun[], [record, partition, offset]: OffsetRun): void {
  const last = runs.at(-1);
  if (last?.[1] === partition && last[2] - last[0] === offset - record) return;
  runs.push([record, partition, offset]);
}

/** Where a record is, such as `orders/3@1234`. */
export function offsetOf(record: number, runs: readonly OffsetRun[] = []): string | undefined {
  const run = runs.findLast(([first]) => first <= record);
  return run && `${run[1]}@${run[2] + record - run[0]}`;
}

/** The inverse of `offsetOf`. */
export function runAt(record: number, text: string): OffsetRun {
  const [partition, offset] = text.split('@');
  return [record, partition, Number(offset)];
}

/** The runs that overlap the records of an encoded block. */
export function runsOfBlock(runs: readonly OffsetRun[], bytes: Uint8Array): OffsetRun[] {
  const block = decodeBlock(bytes);
  const numberOf = (index: number): number =>
    block instanceof TextBlock
      ? lineOf(block.firstId.hi, block.firstId.lo) + index
      : lineOf(block.idHi[index], block.idLo[index]);
  const runOf = (record: number): number => runs.findLastIndex(([first]) => first <= record);
  return runs.slice(runOf(numberOf(0)), runOf(numberOf(block.count - 1)) + 1);
}

/** The runs of several blocks, which may repeat each other, in the order of their records. */
export function sortedRuns(runs: readonly OffsetRun[]): OffsetRun[] {
  const sorted: OffsetRun[] = [];
  for (const run of runs.toSorted(([a], [b]) => a - b)) addOffset(sorted, run);
  return sorted;
}
