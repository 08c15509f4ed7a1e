/**
 * Copy kernel: JSON objects that have the same members -> rows in the text format of PostgreSQL's COPY.
 *
 *   {"id":7,"note":"a\"b","paid":null}   ->   7 TAB a"b TAB \N
 *
 * 1. Each member has a form, which admits null and the usual spellings of one type. No value is rounded or respelled.
 * 2. A record with any other member or value is left out and listed, so that the caller can judge it.
 * 3. The bytes of strings are not checked for UTF-8.
 */
import { ByteSink } from './growable.ts';
import { opensJson, skipValue } from './json-member.ts';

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
/** Every decimal number of at most 15 digits survives the trip through a double. */
const SHORT_NUMBER_BYTES = 15;
const [TAB, LF, CR, SPACE, QUOTE, PLUS, COMMA, MINUS, DOT, ZERO, BACKSLASH, OPEN, CLOSE] =
  Buffer.from('\t\n\r "+,-.0\\{}');
const [LETTER_N, LETTER_T, LETTER_U, LETTER_Z, COLON] = Buffer.from('NTuZ:');
const [NULL, TRUE, FALSE] = ['null', 'true', 'false'].map((word) => Buffer.from(word));
/** In a pattern, 0 stands for a digit, and x for a hexadecimal one. */
const [DATE, TIME, HOURS, MINUTES, UUID] = [
  '0000-00-00',
  '00:00:00',
  '00',
  ':00',
  'xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx',
].map((pattern) => Buffer.from(pattern));
const YEAR_ZERO = Buffer.from('0000');
const ANY_HEX = 'x'.charCodeAt(0);
const HEX_DIGITS = byteTable('0123456789abcdefABCDEF', '1'.repeat(22));
/** By the character after a backslash, the one that it stands for. */
const JSON_ESCAPES = byteTable('"\\/bfnrt', '"\\/\b\f\n\r\t');
/** The other way around, for COPY. */
const COPY_ESCAPES = byteTable('\\\t\n\r', '\\tnr');
const UNICODE_ESCAPES =
  /^(?:\\ud[89ab][\da-f]{2}\\ud[c-f][\da-f]{2}|\\u(?!0000|d[89a-f])[\da-f]{4})/i;

const out = new ByteSink(64 * 1024);

export function copyRows({ text, starts, ends, offset, rules, nulls }: CopyRowsArgs): CopiedRows {
  const bytes = Buffer.from(text.buffer, text.byteOffset, text.length);
  const unusual = [];
  const padding = rules.reduce((sum, { places }) => sum + places + 1, 3 * nulls);
  out.reset(SCRATCH_BYTES_KEPT);
  for (let index = 0; index < starts.length; index++) {
    const at = out.length;
    out.reserve(2 * (ends[index] - starts[index]) + padding);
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
    i = appendCell(b, i, end, rule);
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
      return last - at > rule.limit ? -1 : append(b, at, last);
    }
    case CELL.decimal:
      return appendDecimal(b, at, rule);
    case CELL.number:
      return skipInteger(b, at) < 0 ? -1 : append(b, at, skipValue(b, at, end, 1));
    case CELL.double:
      return append(b, at, skipDouble(b, at));
    case CELL.json:
      return opensJson(b[at]) ? appendEscaped(b, at, skipValue(b, at, end, 1)) : -1;
    default:
      return -1;
  }
}

/** @param at after the opening quote */
function appendString(b: Buffer, at: number, end: number, rule: CellRule): number {
  switch (rule.form) {
    case CELL.text: {
      const close = appendText(b, at, end);
      return close - at > rule.limit || (close === at && !rule.mayBeEmpty) ? -1 : close;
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
      return append(b, at, skipPattern(b, at, UUID));
    default:
      return -1;
  }
}

function appendText(b: Buffer, at: number, end: number): number {
  const to = out.bytes;
  let length = out.length;
  let i = at;
  while (i < end && b[i] !== QUOTE) {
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

function skipInteger(b: Buffer, at: number): number {
  const first = b[at] === MINUS ? at + 1 : at;
  const end = skipDigits(b, first);
  return end === first || (b[first] === ZERO && end > first + 1) ? -1 : end;
}

function skipFraction(b: Buffer, at: number, placesMax: number): number {
  if (at < 0 || b[at] !== DOT) return at;
  const end = skipDigits(b, at + 1);
  return end === at + 1 || end - at - 1 > placesMax ? -1 : end;
}

function skipDouble(b: Buffer, at: number): number {
  const point = skipInteger(b, at);
  const end = skipFraction(b, point, Number.POSITIVE_INFINITY);
  if (end - at <= SHORT_NUMBER_BYTES) return end;
  const text = b.toString('latin1', at, end);
  return end > point && String(Number(text)) === text ? end : -1;
}

function skipDigits(b: Buffer, at: number): number {
  let i = at;
  while (isDigit(b[i])) i++;
  return i;
}

/** PostgreSQL has no year 0. */
function skipDate(b: Buffer, at: number): number {
  return skipWord(b, at, YEAR_ZERO) < 0 ? skipPattern(b, at, DATE) : -1;
}

function skipTimestamp(b: Buffer, at: number, placesMax: number): number {
  const day = skipDate(b, at);
  if (day < 0 || (b[day] !== LETTER_T && b[day] !== SPACE)) return -1;
  return skipFraction(b, skipPattern(b, day + 1, TIME), placesMax);
}

function skipOffset(b: Buffer, at: number): number {
  if (at < 0) return -1;
  if (b[at] === LETTER_Z) return at + 1;
  const end = b[at] === PLUS || b[at] === MINUS ? skipPattern(b, at + 1, HOURS) : -1;
  return end >= 0 && b[end] === COLON ? skipPattern(b, end, MINUTES) : end;
}

function skipPattern(b: Buffer, at: number, pattern: Buffer): number {
  for (let i = 0; i < pattern.length; i++) {
    const byte = b[at + i];
    const wanted = pattern[i];
    if (wanted === ANY_HEX ? !HEX_DIGITS[byte] : wanted === ZERO ? !isDigit(byte) : byte !== wanted)
      return -1;
  }
  return at + pattern.length;
}

function skipWord(b: Buffer, at: number, word: Uint8Array): number {
  for (let i = 0; i < word.length; i++) if (b[at + i] !== word[i]) return -1;
  return at + word.length;
}

function isDigit(byte: number): boolean {
  return byte >= ZERO && byte <= ZERO + 9;
}

function byteTable(keys: string, values: string): Uint8Array {
  const table = new Uint8Array(256);
  for (let i = 0; i < keys.length; i++) table[keys.charCodeAt(i)] = values.charCodeAt(i);
  return table;
}
