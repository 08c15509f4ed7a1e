/**
 * Gives a mirror that RainStorm created the columns and the key of a new copy (`sql/copied-columns.ts`).
 *
 * The table may still have its old rows. If one does not fit a new type or key, the statement fails, and
 * `sql/deletions.ts` begins again with an empty table.
 */
import type { CopiedColumn } from '../../sql/copied-columns.ts';
import { quoteName } from '../../sql/statements.ts';
import { OWN_TABLE_MARK } from '../../sql/table-settings.ts';
import { quoteTable } from '../client/address.ts';
import type { TableColumn, TableDefinition } from '../client/catalog.ts';
import type { Connection } from '../client/connection.ts';
import { hasViewOn, usedByView } from './column-users.ts';
import { differsOnlyInSize } from './limited-types.ts';
import {
  type Altering,
  checkTypeName,
  commentOnColumn,
  lockDefinition,
  typeChange,
} from './own-table.ts';
import { columnComment, isMarked, sqlType } from './sink-types.ts';

/** Adds the missing columns, and gives the others the source's types. */
export async function takeTypes(
  connection: Connection,
  definition: TableDefinition,
  columns: readonly CopiedColumn[],
  { lock, alter }: Altering,
): Promise<void> {
  const table = quoteTable(definition);
  for (const copied of columns) {
    const { name } = copied;
    const known = definition.columns.find((each) => each.name === name);
    const type = wantedType(copied, known);
    if (type === undefined || type === known?.sqlType) continue;
    await lockDefinition(connection, definition);
    await lock(known?.name);
    if (known !== undefined && (await hasViewOn(connection, table, name))) {
      if (differsOnlyInSize(known.sqlType, type)) continue;
      throw await usedByView(connection, table, name, { type });
    }
    await checkTypeName(connection, type);
    const typed = copied.sqlType === undefined && copied.type ? columnComment(copied.type) : null;
    const mark = commentOnColumn(table, name, typed ?? OWN_TABLE_MARK);
    const added = `ALTER TABLE ${table} ADD COLUMN ${quoteName(name)} ${type}`;
    await alter(`${known === undefined ? added : typeChange(table, known, type)}; ${mark}`, known);
  }
}

/** Drops the columns that a sink has created, and that the copy lacks. One that a view uses stays, and becomes null. */
export async function dropOthers(
  connection: Connection,
  definition: TableDefinition,
  columns: readonly CopiedColumn[],
  { lock, alter }: Altering,
): Promise<void> {
  const table = quoteTable(definition);
  for (const column of definition.columns) {
    if (!isMarked(column) || columns.some(({ name }) => name === column.name)) continue;
    await lockDefinition(connection, definition);
    if (await hasViewOn(connection, table, column.name)) continue;
    await lock();
    await alter(`ALTER TABLE ${table} DROP COLUMN ${quoteName(column.name)}`, column);
  }
}

/** Undefined if the column's values decide. */
function wantedType(
  { type, sqlType: exact }: CopiedColumn,
  known?: TableColumn,
): string | undefined {
  if (exact !== undefined || type === undefined) return exact;
  return known === undefined || isMarked(known) ? sqlType(type) : undefined;
}
