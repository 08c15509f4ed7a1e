/** The tasks of a live job of which the leader has no current figures. */
import { type JobRecord, taskKey } from '../control/index.ts';
import type { AttemptPhase, JobRun, LeaderState } from './state.ts';

/** Tasks report four times a second. */
const SILENT_MS = 3000;
const RECOVERED: ReadonlySet<AttemptPhase> = new Set(['running', 'drained', 'finished']);

export interface AbsentTasks {
  /** They have no attempt yet, or it is still recovering. */
  readonly starting: number;
  /** They were running, but their node is disconnected or is not reporting. */
  readonly silent: number;
  /** No attempt of theirs has reported to this leader, so the job's counts lack theirs. */
  readonly uncounted: number;
}

export function viewAbsentTasks(
  { links }: LeaderState,
  { record, run }: { readonly record: JobRecord; readonly run: JobRun },
  now: number,
): { readonly absentTasks?: AbsentTasks } {
  const absentTasks = { starting: 0, silent: 0, uncounted: 0 };
  for (const { stage, index } of run.plan.tasks) {
    const reader = stage === 0 ? run.plan.spec.sources[index].readBy : undefined;
    const key = taskKey(stage, reader ?? index);
    const attempt = run.attempts.get(key);
    if (record.tasks.get(key)?.done || attempt?.phase === 'finished') continue;
    if (attempt === undefined || !RECOVERED.has(attempt.phase)) {
      const past = run.past.get(key);
      // A new leader does not know yet whether the attempts of the old one are still running.
      const isInherited = attempt?.isAdopted ?? (record.tasks.has(key) && past === undefined);
      const isUnheard = isInherited && (attempt === undefined || attempt.phase === 'ordered');
      absentTasks[isUnheard ? 'silent' : 'starting'] += 1;
      if (past?.counts.in === undefined) absentTasks.uncounted += 1;
    } else if (!links.has(attempt.node) || now - (attempt.gauge.reportedAt ?? 0) > SILENT_MS) {
      absentTasks.silent += 1;
    }
  }
  return absentTasks.starting + absentTasks.silent === 0 ? {} : { absentTasks };
}
