/**
 * What a followed source keeps on the server: a replication slot and, unless the user names one, a
 * publication. Both can harm the database, so they are checked before they are created and while
 * the job runs.
 *
 * 1. PostgreSQL refuses UPDATE and DELETE on a published table that has no replica identity. Such a
 *    table is never published, and if it loses its identity, the publication is dropped.
 * 2. A slot makes the server retain its log. It becomes permanent only when the snapshot is stored,
 *    and is dropped when the job can no longer resume.
 */
import { isFault, reasonOf, sleep } from '../../core/index.ts';
import { failed } from '../external/errors.ts';
import { quoteTable } from './address.ts';
import { holds, type TableDefinition } from './catalog.ts';
import { Connection, serverError } from './connection.ts';
import { type Lsn, parseLsn } from './pgoutput.ts';
import type { CheckedSource, SourceContext } from './source-options.ts';

/** For `pg_copy_logical_replication_slot` and `publish_via_partition_root`. */
const SERVER_VERSION_MIN = 13;
const DROP_RETRY_MS = 50;
const START_OVER = 'start over with --restart';

type SlotOwner = Pick<SourceContext, 'url' | 'jobName' | 'id'>;

/** Also the name of the job's own publication. It has only the characters that a slot allows. */
export function slotName({ jobName, id }: SlotOwner): string {
  return `rainstorm_${jobName
    .toLowerCase()
    .replace(/[^a-z0-9]/g, '_')
    .slice(0, 15)}_${id}`;
}

export function publicationName(context: SourceContext): string {
  return context.options.publication ?? slotName(context);
}

/** Checks, without changing anything, that the table can be followed safely. */
export async function checkFollowing(
  context: SourceContext,
  connection: Connection,
  table: TableDefinition,
): Promise<void> {
  const isOwn = context.options.publication === undefined;
  const version = `current_setting('server_version_num')::int >= ${SERVER_VERSION_MIN}0000`;
  const ofTable = (condition: string) =>
    `(SELECT ${condition} FROM pg_class WHERE oid = ${table.oid})`;
  const requirements = [
    [version, `following needs PostgreSQL ${SERVER_VERSION_MIN} or later; upgrade the server`],
    ['NOT pg_is_in_recovery()', 'the server is a standby; connect to the primary'],
    [
      "current_setting('wal_level') = 'logical'",
      'following needs logical replication; set wal_level = logical and restart the server',
    ],
    [
      "current_setting('synchronous_standby_names') NOT LIKE '%*%'",
      'synchronous_standby_names has a *, so every commit could wait for this job; list the standbys by name',
    ],
    [
      "(SELECT count(*) FROM pg_replication_slots) + 2 <= current_setting('max_replication_slots')::int",
      'following needs two free replication slots to start; drop unused slots, or raise max_replication_slots',
    ],
    [
      ofTable(
        "relpersistence = 'p' AND (relkind = 'p' OR relkind = 'r' AND NOT EXISTS (SELECT FROM pg_inherits WHERE inhparent = oid))",
      ),
      'views, unlogged tables and tables with inheritance children cannot be followed; read it without `follow`',
    ],
    [
      String(!table.hasRowSecurity),
      'row-level security hides rows from the snapshot, but not their changes; connect as a user with BYPASSRLS',
    ],
    [
      isOwn
        ? ofTable(
            "pg_has_role(relowner, 'USAGE') AND has_database_privilege(current_database(), 'CREATE')",
          )
        : 'true',
      'publishing the table needs its owner, with CREATE on the database; connect as that user, or name an existing publication with the option `publication`',
    ],
  ];
  for (const [condition, problem] of requirements) {
    if (!(await holds(connection, condition))) throw failed(context, problem);
  }
  const problem = isOwn
    ? await identityProblem(connection, table.oid)
    : await publicationProblem(context, connection, table.oid);
  if (problem !== null) throw failed(context, problem);
  (await Connection.open(context, { isReplication: true })).close();
}

/** Why publishing the table, or one of its partitions, would break updates and deletes (1). */
async function identityProblem(connection: Connection, oid: number): Promise<string | null> {
  const [found] = await connection.query(
    `SELECT c.oid::regclass AS name FROM pg_class c JOIN pg_class root ON root.oid = $1::oid
     WHERE (c.oid = root.oid OR c.oid IN (SELECT relid FROM pg_partition_tree(root.oid) WHERE isleaf))
       AND NOT (c.relreplident = root.relreplident AND (
         c.relreplident = 'f' AND c.relkind = 'r'
         OR EXISTS (SELECT FROM pg_index WHERE indrelid = c.oid AND indisvalid AND indimmediate
                    AND CASE c.relreplident WHEN 'i' THEN indisreplident WHEN 'n' THEN false ELSE indisprimary END)))
     LIMIT 1`,
    [oid],
  );
  if (found === undefined) return generatedIdentityProblem(connection, oid);
  const problem = `${found.name} has no usable replica identity, so publishing it would make UPDATE and DELETE fail`;
  return `${problem}; add a primary key, or run ALTER TABLE ${found.name} REPLICA IDENTITY FULL (a partitioned table needs a primary key, and the same identity in all partitions)`;
}

/** Changes lack generated columns. PostgreSQL 18 refuses updates even if a full identity has one. */
async function generatedIdentityProblem(connection: Connection, oid: number) {
  const [found] = await connection.query(
    `SELECT attname AS name FROM pg_attribute JOIN pg_class c ON c.oid = attrelid
     WHERE attrelid = $1 AND attgenerated <> '' AND NOT attisdropped AND CASE relreplident
       WHEN 'f' THEN current_setting('server_version_num')::int >= 180000
       ELSE EXISTS (SELECT FROM pg_index WHERE indrelid = attrelid AND attnum = ANY (indkey)
                    AND CASE relreplident WHEN 'i' THEN indisreplident ELSE indisprimary END) END`,
    [oid],
  );
  if (found === undefined) return null;
  return `the table's replica identity includes the generated column ${found.name}, which is not replicated; use a key without it as the identity`;
}

async function publicationProblem(context: SourceContext, connection: Connection, oid: number) {
  const name = publicationName(context);
  // Row filters and column lists are read through JSON, because older servers lack their columns.
  const isWhole = await holds(
    connection,
    `EXISTS (SELECT FROM pg_publication_tables JOIN pg_namespace n ON nspname = schemaname
               JOIN pg_class c ON relnamespace = n.oid AND relname = tablename
             WHERE pubname = $1 AND c.oid = $2)
     AND NOT EXISTS (SELECT FROM pg_publication_rel r JOIN pg_publication p ON p.oid = prpubid
                     WHERE pubname = $1 AND prrelid = $2
                       AND coalesce(to_jsonb(r) ->> 'prqual', to_jsonb(r) ->> 'prattrs') IS NOT NULL)`,
    [name, oid],
  );
  if (isWhole) return null;
  return `the publication ${name} does not exist, or does not publish the whole table; create it without a row filter or column list`;
}

/** Drops the slot of an incomplete start, and publishes the table. */
export async function prepareSlot(context: CheckedSource, connection: Connection): Promise<void> {
  await dropSlot(context, connection);
  const name = slotName(context);
  if (context.options.publication !== undefined) return;
  if (await holds(connection, 'EXISTS (SELECT FROM pg_publication WHERE pubname = $1)', [name]))
    return;
  const problem = await identityProblem(connection, context.checked.oid);
  if (problem !== null) throw failed(context, problem);
  await connection.query(
    `SET LOCAL lock_timeout = '5s';
     CREATE PUBLICATION ${name} FOR TABLE ${quoteTable(context.checked)} WITH (publish_via_partition_root)`,
  );
}

/**
 * Checks that every change after `from` can still be read, and returns the end of the server's log.
 * Without this check, the server would skip missing changes silently.
 */
export async function checkSlot(
  context: CheckedSource,
  connection: Connection,
  from: Lsn,
): Promise<Lsn> {
  const { oid } = context.checked;
  const name = slotName(context);
  const identity = context.options.publication ? null : await identityProblem(connection, oid);
  if (identity !== null) {
    await dropSlotAndPublication(context, connection);
    throw failed(context, `stopped following, because ${identity}; then ${START_OVER}`);
  }
  const [slot] = await connection.query(
    `SELECT confirmed_flush_lsn AS confirmed, wal_status AS status, pg_current_wal_lsn() AS current
     FROM pg_replication_slots WHERE slot_name = $1`,
    [name],
  );
  const lose = (cause: string) =>
    failed(context, `${cause}, so changes would be missed; ${START_OVER}`);
  if (slot === undefined) throw lose(`the replication slot ${name} no longer exists`);
  if (slot.status === 'lost') throw lose(`the server has invalidated the replication slot ${name}`);
  if (parseLsn(slot.confirmed) > from) throw lose(`another client has advanced the slot ${name}`);
  if (parseLsn(slot.current) < from) throw lose('the server has been reset to an earlier state');
  if ((await publicationProblem(context, connection, oid)) !== null) {
    throw lose(
      `the table has been dropped, or removed from the publication ${publicationName(context)}`,
    );
  }
  return parseLsn(slot.current);
}

/** Removes everything that the source has created on the server (2). */
export async function releaseSlot(context: SourceContext): Promise<void> {
  try {
    const connection = await Connection.open(context);
    await dropSlotAndPublication(context, connection).finally(() => connection.close());
  } catch (error) {
    const reason = isFault(error) ? (error.parameters.reason ?? error.parameters.problem) : null;
    const problem = `cannot drop the replication slot (${reason ?? reasonOf(error)})`;
    throw failed(
      context,
      `${problem}; the server retains its log until you run: ${cleanupSql(context)}`,
      error,
    );
  }
}

export function slotNote(context: SlotOwner): string {
  const slot = `the job keeps the replication slot ${slotName(context)} for ${context.url}`;
  const cost = "the server's log grows while the job is not running";
  return `${slot}, so ${cost}; \`rainstorm stop ${context.jobName} --now\` ends the job and drops the slot`;
}

export function handedOverSlot(context: SlotOwner & Pick<SourceContext, 'options'>): {
  what: string;
  note: string;
} {
  const what = `the replication slot ${slotName(context)} for ${context.url}`;
  const remedy = `if you never restore this savepoint, run: ${cleanupSql(context)}`;
  return {
    what,
    note: `${what} is kept for the restored job, and the server's log grows until then; ${remedy}`,
  };
}

function cleanupSql(context: SlotOwner & Pick<SourceContext, 'options'>): string {
  const name = slotName(context);
  const publication = context.options.publication ? '' : ` DROP PUBLICATION ${name};`;
  return `SELECT pg_drop_replication_slot('${name}');${publication}`;
}

async function dropSlotAndPublication(context: SourceContext, connection: Connection) {
  await connection.endOlderSessions();
  await connection.query(`DROP PUBLICATION IF EXISTS ${slotName(context)}`);
  await dropSlot(context, connection);
}

/** A session that has just been terminated holds the slot for a moment longer. */
async function dropSlot(context: SourceContext, connection: Connection): Promise<void> {
  const sql =
    'SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = $1';
  for (let waitMs = DROP_RETRY_MS; ; waitMs *= 2) {
    try {
      await connection.query(sql, [slotName(context)]);
      return;
    } catch (error) {
      if (serverError(error)?.code !== '55006' || waitMs > 2000) throw error;
      await sleep(context.clock, waitMs, context.signal);
    }
  }
}
