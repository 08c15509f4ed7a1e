/**
 * A block that stands for consecutive source records, and only says where its consumer finds them.
 *
 *   range-block = [ 6, count, id-hi, id-lo, key-prefix: bstr, place: bstr ]     ; the place is JSON
 *
 * It takes the sequence numbers of its records, and counts with their size toward a channel's credit. The consumer
 * replaces it by ordinary blocks before it queues them, so `decodeBlock` refuses it.
 */
import { fault } from '../core/index.ts';
import { decodeBlock } from './block.ts';
import type { Block } from './block-columns.ts';
import { withoutNotice } from './notice.ts';
import { decodeRun, encodeRun, type RecordRun, TEXT_BLOCK_HEAD, TextBlock } from './text-block.ts';

const VERSION = 6;

export interface RangeBlock extends Omit<RecordRun, 'keyPrefix'> {
  /** The size of the records. */
  readonly bytes: number;
  /** Where they are, in a shape that the connector chooses. */
  readonly range: object;
}

/** Whether an encoded block, which may have a notice, is a range block. */
export function isRangeBlock(encoded: Uint8Array): boolean {
  const bytes = withoutNotice(encoded);
  return bytes[0] === TEXT_BLOCK_HEAD && bytes[1] === VERSION;
}

export function encodeRangeBlock({ bytes, range, ...run }: RangeBlock): Uint8Array<ArrayBuffer> {
  const place = Buffer.from(JSON.stringify({ bytes, range }));
  return encodeRun({ ...run, keyPrefix: new Uint8Array(0), version: VERSION }, [place]);
}

/** @throws fault BLOCK_INVALID */
export function decodeRangeBlock(encoded: Uint8Array): RangeBlock {
  const { run, data } = decodeRun(withoutNotice(encoded), VERSION);
  try {
    const { bytes, range } = JSON.parse(new TextDecoder().decode(data));
    return { count: run.count, source: run.source, first: run.first, bytes, range };
  } catch (error) {
    throw fault('BLOCK_INVALID', { problem: 'its range is not JSON' }, error);
  }
}

/** `decodeBlock` for a caller that needs only the ids. A range block gives empty records that have them. */
export function decodeIds(encoded: Uint8Array): Block {
  if (!isRangeBlock(encoded)) return decodeBlock(encoded);
  const { run } = decodeRun(withoutNotice(encoded), VERSION);
  return new TextBlock({ ...run, text: Buffer.alloc(run.count, '\n') });
}

/** The memory that an encoded block takes at its consumer. */
export function blockWeight(encoded: Uint8Array): number {
  return encoded.length + (isRangeBlock(encoded) ? decodeRangeBlock(encoded).bytes : 0);
}
