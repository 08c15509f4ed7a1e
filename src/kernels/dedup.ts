/**
 * Deduplication kernel: blocks as they arrived on channels -> one block of the new records, and its operator text.
 *
 * A channel numbers its records consecutively, so a record is a duplicate exactly if its sequence number is not above
 * the highest one that the task has taken from that channel.
 */
import { isBinaryBlock, TEXT_BLOCK_HEAD, type TextForm, withoutNotice } from '../tuples/index.ts';
import { type IngestResult, ingest } from './ingest.ts';
import { mergeBlocks } from './merge-blocks.ts';

/** A block from a channel. The task wants its records after `takenSeq`, up to `untilSeq`. */
export interface SequencedBlock {
  readonly bytes: Uint8Array;
  /** sequence number of its first record */
  readonly firstSeq: number;
  readonly takenSeq: number;
  /** inclusive; absent if the rest of the block is wanted */
  readonly untilSeq?: number;
}

export interface DedupArgs {
  readonly blocks: readonly SequencedBlock[];
  readonly form: TextForm;
}

export interface Deduplicated extends IngestResult {
  /** The new records; null if they are exactly the one block that was given. */
  readonly block: Uint8Array<ArrayBuffer> | null;
}

/** @throws fault BLOCK_INVALID */
export function dedup({ blocks, form }: DedupArgs): Deduplicated {
  const parts = blocks.map(({ bytes, firstSeq, takenSeq, untilSeq }) => ({
    bytes,
    skip: takenSeq + 1 - firstSeq,
    ...(untilSeq !== undefined && { until: untilSeq + 1 - firstSeq }),
  }));
  const block = isOneWholeBlock(blocks) ? null : mergeBlocks({ blocks: parts });
  return { block, ...ingest({ block: block ?? blocks[0].bytes, skip: 0, form }) };
}

/** Bytes that `dedup` has to read. None if the operator can take a text or binary block as it is. */
export function dedupBytes({ blocks, form }: DedupArgs): number {
  const first = withoutNotice(blocks[0].bytes);
  const isReady = form !== 'pairs' && (first[0] === TEXT_BLOCK_HEAD || isBinaryBlock(first));
  if (isReady && isOneWholeBlock(blocks)) return 0;
  return blocks.reduce((sum, { bytes }) => sum + bytes.length, 0);
}

function isOneWholeBlock(blocks: readonly SequencedBlock[]): boolean {
  const [{ firstSeq, takenSeq, untilSeq }] = blocks;
  return blocks.length === 1 && takenSeq < firstSeq && untilSeq === undefined;
}
