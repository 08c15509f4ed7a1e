/** The dead letters that cannot be retried, because an edit removes their source, stage or sink. */
import { type FileSystem, lengthOf } from '../../hydfs/index.ts';
import {
  type DeadLetterLine,
  deadLettersFileName,
  inputsOf,
  isRejected,
  isRemovedStage,
  isRetried,
  type JobPlan,
  readDeadLetters,
  readRetries,
  rejectingSink,
  retriesFileName,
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

export async function warningsOfLetters(
  fs: FileSystem,
  before: JobPlan,
  after: JobPlan,
): Promise<string[]> {
  const letters = deadLettersFileName(after.id);
  const retries = retriesFileName(after.id);
  if (after.spec.editedGraph === undefined || !(await lengthOf(fs, letters))) return [];
  const entries = (await lengthOf(fs, retries)) ? await readRetries(fs.read(retries)) : [];
  let number = 0;
  let count = 0;
  for await (const letter of readDeadLetters(fs.read(letters))) {
    number += 1;
    if (hasTarget(before, letter) && !hasTarget(after, letter) && !isRetried(entries, number))
      count += 1;
  }
  if (count === 0) return [];
  const subject = count === 1 ? '1 dead letter belongs' : `${count} dead letters belong`;
  return [
    `warning: ${subject} to what this edit removes; \`rainstorm dlq retry ${after.spec.name}\` covers such records only before the edit`,
  ];
}

function hasTarget(plan: JobPlan, letter: DeadLetterLine): boolean {
  return isRejected(letter) ? rejectingSink(plan, letter) !== undefined : !isStranded(plan, letter);
}
