/** Takes a snapshot of a sink's table. */
import type { SinkSpec } from '../../../job/index.ts';
import type { CheckedContext } from '../../connector.ts';
import type { PinnedTable } from '../../pinned-rows.ts';
import { parseAddress, quoteTable } from '../client/address.ts';
import { Connection } from '../client/connection.ts';
import type { ConnectionOptions } from '../client/connection-options.ts';
import { serverVersion, withoutTimeouts } from '../source/source-sessions.ts';
import { countedRows } from './counted-rows.ts';
import { withSortedItems } from './open-orders.ts';

export async function pinTable(
  context: CheckedContext<ConnectionOptions, SinkSpec, { readonly schema: string }>,
): Promise<PinnedTable> {
  const table = quoteTable({ schema: context.checked.schema, table: parseAddress(context).table });
  const connection = await Connection.open(context);
  const version = await serverVersion(connection);
  // The settings last for the transaction, because the session may belong to a pooler.
  await connection.query(
    `BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; ${withoutTimeouts('LOCAL', version)};
     SELECT FROM ${table} LIMIT 0`,
  );
  return {
    async *rows(view, formats, orders) {
      for (const setting of Object.entries(formats))
        await connection.query('SELECT set_config($1, $2, true)', setting);
      yield* countedRows(connection, withSortedItems(table, view, orders), view);
    },
  };
}
