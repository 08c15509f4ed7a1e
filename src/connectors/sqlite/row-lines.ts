/**
 * Has SQLite spell each row as a line of JSON, so that JavaScript handles no single value.
 *
 *   marked-number = %x01 column-index "," json %x02
 *
 * A number that needs a conversion (`loose-values.ts`) is marked in its line. JSON has no control characters.
 */
import { bytesOf, textOfBytes, wellFormedJson } from '../../kernels/index.ts';
import { type LinePage, REAL_AS_JSON } from '../external/sqlite-thread.ts';
import { conversionTo } from './loose-values.ts';

const [MARK, MARK_END] = ['\x01', '\x02'];
const MARKED_NUMBER = new RegExp(`${MARK}(\\d+),(.*?)${MARK_END}`, 'g');
/** SQLite limits the arguments of a function more than the columns of a table. */
const CONCAT_MEMBERS = 50;

export interface LineColumn {
  readonly name: string;
  /** SQL for its value. */
  readonly value: string;
  /** The type to which `convertNumbers` converts its numbers. */
  readonly looseType?: string | undefined;
}

/** SQL for the JSON object of a row. */
export function lineOf(columns: readonly LineColumn[]): string {
  const members = columns.map((column, index) => {
    const label = `${index === 0 ? '{' : ','}${JSON.stringify(column.name)}:`;
    return `'${label.replaceAll("'", "''")}', ${jsonOf(column, index)}`;
  });
  let start = "''";
  while (members.length > CONCAT_MEMBERS)
    start = `concat(${start}, ${members.splice(0, CONCAT_MEMBERS).join()})`;
  return `concat(${start}, ${members.join()}, '}')`;
}

function jsonOf({ value, looseType }: LineColumn, index: number): string {
  const number = (json: string): string =>
    looseType === undefined ? json : `concat('${MARK}${index},', ${json}, '${MARK_END}')`;
  return `CASE typeof(${value}) WHEN 'integer' THEN ${number(value)}
    WHEN 'text' THEN json_quote(${value} || '')
    WHEN 'real' THEN ${number(`${REAL_AS_JSON}(${value})`)}
    WHEN 'blob' THEN json_quote('\\x' || lower(hex(${value}))) ELSE 'null' END`;
}

/** A page that was read as blobs, with escapes for the bytes that are not UTF-8. */
export function withEscapes({ text, lines }: LinePage): LinePage {
  return { text: Buffer.from(wellFormedJson(textOfBytes(text))), lines };
}

/** Converts the marked numbers of all of a table's pages, in place. */
export function convertNumbers(pages: LinePage[], columns: readonly LineColumn[]): void {
  const conversions = columns.map(({ looseType }, index) =>
    looseType === undefined ? null : conversionTo(looseType, () => numbersOf(pages, index)),
  );
  const convert = (_: string, index: string, json: string): string =>
    conversions[Number(index)]?.(json) ?? json;
  for (const [i, page] of pages.entries()) {
    const marked = markedText(page);
    if (marked !== '')
      pages[i] = { ...page, text: Buffer.from(marked.replace(MARKED_NUMBER, convert), 'latin1') };
  }
}

function* numbersOf(pages: readonly LinePage[], column: number): Generator<string> {
  for (const page of pages) {
    for (const [, index, json] of markedText(page).matchAll(MARKED_NUMBER))
      if (Number(index) === column) yield json;
  }
}

/** A character for each byte of a page; empty if it has no marks. */
function markedText({ text }: LinePage): string {
  const { bytes } = bytesOf(text);
  return bytes.includes(MARK) ? bytes.toString('latin1') : '';
}

/** The lines of a page, without their line feeds. */
export function linesIn({ text, lines }: LinePage): Buffer[] {
  const { bytes } = bytesOf(text);
  let at = 0;
  return Array.from({ length: lines }, () => {
    const line = bytes.subarray(at, bytes.indexOf('\n', at));
    at += line.length + 1;
    return line;
  });
}
