import type { Counts } from '../control/index.ts';

/** Counts that begin at zero with each attempt; all others go on from the task's log. */
const PER_ATTEMPT: ReadonlySet<string> = new Set([
  ...['duplicates', 'resent', 'restarts'],
  ...['working', 'heldBack', 'waiting', 'syncing'],
]);

/** The counts of a task: of the attempts before, and of the present one. */
export function taskCounts(past: Counts | undefined, present: Counts): Counts {
  if (past === undefined) return present;
  const counts: Record<string, number> = { ...past };
  for (const [name, value] of Object.entries(present)) {
    counts[name] = PER_ATTEMPT.has(name) ? (past[name] ?? 0) + value : value;
  }
  return counts;
}

/** The sum of several counts, name by name. */
export function sumCounts(all: Iterable<Counts>): Counts {
  const sum: Record<string, number> = {};
  for (const counts of all) {
    for (const [name, value] of Object.entries(counts)) sum[name] = (sum[name] ?? 0) + value;
  }
  return sum;
}

/** The records that were consumed, without control messages, markers and blank rows. */
export function recordsIn(counts: Counts): number {
  // A Parquet row group counts once in `in` and `out`. Its other rows are stored under keys of their own.
  const { in: consumed = 0, marks = 0, packed: extraGroupRows = 0 } = counts;
  return consumed - marks + extraGroupRows;
}

/** The records without a result. The boundaries of transactions in a pass-through stage are no records. */
export function recordsFiltered(counts: Counts): number {
  return (counts.filtered ?? 0) - (counts.boundaries ?? 0) - (counts.unfiltered ?? 0);
}

/** The records that were emitted, without control messages. */
export function recordsOut(counts: Counts): number {
  const { out: emitted = 0, sentMarks = 0, sentPacked: extraGroupRows = 0 } = counts;
  return emitted - sentMarks + extraGroupRows;
}
