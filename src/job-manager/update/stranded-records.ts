/**
 * The records on their way to a stage that an edit removes, or gives event time. The edited code cannot process them.
 * Nor may an edit of a partitioned query wait behind rows: if one of them failed, its query could no longer be corrected.
 *
 * The logs of a job that is not running show whether there are any. A running job is suspended before the edit is
 * decided, and then checked in the same way, because it may lose a task while it pauses.
 */
import { type JobRecord, taskKey } from '../../control/index.ts';
import { fault } from '../../core/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import {
  decodeJobSpec,
  type EditObstacle,
  isRemovedStage,
  type JobPlan,
  type JobSpec,
  planJob,
  type QueryEdit,
  queriesOf,
  stageOf,
} from '../../job/index.ts';
import type { Leader } from '../../leader/index.ts';
import { hasWaitingInput, readCut, unlessMoved } from '../runs/cut.ts';
import type { KnownJobs } from '../runs/known-jobs.ts';
import { newlyTimedStages } from './first-event-time.ts';

const RESUME_FIRST = 'resume the old code and edit the job while it runs';
const CORRECT_FIRST =
  'if an expression has failed, first correct only that with --keep-state, keeping its columns and its type';

interface DrainOptions {
  readonly fs: FileSystem;
  readonly leader: Pick<Leader, 'whileResting'>;
  readonly known: Pick<KnownJobs, 'record'>;
  /** What the edited queries report about the state that is stored now. */
  loadEdits(record: JobRecord): Promise<readonly Pick<QueryEdit, 'hasRowsLeft'>[]>;
}

/**
 * Calls `decide` once those stages have processed their records.
 * @throws USAGE
 */
export async function afterDraining(
  { fs, leader, known, loadEdits }: DrainOptions,
  edited: Pick<JobPlan, 'id' | 'spec'> & Pick<QueryEdit, 'followsOldRows'>,
  dropped: readonly string[],
  decide: () => Promise<void>,
): Promise<void> {
  const { state, spec } = known.record(edited.id);
  const stored = decodeJobSpec(spec);
  const removesStage = stored.stages.some((_, i) => isLeaving(stored, edited.spec, i + 1));
  const mustDrain =
    edited.followsOldRows || removesStage || newlyTimedStages(stored, edited.spec).length > 0;
  if (!mustDrain || (state !== 'running' && state !== 'starting')) return decide();
  return leader.whileResting(edited.id, async () => {
    const record = known.record(edited.id);
    // A part may have paused with rows of an open transaction.
    const atRest = edited.followsOldRows ? await loadEdits(record) : [];
    const [obstacle] = [
      ...(await obstaclesInChannels(fs, record, edited.spec, dropped)),
      ...(await obstaclesInRounds(fs, record, [edited, ...atRest])),
    ];
    if (obstacle === undefined) return decide();
    const problem = `cannot apply the edit: ${obstacle.problem}; repeat the command once the job has caught up`;
    throw fault('USAGE', { problem });
  });
}

function isLeaving(stored: JobSpec, edited: JobSpec, stage: number): boolean {
  return isRemovedStage(edited, stage) && !isRemovedStage(stored, stage);
}

/** @param dropped the names after --drop-state */
export async function obstaclesInChannels(
  fs: FileSystem,
  record: JobRecord,
  edited: JobSpec,
  dropped: readonly string[],
): Promise<EditObstacle[]> {
  if (record.state === 'running') return [];
  const stored = planJob(record.job, decodeJobSpec(record.spec));
  const stages = await stagesWithInput(fs, stored, record, (stage) =>
    isLeaving(stored.spec, edited, stage),
  );
  const timed = newlyTimedStages(stored.spec, edited);
  const behind = await stagesWithInput(fs, stored, record, (stage) => timed.includes(stage));
  const ofTimed = behind.map((name) => ({
    problem: `the stage ${name} has not processed all records that were read without event time`,
    remedy: RESUME_FIRST,
  }));
  const ofRemoved = stages
    .filter((name) => !dropped.includes(name))
    .map((name) => ({
      problem: `it removes the stage ${name}, which has not processed all records that were sent to it`,
      remedy: `${RESUME_FIRST}, or pass --drop-state ${name} to give them up`,
    }));
  return [...ofRemoved, ...ofTimed];
}

/** Only a correction overtakes the rows in a partitioned query (`runtime/query/corrections.py`). */
export async function obstaclesInRounds(
  fs: FileSystem,
  record: JobRecord,
  edits: readonly Pick<QueryEdit, 'followsOldRows' | 'hasRowsLeft'>[],
): Promise<EditObstacle[]> {
  const isDrainedLater = record.state === 'running' || record.state === 'starting';
  if (isDrainedLater || !edits.some((edit) => edit.followsOldRows)) return [];
  const plan = planJob(record.job, decodeJobSpec(record.spec));
  const stages = await stagesWithInput(fs, plan, record, (number) => {
    const stage = plan.spec.stages[number - 1];
    const { queryParts, scannedTables } = stage?.part?.plan ?? {};
    if (scannedTables !== undefined) return stage.part?.mode !== 'ordered';
    const hasExchange = queryParts !== undefined && stage.part?.inputs.length === 0;
    return (hasExchange || stage?.part?.mode === 'keyed') && queriesOf(plan.spec, stage).length > 0;
  });
  if (stages.length === 0 && !edits.some((edit) => edit.hasRowsLeft)) return [];
  const problem = 'the tasks of its query have not processed all rows of the old one';
  const remedy =
    record.state === 'failed' ? `${CORRECT_FIRST}, or else ${RESUME_FIRST}` : RESUME_FIRST;
  return [{ problem, remedy }];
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
