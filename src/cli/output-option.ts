/**
 * Translates `-o FILE` into `--to FILE` with the format that the name implies. So `-o a.csv` and
 * `--to a.csv --format csv` are the same job, and either resumes the other.
 */
import { fault } from '../core/index.ts';
import {
  impliedByExtensions,
  isPipe,
  misplacedOptions,
  namesFiles,
  namesLocalFolder,
  OUTPUT_NAMES,
  refuseDatabaseName,
  type TextOptions,
  urlScheme,
} from '../job/index.ts';
import type { Flags } from './options.ts';

export type OutputFlags = Partial<
  Pick<Flags, 'output' | 'to' | 'format' | 'columns' | 'spreadsheet' | 'spark'>
>;

export interface ChosenOutput {
  readonly to: string | undefined;
  /** As a value of --format. */
  readonly format: string | undefined;
  /** Absent if all have their defaults. */
  readonly textOptions?: TextOptions;
}

/** @throws USAGE, DESTINATION_FORMAT */
export function chosenOutput(flags: OutputFlags): ChosenOutput {
  if (flags.format === 'jsonl' || flags.format === 'ndjson')
    return namedOutput({ ...flags, format: 'json' });
  if (flags.format !== 'tsv') return namedOutput(flags);
  const csv = namedOutput({ ...flags, format: 'csv' });
  if (flags.spark !== undefined || !namesFiles(csv.to ?? '-')) {
    const problem =
      '--format tsv applies only to files and stdout, without --spark; use --format csv';
    throw fault('USAGE', { problem });
  }
  return { ...csv, textOptions: { ...csv.textOptions, delimiter: '\t' } };
}

function namedOutput(flags: OutputFlags): ChosenOutput {
  const { output: to } = flags;
  // On Spark, every output is a folder, whatever its scheme.
  if (to === undefined || isPipe(to) || !(flags.spark || namesFiles(to)))
    return { to: to ?? flags.to, format: flags.format };
  if (to === '/dev/null')
    throw refusal(to, 'it is not a regular file; leave out -o, and redirect stdout there');
  const misplaced = misplacedOptions(to);
  if (misplaced !== null) throw refusal(to, misplaced);
  const { format: implied, compression, delimiter, otherCompression } = impliedByExtensions(to);
  if (otherCompression !== undefined)
    throw refusal(to, `RainStorm does not write .${otherCompression} files; use .gz or .zst`);
  if (flags.format === undefined) checkImplied(to, implied, flags);
  const isCsv = implied === 'csv' || (implied === 'text' && csvOption(flags) !== null);
  // Otherwise --to would choose the same format.
  const needsFormat = isCsv || compression !== undefined;
  const named = implied === 'text' ? (isCsv ? 'csv' : 'json') : implied;
  const format = flags.format ?? (needsFormat ? named : undefined);
  const textOptions = {
    ...(compression && { compression }),
    ...(delimiter && format === 'csv' && { delimiter }),
  };
  return { to, format, ...(Object.keys(textOptions).length > 0 && { textOptions }) };
}

function checkImplied(to: string, implied: string | undefined, flags: OutputFlags): void {
  const isFolder = flags.spark !== undefined || namesLocalFolder(to) || urlScheme(to) !== null;
  if (implied === undefined && !isFolder) {
    refuseDatabaseName(to);
    throw refusal(to, `its name implies no output format; use ${OUTPUT_NAMES}, or pass --format`);
  }
  const option = csvOption(flags);
  if (implied === 'json' && option !== null) {
    throw refusal(to, `${option} does not apply to JSON Lines; remove it, or write a .csv file`);
  }
}

function csvOption({ columns, spreadsheet }: OutputFlags): string | null {
  if (columns !== undefined) return '--columns';
  return spreadsheet ? '--spreadsheet' : null;
}

function refusal(to: string, problem: string): Error {
  return fault('USAGE', { problem: `cannot write ${to}: ${problem}` });
}
