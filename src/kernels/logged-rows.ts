/**
 * The rows that a query has already spelled as CSV, among the JSON objects in the log of a CSV sink. Each line is one
 * result in either form, so a reader that only counts or copies lines need not tell them apart.
 *
 *   line   = object / [ mark places TAB ] row
 *   places = an object with the place of each field in a row, such as {"id":0,"note":1}
 *
 * 1. `places` holds for the following rows too. Each append has it before its first row, so tasks can share a log.
 * 2. A row has at least two cells, with commas between them. It does not start with a brace.
 * 3. No cell has a line break or could be a formula. Such a result stays an object (`sql/read/csv_results.py`).
 */
import { MARK } from './control-lines.ts';
import { appendCsv, appendUnquoted, columnEnd, isQuoted } from './csv-field.ts';
import { countLines, cutIntoAppends, type EncodedAppend } from './encodings.ts';
import { ByteSink, type Bytes, bytesOf } from './growable.ts';

const TAB = 9;
const LF = 10;
const COMMA = 44;
const OPEN_OBJECT = 123;

/** Consecutive lines of one form, or the `places` that precede a row. */
export interface LoggedRun {
  readonly kind: 'objects' | 'places' | 'rows';
  readonly at: number;
  readonly end: number;
}

/** Divides complete lines of a log. */
export function* loggedRuns(bytes: Buffer): Generator<LoggedRun> {
  let nextMark = -1;
  for (let at = 0, end = 0; at < bytes.length; at = end) {
    if (bytes[at] === OPEN_OBJECT) {
      do end = bytes.indexOf(LF, end) + 1;
      while (bytes[end] === OPEN_OBJECT);
      yield { kind: 'objects', at, end };
      continue;
    }
    if (bytes[at] === MARK) {
      const tab = bytes.indexOf(TAB, at);
      yield { kind: 'places', at: at + 1, end: tab };
      at = tab + 1;
    }
    if (nextMark < at) nextMark = bytes.indexOf(MARK, at);
    if (nextMark < 0) nextMark = bytes.length;
    const beforeObject = bytes.subarray(at, nextMark).indexOf('\n{');
    end = beforeObject < 0 ? nextMark : at + beforeObject + 1;
    yield { kind: 'rows', at, end };
  }
}

/** Like `encodedAppends`, for an answer that has only rows. Empty for any other answer. */
export function rowAppends(answers: Uint8Array): EncodedAppend[] {
  const { bytes } = bytesOf(answers);
  const appends: EncodedAppend[] = [];
  let head: Buffer | null = null;
  for (const { kind, at, end } of loggedRuns(bytes)) {
    if (kind === 'places') {
      head = bytes.subarray(at - 1, end + 1);
      continue;
    }
    if (kind === 'objects' || head === null) return [];
    for (const rows of cutIntoAppends(bytes.subarray(at, end)))
      appends.push({ count: countLines(rows), bytes: Buffer.concat([head, rows]) });
  }
  return appends;
}

/** Where the first row of an answer starts (1); its length if it has only objects. */
export function firstRowIn(answers: Buffer): number {
  for (let at = answers.indexOf(MARK); at >= 0; at = answers.indexOf(MARK, at + 1)) {
    const startsLine = at === 0 || answers[at - 1] === LF;
    if (startsLine && answers[at + 1] === OPEN_OBJECT) return at;
  }
  return answers.length;
}

/** The cells of one row at a time, for a file that has them in other places or with another delimiter. */
export class RowCells {
  readonly #from: Bytes;
  /** Where each cell starts, and where another would. */
  readonly #starts: number[] = [];
  readonly #text = new ByteSink(256);

  constructor(from: Bytes) {
    this.#from = from;
  }

  /** Reads the row at `at`, and returns the start of the next line. */
  read(at: number): number {
    const { bytes } = this.#from;
    const end = bytes.indexOf(LF, at);
    let place = 0;
    for (let start = at; start <= end; start = columnEnd(bytes, start, end, COMMA) + 1)
      this.#starts[place++] = start;
    this.#starts[place] = end + 1;
    return end + 1;
  }

  append(to: ByteSink, place: number, delimiter: number): void {
    const at = this.#starts[place];
    const end = this.#starts[place + 1] - 1;
    if (!isQuoted(this.#from.bytes, at, end)) {
      appendCsv(to, this.#from, at, end, delimiter);
      return;
    }
    this.#text.length = 0;
    appendUnquoted(this.#text, this.#from.bytes, at, end);
    appendCsv(to, this.#text, 0, this.#text.length, delimiter);
  }
}
