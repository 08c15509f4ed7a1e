/**
 * Finds out about quotes that are written in another way than RFC 4180 has them. Where that is certain, the table is read
 * as it was meant; otherwise it is refused.
 *
 * 1. `"5\" pipe"`: programs such as Spark and MySQL put a backslash in front of a quote. In RFC 4180 text cannot follow
 *    a closing quote, so an opening quote whose next one has a backslash in front and a letter behind tells it.
 * 2. `a, "b, c"`: a field with a blank in front of its quotes, which end right in front of the next delimiter.
 */
import { fault } from '../core/index.ts';
import { withDoubledQuotes, withDoubledRows } from '../tuples/index.ts';
import { isBlankRow, type SampleRow, sampleRows, usualWidth } from './sample-rows.ts';

const BLANK_AND_QUOTE = /^ +"/;

/** The text as RFC 4180 has it where backslashes stand in front of its quotes (1). */
export function doubledQuotes(text: string): string {
  return Buffer.from(withDoubledQuotes(Buffer.from(text))).toString();
}

/** The same for single rows, as the kernel reads them in a file for which `escapesIn` gives no answer. */
export function doubledRows(text: string, delimiter: string, isAll: boolean): string {
  return Buffer.from(withDoubledRows(Buffer.from(text), delimiter, isAll)).toString();
}

/**
 * Whether backslashes stand in front of quotes, and the table fits together when it is read so (1); undefined where nothing
 * speaks for it or against it: then each row shows that.
 */
export function escapesIn(text: string, delimiter: string, isAll: boolean): boolean | undefined {
  const doubled = doubledQuotes(text);
  const [plain, rows] = [text, doubled].map((each) =>
    sampleRows(each, delimiter, isAll).filter((row) => !isBlankRow(row)),
  );
  if (isEscaped(text, delimiter)) {
    return misfits(rows) <= misfits(plain) && !hasTextBehind(doubled, delimiter);
  }
  return (misfits(rows) === 0 && rows.length > plain.length) || undefined;
}

function misfits(rows: readonly SampleRow[]): number {
  const width = usualWidth(rows);
  return rows.filter(({ fields }) => fields.length !== width).length;
}

/** Whether a quote with a backslash in front has text behind it. */
function isEscaped(text: string, delimiter: string): boolean {
  if (!text.includes('\\"')) return false;
  const between = classOf(delimiter);
  return new RegExp(`(?:^|[${between}]) *"[^"]*\\\\"[^"${between}]`, 'u').test(text);
}

/** Whether text follows a closing quote, as it never does where all quotes are understood. */
function hasTextBehind(text: string, delimiter: string): boolean {
  return quotedFields(text, delimiter).some(({ behind }) => behind !== '');
}

/** Whether blanks stand in front of quotes, all of which enclose a field (2). */
export function hasBlanks(text: string, delimiter: string, isAll: boolean): boolean {
  if (!text.includes(' "')) return false;
  if (!sampleRows(text, delimiter, isAll).some(hasBlankAndQuote)) return false;
  const fields = quotedFields(text, delimiter).filter(({ blanks }) => blanks !== '');
  return fields.length > 0 && fields.every(({ behind }) => behind === '');
}

/** The fields in quotes: what stands in front of the opening quote and behind the closing one. */
function quotedFields(text: string, delimiter: string): { blanks: string; behind: string }[] {
  const between = classOf(delimiter);
  const quoted = `( *)"[^"]*(?:""[^"]*)*(?:"([^${between}]*)|$)`;
  const field = new RegExp(`(?<![^${between}])(?:${quoted}|[^${between}]*)`, 'gu');
  return [...text.matchAll(field)].flatMap(([, blanks, behind = '']) =>
    blanks === undefined ? [] : [{ blanks, behind }],
  );
}

function hasBlankAndQuote({ fields }: SampleRow): boolean {
  return fields.some((field) => BLANK_AND_QUOTE.test(field));
}

/** What parts fields and rows, for a class of a regular expression. */
function classOf([delimiter]: string): string {
  return `\\u{${delimiter.charCodeAt(0).toString(16)}}\\r\\n`;
}

/**
 * Refuses quotes that would be read as text although they may enclose a field.
 * @param isDeclared whether the user has set the delimiter, and with it what spaces mean
 * @throws USAGE
 */
export function checkUnreadQuotes(
  name: string,
  { text, delimiter }: { readonly text: string; readonly delimiter: string },
  isDeclared: boolean,
): void {
  if (isEscaped(text, delimiter)) {
    const problem = `cannot read ${name}: some of its quotes are escaped with a backslash, and others are not; write "" for each quote inside a quoted field`;
    throw fault('USAGE', { problem });
  }
  if (isDeclared || delimiter.length > 1 || !text.includes(' "')) return;
  if (!quotedFields(text, delimiter).some(({ blanks, behind }) => blanks !== '' && behind === ''))
    return;
  const shown = delimiter === '\t' ? '\\t' : delimiter;
  const problem = `cannot determine whether quotes after a space enclose a field of ${name}; if so, set \`delimiter\` to '${shown} ', and to read them as text, to '${shown}'`;
  throw fault('USAGE', { problem });
}
