/**
 * Counts the values of each CSV column that speak for and against decimal commas. A value may be of
 * several kinds.
 *
 *   integer      plain digits                         7
 *   rewritable   a number that conversion changes     1.234   1,200   2,50
 *   ambiguous    one that is a number either way      1.234
 *   millions     one with several points              1.234.567
 *   comma        one with a comma                             1,200   2,50
 *   unsure       one whose comma may mark thousands           1,200
 *   sure         one whose comma must be decimal                      2,50
 *   figure       any other digits with separators     1.5     1-2     31.12.2026
 *   point        a figure with a decimal point        1.5
 *   list         a figure with several commas         1,2,3
 *   word         anything else that is not blank      n/a     7 kg
 *
 * `unconfirmed` marks a long stretch of ambiguous numbers without a comma. In concatenated exports,
 * that may be a file with decimal points, whatever the others have.
 *
 * `formats/decimal_tally.py` counts the same kinds without the engine.
 */
import { BEFORE_QUOTES } from '../tuples/index.ts';
import { bytesOf } from './growable.ts';
import { isCommaNumber, isDigit, partLength } from './point-decimal.ts';

/** Every counted value has one of these forms, which lists its kinds. */
const FORMS = {
  integer: ['integer'],
  word: ['word'],
  grouped: ['rewritable'],
  ambiguous: ['rewritable', 'ambiguous'],
  millions: ['rewritable', 'millions'],
  unsure: ['rewritable', 'comma', 'unsure'],
  sure: ['rewritable', 'comma', 'sure'],
  figure: ['figure'],
  point: ['figure', 'point'],
  list: ['figure', 'list'],
} as const;

type Form = (typeof FORMS)[keyof typeof FORMS];
export type ValueKind = Form[number] | 'unconfirmed';

interface Counted {
  count: number;
  /** The first of the values. */
  readonly example: string;
}

export type DecimalTally = Partial<Record<ValueKind, Counted>>;

const [TAB, LF, CR, SPACE, QUOTE, PLUS, COMMA, MINUS, DOT, ZERO] = Buffer.from('\t\n\r "+,-.0');
const DATE_SEPARATORS: ReadonlySet<number> = new Set(Buffer.from(':;/-'));
/** `1,234.5` */
const POINT_AFTER_THOUSANDS = /^\d{1,3}(?:,\d{3})+\.\d+$/;
const EXAMPLE_BYTES_MAX = 80;
const STRETCH_MIN = 100;

export interface TallyLayout {
  readonly delimiter: string;
  /** The number of columns. */
  readonly width: number;
  /** Rows with these fields are no records. */
  readonly header?: readonly string[] | undefined;
}

/** The tally of each column. `text` has whole records, quoted as in RFC 4180. */
export function tallyDecimals(
  text: Uint8Array,
  { delimiter, width, header }: TallyLayout,
): DecimalTally[] {
  const { bytes } = bytesOf(text);
  const separator = delimiter.charCodeAt(0);
  const skipsSpaces = delimiter.length > 1;
  const columns = Array.from({ length: width }, () => new ColumnCounter());
  const headerLines = linesOf(header, delimiter);
  let column = 0;
  for (let start = 0; start < bytes.length; ) {
    if (column === 0) start += headerLength(bytes, start, headerLines);
    while (skipsSpaces && bytes[start] === SPACE) start += 1;
    const isQuoted = bytes[start] === QUOTE;
    const closingQuote = isQuoted ? closingQuoteAfter(bytes, start) : start;
    const end = fieldEnd(bytes, closingQuote, separator);
    if (column < width) {
      if (isQuoted) columns[column].add(bytes, start + 1, closingQuote);
      else columns[column].add(bytes, start, end);
    }
    column = bytes[end] === separator ? column + 1 : 0;
    start = end + 1;
  }
  return columns.map((counter) => counter.tally());
}

/** Adds the tally of later values to `total`. */
export function addTally(total: DecimalTally, later: DecimalTally): void {
  for (const [kind, { count, example }] of Object.entries(later) as [ValueKind, Counted][]) {
    total[kind] ??= { count: 0, example };
    total[kind].count += count;
  }
}

/** The header as a line, without quotes and with them. */
function linesOf(header: TallyLayout['header'], delimiter: string): Buffer[] {
  if (header === undefined) return [];
  const quoted = header.map((name) => `"${name.replaceAll('"', '""')}"`);
  const between = delimiter.replace(BEFORE_QUOTES, '');
  return [header, quoted].map((fields) => Buffer.from(fields.join(between)));
}

/** The length of the line at `start` if it is a header, and otherwise 0. */
function headerLength(bytes: Buffer, start: number, headerLines: readonly Buffer[]): number {
  for (const line of headerLines) {
    const end = start + line.length;
    const mayMatch = bytes[start] === line[0] && (bytes[end] === LF || bytes[end] === CR);
    if (mayMatch && line.compare(bytes, start, end) === 0) return line.length;
  }
  return 0;
}

function closingQuoteAfter(bytes: Buffer, openingQuote: number): number {
  for (let at = openingQuote + 1; at < bytes.length; at++) {
    if (bytes[at] !== QUOTE) continue;
    if (bytes[at + 1] !== QUOTE) return at;
    at += 1;
  }
  return bytes.length;
}

function fieldEnd(bytes: Buffer, from: number, separator: number): number {
  for (let at = from; at < bytes.length; at++) {
    const byte = bytes[at];
    if (byte === separator || byte === LF || byte === CR) return at;
  }
  return bytes.length;
}

class ColumnCounter {
  readonly #forms = new Map<Form, Counted>();
  /** The ambiguous numbers since the last comma. */
  #stretch = 0;
  #isUnconfirmed = false;

  /** Counts one field. Like format detection, it ignores padding. */
  add(bytes: Buffer, from: number, to: number): void {
    let start = from;
    let end = to;
    while (start < end && (bytes[start] === SPACE || bytes[start] === TAB)) start += 1;
    while (start < end && (bytes[end - 1] === SPACE || bytes[end - 1] === TAB)) end -= 1;
    if (start === end) return;
    const hasSign = bytes[start] === PLUS || bytes[start] === MINUS;
    const form = formOf(bytes, hasSign ? start + 1 : start, end);
    if (form === FORMS.sure || form === FORMS.unsure) this.#stretch = 0;
    if (form === FORMS.ambiguous) this.#stretch += 1;
    this.#isUnconfirmed ||= this.#stretch >= STRETCH_MIN;

    const counted = this.#forms.get(form);
    if (counted !== undefined) {
      counted.count += 1;
      return;
    }
    const example = bytes.toString('utf8', start, Math.min(end, start + EXAMPLE_BYTES_MAX));
    this.#forms.set(form, { count: 1, example });
  }

  tally(): DecimalTally {
    const tally: DecimalTally = {};
    for (const [kinds, counted] of this.#forms) {
      for (const kind of kinds) addTally(tally, { [kind]: counted });
    }
    if (this.#isUnconfirmed && tally.ambiguous)
      tally.unconfirmed = { ...tally.ambiguous, count: 1 };
    return tally;
  }
}

/** The form of a value without its sign. */
function formOf(bytes: Buffer, start: number, end: number): Form {
  if (start >= end || !isDigit(bytes[start])) return FORMS.word;
  let points = 0;
  let commas = 0;
  let others = 0;
  for (let at = start + 1; at < end; at++) {
    const byte = bytes[at];
    if (isDigit(byte)) continue;
    if (byte === DOT) points += 1;
    else if (byte === COMMA) commas += 1;
    else {
      const length = DATE_SEPARATORS.has(byte) ? 1 : partLength(bytes, at, end);
      if (length === 0) return FORMS.word;
      others += 1;
      at += length - 1;
    }
  }
  if (points + commas + others === 0) return FORMS.integer;
  if (!isCommaNumber(bytes, start, end)) {
    if (points === 1 && others === 0 && isPoint(bytes, start, end, commas)) return FORMS.point;
    return commas > 1 ? FORMS.list : FORMS.figure;
  }
  if (commas > 0) {
    const isGrouped = points + others > 0;
    return isGrouped || !mayHaveThousands(bytes, start, end) ? FORMS.sure : FORMS.unsure;
  }
  if (others > 0) return FORMS.grouped;
  return points > 1 ? FORMS.millions : FORMS.ambiguous;
}

/** For digits with one point and any number of commas: whether the point marks decimals. */
function isPoint(bytes: Buffer, start: number, end: number, commas: number): boolean {
  if (commas === 0) return bytes[end - 1] !== DOT;
  return POINT_AFTER_THOUSANDS.test(bytes.toString('latin1', start, end));
}

/** For digits with one comma: true for `1,200`, but not for `1,20` or `0,200`. */
function mayHaveThousands(bytes: Buffer, start: number, end: number): boolean {
  const comma = end - ',000'.length;
  const isBelowOne = comma === start + 1 && bytes[start] === ZERO;
  return comma > start && bytes[comma] === COMMA && !isBelowOne;
}
