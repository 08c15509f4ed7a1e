/**
 * Between operator text (`key: K`, `value: V`) and the lines of a Unix filter. Bytes to bytes.
 *
 *   L1  A value is a line. Nothing is decoded, so any byte but a newline passes unchanged.
 *   L2  A last line without a newline is a line.
 *   L3  The result is text of the line protocol with exactly one answer for each input, so the task reads
 *       it like that of any other operator.
 */
import { assert, spareBytes } from '../../core/index.ts';
import { copyLine, newlineFrom } from '../../tuples/index.ts';
import type { InputBatch } from '../types.ts';

const LF = 10;
const KEY = Buffer.from('key: ');
const VALUE = Buffer.from('value: ');
const FILTER = Buffer.from('filter\n');
const FORWARD = Buffer.from('forward\n');
const EMIT = Buffer.from('emit\n');
/** The verbs as the numbers that a view writes. */
const [FORWARD_BEGIN, FORWARD_END] = [0, 4].map((at) => FORWARD.readInt32LE(at));
const [FILTER_BEGIN, FILTER_END] = [0, 3].map((at) => FILTER.readInt32LE(at));
/** What `copyLine` may write after a line. */
const SLACK = 3;

/** The batch as a view that can be searched. */
export function bufferOf({ text }: Pick<InputBatch, 'text'>): Buffer {
  return Buffer.from(text.buffer, text.byteOffset, text.byteLength);
}

function viewOf({ buffer, byteOffset, byteLength }: Uint8Array): DataView {
  return new DataView(buffer, byteOffset, byteLength);
}

/** What the program reads: each value as a line. */
export function valuesOf(...batches: readonly InputBatch[]): Buffer {
  const lines = Buffer.allocUnsafe(batches.reduce((sum, { text }) => sum + text.length, 0));
  const to = viewOf(lines);
  let length = 0;
  for (const batch of batches) length = copyValues(batch, to, length);
  return lines.subarray(0, length);
}

/** Returns the offset after the last value. */
function copyValues(batch: InputBatch, to: DataView, toAt: number): number {
  const text = bufferOf(batch);
  const from = viewOf(text);
  const size = text.length;
  let at = 0;
  let length = toAt;
  for (let left = batch.count; left > 0; left--) {
    const keyEnd = newlineFrom(text, from, at + KEY.length, size);
    assert(keyEnd >= 0, 'each input has a value');
    const value = keyEnd + 1 + VALUE.length;
    const copied = copyLine(from, value, size, to, length);
    at = value + copied;
    length += copied;
  }
  return length;
}

/** The parts of a batch between `places`, which rise; empty ones are left out. */
export function cutBatch(batch: InputBatch, places: readonly number[]): InputBatch[] {
  const text = bufferOf(batch);
  const parts: InputBatch[] = [];
  let [begin, at, input] = [0, 0, 0];
  for (const limit of [...places, batch.count]) {
    const place = Math.min(limit, batch.count);
    const count = place - input;
    if (count <= 0) continue;
    if (place === batch.count) at = text.length;
    else for (let line = 0; line < 2 * count; line++) at = text.indexOf(LF, at) + 1;
    parts.push({ text: text.subarray(begin, at), count });
    [begin, input] = [at, place];
  }
  return parts;
}

/** The input line, from 1, at which a program says that it failed; null when it names none. */
export function lineNamedIn(said: string): number | null {
  const [last] = [...said.matchAll(/(?:\bline |<stdin>:|\bFNR=)(\d+)/g)].slice(-1);
  return last === undefined ? null : Number(last[1]);
}

export interface Kept {
  readonly answers: Buffer;
  /** See `ScannedAnswers`. */
  readonly lineLengths: Uint32Array;
  /** Where the first line of the output begins that belongs to a later input, or to none. */
  readonly next: number;
}

/**
 * The answers of a filter: an input passes with its own key when the next line of `output` is its
 * value. The first input that fits a line has it.
 */
export function keepInputs(batch: InputBatch, output: Buffer, from: number): Kept {
  const { text, count } = batch;
  const answers = bufferOf({ text: spareBytes.take(text.length + count * FORWARD.length + SLACK) });
  const lengths = new Uint32Array(3 * count);
  const [input, to, kept] = [viewOf(text), viewOf(answers), viewOf(output)];
  const size = text.length;
  let [at, length, line, next] = [0, 0, 0, from];
  for (let i = 0; i < count; i++) {
    // Copying a line also finds its end, so every input is copied, and `filter` then overwrites it.
    const pair = length + FORWARD.length;
    const keyBytes = copyLine(input, at, size, to, pair);
    const valueBytes = copyLine(input, at + keyBytes, size, to, pair + keyBytes);
    const valueLength = valueBytes - VALUE.length - 1;
    if (isLine(kept, next, input, at + keyBytes + VALUE.length, valueLength)) {
      to.setInt32(length, FORWARD_BEGIN, true);
      to.setInt32(length + 4, FORWARD_END, true);
      lengths[line++] = FORWARD.length - 1;
      lengths[line++] = keyBytes - 1;
      lengths[line++] = valueBytes - 1;
      length = pair + keyBytes + valueBytes;
      next += valueLength + 1;
    } else {
      to.setInt32(length, FILTER_BEGIN, true);
      to.setInt32(length + 3, FILTER_END, true);
      lengths[line++] = FILTER.length - 1;
      length += FILTER.length;
    }
    at += keyBytes + valueBytes;
  }
  return { answers: answers.subarray(0, length), lineLengths: lengths.subarray(0, line), next };
}

/** Whether the line of `output` that begins at `from` is these `length` bytes of `text`. */
function isLine(
  output: DataView,
  from: number,
  text: DataView,
  at: number,
  length: number,
): boolean {
  const size = output.byteLength;
  const end = from + length;
  if (from >= size || end > size || (end < size && output.getUint8(end) !== LF)) return false;
  let i = 0;
  for (; i + 4 <= length; i += 4) {
    if (output.getInt32(from + i, true) !== text.getInt32(at + i, true)) return false;
  }
  for (; i < length; i++) if (output.getUint8(from + i) !== text.getUint8(at + i)) return false;
  return true;
}

/** The line of `output` that begins at `from`; null at its end. */
export function lineAt(output: Buffer, from: number): Buffer | null {
  return from < output.length ? output.subarray(from, lineEnd(output, from)) : null;
}

/** -1 behind the last line. */
function lineEnd(output: Buffer, from: number): number {
  if (from >= output.length) return -1;
  const end = output.indexOf(LF, from);
  return end < 0 ? output.length : end;
}

/**
 * The answers of a program that makes new lines: each line is a tuple whose key and value are that
 * line. Inputs have one each, the last one has what is left over.
 */
export function spreadLines(output: Buffer, count: number): Buffer {
  const lines = countLines(output);
  const answers = answersOf(output, lines, Math.max(0, count - lines));
  let next = 0;
  for (let line = 0; line < lines; line++) {
    const isLast = line >= count - 1 && line < lines - 1;
    next = answers.pair(isLast ? EMIT : FORWARD, next);
  }
  for (let i = lines; i < count; i++) answers.add(FILTER);
  return answers.text();
}

/** What was said after the end of the input, as one answer; empty when nothing was. */
export function emitLines(output: Buffer): Buffer {
  const lines = countLines(output);
  if (lines === 0) return Buffer.alloc(0);
  const answers = answersOf(output, lines, 1);
  let next = 0;
  for (let line = 0; line < lines; line++) next = answers.pair(EMIT, next);
  answers.add(FILTER);
  return answers.text();
}

function countLines(output: Buffer): number {
  let lines = 0;
  for (let at = 0; at < output.length; at = lineEnd(output, at) + 1) lines += 1;
  return lines;
}

interface Answers {
  add(part: Buffer): void;
  /** Adds the line at `from` as key and value; returns where the next line begins. */
  pair(verb: Buffer, from: number): number;
  text(): Buffer;
}

function answersOf(output: Buffer, lines: number, filtered: number): Answers {
  const perLine = FORWARD.length + KEY.length + VALUE.length + 2;
  const text = Buffer.allocUnsafe(2 * output.length + lines * perLine + filtered * FILTER.length);
  let length = 0;
  const add = (part: Buffer): void => {
    length += part.copy(text, length);
  };
  const addLine = (name: Buffer, from: number, end: number): void => {
    add(name);
    length += output.copy(text, length, from, end);
    text[length++] = LF;
  };
  return {
    add,
    pair: (verb, from) => {
      const end = lineEnd(output, from);
      add(verb);
      addLine(KEY, from, end);
      addLine(VALUE, from, end);
      return end + 1;
    },
    text: () => text.subarray(0, length),
  };
}
