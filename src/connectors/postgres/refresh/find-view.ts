/** Finds out, without changing anything, how a view can be kept current. */
import { isFault } from '../../../core/index.ts';
import type { FoundView, ViewMethods } from '../../connector.ts';
import { failed } from '../../external/errors.ts';
import { parseAddress } from '../client/address.ts';
import { describeTable, holds, loginOf } from '../client/catalog.ts';
import { Connection } from '../client/connection.ts';
import { checkFollowing } from '../source/check-following.ts';
import { readView } from '../source/followed-view.ts';
import type { SourceContext } from '../source/source-options.ts';
import { placeholderOf } from './placeholder.ts';

/**
 * The methods for the view that the URL of a source names; null for a table. The engine may still
 * refuse the view when it compiles the job.
 */
export async function findView(context: SourceContext): Promise<ViewMethods | null> {
  const name = parseAddress(context);
  const state = await readView(context, name);
  if (state.kind === 'missing') return null;
  const connection = await Connection.open(context);
  try {
    const relation = await describeTable(connection, name);
    if (relation === null) return null;
    const login = await loginOf(connection);
    const engine =
      state.kind === 'found' ? await ifFollowable(context, connection, state.view) : state;
    return { engine, placeholder: placeholderOf(context, relation, login.database), login };
  } finally {
    connection.close();
  }
}

/** The engine needs the rows and the changes of every base table. */
async function ifFollowable(
  context: SourceContext,
  connection: Connection,
  view: FoundView,
): Promise<ViewMethods['engine']> {
  for (const { url, table } of view.tables) {
    try {
      await checkBaseTable({ ...context, url }, connection);
    } catch (error) {
      if (!isFault(error, 'CONNECTOR_FAILED')) throw error;
      const cause = `for its table ${table}, ${error.parameters.problem}`;
      const problem = `cannot follow the view ${view.schema}.${view.name}: ${cause}`;
      const [reason] = cause.split(';'); // without the remedy
      return { kind: 'refused', problem, reason };
    }
  }
  return { kind: 'found', view };
}

async function checkBaseTable(context: SourceContext, connection: Connection): Promise<void> {
  const table = await describeTable(connection, parseAddress(context));
  if (table === null) return; // the check of its source reports that
  const mayRead =
    "(has_any_column_privilege($1::oid, 'SELECT') AND has_schema_privilege($2, 'USAGE'))";
  if (!(await holds(connection, mayRead, [table.oid, table.schema])))
    throw failed(context, 'the user lacks the SELECT privilege; grant it');
  await checkFollowing({ ...context, note: () => undefined }, connection, table);
}
