/** What the check of a sink finds in its table. It is stored with the job. */
import { type FieldTypes, isUpsert, parseType, type SinkSpec } from '../../job/index.ts';
import { NULL, type Row } from '../types/row.ts';
import { KEYLESS_CASCADE } from './deletions.ts';
import type { ForeignKey } from './sql-table.ts';

export interface TableFindings {
  readonly hasRows?: boolean;
  /** Its database has a progress table, so some job has written there. */
  readonly hasProgress?: true;
  /** See `table-owner.ts`. */
  readonly owner?: { readonly id: string; readonly name: string; readonly restoredAs?: string };
  /** Of a query: the table does not exist yet. */
  readonly isNew?: boolean;
  readonly misfit?: Misfit;
  /** Of a query: the table's `NOT NULL` columns, if it has any. */
  readonly notNull?: readonly NotNullColumn[];
  /** Of a query: the names and types of the columns that RainStorm's own table gets even if there are no results. */
  readonly declared?: readonly (readonly [string, string])[];
  /** Of a query and a user's table: the types in which copied values arrive as written: `string`, `json` or `digits`. */
  readonly sinkTypes?: FieldTypes;
  /** One for each column that a view uses, and that the results would remove or give another type. */
  readonly viewProblems?: readonly string[];
  /** Why the sink cannot write the table, each with its remedy. */
  readonly obstacles?: readonly string[];
  /** Why the job cannot replace the table's rows. */
  readonly deletionProblem?: string;
  /** What submission has said about the triggers and rules of the table. */
  readonly objectNotes?: readonly string[];
  /** The foreign keys by which a change of another table changes its rows, if it has any. */
  readonly cascades?: readonly ForeignKey[];
  /** Its id, if a foreign key refers to it. */
  readonly parentId?: string;
}

export interface NotNullColumn {
  readonly name: string;
  /** The database fills it if a row omits it. */
  readonly hasDefault: boolean;
}

/** How a table differs from the results of a query. Whether that matters depends on whether the job replaces its rows. */
export interface Misfit {
  /** Why no result can be written. */
  readonly ofKey?: string;
  /** Why the results cannot replace the rows. */
  readonly ofColumns?: string;
  /** RainStorm has created the table, and can give it these columns and another key. */
  readonly reshapedTo?: readonly string[];
}

export interface TableShape {
  readonly id: string;
  readonly isOwn: boolean;
  /** The sink has no key, so it replaces rows by deleting all of them, and that would change rows of another table. */
  readonly wouldCascade: boolean;
  /** Those that have no default and are not generated. Any others are the user's. */
  readonly plainColumns: readonly string[];
  readonly notNull: readonly NotNullColumn[];
  /** Whether the key that RainStorm gave the table, or its lack of one, is that of the results. */
  readonly hasSameKey: boolean;
  /** Why the table cannot take upserts by the key of the results. */
  readonly keyProblem: string | null;
  /** The foreign keys that refer to the table. */
  readonly children: readonly ForeignKey[];
  readonly parents: readonly ForeignKey[];
  has(column: string): boolean;
  isSame(one: string, other: string): boolean;
}

export function findingsOf(sink: SinkSpec, table: TableShape): TableFindings {
  const { id, wouldCascade, children, parents, notNull } = table;
  const cascades = parents.filter((key) => key.actsOnDelete || key.updatedColumns.length > 0);
  return {
    ...(sink.resultColumns !== undefined && notNull.length > 0 && { notNull }),
    ...(wouldCascade ? { misfit: { ofColumns: KEYLESS_CASCADE } } : misfitOf(sink, table)),
    ...(cascades.length > 0 && { cascades }),
    ...(children.length > 0 && { parentId: id }),
  };
}

function misfitOf(sink: SinkSpec, table: TableShape): Pick<TableFindings, 'misfit'> {
  const { resultColumns: columns } = sink;
  if (columns === undefined) return {};
  const ofKey = table.keyProblem === null ? {} : { ofKey: table.keyProblem };
  if (table.isOwn) {
    const isUnused = (name: string): boolean => !columns.some((one) => table.isSame(one, name));
    const hasOtherKey = table.keyProblem !== null || (isUpsert(sink) && !table.hasSameKey);
    const differs = hasOtherKey || table.plainColumns.some(isUnused);
    if (!differs) return {};
    if (table.children.length === 0) return { misfit: { ...ofKey, reshapedTo: columns } };
    // Reshaping deletes all rows. If the table takes the results as it is, it keeps its key, and unused columns become null.
    if (table.keyProblem === null) return {};
    return { misfit: { ofKey: referencedProblem(table.children[0].id) } };
  }
  const missing = columns.find((name) => !table.has(name));
  if (missing === undefined) return table.keyProblem === null ? {} : { misfit: ofKey };
  const ofColumns = `the table has no column '${missing}'; add it, or choose a new table`;
  return { misfit: { ...ofKey, ofColumns } };
}

/** @param needed gets the name and type of a result column; null if its column takes any type alike */
export function neededTypes(
  { resultTypes = {}, format }: SinkSpec,
  needed: (name: string, type: string) => string | null,
): Pick<TableFindings, 'sinkTypes'> {
  const others = Object.entries(resultTypes).flatMap(([name, type]) => {
    const other = needed(name, type);
    return other === null ? [] : [[name, other]];
  });
  return others.length === 0 || format !== 'value' ? {} : { sinkTypes: Object.fromEntries(others) };
}

export function declaredColumns(sink: SinkSpec): Pick<TableFindings, 'declared'> {
  const { resultColumns = [], resultTypes = {}, format } = sink;
  const names = resultColumns.filter((name) => Object.hasOwn(resultTypes, name));
  if (names.length === 0 || format !== 'value') return {};
  return { declared: names.map((name) => [name, resultTypes[name]]) };
}

/**
 * A null for each declared column; null if the sink has none. The first value may still choose the type of text, which
 * also stands for a column that was empty in the sample, and of nanoseconds, which may need text.
 */
export function declaredRow(checked: unknown): Row | null {
  const { declared } = (checked ?? {}) as TableFindings;
  if (declared === undefined) return null;
  return new Map(
    declared.map(([name, written]) => {
      const type = parseType(written);
      const isOpen = type === null || type.kind === 'string' || type.kind.endsWith('_ns');
      return [name, isOpen ? NULL : { ...NULL, type }];
    }),
  );
}

/** @param user such as `the view totals` */
export function removedColumnProblem(column: string, user: string): string {
  return `the results have no column '${column}', but ${user} uses it; change or drop that, or keep the column in the query`;
}

export function referencedProblem(child: string): string {
  return `the results have another key or other columns than the table, to which ${child} refers; drop that foreign key, or choose a new table`;
}

export function isSameSet(one: readonly string[], other: readonly string[]): boolean {
  return one.length === other.length && one.every((name) => other.includes(name));
}
