/**
 * Finds out where a table begins and what its columns are called.
 *
 * 1. Rows above the header (a title, the name of a report, `sep=;`) are skipped only when a header
 *    follows them: what could be a record is never dropped.
 * 2. `header.ts` decides whether the first row is the header. A row that repeats it, above numbers,
 *    is the header of another file that was concatenated with this one.
 * 3. Each column has a name of its own: one without a name is called by its place from 0, one whose
 *    name was there before gets a number (`price_2`).
 */
import { hasNameAboveNumbers, isHeader } from './header.ts';
import { isBlankRow, type SampleRow, usualWidth } from './sample-rows.ts';

export interface FoundColumns {
  readonly names: readonly string[];
  /** lines in front of the first record */
  readonly skip: number;
  /** of them, the lines above the header that hold text */
  readonly titles: number;
  readonly hasHeader: boolean;
  /** the fields of the header as they stand there; none without one */
  readonly headerRow: readonly string[];
}

/** Longest name of a column, in characters. */
const NAME_LENGTH_MAX = 1024;
/** Share of its columns that a header names at least. */
const NAMED_SHARE_MIN = 0.6;
const COMMAND_ROW = /^(?:sep=.?|#TYPE .*)$/;

/**
 * @param header whether the first row has the names; auto: detect it
 * @param mayHaveTitle whether rows above the header are looked for
 */
export function columnsOf(
  rows: readonly SampleRow[],
  header: 'auto' | boolean,
  mayHaveTitle: boolean,
): FoundColumns {
  const lead = leadingRows(rows, isCommand);
  const table = rows.slice(lead).filter((row) => !isBlankRow(row));
  const width = Math.max(1, usualWidth(table));
  const titles = mayHaveTitle && header !== false ? titleRows(table, width) : 0;
  const [first, ...rest] = table.slice(titles);
  const hasHeader =
    table.length > 0 && (header === 'auto' ? startsWithHeader(first, rest) : header);
  if (!hasHeader) {
    const names = uniqueNames(Array.from({ length: width }, () => ''));
    return { names, skip: linesOf(rows.slice(0, lead)), titles: 0, hasHeader, headerRow: [] };
  }
  const names = uniqueNames(withoutEmptyEnd(first.fields, rest));
  return {
    names,
    skip: linesOf(rows.slice(0, rows.indexOf(first) + 1)),
    titles,
    hasHeader,
    headerRow: first.fields,
  };
}

function leadingRows(rows: readonly SampleRow[], isLeading: (row: SampleRow) => boolean): number {
  const start = rows.findIndex((row) => !isLeading(row));
  return start < 0 ? rows.length : start;
}

function isCommand(row: SampleRow): boolean {
  return isBlankRow(row) || (row.fields[0] !== '' && COMMAND_ROW.test(row.fields.join('')));
}

/** How many non-blank rows precede the first one that names most of the columns, if that is a header. */
function titleRows(rows: readonly SampleRow[], width: number): number {
  const namedMin = Math.min(width, Math.max(2, NAMED_SHARE_MIN * width));
  // A header may lack the delimiter that ends each record.
  const hasEmptyEnd = rows.every(({ fields }) => fields.length !== width || fields.at(-1) === '');
  const start = rows.findIndex(({ fields }) => {
    const fits = fields.length === width || (hasEmptyEnd && fields.length === width - 1);
    return fits && fields.filter((field) => field.trim() !== '').length >= namedMin;
  });
  if (start <= 0 || hasTable(rows.slice(0, start))) return 0;
  return startsWithHeader(rows[start], rows.slice(start + 1)) ? start : 0;
}

/** Whether these are another table, as `cat` leaves it, and no title: two rows have three fields or more. */
function hasTable(rows: readonly SampleRow[]): boolean {
  const widths = rows.map(({ fields }) =>
    fields.length > 2 && !fields.includes('') ? fields.length : 0,
  );
  return widths.some((width, i) => width > 0 && width === widths[i + 1]);
}

function startsWithHeader({ fields }: SampleRow, rest: readonly SampleRow[]): boolean {
  return isHeader(fields, withoutRepeats(fields, rest));
}

/** The fields of the rows below `header`: without its repeats, and up to a different header (2). */
export function withoutRepeats(
  header: readonly string[],
  rows: readonly SampleRow[],
): (readonly string[])[] {
  const other = rows.findIndex((row) => isOtherHeader(row, header));
  const own = (other < 0 ? rows : rows.slice(0, other)).map(({ fields }) => fields);
  return own.filter((fields) => header.length === 1 || !isSameRow(fields, header));
}

/** Whether a word of the header has only numbers or dates below it, which a record would not. */
export function isAboveNumbers(header: readonly string[], rows: readonly SampleRow[]): boolean {
  return hasNameAboveNumbers(header, withoutRepeats(header, rows));
}

/** Whether a row has all names of the header, in another order or in front of further ones. */
export function isOtherHeader({ fields }: SampleRow, header: readonly string[]): boolean {
  if (header.length < 2 || !fields.includes(header[0])) return false;
  if (fields.length > header.length) return isSameRow(fields.slice(0, header.length), header);
  return !isSameRow(fields, header) && isSameRow(fields.toSorted(), header.toSorted());
}

export function isSameRow(fields: readonly string[], others: readonly string[]): boolean {
  if (Math.max(1, fields.length) !== others.length) return false;
  const first = (fields[0] ?? '').replace(/^\ufeff/, ''); // each file may have a byte order mark
  return first === others[0] && fields.every((field, i) => i === 0 || field === others[i]);
}

/** Without the last column when each row ends with a delimiter. */
function withoutEmptyEnd(fields: readonly string[], rest: readonly SampleRow[]): readonly string[] {
  const last = fields.length - 1;
  const isEmpty =
    last > 0 && fields[last] === '' && rest.every((row) => row.fields.slice(last).join('') === '');
  return isEmpty ? fields.slice(0, last) : fields;
}

function linesOf(rows: readonly SampleRow[]): number {
  return rows.reduce((sum, { lines }) => sum + lines, 0);
}

/** Names that are all different and fit on a line (3). */
export function uniqueNames(names: readonly string[]): string[] {
  const taken = new Set<string>();
  const clean = names.map((name) =>
    name
      .replace(/[\s\0]+/g, ' ')
      .trim()
      .slice(0, NAME_LENGTH_MAX)
      .replace(/[\ud800-\udbff]$/, ''),
  );
  const wanted = new Set(clean);
  return clean.map((name, i) => {
    const own = name === '' ? String(i) : name;
    let unique = own;
    for (let n = 2; taken.has(unique) || (unique !== name && wanted.has(unique)); n++) {
      unique = `${own.slice(0, NAME_LENGTH_MAX - `_${n}`.length).toWellFormed()}_${n}`;
    }
    taken.add(unique);
    return unique;
  });
}

/** Gives each name the first of `spellings` that differs only in letter case, unless two names would share it. */
export function respelled(names: readonly string[], spellings: readonly string[]): string[] {
  const wanted = new Map(spellings.toReversed().map((name) => [name.toLowerCase(), name]));
  const alike = Map.groupBy(names, (name) => name.toLowerCase());
  return names.map((name) => {
    const isUnique = alike.get(name.toLowerCase())?.length === 1;
    return (isUnique && wanted.get(name.toLowerCase())) || name;
  });
}
