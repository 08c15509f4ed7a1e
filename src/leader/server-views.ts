/** The views of a running job that PostgreSQL refreshes, as their source tasks report them. */
import type { ViewRefresh } from '../wire/index.ts';
import type { JobRun } from './state.ts';

export interface ServerViews {
  /** Absent for a job without such views, and for one that is not running. */
  readonly serverViews?: readonly ViewRefresh[];
}

export function viewServerViews({ attempts }: JobRun): ServerViews {
  const serverViews = [...attempts.values()].flatMap(({ gauge }) => gauge.views ?? []);
  return serverViews.length === 0 ? {} : { serverViews };
}

/** One warning for each stale table. */
export function describeStaleViews({ serverViews = [] }: ServerViews): string[] {
  return serverViews.flatMap(({ table, problem }) =>
    problem === null ? [] : `${table} is stale: ${problem}`,
  );
}
