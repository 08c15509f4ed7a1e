/**
 * Keeps a job running whose source can no longer follow a base table of a view, whatever the cause: the
 * table has been dropped, it has lost a column, its key or a privilege, or the slot is gone.
 *
 * 1. The failure asks for a rebuild. That looks at each view again, and gives those that are missing or
 *    refused to the server. The others start from a new snapshot.
 * 2. If the same views lose the same table again, they go to the server even if nothing refuses them.
 * 3. A third failure ends the job, since those views need the engine.
 */
import { Fault, isFault } from '../../../core/index.ts';
import {
  readWiderTypes,
  type StoredView,
  viewsOf,
  viewsOver,
  type WiderTypes,
} from '../../../job/index.ts';
import type { SourceOptions } from '../../source.ts';
import { Connection } from '../client/connection.ts';
import type { SourceContext } from './source-options.ts';

type Request = Pick<WiderTypes, 'table' | 'columns' | 'problem' | 'failedViews'>;

/** The error to fail the source with. @throws if the database refuses connections, which no rebuild would change */
export async function withRebuildRequest(
  error: unknown,
  { context, task }: { readonly context: SourceContext; readonly task: SourceOptions },
): Promise<unknown> {
  if (!isFault(error, 'CONNECTOR_FAILED') || error.parameters.wider !== undefined) return error;
  const table = String(error.parameters.url);
  const views = viewsOver(viewsOf(task.plan.spec.queries), table);
  if (views.length === 0) return error;
  (await Connection.open(context)).close();
  const [problem] = String(error.parameters.problem).split(';'); // without the remedy
  const requests = await readWiderTypes(task.fs, task.plan.id);
  const earlier = requests.filter(({ job }) => job !== task.plan.id);
  const request = rebuildRequest({ table, problem }, views, earlier);
  if (request === null) return error;
  return new Fault(
    error.code,
    { ...error.parameters, wider: JSON.stringify(request) },
    error.cause,
  );
}

/** @param earlier the requests of the jobs that this one has rebuilt */
export function rebuildRequest(
  loss: Pick<Request, 'table' | 'problem'>,
  views: readonly Pick<StoredView, 'path' | 'digest'>[],
  earlier: readonly Request[],
): Request | null {
  const digests = views.map(({ path, digest }) => [path, digest] as const);
  const isSameLoss = ({ table, columns }: Request): boolean =>
    table === loss.table && digests.every((view, i) => String(columns[i]) === String(view));
  const losses = earlier.filter(isSameLoss).length;
  if (losses >= 2) return null;
  // A request is granted only if it differs from the previous one.
  const columns = [...digests, ['losses', String(losses)] as const];
  return { ...loss, columns, ...(losses === 1 && { failedViews: Object.fromEntries(digests) }) };
}
