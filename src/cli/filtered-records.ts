/** Which records without a result a run reports as filtered out. */
import { inputStages, recordsFiltered, type StageView } from '../leader/index.ts';

type Stage = Pick<StageView, 'name' | 'kind' | 'part' | 'from' | 'sourceRecords' | 'counts'>;

/**
 * An aggregate has used its records without output. A Python file with several outputs knows only the sum of their
 * results, which does not tell how many records reached none.
 */
export function filteredBy({ kind, counts }: Stage): number {
  const outputs = Object.keys(counts).filter((name) => /^sent\d+$/.test(name));
  return kind === 'aggregate' || outputs.length > 1 ? 0 : recordsFiltered(counts);
}

/**
 * For the whole job. What one branch drops, another may keep, so only the stages before the job branches count. The parts
 * of a Python file count as one stage, so that the summary does not depend on how the file was planned.
 */
export function filteredOut(stages: readonly Stage[]): number {
  const writtenName = ({ name, part }: Stage): string => part?.of ?? name;
  const stateful = stages.filter(({ kind }) => kind === 'aggregate').map(writtenName);
  return stages
    .filter((stage, i) => !stateful.includes(writtenName(stage)) && !isInBranch(stages, i))
    .reduce((sum, stage) => sum + filteredBy(stage), 0);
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
