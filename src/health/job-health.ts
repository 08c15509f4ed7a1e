/**
 * Decides whether a job is running, keeps up with its input, and has processed all its records.
 *
 *   H1  "yes" needs current figures of every task. Where one is missing, the answer is "unknown".
 *   H2  "no" needs only one fact that proves it, such as a dead letter or a measured lag.
 *   H3  A lag is measured or absent. It is never estimated from rates.
 *
 * The result is the `health` of `rainstorm jobs --json`, so its members and reasons keep their names.
 */
import {
  describeStaleViews,
  endedAtSavepoint,
  isResting,
  type JobView,
  sumCounts,
} from '../leader/index.ts';
import { SERVER_SHARE, TIMER_MS } from '../views/index.ts';
import { type Backlog, backlogOf, recordsLeft, stalledStage } from './backlog.ts';
import type { StoredLetters } from './letter-counter.ts';
import type { Losses } from './losses.ts';

/** A job counts as behind once its lag exceeds its freshness by this much. */
const BEHIND_MS = 10_000;

export const ANSWERS = ['yes', 'no', 'unknown'] as const;
export const CHECKS = ['running', 'keepingUp', 'processed'] as const;

type Check = (typeof CHECKS)[number];

/** The reasons of each check, and the answer that each one gives. */
const reasons = {
  running: {
    running: 'yes',
    starting: 'no',
    recovering: 'no',
    suspended: 'no',
    failed: 'no',
    ended: 'no',
    silent: 'unknown',
  },
  keepingUp: {
    finished: 'yes',
    'caught-up': 'yes',
    trailing: 'yes',
    bounded: 'yes',
    copying: 'yes',
    behind: 'no',
    outage: 'no',
    'stale-view': 'no',
    'paused-table': 'no',
    'not-reading': 'no',
    stalled: 'unknown',
    unmeasured: 'unknown',
  },
  processed: {
    all: 'yes',
    'so-far': 'yes',
    failed: 'no',
    'dead-letters': 'no',
    lost: 'no',
    late: 'no',
    gaps: 'no',
    'paused-table': 'no',
    abandoned: 'no',
    uncounted: 'unknown',
  },
} as const satisfies Record<Check, Record<string, (typeof ANSWERS)[number]>>;

export type Reason<C extends Check> = keyof (typeof reasons)[C];

interface Finding<C extends Check> {
  readonly answer: (typeof reasons)[C][Reason<C>];
  readonly reason: Reason<C>;
}

export interface JobHealth {
  readonly running: Finding<'running'>;
  readonly keepingUp: Finding<'keepingUp'>;
  readonly processed: Finding<'processed'>;
  /** Null if it is not known. */
  readonly backlog: Backlog | null;
  /** The open dead letters that are known of. */
  readonly deadLetters: number;
  /** The skipped gaps in its input that are known of. */
  readonly gaps: number;
}

/** @param losses null if the job's files cannot be read */
export function healthOf(view: JobView, losses: Losses | null): JobHealth {
  const backlog = backlogOf(view);
  const progress = keepingUpReason(view, backlog);
  const deadLetters = deadLettersOf(view, losses?.letters ?? null);
  const gaps = losses?.gaps.length ?? 0;
  const missing = missingReason(view, { deadLetters, gaps });
  const unrefuted = losses === null ? 'uncounted' : completenessReason(view, progress);
  return {
    running: finding('running', runningReason(view)),
    keepingUp: finding('keepingUp', progress),
    processed: finding('processed', missing ?? unrefuted),
    backlog,
    deadLetters,
    gaps,
  };
}

/** A stage that restarts or waits for an external system looks busy, but more tasks would not help. */
export function canHaveBottleneck({ running, keepingUp }: JobHealth): boolean {
  return running.answer === 'yes' && keepingUp.reason !== 'outage';
}

function finding<C extends Check>(check: C, reason: Reason<C>): Finding<C> {
  return { answer: reasons[check][reason], reason };
}

function runningReason({ state, absentTasks }: JobView): Reason<'running'> {
  if (state === 'failed' || state === 'suspended') return state;
  if (isResting(state)) return 'ended';
  if (state === 'submitted' || state === 'starting' || state === 'updating') return 'starting';
  if (absentTasks === undefined) return 'running';
  if (state === 'suspending') return 'suspended';
  if (state === 'cancelling') return 'ended';
  return absentTasks.silent > 0 ? 'silent' : 'recovering';
}

function keepingUpReason(view: JobView, backlog: Backlog | null): Reason<'keepingUp'> {
  const { state, stages, lagMs } = view;
  if (state === 'finished' || hasFailedAtEnd(view)) return 'finished';
  if (isResting(state)) return 'not-reading';
  if (view.outages !== undefined) return 'outage';
  if (describeStaleViews(view).length > 0) return 'stale-view';
  if (hasPausedTable(view)) return 'paused-table';
  if (lagMs !== undefined && lagMs > allowedLagMs(view)) return 'behind';
  if (backlog === null || runningReason(view) !== 'running') return 'unmeasured';
  if (stalledStage(view) !== undefined) return 'stalled';
  if (stages[0].counts.copying !== undefined) return 'copying';
  if (!view.isFollowed) return 'bounded';
  if (lagMs === undefined) return 'unmeasured';
  return lagMs > 0 || backlog.records > 0 ? 'trailing' : 'caught-up';
}

function hasPausedTable({ tables = [] }: JobView): boolean {
  return tables.some(({ state }) => state === 'paused');
}

/** Followed input has no end, even if the tasks that read it are done. */
function hasFailedAtEnd({ state, stages, isFollowed }: JobView): boolean {
  const areTasksDone = stages.length > 0 && stages.every(({ done, tasks }) => done === tasks);
  return state === 'failed' && areTasksDone && !isFollowed;
}

/** Views that the server refreshes wait by design: for their timer, or to limit the load. */
function allowedLagMs({ freshnessMs = 0, serverViews = [] }: JobView): number {
  const costMs = serverViews.reduce((sum, view) => sum + view.costMs, 0);
  const hasTimer = serverViews.some(({ method }) => method === 'timer');
  const restMs = Math.max(costMs / SERVER_SHARE, hasTimer ? TIMER_MS : 0);
  return freshnessMs + 2 * costMs + restMs + BEHIND_MS;
}

/** Tasks count a failure before its letter is stored, and the letter outlives their counts. */
function deadLettersOf({ stages, retried = 0 }: JobView, letters: StoredLetters | null): number {
  const { dead = 0 } = sumCounts(stages.map(({ counts }) => counts));
  if (letters === null) return Math.max(0, dead - retried);
  return letters.open + Math.max(0, dead - letters.total);
}

/** The fact that proves that records are missing from the results (H2); null if none is known. */
function missingReason(
  view: JobView,
  { deadLetters, gaps }: Pick<JobHealth, 'deadLetters' | 'gaps'>,
): Reason<'processed'> | null {
  const { state } = view;
  if (state === 'failed') return 'failed';
  if (deadLetters > 0) return 'dead-letters';
  if (view.lost !== undefined) return 'lost';
  if (gaps > 0) return 'gaps';
  if (view.late !== undefined) return 'late';
  if (hasPausedTable(view)) return 'paused-table';
  const hasEndedEarly = state === 'stopped' || wasCutOff(view);
  return hasEndedEarly && isCounted(view) && recordsLeft(view) > 0 ? 'abandoned' : null;
}

/** How much is known to be processed, if no record is known to be missing. */
function completenessReason(view: JobView, progress: Reason<'keepingUp'>): Reason<'processed'> {
  if (!isCounted(view) || wasCutOff(view)) return 'uncounted';
  const hasNoneWaiting = progress === 'finished' || progress === 'caught-up';
  return hasNoneWaiting || view.state === 'stopped' ? 'all' : 'so-far';
}

/** Only tasks count late and lost records, and their counts end with the process that ran them. */
function isCounted({ stages, absentTasks }: JobView): boolean {
  const hasCounts = stages.every(({ counts }) => counts.in !== undefined);
  return stages.length > 0 && hasCounts && absentTasks === undefined;
}

/** Its tasks were ended without a last report, and without emitting what they held. */
function wasCutOff(view: JobView): boolean {
  return view.state === 'cancelled' && !endedAtSavepoint(view);
}
