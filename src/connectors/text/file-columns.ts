/** Warns of the files of a folder whose columns are not those that a query expects. */
import { fault } from '../../core/index.ts';
import {
  type DataType,
  type FieldTypes,
  type JobWarning,
  parseType,
  type SourceSpec,
} from '../../job/index.ts';
import type { SourceOptions } from '../source.ts';
import { ParquetRecords } from './parquet-records.ts';

/** For the same columns, at most so many files are named. */
const NAMED_FILES_MAX = 10;

export interface QueriedFile {
  /** With the partition fields of this file. */
  readonly source: SourceSpec;
  readonly name: string;
  readonly number: number;
  /** The columns that the query reads. */
  readonly queried: readonly string[];
}

/** JSON says nothing about the fields of its later rows. @throws TABLE_INCOMPLETE for a version of a file in `lookup()` */
export async function warnOfColumns(
  file: QueriedFile | null | undefined,
  records: object,
  { warn }: Pick<SourceOptions, 'warn'>,
): Promise<void> {
  if (!file) return;
  const types = records instanceof ParquetRecords ? records.ownTypes : null;
  const { header, format } = file.source;
  const names = typeof header === 'object' && format !== 'lines' && format !== 'json' ? header : [];
  const missing = warningOfMissing(file, types === null ? names : Object.keys(types));
  const surplus = types && warningOfSurplus(file, types);
  const isEmpty = records instanceof ParquetRecords && records.end === 0;
  for (const warning of [isEmpty ? null : missing, surplus])
    if (warning !== null) await warn?.(warning);
}

function warningOfMissing(file: QueriedFile, own: readonly string[]): JobWarning | null {
  const { source, name, number, queried } = file;
  const fields = (source.fields ?? []).map((field) => field.name);
  const present = new Set([...own, ...fields].map((column) => column.toLowerCase()));
  const missing = queried.filter((column) => !present.has(column.toLowerCase())).join(', ');
  if (missing === '' || own.length === 0) return null;
  const isVersion = source.reload !== undefined && source.pattern !== true;
  if (isVersion) throw fault('TABLE_INCOMPLETE', { source: name, how: `has no column ${missing}` });
  const topic = `missing ${source.file} ${missing} ${number % NAMED_FILES_MAX}`;
  return { topic, message: `${name} has no column ${missing}, so its rows have null there` };
}

/** Delta Lake reserves these names for columns that its files may have beside those of the table. */
const DELTA_HIDDEN = /^(?:_change_type$|_row-id-col-|_row-commit-version-col-)/;

/** For a Parquet file that was not there at submission. A query that leaves out a known column does not want all. */
function warningOfSurplus(file: QueriedFile, own: FieldTypes): JobWarning | null {
  const { source, name, queried } = file;
  const known = new Map(
    Object.entries(source.types ?? {}).map(([column, type]) => [column.toLowerCase(), type]),
  );
  const read = new Set(queried.map((column) => column.toLowerCase()));
  const readsAll = known.size > 1 && [...known.keys()].every((column) => read.has(column));
  const surplus = Object.entries(own).flatMap(([column, type]) => {
    if (DELTA_HIDDEN.test(column)) return [];
    const expected = known.get(column.toLowerCase());
    if (!read.has(column.toLowerCase())) return readsAll && expected === undefined ? [column] : [];
    return newFields(column, parseType(type), parseType(expected ?? 'json'));
  });
  if (surplus.length === 0) return null;
  const listed = surplus.join(', ');
  const message = `the results lack ${listed} of ${name}, which the files of ${source.file} did not have when the job started; declare a type with --types, or start over with --restart`;
  return { topic: `surplus ${source.file} ${listed}`, message };
}

function newFields(path: string, own: DataType | null, known: DataType | null): string[] {
  if (own?.kind === 'list' && known?.kind === 'list') return newFields(path, own.item, known.item);
  if (own?.kind === 'map' && known?.kind === 'map') return newFields(path, own.value, known.value);
  if (own?.kind !== 'struct' || known?.kind !== 'struct') return [];
  return [...own.fields].flatMap(([name, type]) => {
    const expected = known.fields.get(name);
    return expected === undefined
      ? [`${path}.${name}`]
      : newFields(`${path}.${name}`, type, expected);
  });
}
