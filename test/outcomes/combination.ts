/** The lines of `outcomes.txt` and `corrections.txt`. README.md defines their words. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';

export const TABLE = join(import.meta.dirname, 'outcomes.txt');
const CORRECTIONS = join(import.meta.dirname, 'corrections.txt');

/** The widths of the columns, in their order. */
const WIDTHS = { kind: 7, source: 10, sink: 12, state: 10, change: 7, command: 32 };

export type Combination = Readonly<Record<keyof typeof WIDTHS, string>>;

export interface Row {
  readonly combination: Combination;
  readonly outcome: string;
}

export interface Correction extends Row {
  readonly reason: string;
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

/** A line that begins with `#` gives the reason for the rows below it. */
export function parseCorrections(text: string): Correction[] {
  const corrections: Correction[] = [];
  let reason = '';
  for (const line of text.split('\n')) {
    if (line === '') reason = '';
    else if (line.startsWith('#')) reason = `${reason} ${line.slice(1).trim()}`.trim();
    else corrections.push({ ...parseRow(line), reason });
  }
  return corrections;
}

export function readCorrections(): Correction[] {
  return parseCorrections(readFileSync(CORRECTIONS, 'utf8'));
}

/**
 * The table with the corrections applied.
 * @throws if a correction is unneeded, repeated or without a reason
 */
export function corrected(table: readonly Row[], corrections: readonly Correction[]): Row[] {
  const rows = new Map(table.map((row) => [nameOf(row.combination), row]));
  const uncorrected = new Set(rows.keys());
  for (const { combination, outcome, reason } of corrections) {
    const name = nameOf(combination);
    if (!uncorrected.delete(name)) throw new Error(`${name} is not recorded, or corrected twice`);
    if (rows.get(name)?.outcome === outcome) throw new Error(`${name} needs no correction`);
    if (reason === '') throw new Error(`the correction of ${name} has no reason`);
    rows.set(name, { combination, outcome });
  }
  return [...rows.values()];
}
