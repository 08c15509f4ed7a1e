/**
 * Decides whether a source that a query names without a format is JSON, CSV or a log.
 *
 * 1. JSON begins with a whole token of an object, alone or inside arrays. A bracket is not enough,
 *    because the lines of many logs begin with one. Other arrays count if all the text is JSON.
 * 2. A file that is named as a table is one.
 * 3. Rows of one width are a table, unless their header would be a line of a log. In a file that is
 *    named as a log, that is any header with a value of a record; without one, no row may be wider.
 * 4. Other text is a log if its first line reads like a message instead of names or values.
 * 5. Whatever (3) and (4) say, it is a table if the query names a column of that table, and not `line`.
 * 6. A long header reads like a message too. It is a header, with a warning, unless the query names
 *    `line` or the lines below it have the same form.
 *
 * `operators/rainstorm/_text_kind.py` implements the same rules; `test/records/text-kind.test.ts`
 * compares the two.
 */
import { columnsOf, isAboveNumbers, withoutRepeats } from './columns.ts';
import { delimiterOf } from './delimiter.ts';
import { dataValueIn, isNumeric } from './header.ts';
import { holdsValues } from './json-values.ts';
import { isBlankRow, type SampleRow, sampleRows, usualWidth } from './sample-rows.ts';

export type TextKind = 'json' | 'csv' | 'log' | 'doubtful csv';

const JSON_START = /^[\s[]*\{\s*(?:"|\}\s*(?:[,\]\n{]|$)|$)|^\s*\[[\s[\]]*$/;
/** JSON Lines whose first line is damaged, or is no object. */
const LATER_OBJECT = /^\s*[{[].*\r?\n\s*\{\s*"/;
const TABLE_NAME = /\.(?:csv|tsv|tab|psv)(?:\.\w+)?$/i;
const LOG_NAME = /[._]log(?:[.-][\d-]+)?(?:\.(?:gz|zst))?$/i;
const CLOCK = /\d:\d\d:\d\d/;
/** The comma of log4j and Python's `logging` is no delimiter. */
const MILLISECONDS = /:\d\d,\d{3}[ \]]/;
const FOUR_WORDS = /(?:\S\s+\S*){2}\S\s+\S/;
/** The punctuation of a log, or a leading number. */
const LOG_MARKS = /^(?:[\d[{<].*|.*[:=\]])\s+\S|\s\S*=/;
/** The share of a table's rows that have its usual width. */
const REGULAR_SHARE_MIN = 0.95;
/** Characters of a field that are looked at. */
const FIELD_CHARS_MAX = 200;

/**
 * @param isAll whether `text` is the whole source
 * @param queried the columns that the query names, in lower case
 */
export function textKindOf(
  name: string,
  text: string,
  isAll: boolean,
  queried: readonly string[] = [],
): TextKind {
  if (JSON_START.test(text) || LATER_OBJECT.test(text)) return 'json';
  if (TABLE_NAME.test(name)) return 'csv';
  if (/^\s*\[/.test(text) && !LOG_NAME.test(name) && holdsValues(text, isAll)) return 'json';
  const delimiter = delimiterOf(text, isAll);
  const all = sampleRows(text, delimiter, isAll || !/[\r\n]/.test(text));
  const { names, hasHeader, headerRow, titles } = columnsOf(all, 'auto', true);
  const filled = all.filter((row) => !isBlankRow(row));
  if (filled.length === 0) return 'csv';
  const start = hasHeader ? filled.findIndex(({ fields }) => fields === headerRow) : titles;
  const rows = filled.slice(start);
  const hasLogName = LOG_NAME.test(name);
  if (!isLog(rows, delimiter, { hasHeader, hasLogName })) return 'csv';
  const columns = names.map((column) => column.toLowerCase());
  if (queried.includes('line') && !columns.includes('line')) return 'log';
  if (columns.some((column) => queried.includes(column))) return 'csv';
  return hasHeader && !hasLogName && mayBeHeader(rows) ? 'doubtful csv' : 'log';
}

/** Whether the first row could name the columns, and differs in form from most of the others (6). */
function mayBeHeader([{ fields: first }, ...below]: readonly SampleRow[]): boolean {
  if (wordsOf(first).some((field) => CLOCK.test(field))) return false;
  if (below.some(({ fields }) => fields.length > first.length)) return false;
  const hasMarks = (fields: readonly string[]): boolean =>
    wordsOf(fields).some((field) => LOG_MARKS.test(field));
  const firstWord = (fields: readonly string[]): string => fields[0].trim().split(/\s/, 1)[0];
  const alike = below.filter(
    ({ fields }) => (hasMarks(first) && hasMarks(fields)) || firstWord(fields) === firstWord(first),
  );
  return 2 * alike.length < below.length || (below.length === 0 && !hasMarks(first));
}

function wordsOf(fields: readonly string[]): string[] {
  return fields
    .map((field) => field.trim().slice(0, FIELD_CHARS_MAX))
    .filter((field) => !isNumeric(field));
}

function isLog(
  rows: readonly SampleRow[],
  delimiter: string,
  { hasHeader, hasLogName }: { readonly hasHeader: boolean; readonly hasLogName: boolean },
): boolean {
  const [{ fields: first }, ...below] = rows;
  const words = wordsOf(first);
  const hasClock = words.some((field) => CLOCK.test(field));
  const hasMessage = words.some((field) => FOUR_WORDS.test(field) || LOG_MARKS.test(field));
  const isNamed = hasHeader && isAboveNumbers(first, below);
  const width = usualWidth(rows);
  const usual = rows.filter(({ fields }) => fields.length === width).length;
  if (delimiter === ',' && MILLISECONDS.test(first.join())) return true;
  if (hasLogName && !hasHeader && rows.some(({ fields }) => fields.length > width)) return true;
  if (width > 1 && usual >= REGULAR_SHARE_MIN * rows.length) {
    if (!hasHeader) return false;
    const hasValue = dataValueIn(first, withoutRepeats(first, below)) !== undefined;
    return !isNamed && (hasClock || (hasLogName && (hasMessage || hasValue)));
  }
  return hasClock || (!isNamed && (hasMessage || (hasLogName && hasHeader)));
}
