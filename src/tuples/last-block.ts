import { encodeBlock } from './block.ts';
import type { Block } from './block-columns.ts';
import { FAN_STEP_BYTES_MAX, idOfEnd, writeFanStep } from './tuple-id.ts';

/**
 * Inputs that the last answers of a task can belong to: `count` tuples without key and value, with the
 * ids number `first`, `first + 1`, ... of the end of task `index` of `stage`.
 */
export function lastBlock(options: {
  readonly stage: number;
  readonly index: number;
  readonly first: number;
  readonly count: number;
}): Uint8Array {
  const { stage, index, first, count } = options;
  const { hi, lo } = idOfEnd(stage, index);
  const nothing = new Uint32Array(count);
  const ends = new Uint32Array(count);
  const bytes = new Uint8Array(count * FAN_STEP_BYTES_MAX);
  let at = 0;
  for (let i = 0; i < count; i++) ends[i] = at = writeFanStep(bytes, at, first + i);
  const block: Block = {
    count,
    idHi: new Uint32Array(count).fill(hi),
    idLo: new Uint32Array(count).fill(lo),
    fan: { ends, bytes: bytes.subarray(0, at) },
    keyEnds: nothing,
    valueEnds: nothing,
    keys: new Uint8Array(0),
    values: new Uint8Array(0),
  };
  return encodeBlock(block);
}
