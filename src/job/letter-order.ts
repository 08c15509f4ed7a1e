/** Puts the dead letters of several readers into the order of their source, which one task would have given them. */
import type { DeadLetterLine } from './dead-letter.ts';

/** Merges the letters of several readers. Each has written its own in the order of the source. */
export async function* mergeByRank<T>(
  readers: readonly AsyncGenerator<T>[],
  letterOf: (item: T) => DeadLetterLine,
): AsyncGenerator<T> {
  // What fails after the end of the input has no rank.
  const rankOf = (item: T): number => letterOf(item).resend?.rank ?? Number.POSITIVE_INFINITY;
  const heads = new Map<AsyncGenerator<T>, T>();
  const advance = async (reader: AsyncGenerator<T>): Promise<void> => {
    const next = await reader.next();
    if (next.done) heads.delete(reader);
    else heads.set(reader, next.value);
  };
  try {
    for (const reader of readers) await advance(reader);
    while (heads.size > 0) {
      const [reader, item] = [...heads].reduce((a, b) => (rankOf(b[1]) < rankOf(a[1]) ? b : a));
      yield item;
      await advance(reader);
    }
  } finally {
    for (const reader of readers) await reader.return(undefined);
  }
}

/**
 * The letters of each stage with several readers in the order of its source, and then all others as they are stored.
 * It calls `read` for each reader that has letters, so that none must be held in memory.
 */
export async function* inSourceOrder<T extends { readonly letter: DeadLetterLine }>(
  read: () => AsyncGenerator<T>,
  bundledStages: readonly string[],
): AsyncGenerator<T> {
  async function* where(test: (letter: DeadLetterLine) => boolean): AsyncGenerator<T> {
    for await (const item of read()) if (test(item.letter)) yield item;
  }
  for (const name of bundledStages) {
    const tasks = new Set<number>();
    for await (const { letter } of where(({ stage }) => stage === name)) tasks.add(letter.task);
    const readers = [...tasks].map((own) =>
      where(({ stage, task }) => stage === name && task === own),
    );
    yield* mergeByRank(readers, ({ letter }) => letter);
  }
  yield* where(({ stage }) => !bundledStages.includes(stage));
}
