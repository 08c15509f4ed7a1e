/**
 * How many tasks a stage should have, as a function of what was measured.
 *
 *   A1  One look says nothing: a wish must hold without a break for `HOLD_MS` before it is followed.
 *   A2  Nothing is wished for that would be undone: a task goes only if the others then stay below the high mark,
 *       with a margin.
 *   A3  After a change nothing is decided for the cooldown, nor while keys move: what was measured before says
 *       nothing about the stage as it is.
 *   A4  Each change that undoes the one before it doubles the time for which the next wish for less must hold. So a
 *       load that comes and goes ends with the tasks that it needs at its height.
 *   A5  By busy time: a change that brought next to nothing is undone, and not tried again for a while. What holds
 *       the stage up is elsewhere.
 */

const HOLD_MS = 1500;
const REVERSAL_MS = 120_000;
const HOLD_MS_MAX = 120_000;
const MARGIN = 0.9;
/** Share of its time that a task should be busy; above `BUSY_HIGH` it gets help. */
const BUSY = 0.7;
const BUSY_HIGH = 0.85;
/** A task may go when the others then are not busier than this. */
const BUSY_AFTER = 0.62;
const USELESS_MS = 300_000;

/** `low` and `high`: tuples a second for one task. */
export type ScaleRule =
  | { readonly kind: 'marks'; readonly low: number; readonly high: number }
  | { readonly kind: 'busy' };

/** What was measured lately. */
export interface StageLoad {
  readonly at: number;
  /** how many tasks share the keys, and how many may */
  readonly tasks: number;
  readonly tasksMax: number;
  /** tuples a second that went through the whole stage */
  readonly rate: number;
  /** mean share of the time in which operators had something to do; waiting for receivers does not count */
  readonly busy: number;
  readonly isMoving: boolean;
  readonly cooldownMs: number;
}

export interface ScaleMemory {
  readonly wish: number;
  readonly since: number;
  readonly changedAt: number;
  readonly changedBy: number;
  readonly rateBefore: number;
  readonly tasksBefore: number;
  readonly patienceMs: number;
  readonly uselessUntil: number;
}

/** Nothing has been seen yet. */
export function freshMemory(at: number): ScaleMemory {
  return {
    wish: 0,
    since: at,
    changedAt: Number.NEGATIVE_INFINITY,
    changedBy: 0,
    rateBefore: 0,
    tasksBefore: 0,
    patienceMs: HOLD_MS,
    uselessUntil: 0,
  };
}

/** The measurements have a gap, so a wish must hold for its whole time again (A1). */
export function withoutWish(memory: ScaleMemory): ScaleMemory {
  return { ...memory, wish: 0 };
}

/** The number of tasks to have from now on, or null to leave it; and what to remember. */
export function autoscale(
  rule: ScaleRule,
  load: StageLoad,
  memory: ScaleMemory,
): { readonly tasks: number | null; readonly memory: ScaleMemory } {
  const { at, tasks, rate, cooldownMs } = load;
  const target = rule.kind === 'marks' ? byMarks(rule, load) : byBusyTime(load, memory);
  const wish = Math.sign(target - tasks);
  const since = wish === memory.wish ? memory.since : at;
  const next = { ...memory, wish, since };
  const holdMs = wish < 0 ? memory.patienceMs : HOLD_MS;
  const isResting = load.isMoving || at - memory.changedAt < cooldownMs;
  if (wish === 0 || isResting || at - since < holdMs) return { tasks: null, memory: next };
  const undoes = memory.changedBy === -wish && at - memory.changedAt < REVERSAL_MS;
  const isUseless = wish < 0 && rule.kind === 'busy' && broughtNothing(load, memory);
  return {
    tasks: target,
    memory: {
      wish: 0,
      since: at,
      changedAt: at,
      changedBy: wish,
      rateBefore: rate,
      tasksBefore: tasks,
      patienceMs: undoes ? Math.min(memory.patienceMs * 2, HOLD_MS_MAX) : memory.patienceMs,
      uselessUntil: isUseless ? at + USELESS_MS : memory.uselessUntil,
    },
  };
}

/** One task more or fewer (A2). */
function byMarks(
  { low, high }: { readonly low: number; readonly high: number },
  { rate, tasks, tasksMax }: StageLoad,
): number {
  const mean = rate / tasks;
  if (mean > high) return Math.min(tasks + 1, Math.max(tasks, tasksMax));
  const isEnough = tasks > 1 && rate / (tasks - 1) < MARGIN * high;
  return mean < low && isEnough ? tasks - 1 : tasks;
}

/** As many as would be busy for `BUSY` of their time: at most twice as many, or one fewer. */
function byBusyTime(load: StageLoad, memory: ScaleMemory): number {
  const { busy, tasks, tasksMax, at } = load;
  if (broughtNothing(load, memory)) return memory.tasksBefore;
  if (busy > BUSY_HIGH && at >= memory.uselessUntil) {
    return Math.max(tasks, Math.min(Math.ceil((tasks * busy) / BUSY), 2 * tasks, tasksMax));
  }
  return tasks > 1 && (busy * tasks) / (tasks - 1) < BUSY_AFTER ? tasks - 1 : tasks;
}

/** True when the last scale-up gained almost no throughput, and should be undone (A5). */
function broughtNothing(
  { rate, busy, tasks }: StageLoad,
  { changedBy, rateBefore, tasksBefore }: ScaleMemory,
): boolean {
  if (changedBy !== 1 || tasks <= tasksBefore || busy <= BUSY_HIGH) return false;
  return rate / rateBefore - 1 < (tasks / tasksBefore - 1) / 4;
}
