import { encodeBlock } from './block.ts';
import type { Block } from './block-columns.ts';
import { FAN_STEP_BYTES_MAX, idOfTask, writeFanStep } from './tuple-id.ts';

interface TaskInputs {
  readonly stage: number;
  readonly index: number;
  readonly first: number;
  readonly count: number;
}

/**
 * Inputs that the last answers of a task can belong to: `count` tuples without key and value, with the
 * ids number `first`, `first + 1`, ... of the end of task `index` of `stage`.
 */
export function lastBlock(inputs: TaskInputs): Uint8Array {
  return emptyRecords('end', inputs);
}

/** The same for the results of a binary block: one input, named by its position `first` in the task's input. */
export function positionBlock(input: Omit<TaskInputs, 'count'>): Uint8Array {
  return emptyRecords('part', { ...input, count: 1 });
}

function emptyRecords(origin: 'end' | 'part', inputs: TaskInputs): Uint8Array {
  const { stage, index, first, count } = inputs;
  const { hi, lo } = idOfTask(origin, stage, index);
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
