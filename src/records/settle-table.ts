/** Decides how a table is read, from its beginning and from what the user has said about it. */
import { fault, truncate } from '../core/index.ts';
import { type FieldRef, isPipe, type SourceSpec } from '../job/index.ts';
import {
  columnsOf,
  type FoundColumns,
  hasFigures,
  isAboveFigures,
  isOtherHeader,
  repeatedName,
  withoutHeaders,
} from './columns.ts';
import { commaColumns, decimalsOf, type LeftColumn } from './decimals.ts';
import { delimiterOf } from './delimiter.ts';
import { LeadingLines } from './leading-lines.ts';
import { doubledQuotes, escapesIn, quoteDoubts } from './quotes.ts';
import { isBlankRow, type SampleRow, sampleRows } from './sample-rows.ts';

/** How the records of a table are read; each field of the source that can be `auto`, decided. */
export type TableFields = Pick<
  SourceSpec,
  'delimiter' | 'header' | 'decimal' | 'skip' | 'escapes' | 'skipsHeaders' | 'headerRow'
>;

export interface SettledTable {
  readonly fields: TableFields;
  /** what was found out, as parts of a sentence */
  readonly found: readonly string[];
}

/** What a Python file says about the table that it reads. */
export interface StreamTable {
  /** columns that it cannot do without */
  readonly columns: readonly string[];
  /** whether it, or the job file, says how decimals are written */
  readonly saysDecimal: boolean;
}

/** Names that are told one by one. */
const NAMES_TOLD = 8;
/** Characters of a line that are told. */
const LINE_TOLD = 80;
/** Characters of a text that are told. */
const TEXT_TOLD = 40;

/**
 * @param text the beginning of the source, in UTF-8
 * @param isAll whether that is the whole source, and nothing will follow
 * @param stream of the Python file that reads it, if one does
 * @throws SOURCE_COLUMNS_UNKNOWN, SOURCE_HEADERS_DIFFER
 */
export function settleTable(
  source: SourceSpec,
  text: Uint8Array,
  isAll: boolean,
  stream: StreamTable | null = null,
): SettledTable {
  const given = source.skip === 'auto' ? 0 : source.skip;
  const lines = Buffer.from(text.subarray(new LeadingLines(given, true).pass(text))).toString();
  const escapes = source.format === 'csv' ? escapesQuotes(source, lines, isAll) : undefined;
  const sample = escapes ? doubledQuotes(lines) : lines;
  if (sample.trim() === '' && !isAll && !Array.isArray(source.header)) {
    throw fault('SOURCE_COLUMNS_UNKNOWN', { source: source.file });
  }
  const delimiter = delimiterFor(source, sample, isAll);
  const rows = sampleRows(sample, delimiter, isAll || !/[\r\n]/.test(sample));
  const columns = columnsFor(source, rows, stream);
  const { names } = columns;
  const headerRow = columns.hasHeader ? columns.headerRow : names;
  const below = recordsOf(rows, columns.skip);
  const isCertain =
    typeof source.header !== 'string' || (stream !== null && hasNeeded(names, stream));
  const records = columns.hasHeader ? withoutHeaders(below, headerRow, isCertain) : below;
  const isNamed = columns.hasHeader || typeof source.header === 'object';
  const skipsHeaders =
    isNamed && names.length > 1 && (isCertain || isAboveFigures(names, ownRecords(names, records)));
  if (skipsHeaders) refuseOtherOrder(source, names, records);
  const decimals = decimalsFor(source, records, names, delimiter);
  const fields: TableFields = {
    delimiter,
    header: names,
    decimal: decimals.columns.length === 0 ? '.' : decimals.columns,
    skip: given + columns.skip,
    ...(escapes !== undefined && { escapes }),
    ...(skipsHeaders && { skipsHeaders }),
    ...(skipsHeaders && headerRow.join('\n') !== names.join('\n') && { headerRow }),
  };
  if (rows.length === 0) return { fields, found: ['it is empty'] };
  const doubts =
    stream === null ? [] : doubtsOf(source, columns, records, { ...stream, delimiter });
  const quotes = escapes ? ['a quote inside quotes has a backslash'] : [];
  quotes.push(...quoteDoubts(sample, delimiter, rows));
  if (records.length < below.length) quotes.push('rows that repeat the header are no records');
  return {
    fields,
    found: [...tell(delimiter, columns, given), ...quotes, ...decimals.found, ...doubts],
  };
}

/** Whether quotes inside quotes have a backslash in front; undefined where none has. */
export function escapesQuotes(
  { delimiter }: Pick<SourceSpec, 'delimiter'>,
  text: string,
  isAll: boolean,
): boolean | undefined {
  if (!text.includes('\\"')) return undefined;
  const own = delimiter === 'auto' ? delimiterOf(doubledQuotes(text), isAll) : delimiter;
  return escapesIn(text, own, isAll);
}

function delimiterFor({ format, delimiter }: SourceSpec, sample: string, isAll: boolean): string {
  if (format === 'tsv') return '\t';
  return delimiter === 'auto' ? delimiterOf(sample, isAll) : delimiter;
}

/** Where a table begins, and what its columns are called. */
export function columnsFor(
  { header, skip }: Pick<SourceSpec, 'header' | 'skip'>,
  rows: readonly SampleRow[],
  stream: Pick<StreamTable, 'columns'> | null,
): FoundColumns {
  if (header === 'auto' && stream !== null) {
    const named = columnsOf(rows, true, skip === 'auto');
    return hasNeeded(named.names, stream) ? named : columnsOf(rows, 'texts', skip === 'auto');
  }
  if (typeof header !== 'object') return columnsOf(rows, header, skip === 'auto');
  const { skip: lead } = columnsOf(rows, false, false);
  const first = rows.find((row) => !isBlankRow(row));
  const isRepeated = first?.fields.join('\n') === header.join('\n');
  return {
    names: header,
    skip: isRepeated ? columnsOf(rows, true, false).skip : lead,
    titles: 0,
    hasHeader: isRepeated,
    headerRow: isRepeated ? header : [],
  };
}

/** Whether these are names for certain, because the Python file uses them; a number can also be a place. */
function hasNeeded(names: readonly string[], { columns }: Pick<StreamTable, 'columns'>): boolean {
  const isWord = columns.length > 0 && !hasFigures({ fields: columns });
  return isWord && columns.every((column) => names.includes(column));
}

/** Without headers of other tables that were put behind this one. */
function ownRecords(names: readonly string[], records: readonly SampleRow[]): readonly SampleRow[] {
  return records.filter((row) => !isOtherHeader(row, names));
}

/** Behind a header with the same names in another order each value would be in a wrong column. */
function refuseOtherOrder(
  { file }: Pick<SourceSpec, 'file'>,
  names: readonly string[],
  records: readonly SampleRow[],
): void {
  const other = records.find((row) => {
    return row.fields.length === names.length && isOtherHeader(row, names);
  });
  if (other === undefined) return;
  const line = truncate(other.fields.join(', '), LINE_TOLD);
  throw fault('SOURCE_HEADERS_DIFFER', { source: isPipe(file) ? 'stdin' : file, line });
}

/** What a Python file may read in another way than it is meant. */
function doubtsOf(
  { header, decimal }: SourceSpec,
  { names, hasHeader }: FoundColumns,
  records: readonly SampleRow[],
  stream: StreamTable & { readonly delimiter: string },
): string[] {
  const doubts: string[] = [];
  const isGuess = header === 'auto' && hasHeader && !hasNeeded(names, stream);
  const again = isGuess ? repeatedName(names, records) : null;
  if (again !== null) {
    doubts.push(
      `that line looks like a record, because '${again}' stands again below; if it is one, name the columns with csv(header=[...])`,
    );
  }
  if (decimal !== '.' || stream.saysDecimal) return doubts;
  const { sure, open } = decimalsOf(records, names.length, stream.delimiter);
  if (sure.length > 0) {
    doubts.push(
      `decimal comma in ${namesAt(sure, names)}, kept as text (csv(decimal=',') reads it)`,
    );
  }
  if (open.length > 0) {
    doubts.push(openDecimals(open, names, "csv(decimal=',') or csv(decimal='.')"));
  }
  return doubts;
}

function openDecimals(open: readonly number[], names: readonly string[], remedy: string): string {
  return `the numbers of ${namesAt(open, names)} stay as they are, because they can be thousands or decimals (${remedy} says which)`;
}

/** What is no number with a decimal comma, in columns of such numbers. */
function leftAsWritten(left: readonly LeftColumn[], names: readonly string[]): string[] {
  return left.slice(0, NAMES_TOLD).map(({ column, text, isWhole }) => {
    const shown = `'${text.slice(0, TEXT_TOLD)}'`;
    return isWhole
      ? `the numbers of ${names[column]} stay as they are, because of ${shown}`
      : `${shown} in ${names[column]} is no such number and stays as it is`;
  });
}

function namesAt(places: readonly number[], names: readonly string[]): string {
  return listed(places.map((place) => names[place]));
}

/** The rows behind `skip` lines that hold text. */
export function recordsOf(rows: readonly SampleRow[], skip: SourceSpec['skip']): SampleRow[] {
  let line = 0;
  return rows.filter((row) => {
    line += row.lines;
    return line > (skip === 'auto' ? 0 : skip) && !isBlankRow(row);
  });
}

interface Decimals {
  readonly columns: readonly FieldRef[];
  readonly found: readonly string[];
}

function decimalsFor(
  { decimal }: SourceSpec,
  records: readonly SampleRow[],
  names: readonly string[],
  delimiter: string,
): Decimals {
  if (decimal === '.') return { columns: [], found: [] };
  if (typeof decimal === 'object')
    return { columns: decimal, found: unknownColumns(decimal, names) };
  const told = (places: readonly number[]): string[] =>
    places.length > 0 ? [`decimal comma in ${namesAt(places, names)}`] : [];
  if (decimal === ',') {
    const { read, shown, left } = commaColumns(records, names.length, delimiter);
    const columns = read.map((place) => names[place]);
    return { columns, found: [...told(shown), ...leftAsWritten(left, names)] };
  }
  const { sure, open } = decimalsOf(records, names.length, delimiter);
  const doubts =
    open.length > 0 ? [openDecimals(open, names, "`decimal: ','` or `decimal: '.'`")] : [];
  return { columns: sure.map((place) => names[place]), found: [...told(sure), ...doubts] };
}

function unknownColumns(columns: readonly FieldRef[], names: readonly string[]): string[] {
  const unknown = columns.filter((column) =>
    typeof column === 'number' ? column >= names.length : !names.includes(column),
  );
  if (unknown.length === 0) return [];
  return [`\`decimal\` names ${listed(unknown.map(String))}, which is no column of it`];
}

function tell(delimiter: string, columns: FoundColumns, given: number): string[] {
  const { names, titles, skip, hasHeader } = columns;
  const shown = delimiter[0] === '\t' ? 'tabs' : `'${delimiter[0]}'`;
  const what = names.length === 1 ? 'one column' : `${names.length} columns`;
  const from = hasHeader ? `named in line ${given + skip}` : 'without names in the file';
  const above = titles === 0 ? [] : ['what is above them is left out'];
  return [`${shown} between fields`, `${what} ${from} (${listed(names)})`, ...above];
}

function listed(names: readonly string[]): string {
  if (names.length <= NAMES_TOLD) return names.join(', ');
  return `${names.slice(0, NAMES_TOLD - 1).join(', ')}, ... ${names.at(-1)}`;
}
