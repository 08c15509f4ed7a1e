/** Which tasks can leave a healthy node without harm. */
import { allSinksOf, isStateful, type JobPlan, stageSpecOf, traitsOf } from '../job/index.ts';
import type { TaskPlace } from './job-turn.ts';
import type { AttemptRecord } from './state.ts';

/** A database such as SQLite's is a file on one machine. A file with its path on another one may have other rows. */
export function usesLocalDatabase(plan: JobPlan, { stage, index }: TaskPlace): boolean {
  if (stage === 0) return traitsOf(plan.spec.sources[index]).isLocal;
  return allSinksOf(plan).some((each) => each.stage === stage && traitsOf(each.sink).isLocal);
}

/** Whether a task depends on its machine: by a database file, or as an HTTP listener by its address. */
export function isTiedToHost(plan: JobPlan, task: TaskPlace): boolean {
  const source = task.stage === 0 ? plan.spec.sources[task.index] : undefined;
  return source?.connector?.options.listen === true || usesLocalDatabase(plan, task);
}

/** Whether a move costs no more than a pause, so that an uneven load justifies it. */
export function movesFreely(plan: JobPlan, attempt: AttemptRecord): boolean {
  const { phase, gauge } = attempt;
  if (phase !== 'running' || gauge.outage !== null || isTiedToHost(plan, attempt)) return false;
  // An at-least-once job would repeat records, and the copy of a table would start over.
  if (!plan.spec.exactlyOnce || gauge.counts.copying !== undefined) return false;
  return keepsFinalOutput(plan, attempt);
}

/**
 * Whether a move is known not to fail the job at the end of its input. A line-protocol script may
 * print a footer, which is refused after a move unless the stage is an aggregate.
 */
export function keepsFinalOutput(plan: JobPlan, { stage, gauge }: AttemptRecord): boolean {
  if (stage === 0 || isStateful(plan, stage)) return true;
  return stageSpecOf(plan, stage).protocol !== 'lines' || gauge.isMovable === true;
}
