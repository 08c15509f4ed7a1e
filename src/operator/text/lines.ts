/**
 * Relates the lines that a Unix filter writes to those that it was given. Both stay as they are.
 *
 *   L1  A value is a line. Nothing is decoded, so any byte but a newline passes unchanged.
 *   L2  A last line without a newline is a line.
 *   L3  Each output line is attributed to one input, and the outputs are in the order of their inputs.
 */
import { BLOCK_TUPLES_MAX, type LineOrigins, newlineFrom, skipLines } from '../../tuples/index.ts';
import type { InputBatch, LastOutputs } from '../types.ts';

const LF = 10;
/** A chunk of an aggregate's results has no more bytes than this and one line. */
const CHUNK_BYTES = 1024 * 1024;

/** The outputs of a batch, in the form `values`. */
export interface OutputLines {
  readonly answers: Uint8Array;
  readonly origins: LineOrigins;
}

export function bufferOf({ buffer, byteOffset, byteLength }: Uint8Array): Buffer {
  return Buffer.from(buffer, byteOffset, byteLength);
}

function viewOf({ buffer, byteOffset, byteLength }: Uint8Array): DataView {
  return new DataView(buffer, byteOffset, byteLength);
}

/** The output of a program, with a newline after its last line (L2). */
export function wholeLines(output: Buffer): Buffer {
  const isWhole = output.length === 0 || output.at(-1) === LF;
  return isWhole ? output : Buffer.concat([output, Buffer.of(LF)]);
}

/** The parts of a batch between `places`, which rise; empty ones are left out. */
export function cutBatch(
  { text, count: all }: InputBatch,
  places: readonly number[],
): InputBatch[] {
  const parts: InputBatch[] = [];
  let [begin, input] = [0, 0];
  for (const limit of [...places, all]) {
    const count = Math.min(limit, all) - input;
    if (count <= 0) continue;
    const { end } = skipLines(text, begin, text.length, count);
    parts.push({ text: text.subarray(begin, end), count });
    [begin, input] = [end, input + count];
  }
  return parts;
}

/** The input line, from 1, at which a program says that it failed; null when it names none. */
export function lineNamedIn(said: string): number | null {
  const [last] = [...said.matchAll(/(?:\bline |<stdin>:|\bFNR=)(\d+)/g)].slice(-1);
  return last === undefined ? null : Number(last[1]);
}

/**
 * The outputs of a filter: an input passes with its own key when the next line of `output` is its
 * value. The first input that fits a line has it.
 * @param output whole lines; the answers are the beginning of it that belongs to this batch
 */
export function keepInputs({ text, count }: InputBatch, output: Buffer): OutputLines {
  const [bytes, given, kept] = [bufferOf(text), viewOf(text), viewOf(output)];
  const inputs = new Uint32Array(count);
  let [at, next, lines] = [0, 0, 0];
  for (let input = 0; input < count && next < output.length; input++) {
    const length = newlineFrom(bytes, given, at, bytes.length) + 1 - at;
    if (next + length <= output.length && areEqual(given, at, kept, next, length)) {
      inputs[lines++] = input;
      next += length;
    }
    at += length;
  }
  const origins = { inputs: inputs.subarray(0, lines), keepsKeys: true };
  return { answers: output.subarray(0, next), origins };
}

function areEqual(a: DataView, aAt: number, b: DataView, bAt: number, length: number): boolean {
  let i = 0;
  for (; i + 4 <= length; i += 4) {
    if (a.getInt32(aAt + i, true) !== b.getInt32(bAt + i, true)) return false;
  }
  for (; i < length; i++) if (a.getUint8(aAt + i) !== b.getUint8(bAt + i)) return false;
  return true;
}

/**
 * The outputs of a program that makes new lines, each of which is its own key. Inputs have one each, and
 * the last one has what is left over.
 * @param output whole lines
 */
export function spreadLines(output: Buffer, count: number): OutputLines {
  const inputs = new Uint32Array(skipLines(output, 0, output.length, output.length).count);
  for (let line = 0; line < inputs.length; line++) inputs[line] = Math.min(line, count - 1);
  return { answers: output, origins: { inputs, keepsKeys: false } };
}

/** The outputs of inputs that have none. */
export function noLines(): OutputLines {
  return spreadLines(Buffer.alloc(0), 0);
}

/** The outputs of a batch, from those of its consecutive parts of `count` inputs each. */
export function joinParts(
  parts: readonly (OutputLines & { readonly count: number })[],
): OutputLines {
  const inputs = new Uint32Array(parts.reduce((sum, part) => sum + part.origins.inputs.length, 0));
  let [line, before] = [0, 0];
  for (const { origins, count } of parts) {
    for (const input of origins.inputs) inputs[line++] = before + input;
    before += count;
  }
  const keepsKeys = parts.some(({ origins }) => origins.keepsKeys);
  const answers = Buffer.concat(parts.map((part) => part.answers));
  return { answers, origins: { inputs, keepsKeys } };
}

/** The whole lines that were written after the end of the input, in chunks that each fit a block. */
export function lastLines(output: Buffer): LastOutputs[] {
  const chunks: LastOutputs[] = [];
  for (let at = 0; at < output.length;) {
    const limit = output.indexOf(LF, Math.min(at + CHUNK_BYTES, output.length) - 1) + 1;
    const { count, end } = skipLines(output, at, limit, BLOCK_TUPLES_MAX);
    chunks.push({ answers: Uint8Array.from(output.subarray(at, end)), count });
    at = end;
  }
  return chunks;
}
