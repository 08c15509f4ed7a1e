/**
 * Windows whose keys several tasks share. They close by the newest record of all keys, and each task gets only its own. So
 * a stage that no job file has is put in front of theirs. It is one task, does the steps up to the aggregate, and gives
 * each record its time and the newest one so far (`operators/rainstorm/_times.py`):
 *
 *   source ─▶ visits-times ─▶ visits      both run visits.py
 *
 * One task sees the records in one order, that of the source. Several would have to agree upon one: whoever takes the
 * least of what they have reached waits for each that has nothing to read, and loses other records as late in each run.
 */
import type { StageSpec } from './job-spec.ts';
import { freeStageName } from './written-graph.ts';

const SUFFIX = '-times';

/** `stages` with that stage in front of each one that has its times `taken` from it. */
export function withTimesStages(stages: readonly StageSpec[]): readonly StageSpec[] {
  return stages.flatMap((stage) => {
    if (stage.times !== 'taken') return [stage];
    const alone = { tasks: 1, tasksMax: 0, movesState: false };
    const { sources: _, ...behind } = stage;
    const name = freeStageName(stage.name, SUFFIX, stages);
    return [
      { ...stage, ...alone, name, times: 'given' },
      { ...behind, from: [], processes: 1, keyBy: [0] },
    ];
  });
}
