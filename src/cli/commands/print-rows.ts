/** Prints a listing in the format that `--format` or `--json` asks for, a row at a time. */
import { fault } from '../../core/index.ts';
import { markdownCell, markdownRow } from '../format/index.ts';
import { type Io, write } from '../io.ts';
import type { Flags, OptionText } from '../options.ts';
import { printJsonRows } from './print.ts';

const FORMATS = ['json', 'jsonl', 'csv', 'tsv', 'markdown'] as const;

type RowFormat = (typeof FORMATS)[number];

export const ROW_FORMAT_OPTION: OptionText = {
  form: '--format FORMAT',
  says: 'print json, jsonl, csv, tsv or markdown instead of text',
};

/** Null for the command's own text. @throws USAGE */
export function rowFormatOf({ format, json }: Pick<Flags, 'format' | 'json'>): RowFormat | null {
  if (format === undefined) return json ? 'json' : null;
  const known = FORMATS.find((name) => name === format);
  if (known !== undefined) return known;
  const problem = `a listing has no format '${format}'; choose from ${FORMATS.join(', ')}`;
  throw fault('USAGE', { problem });
}

/** JSON has all fields of a row, and the other formats have `columns`. Resolves with the number of rows. */
export async function printRows<Row>(
  io: Pick<Io, 'stdout'>,
  format: RowFormat,
  rows: AsyncIterable<Row> | Iterable<Row>,
  columns: readonly (keyof Row & string)[],
): Promise<number> {
  if (format === 'json') return printJsonRows(io, rows);
  const print = (line: string): Promise<void> => write(io.stdout, `${line}\n`);
  if (format !== 'jsonl') await print(lineOf(columns, format));
  if (format === 'markdown') await print(markdownRow(columns.map(() => '---')));
  let count = 0;
  for await (const row of rows) {
    const cells = columns.map((name) => String(row[name] ?? ''));
    await print(format === 'jsonl' ? JSON.stringify(row) : lineOf(cells, format));
    count += 1;
  }
  return count;
}

function lineOf(cells: readonly string[], format: 'csv' | 'tsv' | 'markdown'): string {
  if (format === 'markdown') return markdownRow(cells.map(markdownCell));
  const delimiter = format === 'tsv' ? '\t' : ',';
  const quoted = (cell: string): string =>
    cell.includes(delimiter) || /["\r\n]/.test(cell) ? `"${cell.replaceAll('"', '""')}"` : cell;
  return cells.map(quoted).join(delimiter);
}
