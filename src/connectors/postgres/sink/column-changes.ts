/**
 * Decides how a sink's own table must change to take some rows. `own-table.ts` makes the changes.
 *
 * For example, if the sink has created the column `n integer`, the row `{"n": 1.5, "note": "x"}`
 * widens `n` to `numeric` and adds `note text`.
 */
import type { DataType } from '../../../job/index.ts';
import { type Field, NULL, type Row, RowRejected } from '../../types/row.ts';
import { nameProblem } from '../client/address.ts';
import type { TableColumn, TableDefinition } from '../client/catalog.ts';
import { mirroredType } from './mirror-types.ts';
import { commonType, createdType, NUMERIC, outgrows, widerType } from './sink-types.ts';
import { isUnmarked, typeForValues, typeWithoutLimit } from './value-types.ts';

const SYSTEM_COLUMNS = ['tableoid', 'xmin', 'cmin', 'xmax', 'cmax', 'ctid'];
/** Marks a column that has only had nulls, so that its first value can still choose the type. */
export const UNTYPED_MARK = 'RainStorm sets the type of this column from its first value';

/** Which columns follow the types of the rows when those widen. */
export interface Widening {
  readonly isOfQuery?: boolean | undefined;
  /** A put leaves the columns that it does not name as they are. */
  readonly isMirror: boolean;
  /** The table was created with the columns of a mirror's source. */
  readonly hasSourceColumns?: boolean;
  /** The table holds a followed view. These are the SQL types of its columns, which hold all of their values. */
  readonly viewTypes?: ReadonlyMap<string, string> | undefined;
}

export interface ColumnChange {
  /** `retype` is for a column that gets its first value, and `widen` for a value that its column cannot hold. */
  readonly kind: 'add' | 'retype' | 'widen';
  readonly name: string;
  readonly type: DataType;
  /** The SQL type, if it does not follow from `type`. Such a column needs no comment. */
  readonly sql?: string;
}

/** @throws RowRejected if a field cannot be a column */
export function changesFor(
  table: TableDefinition | null,
  rows: readonly Row[],
  widening: Widening,
): ColumnChange[] {
  const columns = new Map(table?.columns.map((column) => [column.name, column]));
  const names = new Set<string>();
  for (const row of rows) {
    for (const name of row.keys()) names.add(name);
  }
  const changes: ColumnChange[] = [];
  for (const name of names) {
    const column = columns.get(name);
    const change = column ? changeOfType(column, rows, widening) : newColumn(name, rows, widening);
    if (change !== null) changes.push(change);
  }
  return changes;
}

function newColumn(name: string, rows: readonly Row[], { viewTypes }: Widening): ColumnChange {
  const viewType = viewTypes?.get(name);
  if (viewType !== undefined) return { kind: 'add', name, type: { kind: 'string' }, sql: viewType };
  checkColumnName(name);
  return { kind: 'add', name, type: commonType(fieldsOf(rows, name)) };
}

/** Null if the column stays as it is. */
function changeOfType(
  column: TableColumn,
  rows: readonly Row[],
  widening: Widening,
): ColumnChange | null {
  const { name } = column;
  if (widening.viewTypes?.has(name)) return null;

  const isUntyped = column.comment === UNTYPED_MARK && column.typeName === 'text';
  if (isUntyped) {
    const type = commonType(fieldsOf(rows, name));
    return type.kind === 'null' ? null : { kind: 'retype', name, type };
  }
  if (widening.hasSourceColumns) {
    const sql = mirroredType(column, fieldsOf(rows, name));
    return sql === null ? null : widenToSqlType(column, sql);
  }

  if (isUnchecked(column, widening)) {
    const fields = fieldsOf(rows, name);
    const wider = typeForValues(column, fields);
    if (wider !== null) return widenTo(column, wider);
    const unlimited = typeWithoutLimit(column, fields);
    if (unlimited !== null) return widenToSqlType(column, unlimited);
  } else if (widening.isOfQuery) {
    const wider = widerType(column, fieldsOf(rows, name));
    if (wider !== null) return widenTo(column, wider);
  }

  const created = createdType(column);
  if (created === null) return null;
  const isTooNarrow = fieldsOf(rows, name).some((field) => outgrows(field, created));
  return isTooNarrow ? widenTo(column, NUMERIC) : null;
}

function widenTo({ name, typeName }: TableColumn, type: DataType): ColumnChange {
  // Another scale would rewrite the table, but dropping the limit does not.
  const dropsLimit = type.kind === 'decimal' && typeName === 'numeric';
  return { kind: 'widen', name, type: dropsLimit ? NUMERIC : type };
}

/** `NUMERIC` stands for any type that gives the column no comment. */
function widenToSqlType({ name }: TableColumn, sql: string): ColumnChange {
  return { kind: 'widen', name, type: NUMERIC, sql };
}

function fieldsOf(rows: readonly Row[], name: string): Field[] {
  return rows.map((row) => row.get(name) ?? NULL);
}

/** Whether the sink would write a value that does not fit the column, instead of rejecting it. */
function isUnchecked(column: TableColumn, { isMirror, isOfQuery }: Widening): boolean {
  return isMirror || (isOfQuery === true && isUnmarked(column));
}

/** Why no column can have this name; null if one can. */
export function columnNameProblem(name: string): string | null {
  const isReserved = name === '' || SYSTEM_COLUMNS.includes(name);
  return isReserved ? `PostgreSQL allows no column named '${name}'` : nameProblem(name);
}

function checkColumnName(name: string): void {
  const problem = columnNameProblem(name);
  if (problem !== null) throw new RowRejected(`${problem}; rename the field`);
}
