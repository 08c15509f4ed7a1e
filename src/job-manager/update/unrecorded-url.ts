/**
 * Earlier releases did not record the settings in the URL of a source, such as `?delimiter=;`. For their jobs, an edited
 * URL is compared with the stored source, whose `said` and `found` show what was declared and what was left open. Pure.
 */
import { isDeepStrictEqual } from 'node:util';
import { connectorOf } from '../../connectors/index.ts';
import type { SourceSpec } from '../../job/index.ts';
import type { DescribedSource } from '../../operator/index.ts';
import { hasOwnMarks } from '../../records/index.ts';
import { readAs } from '../streams/source-readers.ts';

/**
 * The first setting of `edited` that the stored source does not follow, as a clause; null if there is none.
 * @param options those of the call that has read the source so far
 */
export function unappliedSetting(
  stored: SourceSpec,
  edited: SourceSpec,
  options: DescribedSource['options'],
): string | null {
  const readsFiles = connectorOf(stored)?.source?.sample !== undefined;
  if (!readsFiles || edited.declaredBy === undefined) return null;
  const wanted = readAs(edited, options, undefined);
  const isTable = stored.format === 'csv' || stored.format === 'tsv';
  // JSON, Parquet and logs may have been recognized by their content.
  const isRecognized = stored.format === 'json' || (options.detect && !isTable);
  const isText = isTable || stored.types === undefined;
  const fits = {
    format: isRecognized || wanted.format === stored.format,
    footer: (wanted.footer ?? 0) === (stored.footer ?? 0),
    columns: isDeepStrictEqual(wanted.columns, stored.columns),
    ...(isText && {
      encoding: fitsEncoding(stored, wanted),
      skip: isTable ? wanted.skip === stored.said?.skip : linesOf(wanted) === linesOf(stored),
    }),
    ...(isTable && {
      delimiter: fitsDelimiter(stored, wanted),
      header: fitsHeader(stored, wanted),
      decimal: fitsDecimal(stored, edited, wanted),
    }),
  };
  const [name] = Object.entries(fits).find(([, doesFit]) => !doesFit) ?? [];
  return name === undefined ? null : `the setting ${name} has changed`;
}

function fitsEncoding(stored: SourceSpec, { encoding }: SourceSpec): boolean {
  if (stored.found?.includes('encoding')) return encoding === 'auto';
  const hasDetectedByteOrder = /^utf-?16/i.test(encoding) && stored.encoding === 'utf-16be';
  return encoding === stored.encoding || hasDetectedByteOrder;
}

function fitsDelimiter(stored: SourceSpec, { delimiter }: SourceSpec): boolean {
  if (stored.format === 'tsv') return true;
  if (stored.found?.includes('delimiter')) return delimiter === 'auto';
  return delimiter === stored.delimiter || (delimiter === 'auto' && hasOwnMarks(stored));
}

function fitsHeader(stored: SourceSpec, { header }: SourceSpec): boolean {
  if (typeof header !== 'object') return header === stored.said?.header;
  return stored.said?.header === false && isDeepStrictEqual(header, stored.header);
}

/** A schema file may have changed the stored columns, so they count only if the URL has the setting. */
function fitsDecimal(stored: SourceSpec, edited: SourceSpec, wanted: SourceSpec): boolean {
  if (stored.said?.comma) return wanted.decimal === ',';
  return edited.decimal === 'auto' || isDeepStrictEqual(edited.decimal, stored.decimal);
}

function linesOf({ skip }: SourceSpec): number {
  return skip === 'auto' ? 0 : skip;
}
