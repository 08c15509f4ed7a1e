/** Finds where retried dead letters join the bundles of a stage with several readers (R7 of `job/retries.ts`). */
import type { FileSystem } from '../../hydfs/index.ts';
import {
  consumerTasks,
  isBundled,
  type JobPlan,
  type RetryPlace,
  sourcesOfStage,
} from '../../job/index.ts';
import { sourceProgress } from '../../worker/index.ts';

/** By bundled stage. Call it while no task runs. */
export async function retryPlaces(
  fs: FileSystem,
  plan: JobPlan,
): Promise<Record<number, RetryPlace>> {
  const places: Record<number, RetryPlace> = {};
  for (const { index: stage } of plan.stages) {
    if (isBundled(plan, stage)) places[stage] = await placeIn(fs, plan, stage);
  }
  return places;
}

async function placeIn(fs: FileSystem, plan: JobPlan, stage: number): Promise<RetryPlace> {
  const firstReader = consumerTasks(plan, 0).findIndex((task) => task.stage === stage);
  const after: Record<number, number> = {};
  let newest = { made: 0, stages: 0 };
  for (const index of sourcesOfStage(plan.spec, stage)) {
    const { placed, bundles } = await sourceProgress(fs, { job: plan.id, stage: 0, index });
    after[index] = placed[firstReader] ?? 0;
    if (bundles !== undefined && bundles.made > newest.made) newest = bundles;
  }
  return { bundle: newest.made, stages: newest.stages, after };
}
