/** A stage that runs SQL: its `run` is a file NAME.sql, or `INLINE_QUERY` with the query as its last argument. */
import type { JobSpec } from './job-spec.ts';

/** Messages show it in place of a file name. */
export const INLINE_QUERY = 'the query';

export function isQuery(run: string): boolean {
  return run === INLINE_QUERY || run.endsWith('.sql');
}

/** Whether the job is nothing but a query. */
export function isQueryJob({ stages }: JobSpec): boolean {
  return stages.every(({ run, protocol }) => protocol === 'none' || isQuery(run));
}
