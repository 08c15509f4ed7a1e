/**
 * Results that are logged in the form that their sink needs, instead of as JSON. A types line (`control-lines.ts`)
 * names the encoding of the result lines (*puts*) that follow it. Commits treat them like any other lines.
 *
 *   declaration = [ "copy" / "parquet" ] types
 *   copy        : a put is one row in the text format of PostgreSQL's COPY
 *   parquet     : a put is `rows "," size SP base64`, a whole Parquet file. It counts as that many results, which
 *                 would take about `size` bytes as JSON.
 */
import { assert } from '../core/index.ts';
import type { ResultEncoding } from '../job/index.ts';
import { skipLines } from '../tuples/index.ts';

const ENCODINGS: readonly ResultEncoding[] = ['copy', 'parquet'];
const NAME_BYTES_MAX = 8;
/** The usual size of an append. */
export const APPEND_BYTES = 1024 * 1024;
const [TAB, LF, SPACE, PADDING] = Buffer.from('\t\n =');
/** The start of a types line, and the whole line that ends the types in force. */
const TYPES = '\xffT';
const NO_TYPES = '\xffT\n';
/** Base64 spells each unit of three bytes with four characters. */
const UNIT_BYTES = 3;
const UNIT_CHARS = 4;
/** Base64 is decoded in slices. A longer string would be external memory, which only a full collection frees. */
const DECODED_CHARS_MAX = 64 * 1024;

/** The encoding that a declaration names; undefined for JSON. */
export function encodingIn(declaration: string | Buffer): ResultEncoding | undefined {
  const start =
    typeof declaration === 'string'
      ? declaration
      : declaration.toString('latin1', 0, NAME_BYTES_MAX);
  return ENCODINGS.find((name) => start.startsWith(name));
}

/** How many results the put that starts at `at` holds. */
export function resultsIn(bytes: Buffer, at: number, encoding: ResultEncoding | undefined): number {
  return encoding === 'parquet' ? parquetPutAt(bytes, at).rows : 1;
}

/** The numbers with which a put in the encoding `parquet` begins. */
export function parquetPutAt(bytes: Buffer, at: number): { rows: number; jsonBytes: number } {
  const head = bytes.toString('latin1', at, bytes.indexOf(SPACE, at));
  const [rows, jsonBytes = 0] = head.split(',').map(Number);
  return { rows, jsonBytes };
}

/**
 * How many more results than lines there are among the lines for a pass-through stage, each of which follows its own
 * declaration and a tab.
 */
export function countExtraGroupRows(answers: Uint8Array): number {
  const text = Buffer.from(answers.buffer, answers.byteOffset, answers.length);
  const declaration = Buffer.from(`${TYPES}parquet`, 'latin1');
  let extraRows = 0;
  for (let at = text.indexOf(declaration); at >= 0; at = text.indexOf(declaration, at + 1)) {
    const startsLine = at === 0 || text[at - 1] === LF;
    if (startsLine) extraRows += parquetPutAt(text, text.indexOf(TAB, at) + 1).rows - 1;
  }
  return extraRows;
}

/** `count` results, as the log takes them. */
export interface EncodedAppend {
  readonly count: number;
  readonly bytes: Uint8Array;
}

/**
 * An answer that has only encoded puts needs no formatting, and compressing it would cost more than writing it. It is
 * cut into appends, because a reader of the log gets whole appends. Empty for any other answer.
 */
export function encodedAppends(answers: Uint8Array): EncodedAppend[] {
  const text = Buffer.from(answers.buffer, answers.byteOffset, answers.length);
  const has = (part: string, at: number) => text.toString('latin1', at, at + part.length) === part;
  const appends = [];
  for (let start = 0, end = 0; start < text.length; start = end) {
    const encoding = ENCODINGS.find((name) => has(TYPES + name, start));
    if (encoding === undefined) return [];
    const puts = text.indexOf(LF, start) + 1;
    const afterPuts =
      encoding === 'copy' ? text.indexOf(TYPES[0], puts, 'latin1') : text.indexOf(LF, puts) + 1;
    if (afterPuts <= puts || !has(NO_TYPES, afterPuts)) return [];
    end = afterPuts + NO_TYPES.length;
    const [head, tail] = [text.subarray(start, puts), text.subarray(afterPuts, end)];
    for (const lines of cutIntoAppends(text.subarray(puts, afterPuts))) {
      const count = encoding === 'copy' ? countLines(lines) : resultsIn(lines, 0, encoding);
      appends.push({ count, bytes: Buffer.concat([head, lines, tail]) });
    }
  }
  return appends;
}

/** Complete lines, in pieces of the usual size of an append. */
export function* cutIntoAppends(lines: Buffer): Generator<Buffer> {
  for (let from = 0, to = 0; from < lines.length; from = to) {
    to = lines.indexOf(LF, Math.min(from + APPEND_BYTES, lines.length - 1)) + 1;
    yield lines.subarray(from, to);
  }
}

export function countLines(lines: Buffer): number {
  return skipLines(lines, 0, lines.length, lines.length).count;
}

/** The file in a put of the encoding `parquet`. Only what is read gets decoded, so its footer alone costs little. */
export class LoggedFile {
  readonly size: number;
  readonly #base64: Buffer;

  constructor(put: Uint8Array) {
    const line = Buffer.from(put.buffer, put.byteOffset, put.length);
    this.#base64 = line.subarray(line.indexOf(SPACE) + 1);
    const padding = this.#base64.subarray(-2).filter((char) => char === PADDING).length;
    this.size = (this.#base64.length / UNIT_CHARS) * UNIT_BYTES - padding;
  }

  read(start: number, length: number): Buffer {
    const firstUnit = Math.floor(start / UNIT_BYTES);
    const endUnit = Math.ceil((start + length) / UNIT_BYTES);
    const text = this.#base64.subarray(firstUnit * UNIT_CHARS, endUnit * UNIT_CHARS);
    const bytes = Buffer.allocUnsafeSlow((endUnit - firstUnit) * UNIT_BYTES);
    let filled = 0;
    for (let at = 0; at < text.length; at += DECODED_CHARS_MAX) {
      filled += bytes.write(text.toString('latin1', at, at + DECODED_CHARS_MAX), filled, 'base64');
    }
    const skipped = start % UNIT_BYTES;
    assert(skipped + length <= filled, 'the bytes are within the logged file');
    return bytes.subarray(skipped, skipped + length);
  }
}
