/**
 * Keeps the other results of a job current if the table of one view rejects a row, is gone or may no longer be written.
 *
 * The engine's tables commit together, so none can be left out. The failure therefore asks for a rebuild
 * (`job/wider-types.ts`) that gives the view to the server. That creates a missing table, and reports one
 * that it cannot write as stale.
 */
import { Fault } from '../../core/index.ts';
import { ownsRows, type SinkSpec, sinkSpecs, viewsOf } from '../../job/index.ts';
import type { ConnectorContext } from '../connector.ts';
import type { TableFindings } from './table-findings.ts';

type Context = Pick<ConnectorContext<unknown, SinkSpec>, 'url' | 'spec' | 'job'> & {
  readonly checked?: unknown;
};

/**
 * `failure`, with that request if the server can take the table over and other results depend on it.
 * @param from the offset of the batch that has failed
 */
export function withViewMoved(failure: Fault, context: Context, from: number): Fault {
  const { url, spec, job, checked } = context;
  if (job === undefined || !(checked as TableFindings | undefined)?.fitsServer) return failure;
  // If a new version fails before its switch, the old one keeps running.
  if (job.spec.replaces !== undefined && from === 0) return failure;
  const sinks = sinkSpecs(job.spec);
  const view = viewsOf(job.spec.queries).find(({ path }) => path === spec.view);
  if (view === undefined || sinks.length === 1 || !sinks.every(ownsRows)) return failure;
  const [problem] = String(failure.parameters.problem).split('; '); // without the remedy
  const failedViews = { [view.path]: view.digest };
  const request = { table: url, problem, columns: Object.entries(failedViews), failedViews };
  const parameters = { ...failure.parameters, wider: JSON.stringify(request) };
  return new Fault(failure.code, parameters, failure.cause);
}
