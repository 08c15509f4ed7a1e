/** A scheduled run ends when it has caught up with its sources. If it has state, the next run continues that. */
import type { SourceSpec } from './endpoint-specs.ts';
import type { JobSpec } from './job-spec.ts';

/** Whether the job leaves its totals, joins and open windows to the next run. */
export function keepsState({ stateGeneration }: Pick<JobSpec, 'stateGeneration'>): boolean {
  return stateGeneration !== undefined;
}

/** Whether the steps must expect further records of a source, in this run or the next. */
export function isEndless(spec: Pick<JobSpec, 'stateGeneration'>, source: SourceSpec): boolean {
  return source.follow || (keepsState(spec) && source.reload === undefined);
}
