/**
 * Turns JSON objects, one per line, into the rows of a CSV file (RFC 4180, lines end with LF). Rows that a query has
 * spelled (`logged-rows.ts`) are copied, unless the file has other columns or another delimiter.
 *
 * 1. Strings are written as they are, numbers with the digits they have, and objects and arrays as
 *    compact JSON. null and a missing field are empty cells.
 * 2. A field that is not a column yet becomes the last one, unless the columns were selected. Rows
 *    returned before that are too short: the caller compares `width` and starts over.
 * 3. A selected column such as `geo.country` is a path (`fields.ts`).
 * 4. A row is never blank, because CSV readers skip blank lines: its only cell is quoted. With another
 *    delimiter than the comma, so is an only cell in which a reader could detect a delimiter.
 * 5. If the first record contains the header of an input file, as `{**row, 'x': 1}` does, the input
 *    columns stay together and in the order of the files, whichever file is read first.
 *
 * The lines are valid JSON; the sink kernel has checked them. Plain Python follows the same rules
 * (`operators/rainstorm/formats/csv_rows.py`); `test/records/writers-differential.job.ts` compares the two.
 */
import { assert, fault } from '../core/index.ts';
import { TextCells } from './csv-cell.ts';
import { appendCsv } from './csv-field.ts';
import { appendCompact, FieldCursor, FieldPath, hasEscape } from './fields.ts';
import { ByteSink, type Bytes, bytesOf } from './growable.ts';
import { member, opensJson } from './json-member.ts';
import { appendUnescaped } from './json-text.ts';
import { loggedRuns, RowCells } from './logged-rows.ts';

/** As many as a spreadsheet has, and as a CSV source may have. */
const COLUMNS_MAX = 16_384;
/** Unselected fields that are remembered for suggestions. */
const OTHER_FIELDS_MAX = 1000;
/** Enough for the rows of an append. */
const SCRATCH_BYTES_KEPT = 4 * 1024 * 1024;
const TAB = 9;
const LF = 10;
const SPACE = 32;
const QUOTE = 34;
const COMMA = 44;
const LETTER_N = 110;
const USUAL_DELIMITERS: ReadonlySet<number> = new Set(Buffer.from(',;|\t'));

export interface CsvRowsOptions {
  /** The columns that are known before the first record. */
  readonly columns: readonly string[];
  /** The user has selected `columns`: other fields are left out. */
  readonly isSelection: boolean;
  /** The headers of the input files, if they differ (5). */
  readonly inputHeaders: readonly (readonly string[])[];
  readonly escapesFormulas: boolean;
  /** One ASCII character. Default: a comma. */
  readonly delimiter?: string | undefined;
}

interface Column {
  readonly name: Buffer;
  /** Of a selected name with dots (3). */
  readonly path: FieldPath | null;
  /** Some record has this field. */
  isSeen: boolean;
  /** Where its value is in the current record; -1 if there is none. */
  at: number;
  end: number;
}

/** A field name as it is spelled in JSON, and its column; null if it is not selected. */
interface Field {
  readonly spelling: Buffer;
  readonly column: Column | null;
}

export class CsvRows {
  readonly #options: CsvRowsOptions;
  readonly #columns: Column[];
  /** By the bytes of the name, as Latin-1. */
  readonly #byName: Map<string, Column>;
  /** The fields of the previous record, which the next one usually repeats. */
  readonly #expected: Field[] = [];
  readonly #otherFields = new Set<string>();
  readonly #delimiter: number;
  readonly #cells: TextCells;
  readonly #cursor = new FieldCursor();
  readonly #out = new ByteSink(1024);
  readonly #text = new ByteSink(256);
  readonly #json = new ByteSink(256);
  #hasRecords = false;
  /** Where the spelled rows have each column. */
  #places = new Map<Column, number>();
  /** How many cells they have. */
  #rowWidth = 0;
  /** The input columns in their order, and the place of the first one (5). */
  #inputs: { readonly names: readonly string[]; readonly start: number } | null = null;

  constructor(options: CsvRowsOptions) {
    this.#options = options;
    this.#delimiter = options.delimiter?.charCodeAt(0) ?? COMMA;
    this.#cells = new TextCells(options.escapesFormulas, this.#delimiter);
    this.#byName = new Map();
    this.#columns = options.columns.map((text) => {
      const name = Buffer.from(text);
      const path = options.isSelection && text.includes('.') ? new FieldPath(text) : null;
      const key = name.toString('latin1');
      const column = this.#byName.get(key) ?? { name, path, isSeen: false, at: -1, end: -1 };
      this.#byName.set(key, column);
      return column;
    });
  }

  get width(): number {
    return this.#columns.length;
  }

  get columns(): string[] {
    return this.#columns.map(({ name }) => name.toString());
  }

  /** The columns that no record has; none before the first record. */
  get unseenColumns(): string[] {
    const unseen = this.#hasRecords ? this.#columns.filter(({ isSeen }) => !isSeen) : [];
    return unseen.map(({ name }) => name.toString());
  }

  /** The fields that records have, selected or not. */
  get fields(): string[] {
    const seen = this.#columns.filter(({ isSeen }) => isSeen);
    return [...seen.map(({ name }) => name.toString()), ...this.#otherFields];
  }

  /** Empty while there are no columns. */
  header(): Uint8Array {
    const out = this.#out;
    out.reset(SCRATCH_BYTES_KEPT);
    this.#columns.forEach(({ name }, place) => {
      if (place > 0) appendByte(out, this.#delimiter);
      this.#cells.append(out, bytesOf(name), 0, name.length);
    });
    if (this.width > 0) this.#endRow(0);
    return out.take();
  }

  /** Adds the columns of `lines` without making rows. @throws RESULT_COLUMNS_TOO_MANY */
  scan(lines: Uint8Array): void {
    const { bytes } = bytesOf(lines);
    for (const { kind, at, end } of loggedRuns(bytes)) {
      if (kind === 'places') this.#readRecord(bytes, at, end);
      for (let line = at; kind === 'objects' && line < end;) line = this.#readLine(bytes, line);
    }
  }

  /** The rows of complete lines. @throws RESULT_COLUMNS_TOO_MANY */
  rows(lines: Uint8Array): Uint8Array {
    const from = bytesOf(lines);
    this.#out.reset(SCRATCH_BYTES_KEPT);
    for (const { kind, at, end } of loggedRuns(from.bytes)) {
      if (kind === 'objects') this.#appendObjects(from, at, end);
      else if (kind === 'places') this.#readPlaces(from.bytes, at, end);
      else this.#appendRows(from, at, end);
    }
    return this.#out.take();
  }

  #appendObjects(from: Bytes, first: number, end: number): void {
    const out = this.#out;
    const columns = this.#columns;
    for (let at = first; at < end;) {
      at = this.#readLine(from.bytes, at);
      const start = out.length;
      for (let place = 0; place < columns.length; place++) {
        if (place > 0) appendByte(out, this.#delimiter);
        const column = columns[place];
        if (column.at >= 0) this.#appendValue(from, column.at, column.end);
      }
      if (columns.length > 0) this.#endRow(start);
    }
  }

  #readPlaces(bytes: Buffer, at: number, end: number): void {
    this.#rowWidth = this.#readRecord(bytes, at, end);
    this.#places = new Map();
    for (const column of this.#columns.filter((each) => each.at >= 0))
      this.#places.set(column, Number(bytes.toString('latin1', column.at, column.end)));
  }

  #appendRows(from: Bytes, first: number, end: number): void {
    assert(this.#rowWidth > 0, 'the places of the fields precede a spelled row');
    const out = this.#out;
    const places = this.#columns.map((column) => this.#places.get(column));
    const isInOrder = places.length === this.#rowWidth && places.every((place, i) => place === i);
    if (isInOrder && this.#delimiter === COMMA) {
      out.append(from, first, end - first);
      return;
    }
    const cells = new RowCells(from);
    for (let at = first; at < end;) {
      at = cells.read(at);
      const start = out.length;
      for (let i = 0; i < places.length; i++) {
        if (i > 0) appendByte(out, this.#delimiter);
        const place = places[i];
        if (place !== undefined) cells.append(out, place, this.#delimiter);
      }
      this.#endRow(start);
    }
  }

  /** Reads the object in the line at `at`; returns the start of the next line. */
  #readLine(bytes: Buffer, at: number): number {
    const end = bytes.indexOf(LF, at);
    this.#readRecord(bytes, at, end);
    return end + 1;
  }

  /** Finds the value of each column in an object; returns the number of its fields. */
  #readRecord(bytes: Buffer, at: number, end: number): number {
    for (const column of this.#columns) column.at = -1;
    const cursor = this.#cursor.open(bytes, at, end);
    const expected = this.#expected;
    let place = 0;
    for (; cursor.next(expected[place]?.spelling); place++) {
      if (!cursor.isExpected) expected[place] = this.#fieldAt(bytes, cursor.nameAt, cursor.nameEnd);
      const { column } = expected[place];
      if (column !== null) locate(column, cursor.at, cursor.end);
    }
    assert(cursor.isClosed, 'the results of a CSV sink are JSON objects');
    if (this.#options.isSelection) {
      for (const column of this.#columns) {
        const isNested = column.at < 0 && column.path?.find(bytes, at, end) && member.at >= 0;
        if (isNested) locate(column, member.at, member.end);
      }
    }
    if (!this.#hasRecords) this.#groupInputColumns();
    this.#hasRecords = true;
    return place;
  }

  #fieldAt(bytes: Buffer, at: number, close: number): Field {
    this.#text.reset(SCRATCH_BYTES_KEPT);
    appendUnescaped(this.#text, bytes, at + 1, close - 1);
    const name = this.#text.bytes.toString('latin1', 0, this.#text.length);
    const column = this.#byName.get(name) ?? this.#addField(Buffer.from(name, 'latin1'));
    return { spelling: Buffer.from(bytes.subarray(at, close)), column };
  }

  #addField(name: Buffer): Column | null {
    if (this.#options.isSelection) {
      if (this.#otherFields.size < OTHER_FIELDS_MAX) this.#otherFields.add(name.toString());
      return null;
    }
    if (this.width >= COLUMNS_MAX) throw fault('RESULT_COLUMNS_TOO_MANY', { most: COLUMNS_MAX });
    const column = { name, path: null, isSeen: false, at: -1, end: -1 };
    this.#columns.splice(this.#placeOf(name.toString()), 0, column);
    this.#byName.set(name.toString('latin1'), column);
    return column;
  }

  #groupInputColumns(): void {
    const { inputHeaders, columns: known } = this.#options;
    if (known.length > 0) return;
    const { columns } = this;
    const startOf = (header: readonly string[]): number => columns.indexOf(header[0]);
    const header = inputHeaders
      .toSorted((a, b) => b.length - a.length)
      .find((names) => names.every((name, place) => columns[startOf(names) + place] === name));
    if (header === undefined) return;
    const [names, start] = [[...new Set(inputHeaders.flat())], startOf(header)];
    const rank = ({ name }: Column): number => names.indexOf(name.toString());
    const group = this.#columns.slice(start, start + header.length);
    this.#columns.splice(start, group.length, ...group.sort((a, b) => rank(a) - rank(b)));
    this.#inputs = { names, start };
  }

  /** Where a new column goes: to the end, or among the input columns (5). */
  #placeOf(name: string): number {
    const rank = this.#inputs?.names.indexOf(name) ?? -1;
    if (this.#inputs === null || rank < 0) return this.width;
    const preceding = new Set(this.#inputs.names.slice(0, rank));
    let place = this.#inputs.start;
    while (place < this.width && preceding.has(this.#columns[place].name.toString())) place++;
    return place;
  }

  #appendValue(from: Bytes, at: number, end: number): void {
    const { bytes } = from;
    const out = this.#out;
    if (bytes[at] === QUOTE) {
      if (!hasEscape(bytes, at, end)) {
        this.#cells.append(out, from, at + 1, end - 1);
        return;
      }
      this.#text.reset(SCRATCH_BYTES_KEPT);
      appendUnescaped(this.#text, bytes, at + 1, end - 1);
      this.#cells.append(out, this.#text, 0, this.#text.length);
    } else if (opensJson(bytes[at])) {
      this.#json.reset(SCRATCH_BYTES_KEPT);
      appendCompact(this.#json, bytes, at, end);
      appendCsv(out, this.#json, 0, this.#json.length, this.#delimiter);
    } else if (bytes[at] !== LETTER_N) {
      // A number or a boolean has no comma, but may contain another delimiter.
      if (this.#delimiter === COMMA) out.append(from, at, end - at);
      else appendCsv(out, from, at, end, this.#delimiter);
    }
  }

  /** Ends the row that starts at `start`, and quotes it if it would be misread (4). */
  #endRow(start: number): void {
    const out = this.#out;
    if (this.width === 1 && this.#isAmbiguous(start)) {
      out.reserve(2);
      out.bytes.copyWithin(start + 1, start, out.length);
      out.length += 2;
      out.bytes[start] = out.bytes[out.length - 1] = QUOTE;
    }
    appendByte(out, LF);
  }

  #isAmbiguous(start: number): boolean {
    const { bytes, length } = this.#out;
    let i = start;
    while (i < length && (bytes[i] === SPACE || bytes[i] === TAB)) i++;
    if (i === length) return true;
    // The bytes of a comma-separated file must not change: a job recognizes its file by deriving it again.
    if (this.#delimiter === COMMA || bytes[start] === QUOTE) return false;
    return bytes.subarray(start, length).some((byte) => USUAL_DELIMITERS.has(byte));
  }
}

function locate(column: Column, at: number, end: number): void {
  column.at = at;
  column.end = end;
  column.isSeen = true;
}

function appendByte(to: ByteSink, byte: number): void {
  to.reserve(1);
  to.bytes[to.length++] = byte;
}
