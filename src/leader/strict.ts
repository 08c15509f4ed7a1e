/** A `strict` job fails at its end if a record is missing from its results. It can then be run again, not resumed. */
import {
  isUpsert,
  type JobSpec,
  lateCounts,
  readsNewFiles,
  sinkSpecs,
  tasksOf,
} from '../job/index.ts';
import { sumCounts } from './counts.ts';
import type { JobTurn } from './job-turn.ts';

/** Why the job, whose tasks are all done, has failed; null if it has not. */
export function strictFailure(job: JobTurn): string | null {
  const { plan, record } = job;
  if (plan.spec.strict !== true) return null;
  const counts = sumCounts(plan.tasks.map((task) => job.taskRecord(task)?.done ?? {}));
  const dead = (counts.dead ?? 0) + (counts.rejected ?? 0) - record.retried;
  const late = plan.spec.stages.flatMap((_, i) => {
    const counts = sumCounts(tasksOf(plan, i + 1).map((task) => job.taskRecord(task)?.done ?? {}));
    return lateCounts(plan.spec, i + 1, counts).filter(({ isHandled }) => !isHandled);
  });
  const problems = [
    ...late.map(
      ({ step, count }) =>
        `${records(count)} arrived too late for ${step} (raise late=, or handle late records)`,
    ),
    ...(dead > 0 ? [`${records(dead)} failed (see \`rainstorm dlq ls ${plan.spec.name}\`)`] : []),
  ];
  if (problems.length === 0) return null;
  return `the job is strict, and ${problems.join(', and ')}${repairAdvice(plan.spec)}`;
}

/** What has become of the good rows, and how to load the others. `accept/seen-by.ts` has the matching rules. */
function repairAdvice(spec: JobSpec): string {
  const sinks = sinkSpecs(spec);
  const external = sinks.filter(({ connector }) => connector !== undefined);
  if (external.length === 0) return '';
  const loaded = `; all other results were written to ${external.map(({ file }) => file).join(', ')}`;
  if (!readsNewFiles(spec)) return loaded;
  if (external.every(isUpsert))
    return `${loaded}; correct the rows in their own files and run again, because every run reads those files until one succeeds`;
  const guide = 'see `rainstorm help repair-loads`';
  if (external.length < sinks.length)
    return `${loaded}; correct the rows and reload all files; ${guide}`;
  return `${loaded}, and their files count as read; put only the corrected rows into a new file and run again, or correct them in place and reload all files; ${guide}`;
}

function records(count: number): string {
  return count === 1 ? '1 record' : `${count} records`;
}
