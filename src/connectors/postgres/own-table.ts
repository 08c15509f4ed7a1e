/** Creates a sink's table from its first rows, and adapts it to later ones. */
import { type Field, type Row, RowRejected } from '../sql/row.ts';
import { nameList, quoteName } from '../sql/statements.ts';
import { OWN_TABLE_MARK } from '../sql/table-settings.ts';
import { nameProblem, quoteTable, type TableName } from './address.ts';
import { describeTable, type TableDefinition } from './catalog.ts';
import { COLUMN_TYPES } from './column-input.ts';
import type { Connection } from './connection.ts';
import { BEGIN } from './write-transaction.ts';

const SYSTEM_COLUMNS = ['tableoid', 'xmin', 'cmin', 'xmax', 'cmax', 'ctid'];
/** Marks a column that has only had nulls, so that its first value can still choose the type. */
const UNTYPED_MARK = 'RainStorm sets the type of this column from its first value';

export function isOwnTable(table: TableDefinition | null): boolean {
  return table === null || table.comment === OWN_TABLE_MARK;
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
  target: TableName & { readonly keys: readonly string[] },
  known: TableDefinition | null,
  rows: readonly Row[],
): Promise<TableDefinition | null> {
  const kinds = firstKinds(rows);
  if (known !== null && changesFor(known, kinds).length === 0) return known;
  await lockDefinition(connection, target);
  const current = await describeTable(connection, target);
  if (!isOwnTable(current)) return current;
  const table = quoteTable(target);
  // Changing a type rewrites the table, which may take long however small the batch is.
  await connection.query('SET LOCAL statement_timeout = 0');
  const run = (sql: string) => connection.query(sql, [], null);
  if (current === null) {
    await run(`CREATE TABLE ${table} (); COMMENT ON TABLE ${table} IS '${OWN_TABLE_MARK}'`);
  }
  for (const { name, kind, exists } of changesFor(current, kinds)) {
    const [column, type] = [quoteName(name), COLUMN_TYPES[kind]];
    if (!exists) await run(`ALTER TABLE ${table} ADD COLUMN ${column} ${type}`);
    else if (type !== 'text' && (await canChangeType(connection, table, name))) {
      await run(`ALTER TABLE ${table} ALTER COLUMN ${column} TYPE ${type} USING NULL`);
    }
    const comment = kind === 'null' ? `'${UNTYPED_MARK}'` : 'NULL';
    await run(`COMMENT ON COLUMN ${table}.${column} IS ${comment}`);
  }
  if (current === null && target.keys.length > 0) {
    await run(`ALTER TABLE ${table} ADD PRIMARY KEY (${nameList(target.keys)})`);
  }
  await connection.query('SET LOCAL statement_timeout TO DEFAULT');
  return describeTable(connection, target);
}

/** For each field, the kind of its first value that is not null. */
function firstKinds(rows: readonly Row[]): Map<string, Field['kind']> {
  const kinds = new Map<string, Field['kind']>();
  for (const row of rows) {
    for (const [name, { kind }] of row) {
      if ((kinds.get(name) ?? 'null') === 'null') kinds.set(name, kind);
    }
  }
  return kinds;
}

/** The columns to add, and those that get their first value. */
function changesFor(table: TableDefinition | null, kinds: ReadonlyMap<string, Field['kind']>) {
  const columns = new Map(table?.columns.map((column) => [column.name, column]));
  return [...kinds].flatMap(([name, kind]) => {
    const column = columns.get(name);
    if (column === undefined) {
      checkColumnName(name);
      return [{ name, kind, exists: false }];
    }
    const isUntyped = column.comment === UNTYPED_MARK && column.typeName === 'text';
    return isUntyped && kind !== 'null' ? [{ name, kind, exists: true }] : [];
  });
}

function checkColumnName(name: string): void {
  const isReserved = name === '' || SYSTEM_COLUMNS.includes(name);
  const problem = isReserved ? `PostgreSQL allows no column named '${name}'` : nameProblem(name);
  if (problem !== null) throw new RowRejected(`${problem}; rename the field`);
}

/** False if another client has filled the column, or a view or an index uses it. */
async function canChangeType(connection: Connection, table: string, name: string) {
  await connection.query(`LOCK TABLE ${table}`);
  const [{ used }] = await connection.query(
    `SELECT EXISTS (SELECT FROM ${table} WHERE ${quoteName(name)} IS NOT NULL)
       OR EXISTS (SELECT FROM pg_depend JOIN pg_attribute ON attrelid = refobjid AND attnum = refobjsubid
                  WHERE refobjid = $1::regclass AND attname = $2) AS used`,
    [table, name],
    null,
  );
  return used === 'f';
}
