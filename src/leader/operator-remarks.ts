/** What a finished job has to say about its operators: steps of Python streams that forget to return anything, and scripts that
 * said something at their end that is no tuple. */
import { type JobPlan, tasksOf } from '../job/index.ts';
import { sumCounts } from './counts.ts';
import type { JobTurn } from './job-turn.ts';

const REMEDY = 'make its function `return` the new record, or True or False if it is a filter';
const TALK =
  'lines that are not records after its input ended, and they were ignored; print diagnostics to stderr';

/** A sentence for each of them. */
export function operatorRemarks(job: {
  readonly plan: JobPlan;
  readonly taskRecord: JobTurn['taskRecord'];
}): string[] {
  return job.plan.stages.flatMap(({ index, name: stage }) => {
    const counts = sumCounts(
      tasksOf(job.plan, index).map((task) => job.taskRecord(task)?.done ?? {}),
    );
    const names = Object.keys(counts).flatMap((name) => /^(.+)\.silent$/s.exec(name)?.[1] ?? []);
    const silent = names
      .filter((name) => counts[`${name}.in`] > 0 && !counts[`${name}.out`])
      .map((name) => `${name} returned nothing for every record, so all were dropped; ${REMEDY}`);
    return counts.talk > 0 ? [...silent, `${stage} wrote ${TALK}`] : silent;
  });
}
