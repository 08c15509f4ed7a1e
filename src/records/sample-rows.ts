/** Cuts the beginning of a table into rows, to find out how it is written. Records are cut by a kernel. */
import { BEFORE_QUOTES } from '../tuples/index.ts';

/** Rows that are looked at: enough to tell, few enough to be read in milliseconds. */
const ROWS_MAX = 2000;
const LF = 10;
const CR = 13;

export interface SampleRow {
  readonly fields: readonly string[];
  /** lines of the file that the row takes; more than one with a line break in quotes */
  readonly lines: number;
  /** fields behind the first one with text that is not in quotes and has no blank in front */
  readonly unspaced: number;
}

/**
 * The rows at the beginning of `text`.
 * @param separator one character, optionally followed by a space or `BEFORE_QUOTES`
 * @param isAll whether `text` is the whole file; otherwise its last row may be cut off and is left out
 */
export function sampleRows(text: string, separator: string, isAll: boolean): SampleRow[] {
  const [delimiter] = separator;
  const keepsUnquotedSpaces = separator.endsWith(BEFORE_QUOTES);
  const rows: SampleRow[] = [];
  let fields: string[] = [];
  let at = 0;
  let lines = 1;
  let unspaced = 0;
  while (at < text.length && rows.length < ROWS_MAX) {
    const start = at;
    while (separator.length > 1 && text[at] === ' ') at += 1;
    const isQuoted = text[at] === '"';
    if (keepsUnquotedSpaces && !isQuoted) at = start;
    const field = isQuoted ? quotedField(text, at, delimiter) : plainField(text, at, delimiter);
    if (fields.length > 0 && field.text !== '' && !isQuoted && at === start) unspaced += 1;
    fields.push(field.text);
    lines += field.breaks;
    at = field.end;
    if (at < text.length && text[at] === delimiter) {
      at += 1;
      if (at < text.length) continue;
      fields.push('');
    }
    if (at >= text.length && !isAll) return rows;
    rows.push({ fields, lines, unspaced });
    at += text.startsWith('\r\n', at) ? 2 : 1;
    fields = [];
    lines = 1;
    unspaced = 0;
  }
  return rows;
}

interface Field {
  readonly text: string;
  readonly end: number;
  /** line breaks inside */
  readonly breaks: number;
}

function plainField(text: string, at: number, delimiter: string): Field {
  const stop = delimiter.charCodeAt(0);
  let end = at;
  for (; end < text.length; end++) {
    const code = text.charCodeAt(end);
    if (code === stop || code === LF || code === CR) break;
  }
  return { text: text.slice(at, end), end, breaks: 0 };
}

function quotedField(text: string, at: number, delimiter: string): Field {
  let close = text.indexOf('"', at + 1);
  while (close >= 0 && text[close + 1] === '"') close = text.indexOf('"', close + 2);
  if (close < 0) close = text.length;
  const inside = text.slice(at + 1, close).replaceAll('""', '"');
  const after = plainField(text, Math.min(close + 1, text.length), delimiter);
  const breaks = inside.match(/\r\n|\r|\n/g)?.length ?? 0;
  return { text: inside + after.text, end: after.end, breaks };
}

/** True for a row without any text. */
export function isBlankRow({ fields }: SampleRow): boolean {
  return fields.every((field) => field.trim() === '');
}

/** The number of fields that most rows have; of two that are as frequent, the larger one. */
export function usualWidth(rows: readonly SampleRow[]): number {
  const counts = new Map<number, number>();
  for (const { fields } of rows) counts.set(fields.length, (counts.get(fields.length) ?? 0) + 1);
  const [usual] = [...counts].sort(([a, x], [b, y]) => y - x || b - a);
  return usual?.[0] ?? 0;
}
