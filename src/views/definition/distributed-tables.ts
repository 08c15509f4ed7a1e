/**
 * Finds the tables that Citus manages. They look ordinary, but their rows are in *shards*, usually
 * on other servers, so this server's log has no changes of them.
 */
import type { Catalog } from '../session.ts';

/** An SQL condition. `distributedTables` may run only where it holds. */
export const HAS_CITUS = "pg_catalog.to_regclass('pg_catalog.pg_dist_partition') IS NOT NULL";

/** Their OIDs, in order. The query has no parameters, so a replication connection can run it. */
export async function distributedTables(catalog: Pick<Catalog, 'queryCatalog'>): Promise<number[]> {
  const rows = await catalog.queryCatalog(
    'SELECT logicalrelid::oid AS oid FROM pg_catalog.pg_dist_partition ORDER BY 1',
  );
  return rows.map(({ oid }) => Number(oid));
}
