/**
 * The conditions that keep an overloaded cluster from moving and rescaling its tasks in vain. They are part of the
 * leader's state only so that a test can take one away and show that its absence is noticed.
 */
import { WINDOW_MS } from './load-history.ts';

/** A stage that is 85% busy, and so needs no further task, takes this many times a pause to catch up. */
const CATCH_UP_FACTOR = 6;
const CATCH_UP_MS_MAX = 60_000;
/** Six times the interval between looks. */
const STALL_MS = 1500;

export interface Rules {
  /** How long a gain that depends on measured loads must last before a task moves for it. */
  readonly lastingMs: number;
  /** While a node is suspected, jobs may stand still, and the node may be about to go. */
  isInDoubt(suspects: ReadonlySet<string>): boolean;
  /** Whether a job's figures say nothing, because its tasks are not all running, or have just restarted. */
  isRecovering(job: { readonly runsEverywhere: boolean; readonly hasRestarted: boolean }): boolean;
  /** Whether so long a time between two looks means that the leader's own node was stalled. */
  wasStalled(gapMs: number): boolean;
  /** How long a job's figures stay distorted after a pause of this length. */
  catchUpMs(pauseMs: number): number;
}

export const soundRules: Rules = {
  lastingMs: 3 * WINDOW_MS,
  isInDoubt: (suspects) => suspects.size > 0,
  isRecovering: ({ runsEverywhere, hasRestarted }) => !runsEverywhere || hasRestarted,
  wasStalled: (gapMs) => gapMs > STALL_MS,
  catchUpMs: (pauseMs) => Math.min(CATCH_UP_MS_MAX, CATCH_UP_FACTOR * pauseMs),
};
