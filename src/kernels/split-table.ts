/**
 * Table kernel: a piece of a csv or tsv source -> records -> a block per consumer. Each record is one
 * line of JSON, an object with the names of the columns: `{"id":"1","city":"Bonn"}`.
 *
 * 1. RFC 4180: a field in quotes may hold delimiters, line breaks and doubled quotes. A record ends with
 *    LF, CR LF or CR. A quote in the middle of a field, and text behind a closing quote, are text.
 * 2. Rows without any text (blank lines, bare delimiters) are no records, nor are those that repeat the header, as
 *    `cat jan.csv feb.csv` leaves them, where the table has numbers below its names.
 * 3. A record with fewer fields than names has null for the others. One with more gets the place of the
 *    field as its name, unless the field is empty, as behind a delimiter at the end of a row.
 * 4. Bytes that are not UTF-8 become the escapes of `appendJsonText`, which can be turned back.
 * 5. Only whole records are taken, so the result does not depend on how the source is cut into chunks.
 * 6. The hot loops look each byte up in a table of classes. Text beyond ASCII needs a look only when the
 *    chunk is not well-formed, which one native call finds out.
 */
import { isUtf8 } from 'node:buffer';
import { BEFORE_QUOTES, type CsvLayout, isRunaway, LINE_BYTES_MAX } from '../tuples/index.ts';
import { AddedFields } from './added-fields.ts';
import { ColumnNames } from './column-names.ts';
import { ByteSink, type Bytes, bytesOf } from './growable.ts';
import { appendJsonText } from './json-string.ts';
import { pointDecimal } from './point-decimal.ts';
import { RecordRouter } from './record-router.ts';
import type { SplitSourceArgs, SplitSourceResult } from './split-source.ts';

/** How the records of a table are written. */
export interface TableFormat {
  /** one character, optionally followed by a space or `BEFORE_QUOTES` */
  readonly delimiter: string;
  readonly names: readonly string[];
  /** places of the columns whose numbers have a decimal comma */
  readonly decimals: readonly number[];
  /** the fields of the header, where rows that repeat it are no records (2) */
  readonly repeated?: readonly string[];
}

export type SplitTableArgs = SplitSourceArgs & TableFormat;

const LF = 10;
const CR = 13;
const BLANK = 32;
const QUOTE = 34;
const BACKSLASH = 92;

const PLAIN = 0;
const ESCAPED = 1;
/** From here on a class ends a field that is not in quotes. */
const DELIMITER = 2;
const LINE_END = 3;

/** Results of `readRecord` that are no offset. */
const UNFINISHED = -1;
const SCRATCH_BYTES_KEPT = 1024 * 1024;

const line = new ByteSink(64 * 1024);

/** Cuts `chunk` into records and routes them. */
export function splitTable(args: SplitTableArgs): SplitSourceResult {
  const { chunk, final, firstLine, maxTuples } = args;
  const router = new RecordRouter(args);
  const reader = new RecordReader(args);
  const last = firstLine + maxTuples;
  let at = 0;
  let overlong: number | null = null;
  let unclosed = false;
  while (router.line < last && at < chunk.length) {
    const end = reader.read(at);
    const taken = end === UNFINISHED ? chunk.length : end;
    const isTooLong = taken - at > LINE_BYTES_MAX;
    unclosed = reader.quote === 'runaway' || (reader.quote === 'open' && (final || isTooLong));
    if (unclosed) break;
    if (isTooLong || line.length > LINE_BYTES_MAX) {
      overlong = router.line;
      break;
    }
    if (end === UNFINISHED) break;
    if (reader.hasText && !reader.isHeader()) router.add(line, 0, line.length);
    at = end;
  }
  line.reset(SCRATCH_BYTES_KEPT);
  return {
    consumedBytes: at,
    overlong,
    unclosed,
    ...router.finish(),
  };
}

/** A header as the record that it would be, also with the byte order mark of a further file. */
function headersOf(names: readonly string[], fields: readonly string[]): readonly Buffer[] {
  return ['', '\ufeff'].map((mark) => {
    const row = names.map((name, i) => {
      return `${JSON.stringify(name)}:${JSON.stringify((i === 0 ? mark : '') + fields[i])}`;
    });
    return Buffer.from(`{${row}}`);
  });
}

/** Turns the record at an offset into JSON, in `line`. */
class RecordReader {
  /** False for a row that is no record (2). */
  hasText = false;
  /** Why the last record is UNFINISHED, where a quote is the reason. */
  quote: 'closed' | 'open' | 'runaway' = 'closed';
  readonly #separator: number;
  readonly #source: Bytes;
  readonly #size: number;
  readonly #final: boolean;
  readonly #classes: Uint8Array;
  readonly #isSpaced: boolean;
  readonly #keepsUnquotedSpaces: boolean;
  readonly #names: ColumnNames;
  readonly #isDecimal: Uint8Array;
  /** rows that repeat the header, as JSON; none when those are records */
  readonly #headers: readonly Buffer[];

  constructor({
    chunk,
    final,
    delimiter,
    names,
    decimals,
    repeated,
  }: TableFormat & Pick<SplitSourceArgs, 'chunk' | 'final'>) {
    this.#source = bytesOf(chunk);
    this.#size = chunk.length;
    this.#final = final;
    this.#separator = delimiter.charCodeAt(0);
    this.#classes = classesFor(delimiter.charCodeAt(0), isWellFormed(this.#source.bytes, final));
    this.#isSpaced = delimiter.length > 1;
    this.#keepsUnquotedSpaces = delimiter.endsWith(BEFORE_QUOTES);
    this.#names = new ColumnNames(names);
    this.#isDecimal = new Uint8Array(names.length);
    for (const column of decimals) this.#isDecimal[column] = 1;
    this.#headers = repeated === undefined ? [] : headersOf(names, repeated);
  }

  /** Whether the record in `line` repeats the header (2). */
  isHeader(): boolean {
    const { length, bytes } = line;
    return this.#headers.some(
      (header) => header.length === length && header.compare(bytes, 0, length) === 0,
    );
  }

  /** The offset behind the record at `at`, or UNFINISHED. */
  read(at: number): number {
    const { bytes } = this.#source;
    const size = this.#size;
    const names = this.#names;
    line.length = 0;
    this.hasText = false;
    let i = at;
    for (let column = 0; ; column++) {
      if (this.#isSpaced && bytes[i] === BLANK) i = this.#fieldStart(i, column);
      const before = line.length;
      names.open(line, column);
      const start = line.length;
      i = i < size && bytes[i] === QUOTE ? this.#quoted(i + 1) : this.#plain(i);
      if (i === UNFINISHED) return UNFINISHED;
      if (column < names.count) {
        if (this.#isDecimal[column] === 1) pointDecimal(line, start);
      } else if (line.length === start) line.length = before;
      if (i < size && this.#classes[bytes[i]] === DELIMITER) {
        i += 1;
        continue;
      }
      names.close(line, column + 1);
      return this.#behindLineEnd(i);
    }
  }

  /** A space would keep a decimal comma from being converted, so those columns skip it too. */
  #fieldStart(firstSpace: number, column: number): number {
    const { bytes } = this.#source;
    let at = firstSpace;
    while (at < this.#size && bytes[at] === BLANK) at += 1;
    const isUnquotedText = bytes[at] !== QUOTE && this.#isDecimal[column] !== 1;
    return this.#keepsUnquotedSpaces && isUnquotedText ? firstSpace : at;
  }

  #behindLineEnd(at: number): number {
    const { bytes } = this.#source;
    if (at >= this.#size) return this.#size;
    return bytes[at] === CR && bytes[at + 1] === LF && at + 1 < this.#size ? at + 2 : at + 1;
  }

  /** Appends the text from `at` to the next delimiter or line end, whose offset is the result. */
  #plain(at: number): number {
    const { bytes } = this.#source;
    const classes = this.#classes;
    const size = this.#size;
    let end = at;
    let isEscaped = false;
    for (; end < size; end++) {
      const kind = classes[bytes[end]];
      if (kind === PLAIN) continue;
      if (kind !== ESCAPED) break;
      isEscaped = true;
    }
    if (end === size && !this.#final) return UNFINISHED;
    if (end === at) return end;
    if (isEscaped) appendJsonText(line, this.#source, at, end);
    else line.append(this.#source, at, end - at);
    this.hasText ||= !isBlank(bytes, at, end);
    return end;
  }

  /** The same for a field whose opening quote is in front of `at`. */
  #quoted(at: number): number {
    const { bytes } = this.#source;
    const size = this.#size;
    this.hasText = true;
    let from = at;
    for (;;) {
      const close = this.#closingQuote(from);
      if (close === UNFINISHED) this.quote = 'open';
      if (close === UNFINISHED || (close + 1 === size && !this.#final)) return UNFINISHED;
      if (close + 1 < size && bytes[close + 1] === QUOTE) {
        appendJsonText(line, this.#source, from, close + 1);
        from = close + 2;
        continue;
      }
      const hasTextAfter = close + 1 < size && this.#classes[bytes[close + 1]] < DELIMITER;
      if (hasTextAfter && isRunaway(bytes, at, close, this.#separator)) {
        this.quote = 'runaway';
        return UNFINISHED;
      }
      appendJsonText(line, this.#source, from, close);
      return this.#plain(close + 1);
    }
  }

  #closingQuote(from: number): number {
    const { bytes } = this.#source;
    for (let i = from; i < this.#size; i++) if (bytes[i] === QUOTE) return i;
    return UNFINISHED;
  }
}

function isBlank(bytes: Buffer, at: number, end: number): boolean {
  for (let i = at; i < end; i++) if (bytes[i] !== BLANK) return false;
  return true;
}

/** Whether all whole records of `bytes` are UTF-8; a character may be cut off behind them. */
function isWellFormed(bytes: Buffer, final: boolean): boolean {
  const end = final ? bytes.length : Math.max(bytes.lastIndexOf(LF), bytes.lastIndexOf(CR), 0);
  return isUtf8(bytes.subarray(0, end));
}

function classesFor(delimiter: number, isWellFormed: boolean): Uint8Array {
  const classes = new Uint8Array(256);
  classes.fill(ESCAPED, 0, BLANK);
  classes[QUOTE] = ESCAPED;
  classes[BACKSLASH] = ESCAPED;
  if (!isWellFormed) classes.fill(ESCAPED, 0x80);
  classes[LF] = LINE_END;
  classes[CR] = LINE_END;
  classes[delimiter] = DELIMITER;
  return classes;
}

/** One row of CSV text as the JSON object that `splitTable` makes of it. Its quotes are those of RFC 4180. */
export function rowAsJson(row: Uint8Array, { fields = [], ...format }: CsvLayout): Uint8Array {
  new RecordReader({ ...format, chunk: row, final: true }).read(0);
  const added = new AddedFields(fields);
  return added.add(line, 0, line.length) ? added.record.take() : line.take();
}
