/** The connector's hooks for a source that stands for a view which the server computes. */
import { isFault, reasonOf } from '../../../core/index.ts';
import type { PlannedRefresh } from '../../../job/index.ts';
import { findDefinition, planRefresh } from '../../../views/index.ts';
import type { SourceConnector } from '../../connector.ts';
import { parseAddress, type TableName, tableTarget } from '../client/address.ts';
import { databaseIdentity } from '../client/catalog.ts';
import { Connection } from '../client/connection.ts';
import { type KnownDatabase, recognizeDatabase, systemIdentity } from '../client/identity.ts';
import { borrow, giveBack } from '../client/shared-sessions.ts';
import { whenUnlocked } from '../client/when-unlocked.ts';
import { ownPublication } from '../source/slot-names.ts';
import { type PostgresSourceOptions, sourceOptions } from '../source/source-options.ts';
import { replicationObstacle } from './change-feed.ts';
import { pinView } from './pinned-view.ts';
import { PLACEHOLDER_FIELDS } from './placeholder.ts';
import { publicationOf, RefreshSource } from './refresh-source.ts';

interface CheckedView extends TableName, KnownDatabase {
  /** The method at submission. A running job plans it again. */
  readonly refresh: PlannedRefresh;
}

/** The job looks for a missing view until it returns. `findView` keeps a new job from naming one. */
const WHILE_MISSING: PlannedRefresh = {
  kind: 'timer',
  key: [],
  reason: 'the view has been dropped or renamed',
  estimatedCost: null,
  missingIndexes: [],
  innerMaterializedViews: [],
};

export const serverViewConnector: SourceConnector<PostgresSourceOptions, CheckedView> = {
  options: sourceOptions,
  target: tableTarget,
  guarantee: () => 'exactly-once',

  async check(context) {
    const connection = await borrow(context);
    try {
      const name = parseAddress(context);
      const view = await findDefinition(connection, name);
      const { schema, table } = view ?? name;
      const database = await databaseIdentity(connection);
      const found = { schema, table, database, system: await systemIdentity(connection) };
      if (view === null) return { ...found, refresh: WHILE_MISSING };
      const refresh = await whenUnlocked(context, () =>
        planRefresh(connection, view.oid, publicationOf(context), () =>
          replicationObstacle(context).catch(reasonOf),
        ),
      ).catch((error: unknown) => {
        if (!context.isRebuild || !isFault(error, 'CONNECTOR_FAILED')) throw error;
        // The other views continue, and the running job reports this one as stale.
        return { ...WHILE_MISSING, reason: String(error.parameters.problem) };
      });
      return { ...found, refresh };
    } finally {
      giveBack(context, connection);
    }
  },

  recognize: recognizeDatabase,

  declare: async () => PLACEHOLDER_FIELDS,

  views: { pinView },

  open: (context, task, others = []) => RefreshSource.open([{ context, task }, ...others]),

  mustFinish: true,

  /** Its replication slot is temporary, and ends with its session. */
  async release(context) {
    const connection = await Connection.open(context);
    try {
      await connection.endOlderSessions();
      await connection.query(`DROP PUBLICATION IF EXISTS ${ownPublication(context)}`);
    } finally {
      connection.close();
    }
  },
};
