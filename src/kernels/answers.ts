/**
 * The answers of an operator as columns: where each output's key and value lie.
 *
 * The columns are scratch: they hold until the next `parseAnswers` of this thread.
 */
import { assert, spareBytes } from '../core/index.ts';
import {
  AnswerScanner,
  EMIT_BYTES,
  FILTER_BYTES,
  type LineOrigins,
  newlineFrom,
  type TextForm,
} from '../tuples/index.ts';
import { type Bytes, bytesOf } from './growable.ts';

/** A line that is not what the protocol wants, in the answer number `answer` (from 0). */
export interface BadAnswer {
  readonly answer: number;
  readonly line: string;
}

/** In `step`: the only output of its input, so no fan-out. */
export const NO_STEP = 0xffffffff;
/** `key: ` and `value: ` in front of what they name. */
const KEY_BYTES = 5;
const VALUE_BYTES = 7;

/** Outputs found by `parseAnswers`, in order. */
export class AnswerColumns {
  count = 0;
  /** inputs without any output */
  filtered = 0;
  /** which answer (from 0) the output belongs to, and which of its outputs it is */
  answer = new Uint32Array(4096);
  step = new Uint32Array(4096);
  keyAt = new Uint32Array(4096);
  keyEnd = new Uint32Array(4096);
  valueAt = new Uint32Array(4096);
  valueEnd = new Uint32Array(4096);

  reserveOne(): void {
    if (this.count < this.answer.length) return;
    for (const column of ['answer', 'step', 'keyAt', 'keyEnd', 'valueAt', 'valueEnd'] as const) {
      const larger = new Uint32Array(this[column].length * 2);
      larger.set(this[column]);
      this[column] = larger;
    }
  }
}

/** The columns of this thread. */
export const columns = new AnswerColumns();

/** The answers of exactly `count` inputs. */
export interface GivenAnswers {
  readonly answers: Uint8Array;
  readonly count: number;
  /** how the answers are written; default: pairs */
  readonly form?: TextForm;
  /** from the `AnswerScanner` that cut them; without these they are scanned here */
  readonly lineLengths?: Uint32Array | undefined;
  /** in the form `values`; without these, the lines are attributed as in the form `records` */
  readonly origins?: LineOrigins | undefined;
}

/**
 * Fills `columns` from the answers; null when all is well.
 * Answers are cut by an `AnswerScanner` before they come here, so too few or too many is a bug.
 */
export function parseAnswers({
  answers,
  count,
  form,
  lineLengths,
  origins,
}: GivenAnswers): BadAnswer | null {
  if (form === 'records' || form === 'values') {
    readLines(bytesOf(answers));
    if (origins === undefined) spreadOver(count);
    else attribute(origins.inputs, count);
    return null;
  }
  const lengths = lineLengths ?? scan(answers, count);
  if (!(lengths instanceof Uint32Array)) return lengths;
  assert(readPairs(lengths) === count, 'every input has its answer');
  return null;
}

/** Used again for its memory, unless it was left with invalid answers. */
let scanner: AnswerScanner | null = null;

function scan(answers: Uint8Array, count: number): Uint32Array | BadAnswer {
  if (scanner === null || scanner.pendingBytes > 0) scanner = new AnswerScanner();
  const before = scanner.answered;
  scanner.push(answers);
  const { mismatch } = scanner;
  if (mismatch !== null) return { answer: mismatch.answer - before, line: mismatch.line };
  const taken = scanner.takeUpTo(before + count);
  assert(taken?.answers.length === answers.length, 'every input has its answer');
  spareBytes.give(taken.answers);
  return taken.lineLengths;
}

/** Returns the number of answers. */
function readPairs(lengths: Uint32Array): number {
  const c = columns;
  c.count = c.filtered = 0;
  let answer = 0;
  let step = 0;
  for (let line = 0, at = 0; line < lengths.length;) {
    const verb = lengths[line++];
    at += verb + 1;
    if (verb === FILTER_BYTES) {
      c.filtered += step === 0 ? 1 : 0;
    } else {
      c.reserveOne();
      const i = c.count++;
      c.keyAt[i] = at + KEY_BYTES;
      at += lengths[line++];
      c.keyEnd[i] = at++;
      c.valueAt[i] = at + VALUE_BYTES;
      at += lengths[line++];
      c.valueEnd[i] = at++;
      c.answer[i] = answer;
      c.step[i] = verb !== EMIT_BYTES && step === 0 ? NO_STEP : step;
    }
    step = verb === EMIT_BYTES ? step + 1 : 0;
    if (step === 0) answer += 1;
  }
  return answer;
}

/** Each line is an output, and its own key. */
function readLines({ bytes, view }: Bytes): void {
  const size = bytes.length;
  const c = columns;
  c.count = 0;
  for (let line = 0; line < size;) {
    const newline = newlineFrom(bytes, view, line, size);
    assert(newline >= 0, 'an output ends with a LF');
    c.reserveOne();
    c.keyAt[c.count] = c.valueAt[c.count] = line;
    c.keyEnd[c.count] = c.valueEnd[c.count] = newline;
    c.count += 1;
    line = newline + 1;
  }
}

/**
 * Nothing says which input an output belongs to, so the inputs have one each and the last one has the others, as steps
 * of a fan-out: ids stay different.
 */
function spreadOver(count: number): void {
  const last = Math.max(0, count - 1);
  const c = columns;
  for (let i = 0; i < c.count; i++) c.answer[i] = Math.min(i, last);
  c.step.fill(NO_STEP, 0, c.count);
  c.filtered = Math.max(0, count - c.count);
  if (c.count <= count) return;
  for (let i = last; i < c.count; i++) c.step[i] = i - last;
}

/** Gives output `i` to `inputs[i]`. Several outputs of one input are the steps of a fan-out. */
function attribute(inputs: Uint32Array, count: number): void {
  const c = columns;
  assert(inputs.length === c.count, 'every output has its input');
  c.answer.set(inputs);
  c.filtered = count;
  for (let i = 0; i < c.count; i++) {
    if (i > 0 && inputs[i] === inputs[i - 1]) {
      if (c.step[i - 1] === NO_STEP) c.step[i - 1] = 0;
      c.step[i] = c.step[i - 1] + 1;
    } else {
      c.step[i] = NO_STEP;
      c.filtered -= 1;
    }
  }
}
