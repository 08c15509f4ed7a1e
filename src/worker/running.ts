/** What the worker keeps of each attempt that it runs. */
import type { Fault } from '../core/index.ts';
import { type Attempt, type JobPlan, stageOf } from '../job/index.ts';
import type { TaskCounts } from './counts.ts';
import { IdleReports } from './idle-reports.ts';
import type { Task, TaskState } from './tasks/task-context.ts';
import type { TaskDiagnostics } from './tasks/task-diagnostics.ts';
import { TupleRates } from './tuple-rates.ts';

export interface Running {
  readonly attempt: Attempt;
  readonly plan: JobPlan;
  readonly task: Task;
  readonly diagnostics: TaskDiagnostics;
  /** The last state that was written to the diagnostic log. */
  noted: TaskState | null;
  /**
   * The external system that it waits for. A report carries it as the fault of a task that has not
   * failed.
   */
  outage: Fault | null;
  /** After a failure, the attempt is not reported until the node has checked its disk. */
  diskCheck?: 'pending' | 'done';
  reportDue: boolean;
  readonly idleReports: IdleReports;
  readonly rates: TupleRates;
  /** The counts already added to this node's totals; null before the attempt runs. */
  totalled: TaskCounts | null;
}

export function newRunning(
  parts: Pick<Running, 'attempt' | 'plan' | 'task' | 'diagnostics'>,
  now: number,
): Running {
  return {
    ...parts,
    noted: null,
    outage: null,
    reportDue: false,
    idleReports: new IdleReports(),
    rates: new TupleRates(now),
    totalled: null,
  };
}

export function placeOf({ plan, attempt }: Pick<Running, 'plan' | 'attempt'>) {
  return { job: plan.spec.name, stage: stageOf(plan, attempt.stage).name };
}

export function hasEnded({ state }: Task): boolean {
  return state === 'finished' || state === 'failed' || state === 'fenced';
}

export function keyOf({ job, stage, index }: Omit<Attempt, 'epoch'>): string {
  return `${job}/${stage}-${index}`;
}
