import type { JobSpec } from './job-spec.ts';

export interface ResolvedDelivery {
  readonly exactlyOnce: boolean;
  /** What was decided for the user, one message each. */
  readonly notes: readonly string[];
}

/**
 * Makes a job with an aggregate exactly-once, even if the user has asked for at-least-once. After a crash, an
 * aggregate recovers its state from its log and relies on the sequence numbers of its input. At-least-once has
 * neither, so whole counts would be lost.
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
