/**
 * The table of a followed view shares its enums with the view. Once a label has been renamed, the table
 * refuses the old one, which the query's state and its undelivered results still have. Only a rebuild
 * replaces both.
 */
import type { TableDefinition } from '../client/catalog.ts';
import { serverError } from '../client/connection.ts';
import { needsRebuild } from '../source/queried-columns.ts';
import { FIRST_USER_OID } from './catalog-cache.ts';
import { hasType } from './column-types.ts';
import type { Target } from './sink-session.ts';

/** The request for a rebuild if a write has failed on a renamed label; otherwise null. */
export function renamedLabel(
  error: unknown,
  table: TableDefinition | null,
  { context, viewTypes }: Target,
): Error | null {
  const server = serverError(error);
  if (server?.routine !== 'enum_in' || table === null || viewTypes === undefined) return null;
  // Another enum than the view's may never have had the label.
  const hasOtherType = table.columns.some((column) => {
    const viewType = viewTypes.get(column.name);
    return viewType !== undefined && column.type >= FIRST_USER_OID && !hasType(column, viewType);
  });
  if (hasOtherType) return null;
  const problem = `a result has a label that its enum no longer has (${server.message})`;
  // An equal request is not granted twice in a row, so a failure with another cause ends the job.
  return needsRebuild(context, [[table.table, server.message]], problem);
}
