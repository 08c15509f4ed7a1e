/** Cells of CSV output that a spreadsheet would run as formulas. */
import { appendCsv, appendUnquoted, columnEnd, isQuoted } from './csv-field.ts';
import { ByteSink, type Bytes, bytesOf } from './growable.ts';

const TAB = 9;
const LF = 10;
const CR = 13;
const SPACE = 32;
const QUOTE = 34;
const APOSTROPHE = 39;
const PLUS = 43;
const COMMA = 44;
const MINUS = 45;
const EQUALS = 61;
const AT = 64;
const SCRATCH_BYTES_KEPT = 64 * 1024;
/** A signed number, with any thousands and decimal separators. */
const NUMBER = /^[+-](?:\d[\d.,]*|[.,]\d+)(?:e[+-]?\d+)?%?$/i;

/** True for text that starts with `=`, `+`, `-` or `@`, unless it is a number or a lone sign. */
export function isFormula(bytes: Buffer, at: number, end: number): boolean {
  let i = at;
  while (i < end && isSkipped(bytes[i])) i++;
  if (end - i < 2) return false;
  if (bytes[i] === EQUALS || bytes[i] === AT) return true;
  if (bytes[i] !== PLUS && bytes[i] !== MINUS) return false;
  const text = bytes.toString('latin1', i, end);
  const unpadded = bytes[at] === SPACE ? text.trimEnd() : text;
  return unpadded.length > 1 && !NUMBER.test(unpadded);
}

/** Whether a spreadsheet may trim this byte from the start of a cell. */
function isSkipped(byte: number): boolean {
  return byte === SPACE || byte === TAB || byte === CR || byte === LF;
}

/** True for a quoted cell that holds a JSON string with `\n` in it. */
function isEscapedText(bytes: Buffer, at: number, end: number): boolean {
  const isString = bytes[at + 1] === QUOTE && bytes[end - 2] === QUOTE;
  return isString && bytes.subarray(at, end).includes('\\n');
}

/** Writes strings as cells, and escapes formulas if it is asked to. */
export class TextCells {
  /** `appendLines` met a multi-line string in the form in which the line protocol carries it. */
  hasEscapedLineBreak = false;
  readonly #escapes: boolean;
  readonly #delimiter: number;
  readonly #escaped = new ByteSink(256);
  readonly #unquoted = new ByteSink(256);

  /** @param escapes put an apostrophe before each formula, which makes it text to a spreadsheet */
  constructor(escapes: boolean, delimiter = COMMA) {
    this.#delimiter = delimiter;
    this.#escapes = escapes;
  }

  append(to: ByteSink, from: Bytes, at: number, end: number): void {
    if (this.#escapes && isFormula(from.bytes, at, end)) this.#appendFormula(to, from, at, end);
    else appendCsv(to, from, at, end, this.#delimiter);
  }

  /** Copies complete lines of CSV that have no line break in a cell, treating their formulas. */
  appendLines(to: ByteSink, lines: Uint8Array): void {
    const from = bytesOf(lines);
    const { bytes } = from;
    let copied = 0;
    for (let at = 0, lineEnd = -1; at < bytes.length; ) {
      if (at > lineEnd) lineEnd = bytes.indexOf(LF, at);
      const end = columnEnd(bytes, at, lineEnd, this.#delimiter);
      const hasQuotes = isQuoted(bytes, at, end);
      if (hasQuotes && isEscapedText(bytes, at, end)) this.hasEscapedLineBreak = true;
      const margin = hasQuotes ? 1 : 0;
      if (this.#escapes && isFormula(bytes, at + margin, end - margin)) {
        to.append(from, copied, at - copied);
        copied = end;
        if (hasQuotes) this.#appendQuotedFormula(to, bytes, at, end);
        else this.#appendFormula(to, from, at, end);
      }
      at = end + 1;
    }
    to.append(from, copied, bytes.length - copied);
  }

  #appendQuotedFormula(to: ByteSink, bytes: Buffer, at: number, end: number): void {
    const text = this.#unquoted;
    text.reset(SCRATCH_BYTES_KEPT);
    appendUnquoted(text, bytes, at, end);
    this.#appendFormula(to, text, 0, text.length);
  }

  #appendFormula(to: ByteSink, from: Bytes, at: number, end: number): void {
    const text = this.#escaped;
    text.reset(SCRATCH_BYTES_KEPT);
    text.bytes[text.length++] = APOSTROPHE;
    text.append(from, at, end - at);
    appendCsv(to, text, 0, text.length, this.#delimiter);
  }
}
