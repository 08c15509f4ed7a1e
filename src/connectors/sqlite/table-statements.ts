/** Builds the SQL that creates and fills a sink's table. `table` is always a quoted name. */
import { conflictClause, nameList, quoteName } from '../sql/statements.ts';
import { OWN_TABLE_MARK } from '../sql/table-settings.ts';
import type { Row } from '../types/row.ts';
import { declaredType } from './sqlite-value.ts';

/** A new column gets the type of its first value that has one. */
export function columnDefinition(
  name: string,
  rows: readonly Row[],
  keepsRecords: boolean,
): string {
  const type = rows.find((row) => row.get(name)?.type)?.get(name)?.type;
  return `${quoteName(name)} ${declaredType(type, keepsRecords)}`.trimEnd();
}

export function createTable(
  table: string,
  definitions: readonly string[],
  keys: readonly string[],
  { mayBeNull }: { readonly mayBeNull: boolean },
): string {
  // An integer primary key would replace null with a number.
  const constraint = mayBeNull ? 'UNIQUE' : 'PRIMARY KEY';
  const key = keys.length === 0 ? '' : `, ${constraint} (${nameList(keys)})`;
  return `CREATE TABLE ${table} (/* ${OWN_TABLE_MARK} */ ${definitions.join(', ')}${key})`;
}

/** With `keys`, it is an upsert. */
export function insertInto(
  table: string,
  columns: readonly string[],
  keys: readonly string[],
): string {
  if (columns.length === 0) return `INSERT INTO ${table} DEFAULT VALUES`;
  const values = columns.map(() => '?').join(', ');
  return `INSERT INTO ${table} (${nameList(columns)}) VALUES (${values})${conflictClause(columns, keys)}`;
}
