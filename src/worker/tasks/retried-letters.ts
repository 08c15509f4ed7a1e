/** Reads the dead letters that a task is given by the retries of its job, in their order (R2 and R7 of `job/retries.ts`). */
import {
  type DeadLetterLine,
  deadLettersFileName,
  isRetried,
  mergeByRank,
  type RetryEntry,
  readDeadLetters,
  stageOf,
  type TaskRetries,
  tasksOf,
} from '../../job/index.ts';
import type { TaskContext } from './task-context.ts';

type Letters = AsyncGenerator<DeadLetterLine>;

/** The task's retried letters after number `consumed`. */
export async function* retriedLetters(
  context: TaskContext,
  retries: TaskRetries,
  consumed: number,
): Letters {
  const { plan, attempt } = context;
  for (const { first, count, entry } of retries.shares) {
    if (first + count - 1 <= consumed) continue;
    const isForAll = entry.places?.[attempt.stage] !== undefined;
    const tasks = isForAll ? tasksOf(plan, attempt.stage) : [attempt];
    let seq = first - 1;
    const readers = tasks.map(({ index }) => lettersOf(context, entry, index));
    for await (const letter of mergeByRank(readers, (each) => each)) {
      seq += 1;
      if (seq > consumed) yield letter;
    }
  }
}

/** The letters of `entry` that have failed in one task of the stage. */
async function* lettersOf(
  { plan, attempt, services }: TaskContext,
  entry: RetryEntry,
  task: number,
): Letters {
  const { name } = stageOf(plan, attempt.stage);
  let number = 0;
  for await (const letter of readDeadLetters(services.fs.read(deadLettersFileName(attempt.job)))) {
    number += 1;
    if (letter.stage === name && letter.task === task && isRetried([entry], number)) yield letter;
  }
}
