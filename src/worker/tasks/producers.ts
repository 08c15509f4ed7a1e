import {
  isBundled,
  type JobPlan,
  producersOf,
  readerOfSource,
  sendingSources,
  sourcesOfStage,
  stageOf,
  type TaskRef,
  tasksOf,
} from '../../job/index.ts';
import type { Readers } from '../channels/bundle-order.ts';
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

/** Whether a stage before this task's has several tasks. */
export function hasParallelProducers({ plan, attempt }: Whose): boolean {
  return producersOf(plan, attempt.stage).some((from) => from > 0 && stageOf(plan, from).tasks > 1);
}

/** The producers of a task of `stage`, by their index. Sources come first, so a source's index is its number. */
export function producerTasks(plan: JobPlan, stage: number): TaskRef[] {
  return producersOf(plan, stage).flatMap((from) => tasksOf(plan, from));
}

/** The producers of a task of `stage` that belong to bundled stages. */
export function readersBefore(plan: JobPlan, stage: number): Readers[] {
  const tasks = producerTasks(plan, stage);
  const bundled = producersOf(plan, stage).filter((from) => isBundled(plan, from));
  return bundled.map((from) => {
    return { stage: from, producers: [...tasks.keys()].filter((i) => tasks[i].stage === from) };
  });
}

/** The indexes of the producers that are sources which send the stage nothing. */
export function unreadProducers(plan: JobPlan, stage: number): number[] {
  const read = sendingSources(plan.spec, stage);
  return producerTasks(plan, stage)
    .filter((task) => task.stage === 0 && !read.includes(task.index))
    .map(({ index }) => index);
}

/** By each source whose task reads other tables for the stage: all tables that the stage gets from it. */
export function sharedProducers({ spec }: JobPlan, stage: number): Map<number, number[]> {
  const read = sourcesOfStage(spec, stage);
  const shared = read.filter((source) => readerOfSource(spec, source) !== source);
  return new Map(
    shared.map((source) => {
      const reader = readerOfSource(spec, source);
      return [reader, read.filter((each) => readerOfSource(spec, each) === reader)];
    }),
  );
}
