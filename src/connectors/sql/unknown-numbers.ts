/**
 * The numeric columns of a sink, which parse the text that they get and take `1.200` for a fraction.
 *
 * Release 1.0.0 did not look for them. Its jobs keep reading their sources as they began, so they warn.
 */
import { unlistedWarning, type Warning } from '../../core/index.ts';
import {
  isTable,
  isTextColumn,
  type JobSpec,
  parseType,
  type SinkSpec,
  type SourceSpec,
} from '../../job/index.ts';
import type { TableFindings } from './table-findings.ts';

const NUMBER_KIND = /^(?:u?int\d+|integer|float|double|decimal)$/;

/** The numeric columns of a sink's table, or among its `types`, in lower case. */
export function numbersOf({ connector, types = {} }: SinkSpec): string[] {
  const { numbers = [] } = (connector?.checked ?? {}) as TableFindings;
  const declared = Object.keys(types).filter((name) =>
    NUMBER_KIND.test(parseType(types[name])?.kind ?? ''),
  );
  return [...numbers, ...declared].map((name) => name.toLowerCase());
}

/** Null unless `sink` may parse a column whose decimal commas the job does not convert. */
export function unconvertedWarning(spec: JobSpec, sink: SinkSpec): Warning | null {
  const columns = spec.sources.flatMap(unconvertedColumns);
  const mayParse = (name: string): boolean =>
    hasUnknownNumbers(sink) ||
    (sink.types !== undefined && numbersOf(sink).includes(name.toLowerCase()));
  if (!columns.some(mayParse)) return null;
  const problem = `${spec.name} began with release 1.0.0, and converts no decimal commas in ${columns.join(', ')}`;
  return unlistedWarning(
    `${problem}; if ${sink.file} stores such a column as a number, 1.200 becomes 1.2, so remove its rows there (a query does with --replace-rows), and load them again with --restart`,
  );
}

export function hasUnknownNumbers(sink: SinkSpec): boolean {
  const { numbers, isNew } = (sink.connector?.checked ?? {}) as TableFindings;
  return isTable(sink) && numbers === undefined && !isNew;
}

/** Those that are declared as text, and those that had mostly words. */
function unconvertedColumns(source: SourceSpec): string[] {
  const listed = typeof source.decimal === 'string' ? [] : source.decimal.map(String);
  const declared = listed.filter((name) => isTextColumn(source, name));
  return [...declared, ...(source.checksDecimals?.texts ?? [])];
}
