/**
 * The records on their way to a stage that an edit removes. The edited code cannot process them.
 *
 * A running job processes them as it pauses for the edit. Any other may have been killed or have failed, so its logs
 * decide. A kill during that pause comes too late for a refusal, so the job warns when it resumes.
 */
import { type JobRecord, taskKey } from '../../control/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import {
  decodeJobSpec,
  type EditObstacle,
  isRemovedStage,
  type JobPlan,
  type JobSpec,
  planJob,
  stageOf,
} from '../../job/index.ts';
import { hasWaitingInput, readCut, unlessMoved } from '../runs/cut.ts';

/** @param dropped the names after --drop-state */
export async function obstaclesInChannels(
  fs: FileSystem,
  record: JobRecord,
  edited: JobSpec,
  dropped: readonly string[],
): Promise<EditObstacle[]> {
  if (record.state === 'running') return [];
  const stored = planJob(record.job, decodeJobSpec(record.spec));
  const isLeaving = (stage: number): boolean =>
    isRemovedStage(edited, stage) && !isRemovedStage(stored.spec, stage);
  const stages = await stagesWithInput(fs, stored, record, isLeaving);
  return stages
    .filter((name) => !dropped.includes(name))
    .map((name) => ({
      problem: `it removes the stage ${name}, which has not processed all records that were sent to it`,
      remedy: `resume the old code and edit the job while it runs, or pass --drop-state ${name} to give them up`,
    }));
}

/** For a job that is about to resume. */
export async function warningsOfRecords(
  fs: FileSystem,
  plan: JobPlan,
  record: JobRecord,
): Promise<string[]> {
  const isRemoved = (stage: number): boolean => isRemovedStage(plan.spec, stage);
  const stages = await stagesWithInput(fs, plan, record, isRemoved);
  return stages.map(
    (name) =>
      `warning: the stage ${name} was removed before it had processed all records, so its outputs may lack their last results`,
  );
}

/** The names of the wanted stages that have input left, or may have because their logs are changing. */
async function stagesWithInput(
  fs: FileSystem,
  plan: JobPlan,
  record: JobRecord,
  isWanted: (stage: number) => boolean,
): Promise<string[]> {
  const tasks = plan.tasks.filter(
    ({ stage, index }) => isWanted(stage) && !record.tasks.get(taskKey(stage, index))?.done,
  );
  if (tasks.length === 0) return [];
  const cut = await unlessMoved(readCut(fs, plan, record, []));
  const behind = tasks.filter((task) => cut === null || hasWaitingInput(plan, cut, task));
  return [...new Set(behind.map(({ stage }) => stageOf(plan, stage).name))];
}
