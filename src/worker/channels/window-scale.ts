import { type JobPlan, queriesOf, stageSpecOf } from '../../job/index.ts';

/** A query absorbs up to 28 MiB at once (`hosts/combining.py`), and the next 28 must be waiting by then. */
const QUERY_SCALE = 9;

/** How many times the usual number of bytes may be on their way to the operator of `stage`. */
export function windowScale(plan: JobPlan, stage: number): number {
  return queriesOf(plan.spec, stageSpecOf(plan, stage)).length > 0 ? QUERY_SCALE : 1;
}
