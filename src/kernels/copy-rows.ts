/**
 * Copy kernel: JSON objects that have the same members -> rows in the text format of PostgreSQL's COPY.
 *
 *   {"id":7,"note":"a\"b","paid":null}   ->   7 TAB a"b TAB \N
 *
 * 1. Each member has a form, which admits null and the usual spellings of one type. No value is rounded.
 * 2. A record with any other member or value is left out and listed, so that the caller can judge it.
 * 3. The bytes of strings are not checked for UTF-8.
 */
import {
  isPlainTime,
  skipDate,
  skipDouble,
  skipFloat,
  skipFraction,
  skipHex,
  skipInteger,
  skipInterval,
  skipOffset,
  skipTime,
  skipTimestamp,
  skipUuid,
  skipWord,
} from './cell-spellings.ts';
import { ByteSink, bytesOf } from './growable.ts';
import { opensJson, skipValue } from './json-member.ts';
import { copyPlainText } from './json-string.ts';

export const CELL = {
  null: 0,
  boolean: 1,
  integer: 2,
  /** A number without an exponent, or a string that has one. */
  decimal: 3,
  number: 4,
  /** A number that a double prints as. */
  double: 5,
  text: 6,
  date: 7,
  /** Without an offset. */
  timestamp: 8,
  instant: 9,
  uuid: 10,
  /** An object or an array. */
  json: 11,
  /** A number that a 32-bit float prints as. */
  float: 12,
  time: 13,
  interval: 14,
  /** Bytes, as PostgreSQL writes them. */
  hex: 15,
  base64: 16,
} as const;

export interface CellRule {
  /** `"name":` */
  readonly label: Uint8Array;
  readonly form: (typeof CELL)[keyof typeof CELL];
  /** The most bytes of a text or an integer, or decimal places of a decimal or a time. */
  readonly limit: number;
  /** A decimal is padded to so many places. */
  readonly places: number;
  readonly mayBeNull: boolean;
  readonly mayBeEmpty: boolean;
  /** The table tells `2.0` from `2`, so the form `integer` must not drop that fraction. */
  readonly keepsWholeDoubles?: boolean;
  /** The member is a list of such values, which becomes an array. */
  readonly isArray?: boolean;
  /** Other strings pass too, for the server to parse: all, or `times` without nanoseconds or a year before 1. */
  readonly strings?: 'all' | 'times' | undefined;
}

export interface CopyRowsArgs {
  readonly text: Uint8Array;
  /** Where each record starts and where its line feed is, plus `offset`. */
  readonly starts: Int32Array;
  readonly ends: Int32Array;
  readonly offset: number;
  readonly rules: readonly CellRule[];
  /** How many null cells follow those of the members. */
  readonly nulls: number;
}

export interface CopiedRows {
  readonly text: Uint8Array<ArrayBuffer>;
  /** The records that are left out (2), each with the place of its row in `text`. */
  readonly unusual: readonly { readonly index: number; readonly at: number }[];
}

const SCRATCH_BYTES_KEPT = 1024 * 1024;
const [TAB, LF, CR, SPACE, QUOTE, COMMA, DOT, ZERO, BACKSLASH] = Buffer.from('\t\n\r ",.0\\');
const [OPEN, CLOSE, OPEN_LIST, CLOSE_LIST, LETTER_N, LETTER_U] = Buffer.from('{}[]Nu');
const NULL_ELEMENT = Buffer.from('NULL');
const [NULL, TRUE, FALSE] = ['null', 'true', 'false'].map((word) => Buffer.from(word));
/** By the character after a backslash, the one that it stands for. */
const JSON_ESCAPES = byteTable('"\\/bfnrt', '"\\/\b\f\n\r\t');
/** The other way around, for COPY. */
const COPY_ESCAPES = byteTable('\\\t\n\r', '\\tnr');
const UNICODE_ESCAPES =
  /^(?:\\ud[89ab][\da-f]{2}\\ud[c-f][\da-f]{2}|\\u(?!0000|d[89a-f])[\da-f]{4})/i;

const out = new ByteSink(64 * 1024);
/** The text of the current call. */
let input = out.view;

export function copyRows({ text, starts, ends, offset, rules, nulls }: CopyRowsArgs): CopiedRows {
  const { bytes, view } = bytesOf(text);
  input = view;
  const unusual = [];
  const padding = rules.reduce((sum, { places }) => sum + places + 1, 3 * nulls);
  // An element of two bytes, with its comma, gets quotes and may be padded.
  const growth = rules.reduce(
    (most, rule) => Math.max(most, rule.isArray ? 3 + rule.places : 0),
    2,
  );
  out.reset(SCRATCH_BYTES_KEPT);
  for (let index = 0; index < starts.length; index++) {
    const at = out.length;
    out.reserve(growth * (ends[index] - starts[index]) + padding);
    if (appendMembers(bytes, starts[index] - offset, ends[index] - offset, rules)) {
      for (let i = 0; i < nulls; i++) {
        appendNull();
        out.bytes[out.length++] = TAB;
      }
      out.bytes[out.length - 1] = LF;
    } else {
      out.length = at;
      unusual.push({ index, at });
    }
  }
  input = out.view;
  return { text: out.take(), unusual };
}

/** Each cell is followed by a tab. */
function appendMembers(b: Buffer, at: number, end: number, rules: readonly CellRule[]): boolean {
  let i = at;
  for (let n = 0; n < rules.length; n++) {
    const rule = rules[n];
    if (b[i++] !== (n === 0 ? OPEN : COMMA)) return false;
    if (b[i] === SPACE) i++;
    i = skipWord(b, i, rule.label);
    if (i < 0) return false;
    if (b[i] === SPACE) i++;
    if (rule.strings !== undefined && b[i] === QUOTE) i = appendAnyString(b, i, end, rule);
    else if (rule.isArray === true && b[i] !== NULL[0]) i = appendArray(b, i, end, rule);
    else i = appendCell(b, i, end, rule);
    if (i < 0) return false;
    out.bytes[out.length++] = TAB;
  }
  return b[i] === CLOSE && i + 1 === end;
}

/** Like the functions below, it returns the end of what it has read, or -1 if that has another form. */
function appendCell(b: Buffer, at: number, end: number, rule: CellRule): number {
  if (b[at] === NULL[0]) {
    appendNull();
    return rule.mayBeNull ? skipWord(b, at, NULL) : -1;
  }
  if (b[at] === QUOTE) {
    const close = appendString(b, at + 1, end, rule);
    return close >= 0 && b[close] === QUOTE ? close + 1 : -1;
  }
  switch (rule.form) {
    case CELL.boolean:
      return append(b, at, skipWord(b, at, b[at] === TRUE[0] ? TRUE : FALSE));
    case CELL.integer: {
      const last = skipInteger(b, at);
      if (last < 0 || last - at > rule.limit) return -1;
      const isWholeDouble = b[last] === DOT && b[last + 1] === ZERO; // any further digit makes the row unusual
      if (isWholeDouble && rule.keepsWholeDoubles) return -1;
      return append(b, at, last) + (isWholeDouble ? 2 : 0);
    }
    case CELL.decimal:
      return appendDecimal(b, at, rule);
    case CELL.number:
      return skipInteger(b, at) < 0 ? -1 : append(b, at, skipValue(b, at, end, 1));
    case CELL.double:
      return append(b, at, skipDouble(b, at));
    case CELL.float:
      return append(b, at, skipFloat(b, at));
    case CELL.json:
      return opensJson(b[at]) ? appendEscaped(b, at, skipValue(b, at, end, 1)) : -1;
    default:
      return -1;
  }
}

function appendAnyString(b: Buffer, at: number, end: number, rule: CellRule): number {
  const start = out.length;
  const close = appendText(b, at + 1, end);
  if (close < 0 || close >= end) return -1;
  if (close > at + 1)
    return rule.strings === 'all' || isPlainTime(out.bytes, start, out.length) ? close + 1 : -1;
  if (rule.mayBeEmpty) return close + 1;
  appendNull();
  return rule.mayBeNull ? close + 1 : -1;
}

function appendArray(b: Buffer, at: number, end: number, rule: CellRule): number {
  if (b[at] !== OPEN_LIST || rule.form === CELL.null) return -1;
  out.bytes[out.length++] = OPEN;
  let i = b[at + 1] === CLOSE_LIST ? at + 1 : appendElement(b, at + 1, end, rule);
  while (i >= 0 && b[i] === COMMA) {
    out.bytes[out.length++] = COMMA;
    i = appendElement(b, b[i + 1] === SPACE ? i + 2 : i + 1, end, rule);
  }
  out.bytes[out.length++] = CLOSE;
  return i >= 0 && b[i] === CLOSE_LIST ? i + 1 : -1;
}

/** One that would need an escape is unusual. */
function appendElement(b: Buffer, at: number, end: number, rule: CellRule): number {
  if (b[at] === NULL[0]) {
    append(NULL_ELEMENT, 0, NULL_ELEMENT.length);
    return skipWord(b, at, NULL);
  }
  out.bytes[out.length++] = QUOTE;
  const start = out.length;
  const last = appendCell(b, at, end, rule);
  for (let i = start; i < out.length; i++)
    if (out.bytes[i] === QUOTE || out.bytes[i] === BACKSLASH) return -1;
  out.bytes[out.length++] = QUOTE;
  return last;
}

/** @param at after the opening quote */
function appendString(b: Buffer, at: number, end: number, rule: CellRule): number {
  switch (rule.form) {
    case CELL.text: {
      const close = appendText(b, at, end);
      return close - at > rule.limit || (close === at && !rule.mayBeEmpty && !rule.isArray)
        ? -1
        : close;
    }
    case CELL.decimal:
      return appendDecimal(b, at, rule);
    case CELL.date:
      return append(b, at, skipDate(b, at));
    case CELL.timestamp:
      return append(b, at, skipTimestamp(b, at, rule.limit));
    case CELL.instant:
      return append(b, at, skipOffset(b, skipTimestamp(b, at, rule.limit)));
    case CELL.uuid:
      return append(b, at, skipUuid(b, at));
    case CELL.time:
      return append(b, at, skipTime(b, at, rule.limit));
    case CELL.interval:
      return append(b, at, skipInterval(b, at, rule.limit));
    case CELL.hex:
      return append(b, at, skipHex(b, at));
    case CELL.base64:
      return appendBase64(b, at, end);
    default:
      return -1;
  }
}

function appendText(b: Buffer, at: number, end: number): number {
  const to = out.bytes;
  let length = out.length;
  let i = at;
  for (;;) {
    const plain = copyPlainText(input, i, out.view, length);
    i += plain;
    length += plain;
    if (i >= end || b[i] === QUOTE) break;
    let byte = b[i++];
    if (byte < SPACE) return -1;
    if (byte === BACKSLASH) {
      if (b[i] === LETTER_U) {
        const escapes = UNICODE_ESCAPES.exec(b.toString('latin1', i - 1, i + 11))?.[0];
        if (escapes === undefined) return -1;
        const character: string = JSON.parse(`"${escapes}"`);
        i += escapes.length - 1;
        byte = character.charCodeAt(0);
        if (byte >= 0x80) {
          length += to.write(character, length);
          continue;
        }
      } else byte = JSON_ESCAPES[b[i++]];
      if (byte === 0) return -1;
      if (COPY_ESCAPES[byte] !== 0) {
        to[length++] = BACKSLASH;
        byte = COPY_ESCAPES[byte];
      }
    }
    to[length++] = byte;
  }
  out.length = length;
  return i;
}

function appendBase64(b: Buffer, at: number, end: number): number {
  const close = b.indexOf(QUOTE, at);
  if (close < 0 || close > end) return -1;
  const text = b.toString('latin1', at, close);
  const bytes = Buffer.from(text, 'base64');
  if (bytes.toString('base64') !== text) return -1;
  out.length += out.bytes.write(`\\\\x${bytes.toString('hex')}`, out.length, 'latin1');
  return close;
}

function appendDecimal(b: Buffer, at: number, { limit, places }: CellRule): number {
  const point = skipInteger(b, at);
  const end = skipFraction(b, point, limit);
  if (append(b, at, end) < 0) return -1;
  if (end === point && places > 0) out.bytes[out.length++] = DOT;
  for (let n = Math.max(0, end - point - 1); n < places; n++) out.bytes[out.length++] = ZERO;
  return end;
}

function appendNull(): void {
  out.bytes[out.length++] = BACKSLASH;
  out.bytes[out.length++] = LETTER_N;
}

function append(b: Buffer, at: number, end: number): number {
  const to = out.bytes;
  let length = out.length;
  for (let i = at; i < end; i++) to[length++] = b[i];
  out.length = length;
  return end;
}

function appendEscaped(b: Buffer, at: number, end: number): number {
  const to = out.bytes;
  let length = out.length;
  for (let i = at; i < end; i++) {
    const isSpecial = b[i] === BACKSLASH || b[i] <= CR;
    if (isSpecial && b[i] === TAB) return -1; // it may mark JSON's null
    if (isSpecial) to[length++] = BACKSLASH;
    to[length++] = isSpecial ? COPY_ESCAPES[b[i]] : b[i];
  }
  out.length = length;
  return end;
}

function byteTable(keys: string, values: string): Uint8Array {
  const table = new Uint8Array(256);
  for (let i = 0; i < keys.length; i++) table[keys.charCodeAt(i)] = values.charCodeAt(i);
  return table;
}
