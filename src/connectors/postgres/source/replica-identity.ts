/**
 * Checks that a table can be published safely. It needs a *replica identity*, the columns that
 * identify a changed row: PostgreSQL refuses UPDATE and DELETE on a published table without one.
 */
import { holds } from '../client/catalog.ts';
import type { Connection } from '../client/connection.ts';
import { tableTree } from './table-state.ts';

export interface IdentityProblem {
  /** With the remedy. */
  readonly problem: string;
  /** Whether publishing the table makes the application's updates and deletes fail. */
  readonly breaksWrites: boolean;
}

/** Whether `i` is the index that identifies the rows of table `c`. */
const IS_IDENTITY = `i.indrelid = c.oid AND indisvalid AND indimmediate
  AND CASE relreplident WHEN 'i' THEN indisreplident WHEN 'd' THEN indisprimary ELSE false END`;

/** Only the tables that hold rows count: a partition does not inherit its parent's setting. */
export async function identityProblem(
  connection: Connection,
  oid: number,
  version: number,
): Promise<IdentityProblem | null> {
  const [found] = await connection.queryCatalog<{ name: string; generated: string | null }>(
    `WITH RECURSIVE ${tableTree(oid)}, leaves AS (
       SELECT c.oid::regclass AS name, relreplident = 'f' OR i.indrelid IS NOT NULL AS has_identity,
         (SELECT min(attname::text) FROM pg_attribute
          WHERE attrelid = c.oid AND attgenerated <> '' AND NOT attisdropped
            AND (attnum = ANY (indkey) OR relreplident = 'f' AND ${version >= 18})) AS generated
       FROM tree JOIN pg_class c USING (oid) LEFT JOIN pg_index i ON ${IS_IDENTITY}
       WHERE relkind = 'r')
     SELECT name, generated FROM leaves WHERE NOT has_identity OR generated IS NOT NULL
     ORDER BY has_identity LIMIT 1`,
  );
  if (found === undefined) return null;
  const { name, generated } = found;
  if (generated === null) {
    const orFull = (await mayHaveFullIdentity(connection, oid))
      ? `, or run ALTER TABLE ${name} REPLICA IDENTITY FULL`
      : '';
    const problem = `${name} has no usable replica identity, so publishing it makes UPDATE and DELETE fail; add a primary key${orFull}`;
    return { problem, breaksWrites: true };
  }
  const problem = `the replica identity of ${name} includes the generated column ${generated}, which is not replicated; use a key without it as the identity`;
  return { problem, breaksWrites: version >= 18 };
}

/** Since PostgreSQL 18, an unpublished generated column in the identity makes UPDATE and DELETE fail. */
function mayHaveFullIdentity(connection: Connection, oid: number): Promise<boolean> {
  return holds(
    connection,
    `current_setting('server_version_num')::int < 180000 OR NOT EXISTS (
       SELECT FROM pg_attribute WHERE attrelid = ${oid} AND attgenerated <> '' AND NOT attisdropped)`,
  );
}

/**
 * What identifies the rows of a partitioned table. Only a primary key carries over to new
 * partitions.
 */
export async function partitionedIdentity(
  connection: Connection,
  oid: number,
): Promise<'primary key' | 'index' | null> {
  const has = (condition: string) =>
    holds(
      connection,
      `EXISTS (SELECT FROM pg_class c, pg_index i WHERE c.oid = ${oid} AND ${condition})`,
    );
  if (await has('indrelid = c.oid AND indisprimary AND indimmediate')) return 'primary key';
  return (await has(IS_IDENTITY)) ? 'index' : null;
}

/** Whether a migration, such as one that builds a new primary key, keeps all writers out anyway. */
export function isLockedExclusively(connection: Connection, oid: number): Promise<boolean> {
  return holds(
    connection,
    `EXISTS (WITH RECURSIVE ${tableTree(oid)}
       SELECT FROM pg_locks JOIN tree ON relation = tree.oid JOIN pg_database d ON d.oid = database
       WHERE datname = current_database() AND mode = 'AccessExclusiveLock')`,
  );
}
