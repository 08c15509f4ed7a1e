import {
  isElastic,
  isPipe,
  type JobPlan,
  producersOf,
  sourcesOfStage,
  stageOf,
  upstreamOf,
} from '../../job/index.ts';
import type { TaskContext } from './task-context.ts';

type Whose = Pick<TaskContext, 'plan' | 'attempt'>;

/** Index of the task (stage, index) among the producers of a task, or -1. */
export function producerIndex({ plan, attempt }: Whose, stage: number, index: number): number {
  let base = 0;
  for (const from of producersOf(plan, attempt.stage)) {
    const { tasks } = stageOf(plan, from);
    if (from === stage) return index < tasks ? base + index : -1;
    base += tasks;
  }
  return -1;
}

/** How many producers a task has. */
export function producerCount({ plan, attempt }: Whose): number {
  let sum = 0;
  for (const from of producersOf(plan, attempt.stage)) sum += stageOf(plan, from).tasks;
  return sum;
}

/**
 * Whether the sources of `plan` are taken one after the other, as `python3 FILE.py a b c` reads them. For a stream
 * with an aggregate the order counts: a window that closes by the newest of several files misses the records that the
 * others still have. Sources that may never end are taken as they come, and so are all where keys can move: until a
 * task has taken in what it got of each source, the first one might have to wait for the others.
 */
export function takesInOrder(plan: JobPlan, stage: number): boolean {
  const { sources, stages } = plan.spec;
  const read = sourcesOfStage(plan.spec, stage);
  const readsOnlySources = producersOf(plan, stage).every((from) => from === 0);
  if (!readsOnlySources || read.length === 1 || isElastic(plan, stage)) return false;
  if (sources.some(({ file, follow }) => follow || isPipe(file))) return false;
  return stages.some(({ protocol, type }, i) => {
    const isReached = i + 1 === stage || upstreamOf(stages, i + 1).includes(stage);
    return isReached && protocol === 'batch' && type === 'aggregate';
  });
}
