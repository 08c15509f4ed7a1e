import { type JobPlan, queriesOf, stageSpecOf } from '../../job/index.ts';

/** A query absorbs up to 28 MiB at once (`hosts/combining.py`), and the next 28 must be waiting by then. */
const QUERY_SCALE = 9;

/** How many times the usual number of bytes may be on their way to the operator of `stage`. */
export function windowScale(plan: JobPlan, stage: number): number {
  const spec = stageSpecOf(plan, stage);
  if (spec.part?.mode === 'replicated') return spec.processes; // each works on one batch, and needs the next
  return queriesOf(plan.spec, spec).length > 0 ? QUERY_SCALE : 1;
}
