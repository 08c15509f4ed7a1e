/**
 * What the leader remembers of each task for its placement: its lasting load, and its moves. Pure.
 *
 * 1. Load is the mean over a window of `WINDOW_MS` in which one attempt ran throughout. So a short job, a burst, and
 *    the catching up after a move change nothing.
 * 2. It is kept in whole steps, and changes only when a window differs from it by `CHANGE_MIN` steps.
 * 3. It belongs to the task, and so survives a move.
 * 4. A task that has moved stays for `COOLDOWN_MS`, and twice as long after each further move, until the nodes change.
 *    So even a load that follows the task around, or comes and goes, moves it ever more rarely.
 */

export const WINDOW_MS = 60_000;
/** The steps of a task that keeps one core busy. */
export const STEPS_PER_CORE = 4;
const STATE_STEP_BYTES = 256 * 1024 * 1024;
const CHANGE_MIN = 0.75;
export const COOLDOWN_MS = 300_000;
const COOLDOWN_MS_MAX = 86_400_000;

/** The figures of a running attempt. */
export interface LoadSample {
  readonly at: number;
  readonly epoch: number;
  /** How long its processes have worked since it started, together. */
  readonly workedMs: number;
  readonly stateBytes: number;
}

export interface LoadHistory {
  /** Both in steps (2). */
  readonly busy: number;
  readonly state: number;
  /** The start of the present window. */
  readonly since: LoadSample;
  /** Its last move, and how many it has made among the same nodes (4). */
  readonly moves?: Position & { readonly count: number };
}

/** Where a task is at some time. */
export interface Position {
  readonly at: number;
  readonly node: string;
  /** Identifies the set of nodes that may have tasks. */
  readonly nodes: string;
}

/** The history of a task that has just started. */
export function newHistory(since: LoadSample): LoadHistory {
  return { busy: 0, state: 0, since };
}

/** The history of a task that an earlier leader has placed, and that keeps `cores` busy. */
export function adoptedHistory(since: LoadSample, cores: number): LoadHistory {
  return withLoad(newHistory(since), cores, since);
}

/** Returns the same object until a window ends. */
export function withSample(history: LoadHistory, sample: LoadSample): LoadHistory {
  const { since } = history;
  const ms = sample.at - since.at;
  if (sample.epoch !== since.epoch || ms < 0) return { ...history, since: sample };
  if (ms < WINDOW_MS) return history;
  return withLoad(history, Math.max(0, sample.workedMs - since.workedMs) / ms, sample);
}

function withLoad(history: LoadHistory, cores: number, sample: LoadSample): LoadHistory {
  return {
    ...history,
    busy: held(history.busy, cores * STEPS_PER_CORE),
    state: held(history.state, sample.stateBytes / STATE_STEP_BYTES),
    since: sample,
  };
}

function held(steps: number, measured: number): number {
  return Math.abs(measured - steps) < CHANGE_MIN ? steps : Math.round(measured);
}

export function withMove(history: LoadHistory, to: Position): LoadHistory {
  const earlier = history.moves?.nodes === to.nodes ? history.moves.count : 0;
  return { ...history, moves: { ...to, count: earlier + 1 } };
}

/** A task that a drain or a failure has displaced since its move has no cooldown. */
export function isCoolingDown({ moves }: LoadHistory, { at, node, nodes }: Position): boolean {
  if (moves?.nodes !== nodes || moves.node !== node) return false;
  return at - moves.at < Math.min(COOLDOWN_MS_MAX, COOLDOWN_MS * 2 ** (moves.count - 1));
}
