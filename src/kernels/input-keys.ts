/** Looks up the keys of the inputs that a Unix filter has kept. It never saw them, and most readers need none. */
import { decodeBlock, TextBlock } from '../tuples/index.ts';
import { columns, type GivenAnswers } from './answers.ts';
import { ByteSink, type Bytes, bytesOf } from './growable.ts';
import { LineKey } from './line-key.ts';
import { SelectionCursor, type TupleSelection } from './tuple-selection.ts';

const SCRATCH_BYTES_KEPT = 4 * 1024 * 1024;
const scratch = new ByteSink(1024);

/**
 * The bytes in which `columns` finds both the keys and the values of the parsed answers. They hold until the next call.
 * @param block the inputs
 */
export function withInputKeys(args: GivenAnswers & TupleSelection, block: Uint8Array): Bytes {
  const answers = bytesOf(args.answers);
  if (args.origins?.keepsKeys !== true) return answers;
  const appendKey = keyAppender(block);
  const cursor = new SelectionCursor(args);
  const c = columns;
  scratch.reset(SCRATCH_BYTES_KEPT);
  scratch.append(answers, 0, answers.bytes.length);
  let input = -1;
  for (let i = 0, answer = -1; i < c.count; i++) {
    for (; answer < c.answer[i]; answer++) input = cursor.next();
    c.keyAt[i] = scratch.length;
    appendKey(input);
    c.keyEnd[i] = scratch.length;
  }
  return bytesOf(scratch.bytes.subarray(0, scratch.length));
}

/** A function that appends the key of an input to `scratch`. Its arguments must not fall. */
function keyAppender(bytes: Uint8Array): (input: number) => void {
  const block = decodeBlock(bytes);
  if (block instanceof TextBlock) {
    const key = new LineKey(block.firstKey.prefix, block.firstKey.number);
    let taken = 0;
    return (input) => {
      for (; taken <= input; taken++) key.take();
      scratch.append(key, 0, key.end);
    };
  }
  const [keys, ends] = [bytesOf(block.keys), block.keyEnds];
  return (input) => {
    const at = input === 0 ? 0 : ends[input - 1];
    scratch.append(keys, at, ends[input] - at);
  };
}
