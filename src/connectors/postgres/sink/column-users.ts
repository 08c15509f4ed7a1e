/**
 * Finds the database objects that keep a sink from altering a column. PostgreSQL rebuilds indexes and
 * constraints for a new type, but refuses the change if a view, trigger or policy uses the column.
 *
 * Throughout, `table` is a quoted name.
 */

import { definitionNameOf } from '../../../views/index.ts';
import { TableObstacle } from '../../sql/sql-table.ts';
import { quoteName } from '../../sql/statements.ts';
import { holds, rowsSatisfy } from '../client/catalog.ts';
import type { Connection } from '../client/connection.ts';

/** Whether another client has filled a column in which the sink has stored only nulls. Lock the table first. */
export async function isFilled(
  connection: Connection,
  table: string,
  name: string,
): Promise<boolean> {
  await connection.query('SET LOCAL statement_timeout = 0');
  const hasValues = `EXISTS (SELECT FROM ${table} WHERE ${quoteName(name)} IS NOT NULL)`;
  const isFound = await rowsSatisfy(connection, hasValues);
  await connection.query('SET LOCAL statement_timeout TO DEFAULT');
  return isFound;
}

/** Whether anything but a key or a plain index uses the column, such as a view, a foreign key or an expression. */
export function isReliedOn(connection: Connection, table: string, name: string): Promise<boolean> {
  const isUsed = `EXISTS (
    SELECT FROM pg_depend JOIN pg_attribute ON attrelid = refobjid AND attnum = refobjsubid
      LEFT JOIN pg_constraint k ON classid = 'pg_constraint'::regclass AND k.oid = objid
      LEFT JOIN pg_index ON classid = 'pg_class'::regclass AND indexrelid = objid
    WHERE refobjid = $1::regclass AND attname = $2 AND coalesce(contype::text, '') NOT IN ('p', 'u', 'n')
      AND (indexrelid IS NULL OR indexprs IS NOT NULL OR indpred IS NOT NULL))`;
  return holds(connection, isUsed, [table, name]);
}

/** Whether a view or a similar object uses the column. */
export async function hasViewOn(
  connection: Connection,
  table: string,
  name: string,
): Promise<boolean> {
  return (await userOfColumn(connection, table, name)) !== null;
}

/**
 * An object that keeps the column from changing its type, such as `the view totals`; null if there is none.
 * @param migratesReaders leaves out reader views, which the sink of a followed view creates again
 */
export async function userOfColumn(
  connection: Connection,
  table: string,
  name: string,
  { migratesReaders = false } = {},
): Promise<string | null> {
  const [found] = await connection.queryCatalog(
    `SELECT coalesce('view ' || ev_class::regclass, pg_describe_object(classid, objid, 0)) AS name
     FROM pg_depend JOIN pg_attribute ON attrelid = refobjid AND attnum = refobjsubid
       LEFT JOIN pg_rewrite r ON classid = 'pg_rewrite'::regclass AND r.oid = objid AND ev_type = '1'
     WHERE refobjid = $1::regclass AND attname = $2
       AND classid NOT IN ('pg_class'::regclass, 'pg_constraint'::regclass)
       AND NOT (${migratesReaders} AND ${definitionNameOf('ev_class')} IS NOT NULL)
     ORDER BY 1 LIMIT 1`,
    [table, name],
  );
  return found === undefined ? null : `the ${found.name}`;
}

/** The error for a column that must become `type`, but cannot. */
export async function usedByView(
  connection: Connection,
  table: string,
  column: string,
  { type, mayStayText = false }: { readonly type: string; readonly mayStayText?: boolean },
): Promise<Error> {
  const user = (await userOfColumn(connection, table, column)) ?? 'a constraint or an index';
  const alternative = mayStayText ? ", or remove the column's comment to keep it as text" : '';
  return new TableObstacle(
    `the column '${column}' must become ${type}, but ${user} uses it; drop that${alternative}`,
  );
}
