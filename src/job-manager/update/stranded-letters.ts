/** The dead letters that cannot be retried, because an edit removes their source, stage or sink. */
import { type FileSystem, lengthOf } from '../../hydfs/index.ts';
import {
  type DeadLetterLine,
  deadLettersFileName,
  type EditObstacle,
  inputsOf,
  isRejected,
  isRemovedStage,
  type JobPlan,
  openLetterFilter,
  readDeadLetters,
  rejectingSink,
  stageNamed,
} from '../../job/index.ts';

/** Whether the source or the stage of a record that failed has been removed. */
export function isStranded(plan: JobPlan, letter: DeadLetterLine): boolean {
  const { spec } = plan;
  const stage = isRejected(letter) ? -1 : stageNamed(plan, letter.stage);
  if (stage < 1) return false;
  const source = inputsOf(spec.stages, stage).includes(0)
    ? spec.sources.at(letter.resend?.input ?? 0)
    : undefined;
  return isRemovedStage(spec, stage) || source?.isRemoved === true;
}

export async function obstaclesInLetters(
  fs: FileSystem,
  before: JobPlan,
  after: JobPlan,
): Promise<EditObstacle[]> {
  const letters = deadLettersFileName(after.id);
  if (after.spec.editedGraph === undefined || !(await lengthOf(fs, letters))) return [];
  const isOpen = await openLetterFilter(fs, after.id);
  let number = 0;
  let count = 0;
  for await (const letter of readDeadLetters(fs.read(letters))) {
    number += 1;
    if (hasTarget(before, letter) && !hasTarget(after, letter) && isOpen(number)) count += 1;
  }
  if (count === 0) return [];
  const subject = count === 1 ? '1 dead letter belongs' : `${count} dead letters belong`;
  const problem = `${subject} to what it removes, and could never be retried`;
  const remedy = `first run \`rainstorm dlq retry ${after.spec.name}\` or \`rainstorm dlq dismiss ${after.spec.name}\``;
  return [{ problem, remedy }];
}

function hasTarget(plan: JobPlan, letter: DeadLetterLine): boolean {
  return isRejected(letter) ? rejectingSink(plan, letter) !== undefined : !isStranded(plan, letter);
}
