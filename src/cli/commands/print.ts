/** How commands print: a table for people, JSON for programs. */
import type { CommandLine } from '../command-line.ts';
import { type Cell, type Column, humanCount, renderTable } from '../format/index.ts';
import { type Io, write } from '../io.ts';

/** A column of a listing, with the source of its cells. */
export interface Shown<Row> extends Column {
  readonly cell: (row: Row) => Cell;
}

/** Prints `rows` as a table, or as JSON with --json; without rows, `none` on stderr. */
export async function printListing<Row>(
  line: CommandLine,
  io: Io,
  listing: {
    readonly rows: readonly Row[];
    readonly columns: readonly Shown<Row>[];
    readonly none: string;
  },
): Promise<void> {
  const { rows, columns, none } = listing;
  if (line.flags.json) return printJson(io, rows);
  if (rows.length === 0) return write(io.stderr, `${none}\n`);
  const cells = rows.map((row) => columns.map(({ cell }) => cell(row)));
  await write(io.stdout, `${renderTable(columns, cells, io.terminal('stdout'))}\n`);
}

/** Prints `value` as JSON, indented. */
export function printJson(io: Io, value: unknown): Promise<void> {
  return write(io.stdout, `${JSON.stringify(value, null, 2)}\n`);
}

/** Prints `rows` as one JSON array, however many there are; resolves with their number. */
export async function printJsonRows(
  io: Pick<Io, 'stdout'>,
  rows: AsyncIterable<unknown> | Iterable<unknown>,
): Promise<number> {
  let count = 0;
  for await (const row of rows) {
    const text = JSON.stringify(row, null, 2).replaceAll('\n', '\n  ');
    await write(io.stdout, `${count === 0 ? '[' : ','}\n  ${text}`);
    count += 1;
  }
  await write(io.stdout, count === 0 ? '[]\n' : '\n]\n');
  return count;
}

/** Prints one result: `json` with --json, otherwise the sentence. */
export function printResult(
  line: CommandLine,
  io: Io,
  result: { readonly text: string; readonly json: unknown },
): Promise<void> {
  return line.flags.json ? printJson(io, result.json) : write(io.stdout, `${result.text}\n`);
}

/** A date and time in UTC, to the second. */
export function momentText(ms: number | null): string | null {
  return ms === null ? null : new Date(ms).toISOString().slice(0, 19).replace('T', ' ');
}

/** Null while unknown: for a suspended job until it is resumed from its logs. */
export function countOf(
  counted: { readonly counts: Readonly<Record<string, number>> } | undefined,
  name: string,
): string | null {
  const count = counted?.counts[name];
  return count === undefined ? null : humanCount(count);
}
