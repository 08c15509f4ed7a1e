/**
 * Creates a sink's table from its first rows, and adapts it to later ones.
 *
 * Such a table is the sink's "own", and has `OWN_TABLE_MARK` as its comment. `column-changes.ts`
 * decides which columns to add or widen, and this file runs the statements.
 */

import { nameList, quoteName } from '../../sql/statements.ts';
import { OWN_TABLE_MARK } from '../../sql/table-settings.ts';
import { NULL, type Row, RowRejected } from '../../types/row.ts';
import { isNumberType, UNLIMITED } from '../../types/type-rule.ts';
import { quoteTable, type TableName } from '../client/address.ts';
import { describeTable, holds, type TableColumn, type TableDefinition } from '../client/catalog.ts';
import type { Connection } from '../client/connection.ts';
import { type ColumnChange, changesFor, isRespelledKey, type Widening } from './column-changes.ts';
import { hasViewOn, isFilled, isReliedOn, usedByView } from './column-users.ts';
import { differsOnlyInSize } from './limited-types.ts';
import { columnComment, createdType, fits, sqlType, UNTYPED_MARK } from './sink-types.ts';
import { BEGIN } from './write-transaction.ts';

/** Runs the statements that alter one column, or add one if there is no `before`. */
export type Alter = (sql: string, before?: TableColumn) => Promise<void>;

/** Locks the table for ALTER TABLE, which may change the type of `column` (`table-locks.ts`). @throws BeginAgain */
export type Lock = (column?: string) => Promise<void>;

export interface Altering {
  readonly lock: Lock;
  readonly alter: Alter;
}

export interface TableKey {
  readonly keys: readonly string[];
  readonly hasNullableKey?: boolean;
}

/** A missing table counts too, because the sink will create it. */
export function isOwnTable(table: TableDefinition | null): boolean {
  return table === null || table.comment === OWN_TABLE_MARK;
}

/** Whether it is a sink's own table, and the user is its owner, who alone may alter it. */
export async function mayAlterOwn(
  connection: Connection,
  table: TableDefinition,
): Promise<boolean> {
  const isOwner = "(SELECT pg_has_role(relowner, 'USAGE') FROM pg_class WHERE oid = $1)";
  return isOwnTable(table) && (await holds(connection, isOwner, [table.oid]));
}

/** Makes jobs that create or alter the same table take turns, until the transaction ends. */
export async function lockDefinition(connection: Connection, name: TableName): Promise<void> {
  await connection.queryCatalog('SELECT pg_advisory_xact_lock(hashtext($1))', [quoteTable(name)]);
}

/**
 * Creates a table that all jobs share, in a transaction of its own. `IF NOT EXISTS` alone would need the CREATE privilege,
 * and fails if two jobs run it at once.
 */
export async function createSharedTable(
  connection: Connection,
  name: TableName,
  { kind, columns }: { readonly kind: 'TABLE' | 'UNLOGGED TABLE'; readonly columns: string },
): Promise<void> {
  if ((await describeTable(connection, name)) !== null) return;
  await connection.query(BEGIN);
  await lockDefinition(connection, name);
  await connection.query(`CREATE ${kind} IF NOT EXISTS ${quoteTable(name)} ${columns}; COMMIT`);
}

/**
 * Gives every field of `rows` a column, and returns the new definition.
 * @param known the definition before; null if the table does not exist
 * @throws RowRejected if a field cannot be a column
 */
export async function adaptTable(
  connection: Connection,
  target: TableName & TableKey & Widening,
  known: TableDefinition | null,
  rows: readonly Row[],
  altering: Altering,
): Promise<TableDefinition | null> {
  if (known !== null && changesFor(known, rows, target).length === 0) return known;
  await lockDefinition(connection, target);
  // Another job may have created or altered the table before the lock was granted.
  const current = await describeTable(connection, target);
  if (!isOwnTable(current)) return current;
  const table = quoteTable(target);
  if (current === null) {
    await connection.query(
      `CREATE TABLE ${table} (); COMMENT ON TABLE ${table} IS '${OWN_TABLE_MARK}'`,
    );
  }
  for (const change of changesFor(current, rows, target)) {
    await applyChange(connection, change, { target, current, rows }, altering);
  }
  if (current === null) await connection.query(`ALTER TABLE ${table} ${addKey(target)}`);
  return describeTable(connection, target);
}

interface Adaptation {
  readonly target: TableName & Widening;
  /** Null if the table has just been created, and so needs no lock. */
  readonly current: TableDefinition | null;
  readonly rows: readonly Row[];
}

/** Adds a column, gives a type to one that has held only nulls (`retype`), or widens one. */
async function applyChange(
  connection: Connection,
  change: ColumnChange,
  { target, current, rows }: Adaptation,
  { lock, alter }: Altering,
): Promise<void> {
  const { name, type, kind } = change;
  const table = quoteTable(target);
  const column = quoteName(name);
  const newType = change.sql ?? sqlType(type);
  const before = current?.columns.find((each) => each.name === name);
  // A new copy drops only the columns that have a mark.
  const plainMark = target.isMirror ? OWN_TABLE_MARK : null;
  const typeMark = change.sql === undefined ? columnComment(type) : null;
  const mark = type.kind === 'null' ? UNTYPED_MARK : (typeMark ?? plainMark);
  const setMark = commentOnColumn(table, name, mark);
  // An untyped column is text already, so it only loses its mark.
  const isOnlyComment = kind === 'retype' && newType === 'text';
  if (current !== null && !isOnlyComment) await lock(before?.name);

  if (before === undefined) {
    return alter(`ALTER TABLE ${table} ADD COLUMN ${column} ${newType}; ${setMark}`);
  }
  if (kind === 'retype') {
    const staysText = isOnlyComment || (await isFilled(connection, table, name));
    if (staysText) return alter(commentOnColumn(table, name, plainMark), before);
    if (await isReliedOn(connection, table, name))
      throw await usedByView(connection, table, name, { type: newType, mayStayText: true });
    return alter(`${typeChange(table, before, newType)}; ${setMark}`, before);
  }
  // Rather than fail at what the user has built on the column, a sink that can leaves out a stray value.
  const isStray = !target.isMirror && !target.isOfQuery && !isNumberType(type);
  if (isStray && (await isReliedOn(connection, table, name))) return;
  // PostgreSQL cannot change the type of a column that a view uses.
  if (await hasViewOn(connection, table, name)) {
    const mustWiden = target.hasSourceColumns || wouldChange(before, rows);
    if (mustWiden) throw await usedByView(connection, table, name, { type: newType });
    return;
  }
  const losesKeys =
    newType === 'text' &&
    !target.hasSourceColumns &&
    change.sql === undefined &&
    isRespelledKey(before, target.keys);
  if (losesKeys && (await connection.query(`SELECT 1 FROM ${table} LIMIT 1`)).length > 0) {
    throw new RowRejected(
      `the key '${name}' is no ${before.sqlType}, and as text the stored keys would not be found again; give all keys one type`,
    );
  }
  await alter(`${typeChange(table, before, newType)}; ${setMark}`, before);
}

export function commentOnColumn(table: string, name: string, mark: string | null): string {
  const comment = mark === null ? 'NULL' : `'${mark.replaceAll("'", "''")}'`;
  return `COMMENT ON COLUMN ${table}.${quoteName(name)} IS ${comment}`;
}

/**
 * The actions of ALTER TABLE that give a table its key. A primary key takes no null.
 * Without one, a publication needs the whole row as the replica identity.
 */
export function addKey({ keys, hasNullableKey }: TableKey): string {
  if (keys.length === 0) return 'REPLICA IDENTITY FULL';
  if (!hasNullableKey) return `ADD PRIMARY KEY (${nameList(keys)})`;
  return `ADD UNIQUE (${nameList(keys)}), REPLICA IDENTITY FULL`;
}

/** Whether the column, if it kept its type, might round or reinterpret a value of these rows. */
function wouldChange(column: TableColumn, rows: readonly Row[]): boolean {
  const created = createdType(column) ?? (column.sqlType === 'numeric' ? UNLIMITED : null);
  return created === null || rows.some((row) => !fits(row.get(column.name) ?? NULL, created));
}

/** The settings keep the converted values from depending on the session's precision and time zone. */
export function typeChange(table: string, column: TableColumn, type: string): string {
  return `SET LOCAL extra_float_digits = 3; SET LOCAL TimeZone = 'UTC';
    ALTER TABLE ${table} ALTER COLUMN ${quoteName(column.name)} TYPE ${type} USING ${converted(column, type)};
    SET LOCAL TimeZone TO DEFAULT`;
}

/** The expression that converts a column's values to `type`. */
function converted({ name, sqlType: oldType }: TableColumn, type: string): string {
  const column = quoteName(name);
  if (type === 'jsonb') return `to_jsonb(${column})`;
  // A direct cast may need no rewrite. Others go through text, or a double would be rounded to 15 digits.
  if (differsOnlyInSize(oldType, type)) return `${column}::${type}`;
  if (!oldType.startsWith('money')) return `${column}::text::${type}`;
  // The text of money has a currency symbol.
  const numericType = oldType.replace('money', 'numeric');
  return `${column}::${numericType}::text::${type}`;
}

/** Fails unless `type` is the name of a type. It comes from another server, and will be put into SQL. */
export async function checkTypeName(connection: Connection, type: string): Promise<void> {
  await connection.query('SELECT $1::regtype', [type]);
}
