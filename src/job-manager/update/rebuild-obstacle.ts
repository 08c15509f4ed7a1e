/** Whether a job could compute its results again from all that it has read. This changes nothing. */
import type { Clock } from '../../core/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import { type JobPlan, namesTable, sinkSpecs, withSinks } from '../../job/index.ts';
import type { JobOperators } from '../package/operators.ts';
import { connectorHost } from '../resolve/external-systems.ts';
import { isFollowed } from '../results/open-results.ts';
import { consumedInput } from '../runs/consumed-input.ts';
import { withSwitchedSinks } from '../runs/existing-tables.ts';
import { inheritanceOf, lostRows, planRebuild } from '../runs/rebuild.ts';
import { sinksWithoutPlan } from '../runs/row-holders.ts';
import { obstacleInPlan, obstacleInSources } from './obstacles.ts';

export interface RebuildOptions {
  readonly fs: FileSystem;
  readonly operators: JobOperators;
  readonly clock: Clock;
}

export async function rebuildObstacle(
  options: RebuildOptions,
  plan: JobPlan,
): Promise<string | null> {
  const reloaded = plan.spec.sources.find(({ reload }) => reload?.everyMs !== undefined);
  if (reloaded !== undefined) return `the earlier versions of ${reloaded.file} are gone`;
  if (!isFollowed(plan)) return ofBoundedJob(options.fs, plan);
  const switched = withSwitchedSinks(plan.spec, { sources: [], sinks: [] });
  // The job only upserts into these tables. They are no streams, but it cannot tell its rows from others.
  const shared = sinksWithoutPlan(switched)
    .map(({ file }) => file)
    .filter(namesTable);
  const sinks = sinkSpecs(switched).map((sink) =>
    shared.includes(sink.file) ? { ...sink, ofQuery: true, isMaintained: true } : sink,
  );
  const spec = withSinks(switched, sinks);
  const reason = obstacleInPlan({ ...plan, spec }) ?? (await ofFollowedInput(options, plan));
  if (reason !== null) return reason;
  if (shared.length === 0) return null;
  return `an untyped query cannot replace the rows of ${shared[0]} (declare its input with types=, then use \`update --rebuild\` while it runs)`;
}

async function ofFollowedInput(options: RebuildOptions, plan: JobPlan): Promise<string | null> {
  const { fs } = options;
  const found = await inheritanceOf(fs, plan);
  if ('obstacle' in found) return found.obstacle;
  return obstacleInSources({ fs, host: connectorHost(options, plan.id) }, plan, plan.spec);
}

async function ofBoundedJob(fs: FileSystem, plan: JobPlan): Promise<string | null> {
  const input = await consumedInput(fs, plan);
  if ('gone' in input) return lostRows(input.gone);
  const { savepoint: _, ...spec } = plan.spec;
  const own = await planRebuild(fs, { ...plan, spec });
  if ('obstacle' in own) return own.obstacle;
  if (!('obstacle' in (await planRebuild(fs, plan)))) return null;
  return 'its sinks may hold results from before its savepoint';
}
