/**
 * Detects the migrations that change the values of existing rows, such as ALTER COLUMN ... TYPE or
 * a renamed enum label, which PostgreSQL does not replicate.
 *
 * Each position of the source stores *marks*: short digests of the table's columns in the catalog.
 * They are compared with the present catalog, but only for the columns that the job reads.
 */
import { createHash } from 'node:crypto';
import type { FieldState, TableState } from './table-state.ts';

/**
 * The digests of one column, in their stored form.
 * - `definition` covers its name, type and enum labels.
 * - `version` changes whenever the column is altered.
 * - `asText`, only for a `varchar`, is what `definition` would be if the column were `text`.
 */
type FieldMarks = readonly [definition: string, version: string, asText?: string];

/** A column's definition begins with the OID and the modifier of its type. */
const VARCHAR = /^1043 \S+/;
const TEXT = '25 -1';

export interface ColumnMarks {
  /** How many columns the table has had, and a digest of their names and types. */
  readonly count: number;
  readonly digest: string;
  /** By column number. Absent if never recorded. */
  readonly each?: readonly FieldMarks[];
  /** The highest OID of an enum label. A label with a higher one is new, and changes no row. */
  readonly newestLabel?: number;
}

/** The names of the columns that the job reads; null for all. */
export type ReadColumns = readonly string[] | null;

export function columnMarks({ fields }: TableState): ColumnMarks {
  let newestLabel = 0;
  for (const { labels } of fields) {
    const [highestOid] = labels.at(-1) ?? [0];
    newestLabel = Math.max(newestLabel, highestOid);
  }
  const each = fields.map((field) => marksOfField(field, newestLabel));
  return { count: fields.length, digest: digestOfFields(fields), each, newestLabel };
}

/**
 * Describes a migration of columns that has changed existing rows since `before`; null if none has.
 */
export function changedColumns(
  before: ColumnMarks | undefined,
  { fields }: TableState,
  read: ReadColumns,
): { readonly topic: string; readonly message: string } | null {
  if (before === undefined) return null;
  const column = redefinedColumn(before, fields, read);
  if (column !== null) {
    const message = `${column} has been dropped, renamed or given another type, or a value of its enum has been renamed`;
    return { topic: 'columns', message };
  }
  const added = fields.slice(before.count);
  const hasFilledRows = read === null && added.some((field) => field.fills);
  if (!hasFilledRows) return null;
  const message =
    'a column has been added, and PostgreSQL does not report its default in existing rows';
  return { topic: 'default', message };
}

/** Describes the first column whose definition has changed since `before`; null if none has. */
function redefinedColumn(
  before: ColumnMarks,
  fields: readonly FieldState[],
  read: ReadColumns,
): string | null {
  if (before.each === undefined) {
    // The digest alone shows only whether any column has changed.
    const isUnchanged = digestOfFields(fields.slice(0, before.count)) === before.digest;
    return isUnchanged ? null : 'a column';
  }
  // To a query, `varchar` is `text`. A conversion between them that changes values rewrites the
  // table.
  const isSame = ([old, , oldAsText = old]: FieldMarks, [now, , nowAsText = now]: FieldMarks) =>
    old === now || (read !== null && oldAsText === nowAsText);
  const name = firstChanged(before, fields, read, isSame);
  if (name === undefined) return null;
  return isDropped(name) ? 'a column' : `the column ${name}`;
}

/** The catalog keeps a dropped column under a placeholder name. */
export function isDropped(name: string): boolean {
  return name.includes('.pg.dropped.');
}

/** Whether ALTER TABLE is known to have left these columns alone since `before`. */
export function areUntouched(
  before: ColumnMarks | undefined,
  { fields }: TableState,
  read: ReadColumns,
): boolean {
  if (read === null || before?.each === undefined) return false;
  const hasSameVersion = ([, old]: FieldMarks, [, now]: FieldMarks) => old === now;
  return firstChanged(before, fields, read, hasSameVersion) === undefined;
}

/** The name of the first column that the job reads and whose marks differ, judged by `isSame`. */
function firstChanged(
  { each = [], newestLabel = 0 }: ColumnMarks,
  fields: readonly FieldState[],
  read: ReadColumns,
  isSame: (before: FieldMarks, now: FieldMarks) => boolean,
): string | undefined {
  const isChanged = (at: number): boolean => {
    const isMissingOrNew = at < 0 || at >= each.length;
    return isMissingOrNew || !isSame(each[at], marksOfField(fields[at], newestLabel));
  };
  if (read === null) return fields.find((_, at) => at < each.length && isChanged(at))?.name;
  return read.find((name) => isChanged(fields.findIndex((field) => field.name === name)));
}

function marksOfField(field: FieldState, newestLabel: number): FieldMarks {
  const labels = field.labels.filter(([oid]) => oid <= newestLabel);
  const short = (value: unknown): string => digest([JSON.stringify(value)]).slice(0, 6);
  const marks = [short([field.definition, labels]), short(field.version)] as const;
  const asText = field.definition.replace(VARCHAR, TEXT);
  return asText === field.definition ? marks : [...marks, short([asText, labels])];
}

function digestOfFields(fields: readonly FieldState[]): string {
  return digest(fields.map(({ definition }) => definition));
}

export function digest(values: readonly (number | string)[]): string {
  return createHash('sha256').update(values.join()).digest('base64').slice(0, 16);
}
