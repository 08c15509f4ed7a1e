/**
 * Keeps a job running whose source can no longer follow a base table of a view, whatever the cause: the
 * table has been dropped, it has lost a column, its key or a privilege, or the slot is gone.
 *
 * 1. The failure asks for a rebuild. That looks at each view again, and gives those that are missing or
 *    refused to the server. The others start from a new snapshot.
 * 2. If the same views lose the same table again, they go to the server even if nothing refuses them.
 * 3. A third loss in a row ends the job, since those views need the engine.
 * 4. Once the job has recovered, the count begins again. The limits only keep it from rebuilding without end.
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

/** A job that streams changes has recovered once its last loss is this old (4). */
const RECOVERY_MS = 3_600_000;
/** The same for one that is still at its snapshot, which may take long and be the cause of each loss. */
const SNAPSHOT_RECOVERY_MS = 7 * 24 * RECOVERY_MS;

type Request = Pick<WiderTypes, 'table' | 'columns' | 'problem' | 'failedViews' | 'loss'>;

interface Loss extends Pick<Request, 'table' | 'problem'> {
  readonly wall: number;
  /** The job has got past its snapshot. */
  readonly hasStreamed: boolean;
}

/** The error to fail the source with. @throws if the database refuses connections, which no rebuild would change */
export async function withRebuildRequest(
  error: unknown,
  { context, task }: { readonly context: SourceContext; readonly task: SourceOptions },
  { hasStreamed }: Pick<Loss, 'hasStreamed'>,
): Promise<unknown> {
  if (!isFault(error, 'CONNECTOR_FAILED') || error.parameters.wider !== undefined) return error;
  const table = String(error.parameters.url);
  const views = viewsOver(viewsOf(task.plan.spec.queries), table);
  if (views.length === 0) return error;
  (await Connection.open(context)).close();
  const [problem] = String(error.parameters.problem).split(';'); // without the remedy
  const requests = await readWiderTypes(task.fs, task.plan.id);
  const earlier = requests.filter(({ job }) => job !== task.plan.id);
  const loss = { table, problem, wall: context.clock.wall(), hasStreamed };
  const request = rebuildRequest(loss, views, earlier);
  if (request === null) return error;
  return new Fault(
    error.code,
    { ...error.parameters, wider: JSON.stringify(request) },
    error.cause,
  );
}

/** @param earlier the requests of the jobs that this one has rebuilt */
export function rebuildRequest(
  { table, problem, wall, hasStreamed }: Loss,
  views: readonly Pick<StoredView, 'path' | 'digest'>[],
  earlier: readonly Request[],
): Request | null {
  const digests = views.map(({ path, digest }) => [path, digest] as const);
  const isSameLoss = (request: Request): boolean =>
    request.table === table &&
    digests.every((view, i) => String(request.columns[i]) === String(view));
  const losses = earlier.filter(isSameLoss);
  const last = losses.at(-1)?.loss;
  const recoveryMs = hasStreamed ? RECOVERY_MS : SNAPSHOT_RECOVERY_MS;
  const inRow = last === undefined || wall - last.wall >= recoveryMs ? 1 : last.inRow + 1;
  if (inRow > 2) return null;
  // A request is granted only if it differs from the previous one.
  const columns = [...digests, ['losses', String(losses.length)] as const];
  const request = { table, problem, columns, loss: { wall, inRow } };
  return inRow === 1 ? request : { ...request, failedViews: Object.fromEntries(digests) };
}
