/**
 * Translates `-o FILE` into `--to FILE` with the format that the name implies. So `-o a.csv` and
 * `--to a.csv --format csv` are the same job, and either resumes the other.
 */
import { fault } from '../core/index.ts';
import {
  impliedByName,
  isPipe,
  namesFiles,
  namesLocalFolder,
  OUTPUT_NAMES,
  refuseDatabaseName,
  type TextOptions,
  urlScheme,
} from '../job/index.ts';
import type { Flags } from './options.ts';

export type OutputFlags = Partial<
  Pick<Flags, 'output' | 'to' | 'format' | 'columns' | 'spreadsheet'>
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
  const { output: to } = flags;
  if (to === undefined || isPipe(to) || !namesFiles(to))
    return { to: to ?? flags.to, format: flags.format };
  const { format: implied, compression, delimiter, otherCompression } = impliedByName(to);
  if (otherCompression !== undefined)
    throw refusal(to, `RainStorm does not write .${otherCompression} files; use .gz or .zst`);
  if (flags.format === undefined) checkImplied(to, implied, flags);
  const needsFormat = implied === 'csv' || compression !== undefined;
  const format = flags.format ?? (needsFormat ? implied : undefined);
  const textOptions = {
    ...(compression && { compression }),
    ...(delimiter && format === 'csv' && { delimiter }),
  };
  return { to, format, ...(Object.keys(textOptions).length > 0 && { textOptions }) };
}

function checkImplied(to: string, implied: string | undefined, flags: OutputFlags): void {
  const isFolder = namesLocalFolder(to) || urlScheme(to) !== null;
  if (implied === undefined && !isFolder) {
    refuseDatabaseName(to);
    throw refusal(to, `its name implies no output format; use ${OUTPUT_NAMES}, or pass --format`);
  }
  if (implied === 'json' && (flags.columns !== undefined || flags.spreadsheet)) {
    const option = flags.spreadsheet ? '--spreadsheet' : '--columns';
    throw refusal(to, `${option} does not apply to JSON Lines; remove it, or write a .csv file`);
  }
}

function refusal(to: string, problem: string): Error {
  return fault('USAGE', { problem: `cannot write ${to}: ${problem}` });
}
