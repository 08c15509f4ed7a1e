/**
 * Commit kernel: what an operator answered -> a block per consumer, with ids.
 *
 * 1. An output has the id of the input it answers. Where the operator used `emit`, each of the
 *    input's outputs has one fan-out step more: 0, 1, 2, ... in the order of the answer.
 * 2. Outputs to one consumer keep the order of the inputs.
 * 3. With `keyBy`, the key of an output is taken from its value; the one that the operator gave it is
 *    dropped. Each consumer stage has its own `keyBy` and gets every output.
 * 4. The same answers give the same bytes, wherever this runs.
 */
import { assert } from '../core/index.ts';
import {
  type Block,
  decodeBlock,
  FAN_STEP_BYTES_MAX,
  slotOf,
  writeFanStep,
} from '../tuples/index.ts';
import { columns, type GivenAnswers, NO_STEP, parseAnswers } from './answers.ts';
import type { BlockWriter, RoutedBlock } from './block-writer.ts';
import { type Bytes, bytesOf } from './growable.ts';
import { withInputKeys } from './input-keys.ts';
import { KeyFields } from './key-fields.ts';
import { partitioner, type StageRoutes, type TupleRoutes } from './partitioner.ts';
import { SelectionCursor, type TupleSelection } from './tuple-selection.ts';

export interface CommitArgs extends GivenAnswers, TupleSelection, TupleRoutes {
  /** the input block, for the ids and the keys that outputs keep */
  readonly block: Uint8Array;
}

/** The operator broke the protocol. */
export interface AnswerFault {
  readonly kind: 'mismatch';
  /** the tuple of the block that was being answered */
  readonly index: number;
  /** the number of the answer among those given, from 0 */
  readonly answer: number;
  readonly line: string;
  /** it is an answer, but has no fields for the columns of a table */
  readonly lacksFields?: boolean;
  /** it is an answer, but lacks this field of the sink's key */
  readonly lacksKey?: string | number;
  /** it is an answer, but its value in this column may stand for bytes or a duration */
  readonly untypedColumn?: string;
}

export interface Committed {
  readonly kind: 'ok';
  readonly blocks: RoutedBlock[];
  /** outputs; the blocks have each of them once for every consumer stage */
  readonly forwarded: number;
  /** inputs without an output */
  readonly filtered: number;
  /** for each field of each `keyBy`, how many outputs lacked it */
  readonly missing: readonly number[];
}

/**
 * Routes the outputs of an operator.
 * @throws fault BLOCK_INVALID
 */
export function commit(args: CommitArgs): Committed | AnswerFault {
  const input = decodeBlock(args.block);
  const bad = parseAnswers(args);
  if (bad !== null) return answerFault(args, bad.answer, bad.line);
  const stages = [args, ...(args.also ?? [])];
  const needsKeys = stages.some(({ keyBy = [] }) => keyBy.length === 0);
  const answers = needsKeys ? withInputKeys(args, args.block) : bytesOf(args.answers);
  partitioner.begin(stages);
  const missing: number[] = [];
  let consumers = 0;
  for (const stage of stages) {
    missing.push(...route(args, answers, input, stage, consumers));
    consumers += stage.consumers;
  }
  const { count: forwarded, filtered } = columns;
  return { kind: 'ok', blocks: partitioner.finish(), forwarded, filtered, missing };
}

/** Routes the parsed answers to one stage, whose consumers are numbered from `first`; gives `missing`. */
function route(
  args: CommitArgs,
  answers: Bytes,
  input: Block,
  { consumers, slots, keyBy = [], isPython }: StageRoutes,
  first: number,
): readonly number[] {
  const inputFan = input.fan === null ? null : bytesOf(input.fan.bytes);
  const cursor = new SelectionCursor(args);
  const fields = keyBy.length === 0 ? null : new KeyFields(keyBy, undefined, isPython);
  const c = columns;
  const { idHi, idLo } = input;
  let tuple = -1;
  for (let i = 0, answer = -1; i < c.count; i++) {
    for (; answer < c.answer[i]; answer++) tuple = cursor.next();
    assert(tuple < input.count, 'an answer belongs to a tuple of the block');
    let key = answers;
    let keyAt = c.keyAt[i];
    let keyEnd = c.keyEnd[i];
    if (fields !== null) {
      fields.take(answers, c.valueAt[i], c.valueEnd[i]);
      key = fields.from;
      keyAt = fields.at;
      keyEnd = fields.end;
    }
    const consumer = consumers === 1 ? first : first + slots[slotOf(key.bytes, keyAt, keyEnd)];
    const payload = keyEnd - keyAt + c.valueEnd[i] - c.valueAt[i];
    const writer = partitioner.writer(consumer, payload);
    writer.addKey(key, keyAt, keyEnd);
    writer.addValue(answers, c.valueAt[i], c.valueEnd[i]);
    if (inputFan !== null) addFanPath(writer, input, inputFan, tuple);
    if (c.step[i] !== NO_STEP) addFanStep(writer, c.step[i]);
    writer.add(idHi[tuple], idLo[tuple]);
  }
  return fields?.missing ?? [];
}

/** The fault for the answer number `answer`, told by the tuple it belongs to. */
export function answerFault(selection: TupleSelection, answer: number, line: string): AnswerFault {
  const cursor = new SelectionCursor(selection);
  let index = cursor.next();
  for (let i = 0; i < answer; i++) index = cursor.next();
  return { kind: 'mismatch', index, answer, line };
}

function addFanPath(writer: BlockWriter, input: Block, bytes: Bytes, tuple: number): void {
  const ends = input.fan?.ends;
  assert(ends !== undefined, 'the fan column is there');
  const at = tuple === 0 ? 0 : ends[tuple - 1];
  writer.fan.append(bytes, at, ends[tuple] - at);
}

function addFanStep(writer: BlockWriter, step: number): void {
  writer.fan.reserve(FAN_STEP_BYTES_MAX);
  writer.fan.length = writeFanStep(writer.fan.bytes, writer.fan.length, step);
}
