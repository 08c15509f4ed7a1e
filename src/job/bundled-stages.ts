/**
 * A *bundled* stage runs the steps before a key in several tasks, the *readers*. Their source gives each of them whole
 * *bundles* of consecutive records, and their consumers take the results in the order of the bundles
 * (`worker/README.md`). The stage reads one source, or several bounded ones in turn, and no other stage reads them.
 */
import { sourceReaders } from './job-graph.ts';
import { consumersOf, type JobPlan, stageSpecOf, type TaskRef } from './job-plan.ts';
import type { JobSpec } from './job-spec.ts';
import { isScanningPart } from './queries.ts';

export function isBundled(plan: JobPlan, stage: number): boolean {
  return stage > 0 && stageSpecOf(plan, stage).part?.bundled === true;
}

/** The bundled stage that reads source number `source`; null if there is none. */
export function bundledStageOf(plan: JobPlan, source: number): number | null {
  return sourceReaders(plan.spec.stages, source).find((stage) => isBundled(plan, stage)) ?? null;
}

/** The sources of the bundled stage that reads `source`, in the order in which it reads them. */
export function sourcesSharingReaders(plan: JobPlan, source: number): readonly number[] {
  const stage = bundledStageOf(plan, source);
  const inputs = stage === null ? undefined : stageSpecOf(plan, stage).part?.inputs;
  return inputs?.flatMap(({ numbers }) => numbers) ?? [source];
}

/** Whether the readers of source number `source` scan it for a query. */
export function isScanned({ stages }: JobSpec, source: number): boolean {
  return sourceReaders(stages, source).some((stage) => isScanningPart(stages[stage - 1].part));
}

/** Whether `task` is a source that tells its readers when to route by a new slot table of `stage`. */
export function relaysSlots(plan: JobPlan, task: Omit<TaskRef, 'job'>, stage: number): boolean {
  const readers = task.stage === 0 ? bundledStageOf(plan, task.index) : null;
  return readers !== null && consumersOf(plan, readers).includes(stage);
}
