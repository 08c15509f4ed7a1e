/** The lines of `outcomes.txt`. README.md defines their words. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';

export const TABLE = join(import.meta.dirname, 'outcomes.txt');

/** The widths of the columns, in their order. */
const WIDTHS = { kind: 7, source: 10, sink: 12, state: 10, change: 7, command: 32 };

export type Combination = Readonly<Record<keyof typeof WIDTHS, string>>;

export interface Row {
  readonly combination: Combination;
  readonly outcome: string;
}

/** The combination in single-spaced words, which filters and samples name. */
export function nameOf({ kind, source, sink, state, change, command }: Combination): string {
  return [kind, source, sink, state, change, command].join(' ');
}

export function formatRow({ combination, outcome }: Row): string {
  const columns = Object.entries(WIDTHS).map(([column, width]) =>
    combination[column as keyof Combination].padEnd(width),
  );
  return `${columns.join(' ')} => ${outcome}`;
}

export function parseRow(line: string): Row {
  const [words, outcome = ''] = line.split('=>');
  const [kind, source, sink, state, change, ...command] = words.trim().split(/\s+/);
  const combination = { kind, source, sink, state, change, command: command.join(' ') };
  return { combination, outcome: outcome.trim() };
}

export function readTable(): Row[] {
  return readFileSync(TABLE, 'utf8').split('\n').filter(Boolean).map(parseRow);
}
