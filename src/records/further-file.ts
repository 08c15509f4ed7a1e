/**
 * How the next file of a table is read: a rotated log, or another file of the same folder. It may repeat
 * the header, have its columns in another order, or have none. Where nobody has said what separates its fields and its
 * decimals, it tells that itself; what it leaves open is as in the first file.
 *
 * 1. The next file of a log has a header where a row has half of the known names. Otherwise it goes on with records.
 * 2. The header of a file in a folder or a pattern is found as if it were the only one, also below a title, whatever
 *    its names are. Without one, it has the columns of the first file if it has as many.
 * 3. Texts above texts, without any known name, can be a header or a record. For a job file they are a record. A Python
 *    file takes them for names, as Python alone does: where it needs none of them, that could go unnoticed and is refused.
 * 4. A first row of the same width, with a value that could be data and no known name, is a record.
 */
import { fault, truncate } from '../core/index.ts';
import { type CsvOptions, type SourceSpec, suggest } from '../job/index.ts';
import { checkQuotes, checkWidth } from './check-table.ts';
import { type FoundColumns, isAboveNumbers, uniqueNames, withoutRepeats } from './columns.ts';
import { commaColumns, decimalsOf, hasPoint } from './decimals.ts';
import { delimiterOf, withBlank } from './delimiter.ts';
import { columnsFor, escapesQuotes, recordsOf, type TableFields } from './detect-csv.ts';
import { dataValueIn, isNumeric } from './header.ts';
import { doubledQuotes } from './quotes.ts';
import { isBlankRow, type SampleRow, sampleRows, usualWidth } from './sample-rows.ts';

/** A row is a header when it has this share of the known names. */
const KNOWN_SHARE_MIN = 0.5;
/** What programs write above a table for Excel. */
const COMMAND = /^sep=[^\r\n]\r?\n/;
const DECIMAL_COMMA = /\d,\d/;
/** Characters of a line, or of the names of columns, that are shown. */
const SHOWN_CHARS_MAX = 80;

type Columns = Pick<TableFields, 'skip'> & { readonly header: readonly string[] };

interface Sample {
  readonly text: string;
  readonly isAll: boolean;
}

/** The sample as one delimiter cuts it. */
interface Cut {
  readonly delimiter: string;
  readonly rows: readonly SampleRow[];
  /** where a row has the known names */
  readonly header: Columns | null;
}

/** Whether the files of a source can differ in their columns. */
export function hasNamedColumns({
  format,
  header,
}: Pick<SourceSpec, 'format' | 'header'>): boolean {
  return (format === 'csv' || format === 'tsv') && typeof header === 'object';
}

/**
 * @param source a source whose first file was looked at when its job was accepted
 * @param text the beginning of another file, in UTF-8
 * @param isAll whether that is the whole file
 * @returns null when there is no whole row yet
 * @throws FIELD_UNKNOWN, SOURCE_HEADER_UNCLEAR (3)
 */
export function fieldsOfFurtherFile(
  source: SourceSpec,
  text: Uint8Array,
  isAll: boolean,
): TableFields | null {
  const { header: names, skip, found = [], said } = source;
  if (!hasNamedColumns(source) || typeof names !== 'object') return source;
  const written = Buffer.from(text).toString();
  if (!isAll && !/[\r\n]/.test(written)) return null;
  const escapes = escapesIn(source, written, isAll);
  const sample = { text: escapes ? doubledQuotes(written) : written, isAll };
  const lead = found.includes('delimiter') && COMMAND.test(sample.text) ? 1 : 0;
  const cut = cutOf(source, names, sample, lead);
  if (said === undefined || said.header === false) {
    const isRecord = cut.rows.at(lead)?.fields.length === names.length;
    const given = typeof said?.skip === 'number' ? said.skip : 0;
    const columns = cut.header ?? { skip: isRecord ? Math.max(lead, given) : skip, header: names };
    return {
      delimiter: cut.delimiter,
      ...columns,
      decimal: decimalIn(source, sample, cut, columns),
    };
  }
  const columns = ownColumns(source, said, cut);
  checkQuotes(
    source.file,
    { ...sample, delimiter: cut.delimiter, linesBefore: 0 },
    columns.skip === 'auto' ? 0 : columns.skip,
  );
  checkWidth(source.file, columns.header.length);
  checkNeeded(source, said, columns.header);
  const decimal = decimalIn(source, sample, cut, columns);
  const isAlike = columns.header.join('\n') === names.join('\n');
  const headerRow = isAlike ? source.headerRow : undefined;
  return { delimiter: cut.delimiter, ...columns, decimal, escapes, headerRow };
}

/** The next file of a log has its quotes as the one before. */
function escapesIn(source: SourceSpec, text: string, isAll: boolean): boolean | undefined {
  const { said, format, found = [], delimiter } = source;
  if (said === undefined || format !== 'csv') return source.escapes;
  const isOpen = found.includes('delimiter');
  return escapesQuotes({ ...source, delimiter: isOpen ? 'auto' : delimiter }, text, isAll);
}

/**
 * Finds a file's header as if it were the only file (2). Text above text, without any known name,
 * is a record for a job file and a header for a Python file (3).
 */
function ownColumns(source: SourceSpec, said: CsvOptions, { rows, header }: Cut): Columns {
  const known = Array.isArray(source.header) ? source.header : [];
  const { skip, stream } = said;
  if (stream === null && header !== null) return header;
  const given = skip === 'auto' ? 0 : skip;
  const table = rowsBehind(rows, given);
  const own = columnsFor({ header: said.header, skip }, table, stream);
  const records = recordsOf(table, own.skip);
  const hasHeader =
    own.hasHeader &&
    (said.header === true || !continuesTable(own, records, known, stream !== null));
  const isHeader = hasHeader && (said.header === true || !isUnclear(own, records, known));
  if (isHeader || (hasHeader && stream !== null && stream.columns.length > 0)) {
    return { skip: given + own.skip, header: own.names };
  }
  if (hasHeader && stream !== null) {
    const line = truncate(own.names.join(', '), SHOWN_CHARS_MAX);
    const names = truncate(known.join(', '), SHOWN_CHARS_MAX);
    throw fault('SOURCE_HEADER_UNCLEAR', { source: source.file, line, names });
  }
  const none = columnsFor({ header: false, skip }, table, null);
  const isAlike = usualWidth(table.filter((row) => !isBlankRow(row))) === known.length;
  return { skip: given + none.skip, header: isAlike ? known : none.names };
}

function rowsBehind(rows: readonly SampleRow[], lines: number): readonly SampleRow[] {
  let line = 0;
  return rows.filter((row) => {
    line += row.lines;
    return line > lines;
  });
}

/** Whether a first row that could be data is one more record of the first file's table (4). */
function continuesTable(
  { headerRow }: FoundColumns,
  records: readonly SampleRow[],
  known: readonly string[],
  isStream: boolean,
): boolean {
  if (!couldContinue(headerRow, known)) return false;
  if (isStream) return headerRow.some(isNumeric);
  return dataValueIn(headerRow, withoutRepeats(headerRow, records)) !== undefined;
}

/** Whether a row has as many fields as there are `known` columns, and none of their names. */
export function couldContinue(row: readonly string[], known: readonly string[]): boolean {
  const named = known.filter((name, place) => name !== String(place));
  const names = new Set(named.map((name) => name.toLowerCase()));
  return row.length === known.length && !row.some((name) => names.has(name.trim().toLowerCase()));
}

/** Whether the names could be the texts of a record as well, beside the `known` ones (3). */
function isUnclear(
  { names }: FoundColumns,
  records: readonly SampleRow[],
  known: readonly string[],
): boolean {
  const isNamed = known.some((name, place) => name !== String(place));
  if (!isNamed || names.length !== known.length || isAboveNumbers(names, records)) return false;
  const others = new Set(known.map((name) => name.toLowerCase()));
  return !names.some((name) => others.has(name.toLowerCase()));
}

/** What a Python file needs of a table, each file has to have, unless it is empty. */
function checkNeeded(
  { file }: SourceSpec,
  { stream }: CsvOptions,
  header: readonly string[],
): void {
  if (stream === null || header.join() === '0') return;
  const field = stream.columns.find((column) => !header.includes(column));
  if (field === undefined) return;
  const { stage } = stream;
  throw fault('FIELD_UNKNOWN', { stage, field, reason: whyNoColumn(file, header, field) });
}

/** The reason why `file` cannot have the column `field`. */
export function whyNoColumn(file: string, header: readonly string[], field: string): string {
  const meant = suggest(field, header);
  const guess = meant === null ? '' : `; did you mean '${meant}'?`;
  return `the columns of ${file} are ${truncate(header.join(', '), SHOWN_CHARS_MAX)}${guess}`;
}

/** The sample with its own delimiter, where that was not given. */
function cutOf(source: SourceSpec, names: readonly string[], sample: Sample, lead: number): Cut {
  const { skip, found = [], follow } = source;
  const headerRows = lead + (skip === 'auto' ? 1 : Math.max(1, skip));
  // Without a header the columns are numbered, and a record may well contain those numbers.
  const isNamed = names.some((name, place) => name !== String(place));
  const cutAt = (delimiter: string): Cut => {
    const rows = sampleRows(sample.text, delimiter, sample.isAll);
    return { delimiter, rows, header: isNamed ? headerIn(rows.slice(0, headerRows), names) : null };
  };
  if (!found.includes('delimiter')) return cutAt(source.delimiter);
  // the first rows of a log say nothing about blanks in the next ones
  const usual = cutAt(follow ? source.delimiter : spacedAsIn(sample, source.delimiter[0]));
  if (usual.header !== null) return usual;
  const own = cutAt(delimiterOf(sample.text, sample.isAll, source.delimiter[0]));
  if (own.delimiter[0] === usual.delimiter[0]) return usual;
  const fits = ({ rows }: Cut): boolean =>
    rows.slice(lead).every(({ fields }) => fields.length === names.length);
  return own.header === null && fits(usual) && !fits(own) ? usual : own;
}

function spacedAsIn({ text, isAll }: Sample, delimiter: string): string {
  return text.includes(`${delimiter} `) ? withBlank(delimiter, text, isAll) : delimiter;
}

function headerIn(rows: readonly SampleRow[], known: readonly string[]): Cut['header'] {
  let skip = 0;
  for (const row of rows) {
    skip += row.lines;
    const header = uniqueNames(row.fields);
    const count = header.filter((name) => known.includes(name)).length;
    if (count >= KNOWN_SHARE_MIN * known.length) return { skip, header };
  }
  return null;
}

/** The columns with a decimal comma; those of the first file as well, where this one does not show points. */
function decimalIn(
  { decimal, delimiter, found = [], said }: SourceSpec,
  { text }: Sample,
  cut: Cut,
  { skip, header }: Columns,
): SourceSpec['decimal'] {
  if (said?.comma === true) {
    const { read } = commaColumns(recordsOf(cut.rows, skip), header.length, cut.delimiter);
    return read.length === 0 ? '.' : read.map((place) => header[place]);
  }
  if (!found.includes('decimal')) return decimal;
  const isAlike = cut.delimiter[0] === delimiter[0];
  const usual = isAlike && typeof decimal === 'object' ? decimal : [];
  const mayHave = (cut.delimiter[0] !== ',' || text.includes('"')) && DECIMAL_COMMA.test(text);
  if (usual.length === 0 && !mayHave) return '.';
  const records = recordsOf(cut.rows, skip);
  const { sure } = decimalsOf(records, header.length, cut.delimiter, said?.stream?.isQuery);
  const columns = header.filter((name, place) => {
    return sure.includes(place) || (usual.includes(name) && !hasPoint(records, place));
  });
  return columns.length === 0 ? '.' : columns;
}
