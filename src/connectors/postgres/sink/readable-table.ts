/** Reads a sink's table for `sql/table-contents.ts`. */
import type { SinkSpec } from '../../../job/index.ts';
import type { CheckedContext } from '../../connector.ts';
import { timedOut } from '../../external/errors.ts';
import { nameList } from '../../sql/statements.ts';
import type { ReadableTable } from '../../sql/table-contents.ts';
import { PROGRESS_TABLE } from '../../sql/table-settings.ts';
import { parseAddress, quoteTable } from '../client/address.ts';
import { describeTable, holds } from '../client/catalog.ts';
import { Connection } from '../client/connection.ts';
import type { ConnectionOptions } from '../client/connection-options.ts';
import { lastingLock } from '../client/lasting-lock.ts';

/** The text of a row must not depend on the defaults of its server. */
const SETTINGS = `SET LOCAL DateStyle = ISO; SET LOCAL TimeZone = 'UTC'; SET LOCAL IntervalStyle = iso_8601;
  SET LOCAL extra_float_digits = 3; SET LOCAL bytea_output = hex; SET LOCAL statement_timeout = '2min'`;

export async function readingTable<T>(
  context: CheckedContext<ConnectionOptions, SinkSpec, { readonly schema: string }>,
  use: (table: ReadableTable) => Promise<T>,
): Promise<T | null> {
  const { schema } = context.checked;
  const connection = await Connection.open(context);
  try {
    const table = await describeTable(connection, { schema, table: parseAddress(context).table });
    if (table === null) return null;
    const lock = await lastingLock(context, connection, table, 'read');
    if (lock !== null) throw timedOut(context, lock);
    const progress = await describeTable(connection, { schema, table: PROGRESS_TABLE });
    await connection.query(`BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; ${SETTINGS}`);
    const columns = await connection.queryCatalog(
      `SELECT attname FROM pg_attribute WHERE attrelid = $1 AND attnum > 0 AND NOT attisdropped
       AND has_column_privilege(attrelid, attnum, 'SELECT') ORDER BY attnum`,
      [table.oid],
    );
    const name = quoteTable(table);
    return await use({
      id: name,
      name,
      progress: progress && quoteTable(progress),
      columns: columns.map(({ attname }) => attname),
      hidesRows: await holds(connection, 'row_security_active($1::oid)', [table.oid]),
      query: (sql, values) => connection.query(sql, values),
      digest: (names) => digestOf(connection, name, names),
    });
  } finally {
    connection.close();
  }
}

/** The sum of the first 64 bits of each row's hash. */
async function digestOf(
  connection: Connection,
  table: string,
  columns: readonly string[],
): Promise<string> {
  const hash = `encode(sha256(convert_to(ROW(${nameList(columns)})::text, 'UTF8')), 'hex')`;
  const [{ digest }] = await connection.query(
    `SELECT coalesce(sum(('x' || left(${hash}, 16))::bit(64)::bigint), 0) AS digest FROM ${table}`,
  );
  return digest;
}
