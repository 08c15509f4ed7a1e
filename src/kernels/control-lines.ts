/**
 * The lines of an output log that are not plain results.
 *
 *   log     = *( ( put / control ) LF )
 *   put     = [ key TAB ] line
 *   control = mark ( ( "D" / "M" ) key TAB object    ; delete; the object has the key fields
 *                  / "X" [ TAB columns ]             ; truncate; the SQL types of a mirror's next rows
 *                  / "T" [ encoding ] types          ; of the following results (`encodings.ts`); empty: none
 *                  / "B" / "E"                       ; begin and end of a transaction
 *                  / "C" [ number *( "," number ) ] [ ";" revision ] ) ; commit mark (`job/commit-groups.ts`)
 *
 * 1. The log of an upsert sink has keys, which are escaped as for tsv. Its mark is a backslash, because no escaped key
 *    starts with one of these pairs. A stored table has the same form. For a database table, all keys may be empty.
 * 2. In other logs, and in the answers of a Python process, the mark is 0xFF, which UTF-8 never uses. A put that
 *    starts with this byte gets a second one.
 * 3. "M" deletes a row whose key has changed: the next put is the same row.
 * 4. A transaction may span appends, and "B" and "E" may be repeated. Each append ends without types in force, so
 *    several tasks can share a log.
 * 5. Answers have no keys. On its way through a pass-through stage, a line carries its own types: `mark "T" types TAB line`.
 */
import type { LogFormat, ResultEncoding } from '../job/index.ts';
import { encodingIn, resultsIn } from './encodings.ts';

const LF = 10;
/** What precedes the first row of an append (`logged-rows.ts`), once it is decoded. */
const ROW_PLACES = /^\ufffd\{[^\t]*\t/;

export const MARK = 0xff;
export const KEYED_MARK = 0x5c;

export const CONTROL = {
  delete: 0x44,
  move: 0x4d,
  truncate: 0x58,
  types: 0x54,
  begin: 0x42,
  end: 0x45,
  commit: 0x43,
} as const;

/** What `controlAt` returns for a put. */
export const PUT = 0;

const CODES: ReadonlySet<number> = new Set(Object.values(CONTROL));

/** The `CONTROL` code of the line that starts at `at`, or `PUT`. */
export function controlAt(bytes: Uint8Array, at: number, mark: number): number {
  return bytes[at] === mark && CODES.has(bytes[at + 1]) ? bytes[at + 1] : PUT;
}

/** Whether a line with this code is a result, rather than a statement about other lines. */
export function isResult(code: number): boolean {
  const isBoundary = code === CONTROL.begin || code === CONTROL.end || code === CONTROL.commit;
  return code !== CONTROL.types && !isBoundary;
}

/** -1, which is no byte, for a plain log. */
export function markOf(format: LogFormat): number {
  return format === 'plain' ? -1 : format === 'keyed' ? KEYED_MARK : MARK;
}

/** The append that puts one result into a log without keys. */
export function putLine(result: Uint8Array, format: LogFormat, types: string): Uint8Array {
  const declared = (text: string): Uint8Array[] =>
    types === '' ? [] : [Uint8Array.of(MARK, CONTROL.types), Buffer.from(`${text}\n`)];
  const doubled = result[0] === markOf(format) ? [Uint8Array.of(MARK)] : [];
  return Buffer.concat([
    ...declared(types),
    ...doubled,
    result,
    Uint8Array.of(LF),
    ...declared(''),
  ]);
}

/** The puts, deletions and truncations among whole lines of a log. */
export function countResults(log: Uint8Array, format: LogFormat): number {
  const bytes = Buffer.from(log.buffer, log.byteOffset, log.length);
  const mark = markOf(format);
  let results = 0;
  let encoding: ResultEncoding | undefined;
  for (let at = 0, end = bytes.indexOf(LF); end >= 0; at = end + 1, end = bytes.indexOf(LF, at)) {
    const code = controlAt(bytes, at, mark);
    if (code === CONTROL.types) encoding = encodingIn(bytes.subarray(at + 2, end));
    if (isResult(code)) results += resultsIn(bytes, at, encoding);
  }
  return results;
}

/** The beginnings and ends of transactions, and the commit marks, among the lines of an answer (5). */
export function countBoundaries(answers: Uint8Array): number {
  const bytes = Buffer.from(answers.buffer, answers.byteOffset, answers.length);
  let count = 0;
  for (let at = bytes.indexOf(MARK); at >= 0; at = bytes.indexOf(MARK, at + 1)) {
    const isBoundary = bytes[at + 1] === CONTROL.begin || bytes[at + 1] === CONTROL.end;
    if (isBoundary && bytes[at + 2] === LF && bytes[at - 1] !== MARK) count += 1;
    if (bytes[at + 1] === CONTROL.commit && (at === 0 || bytes[at - 1] === LF)) count += 1;
  }
  return count;
}

/** The first results among whole lines of a log, as a sample shows them. Each is cut after `most` bytes. */
export function shownResults(
  bytes: Uint8Array,
  format: LogFormat,
  { count, most }: { readonly count: number; readonly most: number },
): string[] {
  const text = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  const shown: string[] = [];
  let encoding: ResultEncoding | undefined;
  for (let at = 0, end = 0; shown.length < count && at < text.length; at = end + 1) {
    end = text.indexOf(LF, at);
    if (end < 0) end = text.length;
    const code = controlAt(text, at, markOf(format));
    const line = text.toString('utf8', at, Math.min(end, at + most));
    if (code === CONTROL.types) encoding = encodingIn(text.subarray(at + 2, end));
    else if (code === PUT && encoding === 'parquet')
      shown.push(`${resultsIn(text, at, encoding)} rows as Parquet`);
    else if (code === PUT) shown.push(line.replace(ROW_PLACES, ''));
    else if (code === CONTROL.truncate) shown.push(SHOWN_TRUNCATION);
    else if (isResult(code)) shown.push(shownDeletion(line.slice(line.indexOf('\t') + 1)));
  }
  return shown;
}

export const SHOWN_TRUNCATION = 'Truncate()';

/** @param key the JSON object of the key fields */
export function shownDeletion(key: string): string {
  return `Delete(${key})`;
}
