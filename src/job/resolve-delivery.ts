import type { JobSpec } from './job-spec.ts';

export interface ResolvedDelivery {
  readonly exactlyOnce: boolean;
  /** What was decided for the user, one message each. */
  readonly notes: readonly string[];
}

/**
 * An aggregate is rebuilt from its logged inputs when its process dies, and it can tell which inputs it
 * has had only while its producers number them for good. At-least-once does neither: it would allow
 * repeats and lose whole counts. So a job with an aggregate is exactly-once, which keeps both promises.
 */
export function resolveDelivery({
  exactlyOnce,
  stages,
}: Pick<JobSpec, 'exactlyOnce' | 'stages'>): ResolvedDelivery {
  const aggregate = stages.find(({ type }) => type === 'aggregate');
  if (exactlyOnce || aggregate === undefined) return { exactlyOnce, notes: [] };
  const note = `the job runs with exactly-once processing although \`exactlyOnce\` is false, because the aggregate ${aggregate.name} needs it to recover its state after a crash`;
  return { exactlyOnce: true, notes: [note] };
}
