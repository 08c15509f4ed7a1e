/** Reads the dead letters that a task is given by the retries of its job, in their order (R2 and R7 of `job/retries.ts`). */
import {
  type DeadLetterLine,
  deadLettersFileName,
  isRetried,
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
    for await (const letter of byRank(tasks.map(({ index }) => lettersOf(context, entry, index)))) {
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

/** Merges the letters of several readers. Each has written its own in the order of the source. */
async function* byRank(readers: readonly Letters[]): Letters {
  const heads = new Map<Letters, DeadLetterLine>();
  const advance = async (reader: Letters): Promise<void> => {
    const { done, value } = await reader.next();
    if (done) heads.delete(reader);
    else heads.set(reader, value);
  };
  try {
    for (const reader of readers) await advance(reader);
    while (heads.size > 0) {
      const [reader, letter] = [...heads].reduce((a, b) => (rankOf(b[1]) < rankOf(a[1]) ? b : a));
      yield letter;
      await advance(reader);
    }
  } finally {
    for (const reader of readers) await reader.return(undefined);
  }
}

/** What fails after the end of the input has no rank. */
function rankOf({ resend }: DeadLetterLine): number {
  return resend?.rank ?? Number.POSITIVE_INFINITY;
}
