/** Finds out, without changing anything, how a view can be kept current. */
import { isFault } from '../../../core/index.ts';
import type { StoredView } from '../../../job/index.ts';
import { failed } from '../../external/errors.ts';
import type { FoundView, ViewMethods } from '../../view-methods.ts';
import { parseAddress } from '../client/address.ts';
import { describeTable, holds, loginOf } from '../client/catalog.ts';
import type { Connection } from '../client/connection.ts';
import { borrow, giveBack } from '../client/shared-sessions.ts';
import { checkFollowing } from '../source/check-following.ts';
import { readView } from '../source/followed-view.ts';
import type { SourceContext } from '../source/source-options.ts';
import { placeholderOf } from './placeholder.ts';

const MISSING: ViewMethods['engine'] = {
  kind: 'missing',
  problem: 'the view or its definition has been dropped or renamed; create it again',
  reason: 'it was missing when the job was rebuilt',
};

/**
 * The methods for the view that the URL of a source names; null for a table. The engine may still
 * refuse the view when it compiles the job. A missing view has methods only if the job has `followed` it.
 */
export async function findView(
  context: SourceContext,
  followed?: StoredView,
): Promise<ViewMethods | null> {
  const name = parseAddress(context);
  const state = await readView(context, name);
  if (state.kind === 'missing' && followed === undefined) return null;
  const connection = await borrow(context);
  try {
    const relation = await describeTable(connection, name);
    const isTable = relation !== null && !['v', 'm'].includes(relation.kind);
    if (isTable) return null;
    const login = await loginOf(connection);
    if (state.kind === 'missing' || relation === null) {
      if (followed === undefined) return null;
      const outline = { schema: followed.schema, table: followed.name, columns: followed.columns };
      return {
        engine: MISSING,
        placeholder: placeholderOf(context, outline, login.database),
        login,
      };
    }
    const engine =
      state.kind === 'found' ? await ifFollowable(context, connection, state.view) : state;
    const drawback = state.kind === 'found' ? state.drawback : null;
    return {
      engine,
      drawback,
      placeholder: placeholderOf(context, relation, login.database),
      login,
    };
  } finally {
    giveBack(context, connection);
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
