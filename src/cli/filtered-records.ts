/** Which records without a result a run reports as filtered out. */
import { inputStages, type StageView } from '../leader/index.ts';

type Stage = Pick<
  StageView,
  'name' | 'kind' | 'part' | 'from' | 'sourceRecords' | 'counts' | 'isFilteredUnknown'
>;

/**
 * What one branch drops, another may keep, so only the stages before the job branches count. A stateful stage has used
 * its records. The parts of a Python file count as one stage, so that the summary does not depend on how it was planned.
 */
export function filteredOut(stages: readonly Stage[]): number {
  const writtenName = ({ name, part }: Stage): string => part?.of ?? name;
  const stateful = stages.filter(({ kind }) => kind === 'aggregate').map(writtenName);
  return stages
    .filter((stage, i) => !stateful.includes(writtenName(stage)) && !isInBranch(stages, i))
    .filter((stage) => !stage.isFilteredUnknown)
    .reduce((sum, { counts }) => sum + (counts.filtered ?? 0), 0);
}

function isInBranch(stages: readonly Stage[], stage: number): boolean {
  return inputStages(stages, stage).some(
    (input) => branchesAt(stages, input) || isInBranch(stages, input),
  );
}

function branchesAt(stages: readonly Stage[], stage: number): boolean {
  const consumers = stages.filter((_, i) => inputStages(stages, i).includes(stage));
  if (stage > 0 || consumers.length === 1) return consumers.length > 1;
  // The first stage stands for all sources, and each consumer may have its own.
  const { out = 0 } = stages[0].counts;
  return consumers.reduce((sum, { sourceRecords = out }) => sum + sourceRecords, 0) > out;
}
