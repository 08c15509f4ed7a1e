/**
 * Copy kernel: JSON objects that have the same members -> rows in the text format of PostgreSQL's COPY.
 *
 *   {"id":7,"note":"a\"b","paid":null}   ->   7 TAB a"b TAB \N
 *
 * 1. Each member has a rule with a "form" (`CELL`), which admits the usual spellings of one type. No value is rounded.
 * 2. A record with any other member or value is "unusual". It is left out and listed, so that the caller can judge it.
 * 3. The bytes of strings are not checked for UTF-8.
 *
 * The `append` functions read `json` from the index `at`, and write to `out`. Like the `skip` functions,
 * they return the index after what they have read, or -1 if the value has another form.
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
  /** No value but null. */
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
  /** A timestamp has no offset from UTC, and an instant has one. */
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
  /** The bytes that precede the value: `"name":`. */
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
/** For each character that COPY escapes, the letter after the backslash. */
const COPY_ESCAPES = byteTable('\\\t\n\r', '\\tnr');
/** A surrogate pair, or one escape that is neither NUL nor a surrogate. PostgreSQL stores no others. */
const UNICODE_ESCAPES =
  /^(?:\\ud[89ab][\da-f]{2}\\ud[c-f][\da-f]{2}|\\u(?!0000|d[89a-f])[\da-f]{4})/i;
const SURROGATE_PAIR_BYTES = 12;

const out = new ByteSink(64 * 1024);
/** The text of the current call. */
let input = out.view;

export function copyRows({ text, starts, ends, offset, rules, nulls }: CopyRowsArgs): CopiedRows {
  const { bytes, view } = bytesOf(text);
  input = view;
  const unusual = [];
  const { growth, padding } = rowSizeBound(rules, nulls);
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

/** A record of n bytes becomes at most `growth * n + padding` bytes, so no append needs to check for room. */
function rowSizeBound(rules: readonly CellRule[], nulls: number) {
  let growth = 2; // every byte may need an escape
  let padding = nulls * '\\N\t'.length;
  for (const { places, isArray } of rules) {
    padding += places + 1; // a decimal may get a point and zeros
    // The shortest element has two bytes with its comma. It gets quotes, and may be padded too.
    if (isArray) growth = Math.max(growth, 3 + places);
  }
  return { growth, padding };
}

/** Appends the cells of one record, each followed by a tab. False if the record is unusual. */
function appendMembers(json: Buffer, at: number, end: number, rules: readonly CellRule[]): boolean {
  let i = at;
  for (let n = 0; n < rules.length; n++) {
    const rule = rules[n];
    if (json[i++] !== (n === 0 ? OPEN : COMMA)) return false;
    if (json[i] === SPACE) i++;
    i = skipWord(json, i, rule.label);
    if (i < 0) return false;
    if (json[i] === SPACE) i++;
    if (rule.strings !== undefined && json[i] === QUOTE) i = appendAnyString(json, i, end, rule);
    else if (rule.isArray === true && json[i] !== NULL[0]) i = appendArray(json, i, end, rule);
    else i = appendCell(json, i, end, rule);
    if (i < 0) return false;
    out.bytes[out.length++] = TAB;
  }
  return json[i] === CLOSE && i + 1 === end;
}

function appendCell(json: Buffer, at: number, end: number, rule: CellRule): number {
  if (json[at] === NULL[0]) {
    appendNull();
    return rule.mayBeNull ? skipWord(json, at, NULL) : -1;
  }
  if (json[at] === QUOTE) {
    const close = appendString(json, at + 1, end, rule);
    return close >= 0 && json[close] === QUOTE ? close + 1 : -1;
  }
  switch (rule.form) {
    case CELL.boolean:
      return append(json, at, skipWord(json, at, json[at] === TRUE[0] ? TRUE : FALSE));
    case CELL.integer: {
      const last = skipInteger(json, at);
      if (last < 0 || last - at > rule.limit) return -1;
      const isWholeDouble = json[last] === DOT && json[last + 1] === ZERO; // any further digit makes the row unusual
      if (isWholeDouble && rule.keepsWholeDoubles) return -1;
      return append(json, at, last) + (isWholeDouble ? 2 : 0);
    }
    case CELL.decimal:
      return appendDecimal(json, at, rule);
    case CELL.number:
      return skipInteger(json, at) < 0 ? -1 : append(json, at, skipValue(json, at, end, 1));
    case CELL.double:
      return append(json, at, skipDouble(json, at));
    case CELL.float:
      return append(json, at, skipFloat(json, at));
    case CELL.json:
      return opensJson(json[at]) ? appendEscaped(json, at, skipValue(json, at, end, 1)) : -1;
    default:
      return -1;
  }
}

/** Appends a string for the server to parse. An empty one becomes null if the column cannot hold it. */
function appendAnyString(json: Buffer, at: number, end: number, rule: CellRule): number {
  const start = out.length;
  const close = appendText(json, at + 1, end);
  if (close < 0 || close >= end) return -1;
  const isEmpty = close === at + 1;
  if (!isEmpty) {
    const isAccepted = rule.strings === 'all' || isPlainTime(out.bytes, start, out.length);
    return isAccepted ? close + 1 : -1;
  }
  if (rule.mayBeEmpty) return close + 1;
  appendNull();
  return rule.mayBeNull ? close + 1 : -1;
}

/** `[1, null]` becomes `{"1",NULL}`. */
function appendArray(json: Buffer, at: number, end: number, rule: CellRule): number {
  if (json[at] !== OPEN_LIST || rule.form === CELL.null) return -1;
  out.bytes[out.length++] = OPEN;
  let i = json[at + 1] === CLOSE_LIST ? at + 1 : appendElement(json, at + 1, end, rule);
  while (i >= 0 && json[i] === COMMA) {
    out.bytes[out.length++] = COMMA;
    i = appendElement(json, json[i + 1] === SPACE ? i + 2 : i + 1, end, rule);
  }
  out.bytes[out.length++] = CLOSE;
  return i >= 0 && json[i] === CLOSE_LIST ? i + 1 : -1;
}

/** An element with a quote or a backslash would need a second level of escapes, so it is unusual. */
function appendElement(json: Buffer, at: number, end: number, rule: CellRule): number {
  if (json[at] === NULL[0]) {
    append(NULL_ELEMENT, 0, NULL_ELEMENT.length);
    return skipWord(json, at, NULL);
  }
  out.bytes[out.length++] = QUOTE;
  const start = out.length;
  const last = appendCell(json, at, end, rule);
  for (let i = start; i < out.length; i++)
    if (out.bytes[i] === QUOTE || out.bytes[i] === BACKSLASH) return -1;
  out.bytes[out.length++] = QUOTE;
  return last;
}

/** Starts after the opening quote, and stops where the closing quote should be. */
function appendString(json: Buffer, at: number, end: number, rule: CellRule): number {
  switch (rule.form) {
    case CELL.text: {
      const close = appendText(json, at, end);
      const isTooLong = close - at > rule.limit;
      const standsForNull = close === at && !rule.mayBeEmpty && !rule.isArray;
      return isTooLong || standsForNull ? -1 : close;
    }
    case CELL.decimal:
      return appendDecimal(json, at, rule);
    case CELL.date:
      return append(json, at, skipDate(json, at));
    case CELL.timestamp:
      return append(json, at, skipTimestamp(json, at, rule.limit));
    case CELL.instant:
      return append(json, at, skipOffset(json, skipTimestamp(json, at, rule.limit)));
    case CELL.uuid:
      return append(json, at, skipUuid(json, at));
    case CELL.time:
      return append(json, at, skipTime(json, at, rule.limit));
    case CELL.interval:
      return append(json, at, skipInterval(json, at, rule.limit));
    case CELL.hex:
      return append(json, at, skipHex(json, at));
    case CELL.base64:
      return appendBase64(json, at, end);
    default:
      return -1;
  }
}

/** Copies a string up to its closing quote, and turns the escapes of JSON into those of COPY. */
function appendText(json: Buffer, at: number, end: number): number {
  const to = out.bytes;
  let length = out.length;
  let i = at;
  for (;;) {
    const plain = copyPlainText(input, i, out.view, length);
    i += plain;
    length += plain;
    if (i >= end || json[i] === QUOTE) break;
    let byte = json[i++];
    if (byte < SPACE) return -1;
    if (byte === BACKSLASH) {
      if (json[i] === LETTER_U) {
        const escapes = UNICODE_ESCAPES.exec(
          json.toString('latin1', i - 1, i - 1 + SURROGATE_PAIR_BYTES),
        )?.[0];
        if (escapes === undefined) return -1;
        const character: string = JSON.parse(`"${escapes}"`);
        i += escapes.length - 1;
        byte = character.charCodeAt(0);
        if (byte >= 0x80) {
          length += to.write(character, length);
          continue;
        }
      } else {
        byte = JSON_ESCAPES[json[i++]];
      }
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

/** Writes the bytes in PostgreSQL's hex format. Node skips invalid base64, so a round trip checks it. */
function appendBase64(json: Buffer, at: number, end: number): number {
  const close = json.indexOf(QUOTE, at);
  if (close < 0 || close > end) return -1;
  const text = json.toString('latin1', at, close);
  const bytes = Buffer.from(text, 'base64');
  if (bytes.toString('base64') !== text) return -1;
  out.length += out.bytes.write(`\\\\x${bytes.toString('hex')}`, out.length, 'latin1');
  return close;
}

function appendDecimal(json: Buffer, at: number, { limit, places }: CellRule): number {
  const point = skipInteger(json, at);
  const end = skipFraction(json, point, limit);
  if (append(json, at, end) < 0) return -1;
  if (end === point && places > 0) out.bytes[out.length++] = DOT;
  for (let n = Math.max(0, end - point - 1); n < places; n++) out.bytes[out.length++] = ZERO;
  return end;
}

function appendNull(): void {
  out.bytes[out.length++] = BACKSLASH;
  out.bytes[out.length++] = LETTER_N;
}

/** Copies the bytes up to `end`. An `end` of -1 copies nothing, and is passed on. */
function append(json: Buffer, at: number, end: number): number {
  const to = out.bytes;
  let length = out.length;
  for (let i = at; i < end; i++) to[length++] = json[i];
  out.length = length;
  return end;
}

/** Copies nested JSON as it is written, with the escapes that COPY needs. */
function appendEscaped(json: Buffer, at: number, end: number): number {
  const to = out.bytes;
  let length = out.length;
  for (let i = at; i < end; i++) {
    const isSpecial = json[i] === BACKSLASH || json[i] <= CR;
    if (isSpecial && json[i] === TAB) return -1; // it may mark JSON's null
    if (isSpecial) to[length++] = BACKSLASH;
    to[length++] = isSpecial ? COPY_ESCAPES[json[i]] : json[i];
  }
  out.length = length;
  return end;
}

function byteTable(keys: string, values: string): Uint8Array {
  const table = new Uint8Array(256);
  for (let i = 0; i < keys.length; i++) table[keys.charCodeAt(i)] = values.charCodeAt(i);
  return table;
}
