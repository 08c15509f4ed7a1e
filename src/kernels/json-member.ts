/**
 * Finds one member of a JSON object or array in bytes, allocating nothing.
 *
 * 1. The whole text is checked against RFC 8259 on the way, so that a log line such as `[12] a, [b]`
 *    is not taken for an array. `NaN` and `Infinity` are numbers: Python writes them.
 * 2. Of members with one name the last counts, as for `JSON.parse` and Python.
 * 3. Where a text is cut off, the byte at `end` may be read. It ends the search, since a line break
 *    follows each value; whatever it is, a text that goes on past `end` is refused.
 */
import { ByteSink } from './growable.ts';
import { appendUnescaped } from './json-text.ts';

/** Which member: by name, or by place from 0; the other one is null or -1. */
export interface MemberRef {
  readonly name: Buffer | null;
  readonly index: number;
}

/** Where `findMember` found the value; `at` is -1 when there is no such member. */
export const member = { at: -1, end: -1 };

/** Arrays and objects inside each other; more is not taken for JSON. */
const DEPTH_MAX = 200;
const SCRATCH_BYTES_KEPT = 4096;
const NO_MEMBER: MemberRef = { name: null, index: -1 };
const LITERALS = ['true', 'false', 'null', 'NaN', 'Infinity', '-Infinity'].map((word) =>
  Buffer.from(word),
);

const QUOTE = 34;
const PLUS = 43;
const COMMA = 44;
const MINUS = 45;
const DOT = 46;
const ZERO = 48;
const COLON = 58;
const BACKSLASH = 92;
const OPEN_ARRAY = 91;
const CLOSE_ARRAY = 93;
const OPEN_OBJECT = 123;
const CLOSE_OBJECT = 125;
/** What may follow a backslash, but `u`. */
const ESCAPES: ReadonlySet<number> = new Set(Buffer.from('"\\/bfnrt'));

const scratch = new ByteSink(256);

/** True when `byte` begins an object or an array. */
export function opensJson(byte: number): boolean {
  return byte === OPEN_OBJECT || byte === OPEN_ARRAY;
}

/** Puts the place of `wanted` into `member`; false when `bytes[at, end)` is no JSON object or array. */
export function findMember(bytes: Buffer, at: number, end: number, wanted: MemberRef): boolean {
  const closed = at < end && opensJson(bytes[at]) ? walk(bytes, at, end, wanted, 0) : -1;
  return closed >= 0 && skipSpace(bytes, closed, end) === end;
}

/** The end of the object or array that opens at `at`, or -1. */
function walk(b: Buffer, at: number, end: number, wanted: MemberRef, depth: number): number {
  const isObject = b[at] === OPEN_OBJECT;
  const close = isObject ? CLOSE_OBJECT : CLOSE_ARRAY;
  let foundAt = -1;
  let foundEnd = -1;
  let i = skipSpace(b, at + 1, end);
  let last = b[i] === close;
  for (let place = 0; !last; place++) {
    let isWanted = place === wanted.index;
    if (isObject) {
      const nameEnd = skipString(b, i, end);
      if (nameEnd < 0) return -1;
      if (wanted.name !== null) isWanted = isName(b, i + 1, nameEnd - 1, wanted.name);
      i = skipSpace(b, nameEnd, end);
      if (b[i] !== COLON) return -1;
      i = skipSpace(b, i + 1, end);
    }
    const valueEnd = skipValue(b, i, end, depth + 1);
    if (valueEnd < 0) return -1;
    if (isWanted) {
      foundAt = i;
      foundEnd = valueEnd;
    }
    i = skipSpace(b, valueEnd, end);
    last = b[i] === close;
    if (!last && b[i] !== COMMA) return -1;
    if (!last) i = skipSpace(b, i + 1, end);
  }
  member.at = foundAt;
  member.end = foundEnd;
  return i + 1;
}

export function skipValue(b: Buffer, at: number, end: number, depth: number): number {
  const first = b[at];
  if (first === QUOTE) return skipString(b, at, end);
  if (opensJson(first)) return depth < DEPTH_MAX ? walk(b, at, end, NO_MEMBER, depth) : -1;
  const number = skipNumber(b, at, end);
  return number < 0 ? skipLiteral(b, at) : number;
}

export function skipSpace(b: Buffer, at: number, end: number): number {
  let i = at;
  while (i < end && (b[i] === 32 || b[i] === 9 || b[i] === 10 || b[i] === 13)) i++;
  return i;
}

/** The end of the string whose quote is at `at`, or -1. */
export function skipString(b: Buffer, at: number, end: number): number {
  if (b[at] !== QUOTE) return -1;
  for (let i = at + 1; i < end; i++) {
    const byte = b[i];
    if (byte === QUOTE) return i + 1;
    if (byte < 0x20) return -1;
    if (byte !== BACKSLASH) continue;
    i += 1;
    if (b[i] === 0x75 && /^[\da-f]{4}$/i.test(b.toString('latin1', i + 1, i + 5))) i += 4;
    else if (!ESCAPES.has(b[i])) return -1;
  }
  return -1;
}

function skipNumber(b: Buffer, at: number, end: number): number {
  const whole = b[at] === MINUS ? at + 1 : at;
  let i = skipDigits(b, whole, end);
  if (i === whole || (b[whole] === ZERO && i > whole + 1)) return -1;
  if (b[i] === DOT) {
    const fraction = i + 1;
    i = skipDigits(b, fraction, end);
    if (i === fraction) return -1;
  }
  if (b[i] === 0x65 || b[i] === 0x45) {
    const exponent = b[i + 1] === PLUS || b[i + 1] === MINUS ? i + 2 : i + 1;
    i = skipDigits(b, exponent, end);
    if (i === exponent) return -1;
  }
  return i;
}

function skipDigits(b: Buffer, at: number, end: number): number {
  let i = at;
  while (i < end && b[i] >= ZERO && b[i] < ZERO + 10) i++;
  return i;
}

function skipLiteral(b: Buffer, at: number): number {
  for (const word of LITERALS) {
    if (b[at] === word[0] && beginsWith(b, at, word)) return at + word.length;
  }
  return -1;
}

function beginsWith(b: Buffer, at: number, word: Buffer): boolean {
  for (let i = 0; i < word.length; i++) if (b[at + i] !== word[i]) return false;
  return true;
}

/** Whether the text of a JSON string, between its quotes, says `name`. */
function isName(b: Buffer, at: number, end: number, name: Buffer): boolean {
  const length = end - at;
  if (length < name.length) return false; // an escape is never shorter than what it stands for
  for (let i = 0; i < name.length; i++) {
    if (b[at + i] === BACKSLASH) return isEscapedName(b, at, end, name);
    if (b[at + i] !== name[i]) return false;
  }
  return length === name.length;
}

function isEscapedName(b: Buffer, at: number, end: number, name: Buffer): boolean {
  scratch.reset(SCRATCH_BYTES_KEPT);
  appendUnescaped(scratch, b, at, end);
  return scratch.length === name.length && beginsWith(scratch.bytes, 0, name);
}
