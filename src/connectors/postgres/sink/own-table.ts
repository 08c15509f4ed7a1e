/** Creates a sink's table from its first rows, and adapts it to later ones. */
import type { DataType, MirroredColumns } from '../../../job/index.ts';
import { TableObstacle } from '../../sql/sql-table.ts';
import { nameList, quoteName } from '../../sql/statements.ts';
import { OWN_TABLE_MARK } from '../../sql/table-settings.ts';
import { NULL, type Row, RowRejected } from '../../types/row.ts';
import { nameProblem, quoteTable, type TableName } from '../client/address.ts';
import { describeTable, holds, type TableColumn, type TableDefinition } from '../client/catalog.ts';
import type { Connection } from '../client/connection.ts';
import { differsOnlyInSize, mirroredType, typeForSource } from './mirror-types.ts';
import {
  columnComment,
  commonType,
  createdType,
  fits,
  NUMERIC,
  outgrows,
  sqlType,
  widerType,
} from './sink-types.ts';
import { isUnmarked, typeForValues, typeWithoutLimit } from './value-types.ts';
import { BEGIN } from './write-transaction.ts';

const SYSTEM_COLUMNS = ['tableoid', 'xmin', 'cmin', 'xmax', 'cmax', 'ctid'];
/** Marks a column that has only had nulls, so that its first value can still choose the type. */
export const UNTYPED_MARK = 'RainStorm sets the type of this column from its first value';

/** Runs the statements that alter one column, or add one if there is no `before`. */
export type Alter = (sql: string, before?: TableColumn) => Promise<void>;

/** Locks the table for ALTER TABLE, which may change the type of `column` (`table-locks.ts`). @throws BeginAgain */
export type Lock = (column?: string) => Promise<void>;

export interface Altering {
  readonly lock: Lock;
  readonly alter: Alter;
}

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

export interface TableKey {
  readonly keys: readonly string[];
  readonly hasNullableKey?: boolean;
}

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
  await connection.query('SELECT pg_advisory_xact_lock(hashtext($1))', [quoteTable(name)]);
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
  { lock, alter }: Altering,
): Promise<TableDefinition | null> {
  if (known !== null && changesFor(known, rows, target).length === 0) return known;
  await lockDefinition(connection, target);
  const current = await describeTable(connection, target);
  if (!isOwnTable(current)) return current;
  const table = quoteTable(target);
  if (current === null) {
    await connection.query(
      `CREATE TABLE ${table} (); COMMENT ON TABLE ${table} IS '${OWN_TABLE_MARK}'`,
    );
  }
  for (const { name, type, kind, sql = sqlType(type) } of changesFor(current, rows, target)) {
    const column = quoteName(name);
    const before = current?.columns.find((each) => each.name === name);
    const mark = type.kind === 'null' ? UNTYPED_MARK : columnComment(type);
    const comment = (text: string | null): string =>
      `COMMENT ON COLUMN ${table}.${column} IS ${text === null ? 'NULL' : `'${text}'`}`;
    const isOnlyComment = kind === 'retype' && sql === 'text';
    if (current !== null && !isOnlyComment) await lock(before?.name);
    if (before === undefined) {
      await alter(`ALTER TABLE ${table} ADD COLUMN ${column} ${sql}; ${comment(mark)}`);
    } else if (kind === 'retype') {
      const isChanged = !isOnlyComment && (await canChangeType(connection, table, name));
      const change = typeChange(table, name, sql, converted(before, sql));
      await alter(isChanged ? `${change}; ${comment(mark)}` : comment(null), before);
    } else if (!(await hasViewOn(connection, table, name))) {
      const value = sql === 'jsonb' ? `to_jsonb(${column})` : converted(before, sql);
      await alter(`${typeChange(table, name, sql, value)}; ${comment(mark)}`, before);
    } else if (target.hasSourceColumns || wouldChange(before, rows)) {
      throw await usedByView(connection, table, name, sql);
    }
  }
  if (current === null) await connection.query(`ALTER TABLE ${table} ${addKey(target)}`);
  return describeTable(connection, target);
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

/** Whether the sink would write a value that does not fit the column, instead of rejecting it. */
function isUnchecked(column: TableColumn, { isMirror, isOfQuery }: Widening): boolean {
  return isMirror || (isOfQuery === true && isUnmarked(column));
}

function wouldChange(column: TableColumn, rows: readonly Row[]): boolean {
  const created = createdType(column) ?? (column.sqlType === 'numeric' ? NUMERIC : null);
  return created === null || rows.some((row) => !fits(row.get(column.name) ?? NULL, created));
}

function typeChange(table: string, column: string, type: string, value: string): string {
  return `SET LOCAL extra_float_digits = 3; SET LOCAL TimeZone = 'UTC';
    ALTER TABLE ${table} ALTER COLUMN ${quoteName(column)} TYPE ${type} USING ${value};
    SET LOCAL TimeZone TO DEFAULT`;
}

/** A direct cast may need no rewrite, but would round a double to 15 digits. The text of money has a currency symbol. */
function converted({ name, sqlType: now }: TableColumn, type: string): string {
  const column = quoteName(name);
  if (differsOnlyInSize(now, type)) return `${column}::${type}`;
  return `${column}${now.startsWith('money') ? `::${now.replace('money', 'numeric')}` : ''}::text::${type}`;
}

/** Gives the columns of a mirror the types of its source. It has rows only if another table refers to them. */
export async function retypeMirror(
  connection: Connection,
  definition: TableDefinition,
  { columns }: MirroredColumns,
  { lock, alter }: Altering,
): Promise<void> {
  const table = quoteTable(definition);
  for (const [name, type] of columns) {
    const known = definition.columns.find((each) => each.name === name);
    if (known === undefined || known.sqlType === type) continue;
    await lockDefinition(connection, definition);
    await lock(name);
    if (await hasViewOn(connection, table, name)) {
      if (differsOnlyInSize(known.sqlType, type)) continue;
      throw await usedByView(connection, table, name, type);
    }
    await checkTypeName(connection, type);
    await alter(
      `${typeChange(table, name, type, converted(known, type))};
       COMMENT ON COLUMN ${table}.${quoteName(name)} IS NULL`,
      known,
    );
  }
}

/** The types with which a mirror keeps its rows, and takes those of a source that has these columns. */
export function widenedColumns(
  definition: TableDefinition,
  { columns }: MirroredColumns,
): MirroredColumns {
  const types = new Map(columns);
  return {
    columns: definition.columns.map((column) => [
      column.name,
      typeForSource(column, types.get(column.name) ?? column.sqlType),
    ]),
  };
}

/** For text that comes from another server. The cast accepts only the name of a type. */
export async function checkTypeName(connection: Connection, type: string): Promise<void> {
  await connection.query('SELECT $1::regtype', [type]);
}

async function usedByView(
  connection: Connection,
  table: string,
  column: string,
  type: string,
): Promise<Error> {
  const user = await userOfColumn(connection, table, column);
  return new TableObstacle(
    `the column '${column}' must become ${type}, but ${user} uses it; drop that`,
  );
}

/**
 * Replaces the table's primary key, if it has one, with a unique constraint. It has one if an earlier release created it,
 * or if a source column was `NOT NULL` then.
 */
export async function allowNullKeys(
  connection: Connection,
  target: TableName & { readonly keys: readonly string[] },
  lock: Lock,
): Promise<void> {
  const table = quoteTable(target);
  const [primary] = await connection.query(
    "SELECT conname FROM pg_constraint WHERE contype = 'p' AND conrelid = $1::regclass",
    [table],
  );
  if (primary === undefined) return;
  const [user] = await connection.query(
    `SELECT coalesce('view ' || ev_class::regclass, pg_describe_object(classid, objid, 0)) AS name
     FROM pg_constraint k JOIN pg_depend ON deptype = 'n' AND (refclassid, refobjid) IN (
         ('pg_constraint'::regclass, k.oid), ('pg_class'::regclass, conindid))
       LEFT JOIN pg_rewrite r ON classid = 'pg_rewrite'::regclass AND r.oid = objid
     WHERE contype = 'p' AND conrelid = $1::regclass ORDER BY 1 LIMIT 1`,
    [table],
  );
  if (user !== undefined) {
    throw new TableObstacle(
      `a result has a null key, so the primary key must become a unique constraint, but the ${user.name} depends on it; drop that`,
    );
  }
  await lock();
  const nullable = target.keys.map((key) => `ALTER COLUMN ${quoteName(key)} DROP NOT NULL`);
  await connection.query(
    `SET LOCAL statement_timeout = 0;
     ALTER TABLE ${table} DROP CONSTRAINT ${quoteName(primary.conname)};
     ALTER TABLE ${table} ${nullable}, ${addKey({ keys: target.keys, hasNullableKey: true })};
     SET LOCAL statement_timeout TO DEFAULT`,
  );
}

interface Change {
  /** `retype` is for a column that gets its first value, and `widen` for a value that its column cannot hold. */
  readonly kind: 'add' | 'retype' | 'widen';
  readonly name: string;
  readonly type: DataType;
  /** The new type of a mirrored column, which needs no comment. */
  readonly sql?: string;
}

export function changesFor(
  table: TableDefinition | null,
  rows: readonly Row[],
  widening: Widening,
): Change[] {
  const { isOfQuery, hasSourceColumns } = widening;
  const columns = new Map(table?.columns.map((column) => [column.name, column]));
  const names = new Set<string>();
  for (const row of rows) for (const name of row.keys()) names.add(name);
  return [...names].flatMap((name): Change[] => {
    const column = columns.get(name);
    const fields = () => rows.map((row) => row.get(name) ?? NULL);
    const viewType = widening.viewTypes?.get(name);
    if (viewType !== undefined)
      return column ? [] : [{ kind: 'add', name, type: { kind: 'string' }, sql: viewType }];
    if (column === undefined) {
      checkColumnName(name);
      return [{ kind: 'add', name, type: commonType(fields()) }];
    }
    if (column.comment === UNTYPED_MARK && column.typeName === 'text') {
      const type = commonType(fields());
      return type.kind === 'null' ? [] : [{ kind: 'retype', name, type }];
    }
    if (hasSourceColumns) {
      const sql = mirroredType(column, fields());
      return sql === null ? [] : [{ kind: 'widen', name, type: NUMERIC, sql }];
    }
    const isOfValues = isUnchecked(column, widening);
    const wider = isOfValues
      ? typeForValues(column, fields())
      : isOfQuery
        ? widerType(column, fields())
        : null;
    // Another scale would rewrite the table.
    if (wider?.kind === 'decimal' && column.typeName === 'numeric')
      return [{ kind: 'widen', name, type: NUMERIC }];
    if (wider !== null) return [{ kind: 'widen', name, type: wider }];
    const sql = isOfValues ? typeWithoutLimit(column, fields()) : null;
    if (sql !== null) return [{ kind: 'widen', name, type: NUMERIC, sql }];
    const created = createdType(column);
    const isNarrow = created !== null && fields().some((field) => outgrows(field, created));
    return isNarrow ? [{ kind: 'widen', name, type: NUMERIC }] : [];
  });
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

/** False if another client has filled the column, or a view or an index uses it. Lock the table first. */
async function canChangeType(connection: Connection, table: string, name: string) {
  await connection.query('SET LOCAL statement_timeout = 0');
  const [{ used }] = await connection.query(
    `SELECT EXISTS (SELECT FROM ${table} WHERE ${quoteName(name)} IS NOT NULL)
       OR EXISTS (SELECT FROM pg_depend JOIN pg_attribute ON attrelid = refobjid AND attnum = refobjsubid
                  WHERE refobjid = $1::regclass AND attname = $2) AS used`,
    [table, name],
  );
  await connection.query('SET LOCAL statement_timeout TO DEFAULT');
  return used === 'f';
}

/** Whether anything uses the column that PostgreSQL does not rebuild for a new type, as it does indexes and constraints. */
export async function hasViewOn(
  connection: Connection,
  table: string,
  name: string,
): Promise<boolean> {
  return (await userOfColumn(connection, table, name)) !== null;
}

/** One of them, such as `the view totals`; null if there is none. */
export async function userOfColumn(
  connection: Connection,
  table: string,
  name: string,
): Promise<string | null> {
  const [found] = await connection.query(
    `SELECT coalesce('view ' || ev_class::regclass, pg_describe_object(classid, objid, 0)) AS name
     FROM pg_depend JOIN pg_attribute ON attrelid = refobjid AND attnum = refobjsubid
       LEFT JOIN pg_rewrite r ON classid = 'pg_rewrite'::regclass AND r.oid = objid AND ev_type = '1'
     WHERE refobjid = $1::regclass AND attname = $2
       AND classid NOT IN ('pg_class'::regclass, 'pg_constraint'::regclass)
     ORDER BY 1 LIMIT 1`,
    [table, name],
  );
  return found === undefined ? null : `the ${found.name}`;
}
