/** The current backlog and state size of a node's tasks, for metrics. */
import type { TaskCounts } from './counts.ts';

const gauges = [
  'unreadRecords',
  'stateKeys',
  'stateBytes',
] as const satisfies readonly (keyof TaskCounts)[];

/** The sums over the tasks of one stage. A gauge that none of them reports is absent. */
export type StageGauges = { readonly job: string; readonly stage: string } & {
  [Name in (typeof gauges)[number]]?: number;
};

export function sumGauges(
  tasks: readonly { readonly job: string; readonly stage: string; readonly counts: TaskCounts }[],
): StageGauges[] {
  const stages = new Map<string, StageGauges>();
  for (const { job, stage, counts } of tasks) {
    const key = JSON.stringify([job, stage]);
    const sums = stages.get(key) ?? { job, stage };
    stages.set(key, sums);
    for (const name of gauges) {
      if (counts[name] !== undefined) sums[name] = (sums[name] ?? 0) + counts[name];
    }
  }
  return [...stages.values()];
}
