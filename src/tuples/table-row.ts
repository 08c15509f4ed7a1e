/** Where the rows of a table end (RFC 4180): a field that begins with a quote may hold line breaks. */

const LF = 10;
const CR = 13;
const BLANK = 32;
const QUOTE = 34;
const BACKSLASH = 92;
/** Within this distance a loop finds a byte sooner than a call of `indexOf`. */
const NEAR_BYTES = 32;

/** Instead of an offset: the row has a quote that is not closed. */
export const OPEN_QUOTE = -1;
/** Instead of an offset: an unclosed quote runs into a quoted field of a later row. */
export const RUNAWAY_QUOTE = -2;

/**
 * A delimiter is one character. With a space after it, the spaces before a field are skipped. With this
 * suffix, only those before an opening quote are. Rows and fields end at the same places in both cases.
 */
export const BEFORE_QUOTES = ' "';

/**
 * The offset of the line break that ends the row at `from`, or the length of `bytes` when it has none.
 * A quote in the middle of a field, and text behind a closing quote, are text.
 * @param delimiter one character; a blank behind it: blanks in front of a field are no part of it
 */
export function endOfRow(bytes: Buffer, from: number, delimiter: string): number {
  const separator = delimiter.charCodeAt(0);
  const isSpaced = delimiter.length > 1;
  for (let at = from; at < bytes.length; at++) {
    while (isSpaced && bytes[at] === BLANK) at += 1;
    if (bytes[at] === QUOTE) {
      const start = at + 1;
      at = behindQuotes(bytes, start);
      if (at === OPEN_QUOTE) return OPEN_QUOTE;
      if (isRunaway(bytes, start, at - 1, separator)) return RUNAWAY_QUOTE;
    }
    while (at < bytes.length && bytes[at] !== separator) {
      if (bytes[at] === LF || bytes[at] === CR) return at;
      at += 1;
    }
  }
  return bytes.length;
}

/**
 * Whether the quote at `close` opens a field of a later row, rather than closing the field whose text
 * begins at `start`: that text has a line break, and the quote starts a field and has text after it.
 */
export function isRunaway(bytes: Buffer, start: number, close: number, separator: number): boolean {
  const isBoundary = (byte: number): boolean => byte === separator || byte === LF || byte === CR;
  const next = close + 1 < bytes.length ? bytes[close + 1] : LF;
  if (isBoundary(next) || next === BLANK) return false;
  let before = close - 1;
  while (bytes[before] === BLANK && separator !== BLANK) before -= 1;
  const text = bytes.subarray(start, close);
  return isBoundary(bytes[before]) && (text.includes(LF) || text.includes(CR));
}

/** Behind the quote that closes the field whose text begins at `from`; a doubled one closes nothing. */
function behindQuotes(bytes: Buffer, from: number): number {
  for (let at = from; ; at += 2) {
    const near = Math.min(bytes.length, at + NEAR_BYTES);
    while (at < near && bytes[at] !== QUOTE) at += 1;
    if (at >= near) at = bytes.indexOf(QUOTE, at);
    if (at < 0) return OPEN_QUOTE;
    if (bytes[at + 1] !== QUOTE) return at + 1;
  }
}

/**
 * The text with `""` for each `\"`, as RFC 4180 has a quote inside quotes. Every offset stays. A doubled backslash, which
 * stands for itself, is kept. @param bytes from the beginning of a row on; they are not changed
 */
export function withDoubledQuotes(bytes: Uint8Array): Uint8Array {
  const given = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  if (!given.includes('\\"')) return bytes;
  const own = new Uint8Array(bytes);
  for (let at = own.indexOf(BACKSLASH); at >= 0; at = own.indexOf(BACKSLASH, at + 2)) {
    if (own[at + 1] === QUOTE) own[at] = QUOTE;
  }
  return own;
}
