/**
 * Snapshot kernel: rows in the text format of PostgreSQL's COPY -> JSON Lines.
 *
 *   7 TAB a"b TAB \N   ->   {"id":7,"note":"a\"b","paid":null}
 *
 * It writes what `connectors/postgres/source/json-encoder.ts` does, and leaves out a row with any value that is not
 * usual for its column. `test/connectors/postgres/snapshot-lines.test.ts` compares the two.
 */
import { ByteSink, type Bytes, bytesOf, copyBytes } from './growable.ts';
import { skipNumber } from './json-member.ts';
import { writeEscape } from './json-string.ts';

export const VALUE = {
  /** Only null is usual. */
  other: 0,
  string: 1,
  number: 2,
  boolean: 3,
  timestamp: 4,
  json: 5,
  /** JSON without a number that a double may spell in another way. */
  plainJson: 6,
} as const;

export type ValueForm = (typeof VALUE)[keyof typeof VALUE];

export interface JsonRowsArgs {
  /** Whole rows in UTF-8. */
  readonly text: Uint8Array;
  /** Each with all that precedes its value in a line, such as `,"name":`. */
  readonly columns: readonly { readonly before: Uint8Array; readonly form: ValueForm }[];
  /** The end of each line. */
  readonly after: Uint8Array;
}

export interface JsonRows {
  readonly text: Uint8Array<ArrayBuffer>;
  /** Of all rows. */
  readonly count: number;
  /** The rows that are left out, without their line feeds, each with the place of its line in `text`. */
  readonly unusual: readonly { readonly from: number; readonly to: number; readonly at: number }[];
}

const SCRATCH_BYTES_KEPT = 4 * 1024 * 1024;
/** The most bytes that a byte becomes, and that a value gains besides. */
const [GROWTH, VALUE_BYTES] = [6, 16];
const [TAB, LF, SPACE, QUOTE, PLUS, MINUS, DOT, ZERO, COLON, BACKSLASH] =
  Buffer.from('\t\n "+-.0:\\');
const [NULL_MARK, LETTER_T, LETTER_E, CAPITAL_E] = Buffer.from('NTeE');
const [NULL, TRUE, FALSE, UTC] = ['null', 'true', 'false', '+00:00'].map((it) => Buffer.from(it));
/** The length of `2026-01-31 10:00:00`, and with six decimal places. */
const [SECONDS_BYTES, MICROS_BYTES] = [19, 26];
/** By the character after a backslash, the one that it stands for. */
const UNESCAPED = new Uint8Array(128);
for (const [letter, byte] of Object.entries({ b: 8, t: 9, n: 10, v: 11, f: 12, r: 13, '\\': 92 }))
  UNESCAPED[letter.charCodeAt(0)] = byte;

const out = new ByteSink(64 * 1024);

export function jsonRows({ text, columns, after }: JsonRowsArgs): JsonRows {
  const b = Buffer.from(text.buffer, text.byteOffset, text.length);
  const fixed = columns.reduce(
    (sum, { before }) => sum + before.length + VALUE_BYTES,
    after.length,
  );
  const [labels, lineEnd] = [columns.map(({ before }) => bytesOf(before)), bytesOf(after)];
  const unusual = [];
  let count = 0;
  out.reset(SCRATCH_BYTES_KEPT);
  for (let from = 0; from < b.length; count++) {
    const [at, to] = [out.length, b.indexOf(LF, from)];
    out.reserve(GROWTH * (to - from) + fixed);
    let end = from - 1;
    for (let n = 0; n < columns.length && (n === 0 || end >= 0); n++) {
      appendWhole(labels[n]);
      end = appendValue(b, end + 1, columns[n].form);
    }
    if (end === to) appendWhole(lineEnd);
    else {
      out.length = at;
      unusual.push({ from, to, at });
    }
    from = to + 1;
  }
  return { text: out.take(), count, unusual };
}

/** The values of a row that `jsonRows` has left out. */
export function copiedValues(row: string): (string | null)[] {
  const unescaped = (_: string, letter: string) =>
    String.fromCharCode(UNESCAPED[letter.charCodeAt(0)]);
  return row.split('\t').map((cell) => (cell === '\\N' ? null : cell.replace(/\\(.)/g, unescaped)));
}

/** Returns the end of the cell, or -1 if it is unusual. */
function appendValue(b: Buffer, at: number, form: ValueForm): number {
  if (b[at] === BACKSLASH && b[at + 1] === NULL_MARK) {
    append(NULL, 0, NULL.length);
    return at + 2;
  }
  if (form === VALUE.string) return appendString(b, at);
  let end = at;
  while (b[end] !== TAB && b[end] !== LF) end++;
  switch (form) {
    case VALUE.number: {
      const isMinusZero = b[at] === MINUS && b[at + 1] === ZERO && end === at + 2;
      return !isMinusZero && skipNumber(b, at, end) === end ? append(b, at, end) : -1;
    }
    case VALUE.boolean: {
      const word = b[at] === TRUE[0] ? TRUE : FALSE;
      append(word, 0, word.length);
      return end;
    }
    case VALUE.timestamp:
      return appendTimestamp(b, at, end);
    case VALUE.plainJson:
      return mayBeRespelled(b, at, end) ? -1 : appendJson(b, at, end);
    case VALUE.json:
      return appendJson(b, at, end);
    default:
      return -1;
  }
}

function appendString(b: Buffer, at: number): number {
  const to = out.bytes;
  let length = out.length;
  let i = at;
  to[length++] = QUOTE;
  for (; b[i] !== TAB && b[i] !== LF; i++) {
    const byte = b[i] === BACKSLASH ? UNESCAPED[b[++i]] : b[i];
    if (byte < SPACE || byte === QUOTE || byte === BACKSLASH)
      length = writeEscape(to, length, byte);
    else to[length++] = byte;
  }
  to[length++] = QUOTE;
  out.length = length;
  return i;
}

/** In the years 1 to 9999, and in UTC if it has an offset. */
function appendTimestamp(b: Buffer, at: number, end: number): number {
  const isUtc = b[end - 3] === PLUS && b[end - 2] === ZERO && b[end - 1] === ZERO;
  const length = end - at - (isUtc ? 3 : 0);
  if (length < SECONDS_BYTES || b[at + 10] !== SPACE || b[at + 16] !== COLON) return -1;
  if (length > SECONDS_BYTES && b[at + SECONDS_BYTES] !== DOT) return -1;
  for (let i = SECONDS_BYTES + 1; i < length; i++) if (!isDigit(b[at + i])) return -1;
  const to = out.bytes;
  to[out.length++] = QUOTE;
  append(b, at, at + length);
  to[out.length - length + 10] = LETTER_T;
  for (let i = length; length > SECONDS_BYTES && i < MICROS_BYTES; i++) to[out.length++] = ZERO;
  if (isUtc) append(UTC, 0, UTC.length);
  to[out.length++] = QUOTE;
  return end;
}

/** JSON's null is unusual, and so are tabs and line breaks. */
function appendJson(b: Buffer, at: number, end: number): number {
  if (b[at] === NULL[0] || b[at] === SPACE) return -1;
  const to = out.bytes;
  let length = out.length;
  for (let i = at; i < end; i++) {
    if (b[i] === BACKSLASH && b[++i] !== BACKSLASH) return -1;
    to[length++] = b[i];
  }
  out.length = length;
  return end;
}

/** It does not tell numbers from the content of strings. */
function mayBeRespelled(b: Buffer, at: number, end: number): boolean {
  for (let i = at + 1; i < end; i++) {
    const byte = b[i];
    if (byte === ZERO && b[i - 1] === MINUS && (i === at + 1 || !isDigit(b[i - 2]))) return true;
    if ((byte === DOT || byte === LETTER_E || byte === CAPITAL_E) && isDigit(b[i - 1])) return true;
  }
  return false;
}

function append(from: Uint8Array, at: number, end: number): number {
  const to = out.bytes;
  let length = out.length;
  for (let i = at; i < end; i++) to[length++] = from[i];
  out.length = length;
  return end;
}

function appendWhole(from: Bytes): void {
  copyBytes(from, 0, out, out.length, from.bytes.length);
  out.length += from.bytes.length;
}

function isDigit(byte: number): boolean {
  return byte >= ZERO && byte <= ZERO + 9;
}
