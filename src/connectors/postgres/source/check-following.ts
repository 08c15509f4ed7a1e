/**
 * Checks at submission that a table can be followed through logical replication: the server's
 * settings, the kind of table, the user's privileges and the publication. The job creates its own
 * publication unless the user names one.
 */
import { warning, warningLine } from '../../../core/index.ts';
import { failed } from '../../external/errors.ts';
import { holds, type TableDefinition } from '../client/catalog.ts';
import type { Connection } from '../client/connection.ts';
import { checkReplication } from '../client/shared-sessions.ts';
import { identityProblem, partitionedIdentity } from './replica-identity.ts';
import { publicationName } from './slot-names.ts';
import type { SourceContext } from './source-options.ts';
import { serverVersion } from './source-sessions.ts';
import {
  type FoundTable,
  omittedActions,
  type PublicationState,
  readTableState,
  unpublishedColumns,
  unreportedRows,
} from './table-state.ts';

/** For `pg_copy_logical_replication_slot` and `publish_via_partition_root`. */
const SERVER_VERSION_MIN = 13;

type Omissions = Pick<FoundTable, 'unpublished' | 'omittedChanges'>;

interface Requirement {
  /** An SQL expression that must be true. */
  readonly condition: string;
  /** The error message if it is not. */
  readonly problem: string;
}

/**
 * Checks, without changing anything, that the table can be followed safely. Returns what its
 * publication leaves out.
 */
export async function checkFollowing(
  context: SourceContext & { note(text: string): void },
  connection: Connection,
  table: TableDefinition,
): Promise<Omissions> {
  const ownsPublication = context.options.publication === undefined;
  const version = await serverVersion(connection);
  for (const { condition, problem } of requirements(context, table, version)) {
    if (!(await holds(connection, condition))) throw failed(context, problem);
  }
  const watched = { table, publication: publicationName(context), version };
  const state = await readTableState(connection, watched);
  const unreported = unreportedRows(state, table);
  if (unreported !== null) throw failed(context, unreported);
  if (ownsPublication) {
    const found = await identityProblem(connection, table.oid, version);
    if (found !== null) throw failed(context, found.problem);
    if (table.kind === 'p') await checkNewPartitions(context, connection, table);
  }
  const unpublished = ownsPublication ? [] : await unpublishedColumns(connection, watched);
  if (unpublished === null) {
    throw failed(
      context,
      `the publication ${watched.publication} does not exist, or does not publish the whole table; create it without a row filter, and for a partitioned table with publish_via_partition_root`,
    );
  }
  await checkReplication(context);
  return omissionsOf(unpublished, ownsPublication ? null : state.publication);
}

function requirements(
  context: SourceContext,
  table: TableDefinition,
  version: number,
): Requirement[] {
  const ofTable = (condition: string) =>
    `(SELECT ${condition} FROM pg_class WHERE oid = ${table.oid})`;
  const isReplicable = ofTable(
    "relpersistence = 'p' AND (relkind = 'p' OR relkind = 'r' AND NOT EXISTS (SELECT FROM pg_inherits WHERE inhparent = oid))",
  );
  const mayPublish = ofTable(
    "pg_has_role(relowner, 'USAGE') AND has_database_privilege(current_database(), 'CREATE')",
  );
  const isView = ['v', 'm'].includes(table.kind);
  return [
    {
      condition: String(version >= SERVER_VERSION_MIN),
      problem: `following needs PostgreSQL ${SERVER_VERSION_MIN} or later; upgrade the server`,
    },
    {
      condition: 'NOT pg_is_in_recovery()',
      problem: 'the server is a standby; connect to the primary',
    },
    {
      condition: "current_setting('wal_level') = 'logical'",
      problem:
        'following needs logical replication; set wal_level = logical and restart the server',
    },
    {
      condition:
        "(SELECT count(*) FROM pg_replication_slots) + 2 <= current_setting('max_replication_slots')::int",
      problem:
        'following needs two free replication slots to start; drop unused slots, or raise max_replication_slots',
    },
    {
      condition: isReplicable,
      problem: isView
        ? `only a query can follow a view; name it there, as in SELECT * FROM '${context.url}', or read it without \`follow\``
        : 'foreign tables, unlogged tables and tables with inheritance children cannot be followed; read it without `follow`',
    },
    {
      condition: String(!table.hasRowSecurity),
      problem:
        'row-level security hides rows from the snapshot, but not their changes; connect as a user with BYPASSRLS',
    },
    {
      condition: context.options.publication === undefined ? mayPublish : 'true',
      problem:
        'publishing the table needs its owner, with CREATE on the database; connect as that user, or name an existing publication with the option `publication`',
    },
  ];
}

function omissionsOf(unpublished: readonly string[], named: PublicationState | null): Omissions {
  const omittedChanges = named === null ? [] : omittedActions(named);
  return {
    ...(unpublished.length > 0 && { unpublished }),
    ...(omittedChanges.length > 0 && { omittedChanges }),
  };
}

async function checkNewPartitions(
  context: SourceContext & { note(text: string): void },
  connection: Connection,
  table: TableDefinition,
): Promise<void> {
  const identity = await partitionedIdentity(connection, table.oid);
  if (identity === 'primary key') return;
  const problem = `${table.table} has no primary key, so a new partition has no usable replica identity, and publishing it makes UPDATE and DELETE fail`;
  if (identity === null) throw failed(context, `${problem}; add a primary key`);
  context.note(warningLine(warning('PARTITION_NEEDS_IDENTITY', { table: table.table })));
}
