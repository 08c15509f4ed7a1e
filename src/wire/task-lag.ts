/** The lag of a task travels among the counts of a `task-report`, as its watermark does. */

export interface TaskLag {
  /** The age of the oldest record that the task has not passed on; 0 if there is none. In a source, from its commit. */
  readonly waitingMs: number;
  /** Of a source: the age of its latest records when they were acknowledged. */
  readonly passedMs?: number | undefined;
  /** Of a source that feeds a query: the job's freshness. */
  readonly freshnessMs?: number | undefined;
}

type Counts = Readonly<Record<string, number>>;

export function withLag(counts: Counts, lag: TaskLag | null): Counts {
  if (lag === null) return counts;
  const { waitingMs, passedMs, freshnessMs } = lag;
  return {
    ...counts,
    '@waitingMs': waitingMs,
    ...(passedMs !== undefined && { '@passedMs': passedMs }),
    ...(freshnessMs !== undefined && { '@freshnessMs': freshnessMs }),
  };
}

/** Reverses `withLag`. */
export function splitLag(reported: Counts): {
  readonly counts: Counts;
  readonly lag: TaskLag | null;
} {
  if (!('@waitingMs' in reported)) return { counts: reported, lag: null };
  const {
    '@waitingMs': waitingMs,
    '@passedMs': passedMs,
    '@freshnessMs': freshnessMs,
    ...counts
  } = reported;
  return { counts, lag: { waitingMs, passedMs, freshnessMs } };
}
