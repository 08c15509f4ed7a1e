/**
 * The grammar of what a `lines` operator answers, on bytes.
 *
 *   answer = *( "emit" LF pair ) ( "filter" LF / "forward" LF pair )
 *   pair   = "key: " *(any byte but LF) LF  "value: " *(any byte but LF) LF
 *
 * One answer per input, in the order of the inputs. `emit` is RainStorm's addition for operators
 * with several outputs for one input. Nothing is trimmed and nothing is forgiven (no CR, no missing
 * blank after the colon): a looser reader would guess where an answer ends.
 */

/** Longest line of an answer, in bytes: a value of 16 MiB and its `value: `. */
export const ANSWER_LINE_BYTES_MAX = 16 * 1024 * 1024 + 7;

/** How much of a wrong line is quoted, in bytes: enough to recognise it in a log line. */
const QUOTE_BYTES_MAX = 200;
/** A newline is searched this far word by word; beyond, the built-in search wins. */
const NEAR_BYTES = 128;
const LF = 10;
const BLANK = 32;

/** Four letters as the number that a view reads. */
const word = (letters: string): number => Buffer.from(letters).readInt32LE();
const FORW = word('forw');
const WARD = word('ward');
const ARD_LF = word('ard\n');
const FILT = word('filt');
const LTER = word('lter');
const TER_LF = word('ter\n');
const EMIT = word('emit');
const KEY = word('key:');
const VALU = word('valu');
const UE = word('ue: ');
/** The verbs differ in length, so the lengths of valid lines describe the answers. */
export const FILTER_BYTES = 6;
export const FORWARD_BYTES = 7;
export const EMIT_BYTES = 4;

/** What the next line must be; a state of the reader, a plain number because readers are hot. */
export const EXPECT_VERB = 0;
export const EXPECT_FORWARD_KEY = 1;
export const EXPECT_FORWARD_VALUE = 2;
export const EXPECT_EMIT_KEY = 3;
export const EXPECT_EMIT_VALUE = 4;

/** The text of a wrong line for people, cut to a length that fits a log line. */
export function quoteLine(bytes: Buffer, at: number, length: number): string {
  return bytes.toString('utf8', at, at + Math.min(length, QUOTE_BYTES_MAX));
}

/**
 * The offset of the first newline in [from, end), or -1. `view` covers the same bytes.
 *
 * Eight bytes a step: some 12 ns for lines of 20 to 60 bytes, where a byte loop takes 20 to 40 and the
 * call of `indexOf` alone 35.
 */
export function newlineFrom(bytes: Buffer, view: DataView, from: number, end: number): number {
  const near = Math.min(end, from + NEAR_BYTES) - 7;
  let at = from;
  for (; at < near; at += 8) {
    const low = newlineMarks(view.getInt32(at, true));
    const high = newlineMarks(view.getInt32(at + 4, true));
    if ((low | high) !== 0) return low !== 0 ? at + firstMarked(low) : at + 4 + firstMarked(high);
  }
  if (end - at >= 8) {
    const far = bytes.indexOf(LF, at);
    return far < end ? far : -1;
  }
  for (; at < end; at++) if (bytes[at] === LF) return at;
  return -1;
}

/**
 * Copies the line at `at` with its LF, which must be there, and returns its length. Up to three more bytes are written.
 * @param end of `from`
 */
export function copyLine(
  from: DataView,
  at: number,
  end: number,
  to: DataView,
  toAt: number,
): number {
  let done = 0;
  for (const last = end - at - 4; done <= last; done += 4) {
    const word = from.getInt32(at + done, true);
    to.setInt32(toAt + done, word, true);
    const marks = newlineMarks(word);
    if (marks !== 0) return done + firstMarked(marks) + 1;
  }
  for (let byte = 0; byte !== LF; done++) {
    byte = from.getUint8(at + done);
    to.setUint8(toAt + done, byte);
  }
  return done;
}

/** 0 if no byte of `word` is a newline; otherwise its lowest bit is in the first one (Mycroft, 1987). */
const newlineMarks = (word: number): number => {
  const zeroAtLf = word ^ 0x0a0a0a0a;
  return ((zeroAtLf - 0x01010101) | 0) & ~zeroAtLf & (0x80808080 | 0);
};

const firstMarked = (marks: number): number => (31 - Math.clz32(marks & (0 - marks))) >> 3;

/**
 * Reads the usual answer at `at`: a whole `filter` or `forward`, without `emit`. Stores the lengths of its one or three
 * lines from `lengths[line]` on, and returns its end. Returns -1 for anything else, which `answerStep` then has to read.
 */
export function plainAnswerEnd(
  bytes: Buffer,
  view: DataView,
  at: number,
  end: number,
  lengths: Uint32Array,
  line: number,
): number {
  if (end - at <= FORWARD_BYTES) return -1;
  const word = view.getInt32(at, true);
  if (word === FILT && view.getInt32(at + 3, true) === TER_LF) {
    lengths[line] = FILTER_BYTES;
    return at + FILTER_BYTES + 1;
  }
  if (word !== FORW || view.getInt32(at + 4, true) !== ARD_LF) return -1;
  const key = at + FORWARD_BYTES + 1;
  const keyEnd = newlineFrom(bytes, view, key, end);
  if (!isKey(view, key, keyEnd - key)) return -1;
  const value = keyEnd + 1;
  const valueEnd = newlineFrom(bytes, view, value, end);
  if (!isValue(view, value, valueEnd - value) || valueEnd - at > ANSWER_LINE_BYTES_MAX) return -1;
  lengths[line] = FORWARD_BYTES;
  lengths[line + 1] = keyEnd - key;
  lengths[line + 2] = valueEnd - value;
  return valueEnd + 1;
}

/** What to expect after this line, or -1 when it is not what was expected. */
export function answerStep(expect: number, view: DataView, at: number, length: number): number {
  if (expect === EXPECT_VERB) return verb(view, at, length);
  const key = expect === EXPECT_FORWARD_KEY || expect === EXPECT_EMIT_KEY;
  if (!(key ? isKey(view, at, length) : isValue(view, at, length))) return -1;
  return key ? expect + 1 : EXPECT_VERB;
}

function verb(view: DataView, at: number, length: number): number {
  if (length === FILTER_BYTES) {
    const isFilter = view.getInt32(at, true) === FILT && view.getInt32(at + 2, true) === LTER;
    return isFilter ? EXPECT_VERB : -1;
  }
  if (length === FORWARD_BYTES) {
    const isForward = view.getInt32(at, true) === FORW && view.getInt32(at + 3, true) === WARD;
    return isForward ? EXPECT_FORWARD_KEY : -1;
  }
  return length === EMIT_BYTES && view.getInt32(at, true) === EMIT ? EXPECT_EMIT_KEY : -1;
}

function isKey(view: DataView, at: number, length: number): boolean {
  return length >= 5 && view.getInt32(at, true) === KEY && view.getUint8(at + 4) === BLANK;
}

function isValue(view: DataView, at: number, length: number): boolean {
  return length >= 7 && view.getInt32(at, true) === VALU && view.getInt32(at + 3, true) === UE;
}
