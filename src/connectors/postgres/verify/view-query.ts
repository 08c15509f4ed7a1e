/** How `verify --source` has PostgreSQL compute a view that the engine follows. */
import type { StoredView } from '../../../job/index.ts';
import {
  findDefinition,
  type PreparedView,
  prepareView,
  readSteadily,
} from '../../../views/index.ts';
import { failed } from '../../external/errors.ts';
import type { OpenOrders } from '../../pinned-rows.ts';
import { Connection } from '../client/connection.ts';
import { whenUnlocked } from '../client/when-unlocked.ts';
import { readView } from '../source/followed-view.ts';
import type { SourceContext } from '../source/source-options.ts';

/** In `rows`, each materialized view stands for its definition. */
export interface ViewQuery extends Pick<PreparedView, 'rows' | 'searchPath'> {
  readonly openOrders: OpenOrders;
}

/** @throws CONNECTOR_FAILED if the view has another definition by now */
export async function readViewQuery(context: SourceContext, view: StoredView): Promise<ViewQuery> {
  const openOrders = await checkDefinition(context, view);
  const name = { schema: view.schema, table: view.name };
  const connection = await Connection.open(context);
  return readSteadily(connection, name, async () => {
    const found = await findDefinition(connection, name);
    if (found === null) throw redefined(context, view);
    const prepared = await whenUnlocked(context, () => prepareView(connection, found.oid));
    return { ...prepared, openOrders };
  }).finally(() => connection.close());
}

/** @throws CONNECTOR_FAILED if the view has another definition by now */
export async function checkDefinition(
  context: SourceContext,
  view: StoredView,
): Promise<OpenOrders> {
  const state = await readView(context, { schema: view.schema, table: view.name });
  if (state.kind !== 'found' || state.view.digest !== view.digest) throw redefined(context, view);
  return state.openOrders;
}

function redefined(context: SourceContext, { name }: StoredView): Error {
  const problem = `the view ${name} no longer has the definition that the job follows`;
  return failed(context, `${problem}; try again once the job has been rebuilt`);
}
