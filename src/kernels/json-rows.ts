/**
 * Snapshot kernel: rows in the text format of PostgreSQL's COPY -> JSON Lines.
 *
 *   7 TAB a"b TAB \N   ->   {"id":7,"note":"a\"b","paid":null}
 *
 * It writes what `connectors/postgres/source/json-encoder.ts` does, and leaves out a row with any value that is not
 * usual for its column. `test/connectors/postgres/snapshot-lines.test.ts` compares the two.
 */
import { newlineFrom } from '../tuples/index.ts';
import { ByteSink, type Bytes, bytesOf, copyBytes } from './growable.ts';
import { skipNumber } from './json-member.ts';
import { copyPlainText, writeEscape } from './json-string.ts';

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
  /** A string without its trailing spaces. */
  unpadded: 7,
  /** Arrays of one dimension, whose elements need no escapes. */
  strings: 8,
  numbers: 9,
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
  readonly unusual: readonly UnusualRow[];
}

/** A row that is left out, without its line feed. Its line belongs `at` this place of the result's text. */
interface UnusualRow {
  readonly from: number;
  readonly to: number;
  readonly at: number;
}

const SCRATCH_BYTES_KEPT = 4 * 1024 * 1024;
/** The most bytes that a byte becomes, and that a value gains besides. */
const [GROWTH, VALUE_BYTES] = [6, 16];
const [TAB, LF, SPACE, QUOTE, PLUS, MINUS, DOT, ZERO, COLON, BACKSLASH] =
  Buffer.from('\t\n "+-.0:\\');
const [OPEN, CLOSE, OPEN_LIST, CLOSE_LIST, COMMA] = Buffer.from('{}[],');
const NULL_ELEMENT = Buffer.from('NULL').readInt32LE();
const [NULL_MARK, LETTER_T, LETTER_E, CAPITAL_E] = Buffer.from('NTeE');
const [NULL, TRUE, FALSE, UTC] = ['null', 'true', 'false', '+00:00'].map((it) => Buffer.from(it));
/** The length of `2026-01-31 10:00:00`, and with six decimal places. */
const [SECONDS_BYTES, MICROS_BYTES] = [19, 26];
/** By the character after a backslash, the one that it stands for. */
const UNESCAPED = new Uint8Array(128);
for (const [letter, byte] of Object.entries({ b: 8, t: 9, n: 10, v: 11, f: 12, r: 13, '\\': 92 }))
  UNESCAPED[letter.charCodeAt(0)] = byte;

const out = new ByteSink(64 * 1024);

/** What surrounds the values of each line. */
interface Layout {
  readonly labels: readonly Bytes[];
  readonly forms: Uint8Array;
  readonly lineEnd: Bytes;
}

export function jsonRows({ text, columns, after }: JsonRowsArgs): JsonRows {
  const from = bytesOf(text);
  const fixed = columns.reduce(
    (sum, { before }) => sum + before.length + VALUE_BYTES,
    after.length,
  );
  const layout = {
    labels: Array.from(columns, ({ before }) => bytesOf(before)),
    forms: Uint8Array.from(columns, ({ form }) => form),
    lineEnd: bytesOf(after),
  };
  const unusual: UnusualRow[] = [];
  out.reset(SCRATCH_BYTES_KEPT);
  const count = appendRows(from, layout, fixed, unusual);
  return { text: out.take(), count, unusual };
}

/** Each loop has a function of its own. V8 otherwise optimizes the inner loop alone, and leaves that code after each row. */
function appendRows(text: Bytes, layout: Layout, fixed: number, unusual: UnusualRow[]): number {
  const { bytes, view } = text;
  let count = 0;
  for (let from = 0; from < bytes.length; count++) {
    const at = out.length;
    const to = newlineFrom(bytes, view, from, bytes.length);
    out.reserve(GROWTH * (to - from) + fixed);
    if (appendValues(text, from, layout) === to) appendWhole(layout.lineEnd);
    else {
      out.length = at;
      unusual.push({ from, to, at });
    }
    from = to + 1;
  }
  return count;
}

/** Returns the end of the last cell, or -1 if one is unusual. */
function appendValues(text: Bytes, from: number, { labels, forms }: Layout): number {
  let end = from - 1;
  for (let n = 0; n < forms.length && (n === 0 || end >= 0); n++) {
    appendWhole(labels[n]);
    end = appendValue(text, end + 1, forms[n]);
  }
  return end;
}

/** The values of a row that `jsonRows` has left out. */
export function copiedValues(row: string): (string | null)[] {
  const unescaped = (_: string, letter: string) =>
    String.fromCharCode(UNESCAPED[letter.charCodeAt(0)]);
  return row.split('\t').map((cell) => (cell === '\\N' ? null : cell.replace(/\\(.)/g, unescaped)));
}

/** Returns the end of the cell, or -1 if it is unusual. */
function appendValue(text: Bytes, at: number, form: number): number {
  const b = text.bytes;
  if (b[at] === BACKSLASH && b[at + 1] === NULL_MARK) {
    append(NULL, 0, NULL.length);
    return at + 2;
  }
  if (form === VALUE.string) return appendString(text, at);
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
    case VALUE.unpadded:
      appendString(text, at);
      while (out.bytes[out.length - 2] === SPACE) out.length -= 1;
      out.bytes[out.length - 1] = QUOTE;
      return end;
    case VALUE.strings:
    case VALUE.numbers:
      return appendArray(b, at, end, form);
    case VALUE.plainJson:
      return mayBeRespelled(b, at, end) ? -1 : appendJson(b, at, end);
    case VALUE.json:
      return appendJson(b, at, end);
    default:
      return -1;
  }
}

function appendString({ bytes: b, view }: Bytes, at: number): number {
  const to = out.bytes;
  let length = out.length;
  let i = at;
  to[length++] = QUOTE;
  for (; ; i++) {
    const plain = copyPlainText(view, i, out.view, length);
    i += plain;
    length += plain;
    if (b[i] === TAB || b[i] === LF) break;
    const byte = b[i] === BACKSLASH ? UNESCAPED[b[++i]] : b[i];
    if (byte < SPACE || byte === QUOTE || byte === BACKSLASH)
      length = writeEscape(to, length, byte);
    else to[length++] = byte;
  }
  to[length++] = QUOTE;
  out.length = length;
  return i;
}

function appendArray(b: Buffer, at: number, end: number, form: number): number {
  if (b[at] !== OPEN || b[at + 1] === OPEN) return -1;
  out.bytes[out.length++] = OPEN_LIST;
  let i = b[at + 1] === CLOSE ? at + 1 : appendElement(b, at + 1, form);
  while (i >= 0 && b[i] === COMMA) {
    out.bytes[out.length++] = COMMA;
    i = appendElement(b, i + 1, form);
  }
  out.bytes[out.length++] = CLOSE_LIST;
  return i === end - 1 ? end : -1;
}

function appendElement(b: Buffer, at: number, form: number): number {
  const isQuoted = b[at] === QUOTE;
  let end = isQuoted ? at + 1 : at;
  for (; isQuoted ? b[end] !== QUOTE : b[end] !== COMMA && b[end] !== CLOSE; end++)
    if (b[end] < SPACE || b[end] === BACKSLASH) return -1;
  if (end === at + NULL.length && b.readInt32LE(at) === NULL_ELEMENT) {
    append(NULL, 0, NULL.length);
    return end;
  }
  if (form === VALUE.numbers) return skipNumber(b, at, end) === end ? append(b, at, end) : -1;
  if (isQuoted) return append(b, at, end + 1);
  out.bytes[out.length++] = QUOTE;
  append(b, at, end);
  out.bytes[out.length++] = QUOTE;
  return end;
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
