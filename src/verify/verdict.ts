/** What a verification says: plain data, the same here and over a connection. */
import type { JobState } from '../control/index.ts';

/** The checks, in the order they are shown, with what each claims. New ones come last: programs know the others by their place. */
export const claims = {
  intact: 'every log is readable and complete',
  epochs: 'epochs never decrease, and every write belongs to an open epoch',
  inputs: 'no input was consumed twice or skipped',
  outputs: 'each output was logged and then sent exactly once',
  sink: 'the sink contains exactly the committed outputs',
  counts: 'every input record was emitted, filtered out or dead-lettered',
  letters: 'each failed record is in the dead-letter queue once',
  copy: 'the local output file matches the file in HyDFS',
  groups: 'all records of a group went to the same task',
} as const;

export type CheckId = keyof typeof claims;

export const checkIds = Object.keys(claims) as readonly CheckId[];

/** What became of one check. */
export interface Check {
  readonly id: CheckId;
  readonly claim: string;
  /** `skipped`: the check does not apply to this job, or there was nothing to look at; see `notes` */
  readonly outcome: 'proved' | 'refuted' | 'skipped';
  /** How many of what were looked at. */
  readonly examined: Readonly<Record<string, number>>;
  readonly violations: number;
  /** The first violation, in words. */
  readonly counterExample: string | null;
  /** What could not be looked at, and what still holds of it. */
  readonly notes: readonly string[];
}

/** What the logs of one job prove. */
export interface Verdict {
  readonly job: string;
  readonly name: string;
  readonly state: JobState;
  readonly exactlyOnce: boolean;
  /** The job had ended with all its input processed; otherwise what it did so far was looked at. */
  readonly complete: boolean;
  /** It was ended by `savepoint --stop`, and has left the rest of its input to the restored job. */
  readonly endedAtSavepoint?: true;
  /** The records that failed and were not retried. The output lacks them. */
  readonly failed: number;
  /** The records that were dropped as late. */
  readonly late: number;
  /** Nothing was refuted. */
  readonly proved: boolean;
  readonly checks: readonly Check[];
  /** The whole in one sentence. */
  readonly summary: string;
}
