/**
 * Refuses a file of a folder whose columns are not those that a query expects.
 *
 * A column that appears in later files is null in the earlier ones. One that the query reads must not disappear, unless it is
 * declared optional. A JSON row may leave out any key, so `renamed-keys.ts` has another rule.
 */
import { basename } from 'node:path';
import { type Fault, fault, truncate } from '../../core/index.ts';
import {
  type DataType,
  type FieldTypes,
  fileColumnsOf,
  type JobSpec,
  parseType,
  projectionOf,
  type SourceSpec,
} from '../../job/index.ts';
import { hasNamedColumns } from '../../records/index.ts';
import { ParquetRecords } from './parquet-records.ts';

const NAMES_CHARS_MAX = 80;
/** The parts of an archive only ever gain columns, but their names do not show their order. */
const ARCHIVE_PART = /^part-(?:[\da-f]{32}_k|-schema-)/;

export interface FileHeader {
  readonly name: string;
  readonly columns: readonly string[];
}

interface OpenedFile {
  readonly name: string;
  /** The settings of this file. */
  readonly source: SourceSpec;
  readonly records?: object;
}

/**
 * Compares a file with the first one of its source, when the job reaches it.
 * @throws SOURCE_COLUMN_MISSING, SOURCE_COLUMN_NEW, and TABLE_INCOMPLETE for a version of a file in `lookup()`
 */
export function checkFileColumns(spec: JobSpec, index: number, file: OpenedFile): void {
  const queried = projectionOf(spec, index);
  if (queried === undefined) return;
  const { name, source, records } = file;
  const isParquet = records instanceof ParquetRecords;
  const types = isParquet ? records.ownTypes : null;
  if (types !== null && !fileColumnsOf(spec, index).ignoresNew) checkSurplus(file, queried, types);
  const columns = types === null ? headerOf(source) : Object.keys(types);
  if (columns.length === 0 || (isParquet && records.end === 0)) return;

  const first = spec.sources[index];
  if (first.reload !== undefined && first.pattern !== true) {
    const fields = (source.fields ?? []).map((field) => field.name);
    const missing = without(queried, [...columns, ...fields]).join(', ');
    if (missing === '') return;
    throw fault('TABLE_INCOMPLETE', { source: name, how: `has no column ${missing}` });
  }
  const known = first.types === undefined ? headerOf(first) : Object.keys(first.types);
  const { later = [] } = fileColumnsOf(spec, index);
  // What this file adds does not count against the first one, which has been read already.
  const expected = { name: first.file, columns: [...without(known, later), ...columns] };
  const headers = [expected, { name, columns }];
  const refusal = missingColumn(spec, index, headers);
  if (refusal !== null) throw refusal;
}

/** The names in a CSV file; none for an empty one, which is read as one unnamed column, and for other formats. */
export function headerOf(source: SourceSpec): readonly string[] {
  const { header } = source;
  return hasNamedColumns(source) && typeof header === 'object' && header.join() !== '0'
    ? header
    : [];
}

/** The error for the first of these files, which are in reading order, that must not lack a column. */
export function missingColumn(
  spec: JobSpec,
  index: number,
  files: readonly FileHeader[],
): Fault | null {
  const { hasCommitLog, fieldNames, partitions = [] } = spec.sources[index];
  const { optional = [] } = fileColumnsOf(spec, index);
  if (hasCommitLog || fieldNames || optional.includes('*')) return null; // a table's log declares its columns
  const exempt = [...optional, ...partitions.map(({ name }) => name)];
  const required = without(projectionOf(spec, index) ?? [], exempt);
  const compared = files.filter(({ name }) => !ARCHIVE_PART.test(basename(name)));
  const lowered = compared.map(({ columns }) => new Set(columns.map((name) => name.toLowerCase())));
  for (const column of required) {
    const has = lowered.map((names) => names.has(column.toLowerCase()));
    const since = has.indexOf(true);
    if (since < 0) continue;
    // An earlier file with a column that was then dropped may have this one under another name.
    const lacking = compared.find(
      ({ columns }, i) =>
        !has[i] && (i > since || without(columns, compared[since].columns).length > 0),
    );
    if (lacking === undefined) continue;
    const names = truncate(lacking.columns.join(', '), NAMES_CHARS_MAX);
    return fault('SOURCE_COLUMN_MISSING', { source: lacking.name, column, names });
  }
  return null;
}

function without(names: readonly string[], others: readonly string[]): string[] {
  const lowered = new Set(others.map((name) => name.toLowerCase()));
  return names.filter((name) => !lowered.has(name.toLowerCase()));
}

/** Delta Lake reserves these names for columns that its files may have beside those of the table. */
const DELTA_HIDDEN = /^(?:_change_type$|_row-id-col-|_row-commit-version-col-)/;

/** For a Parquet file that was not there at submission. A query that leaves out a known column does not want all. */
function checkSurplus(
  { source, name }: OpenedFile,
  queried: readonly string[],
  own: FieldTypes,
): void {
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
  if (surplus.length > 0)
    throw fault('SOURCE_COLUMN_NEW', { source: name, columns: surplus.join(', ') });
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
