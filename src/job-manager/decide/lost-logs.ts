/** A job that `rainstorm recover` has failed can only be started over. */
import { type Fault, fault } from '../../core/index.ts';
import { sinkSpecs } from '../../job/index.ts';
import type { Permissions } from './command.ts';
import type { EarlierJob } from './facts.ts';

/** Null unless the command would rely on logs that may have a gap. */
export function obstacleInLostLogs(
  earlier: Pick<EarlierJob, 'view' | 'plan'> | null,
  { verb, restart, overwrite, replaceRows }: Permissions,
): Fault | null {
  if (earlier?.view.cause?.hasLostLogs !== true) return null;
  // The checks that keep a new run from repeating or skipping results read those logs too.
  const sinks = sinkSpecs(earlier.plan.spec);
  const keepsResults = sinks.some(
    ({ connector, again }) =>
      connector !== undefined || again === 'append' || again === 'new-files',
  );
  if (verb === 'run' && restart && (overwrite || replaceRows || !keepsResults)) return null;
  return fault('JOB_LOGS_LOST', { name: earlier.view.name });
}
