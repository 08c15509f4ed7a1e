/**
 * Where tasks go, and which running task should move. Pure. `crowding.ts` defines what a task costs on a node.
 *
 * Placing
 *   P1  Each task goes where it costs least, serial tasks first. Among equals it takes the next node in ring order,
 *       and each job begins at a place of its own.
 *   P2  The new tasks then trade places until none has a cheaper one, so rebalancing has nothing to correct.
 *   P3  A node that could not run a task does not get it again while there is another.
 *
 * Moving
 *   M1  A move must lower the task's cost. Measurements are rough, so a move that only evens out the load must also
 *       save `MARGIN` of the cost that they account for.
 *   M2  Moves that spread a stage come first. Of either kind, the task that recovers fastest goes first.
 *   M3  A task with more than `HEAVY_BYTES` to recover goes last, and only if it is short of processor time.
 */
import { ringOrder, ringPointOf } from '../control/index.ts';
import { present } from '../core/index.ts';
import { type Cost, type Crowding, isLower, type TaskLoad } from './crowding.ts';

const MIB = 1024 * 1024;
/** About two seconds of recovery. */
export const HEAVY_BYTES = 64 * MIB;
/** Recoveries that differ by less than this count as equally fast. */
export const RECOVERY_STEP_BYTES = 8 * MIB;
const MARGIN = 1 / 3;

export interface NewTask {
  readonly load: TaskLoad;
  /** Each list, in order, rules out its nodes unless none would remain (P3). */
  readonly avoided: readonly (readonly string[])[];
}

/** The node for each of the tasks of `job`, which are added to `crowding`. Empty if there is no node. */
export function placeTasks(job: string, crowding: Crowding, tasks: readonly NewTask[]): string[] {
  const ring = ringFrom(job, crowding.nodes);
  if (ring.length === 0) return [];
  const candidates = tasks.map(({ avoided }) => avoided.reduce(withoutAvoided, ring));
  const isSerial = (i: number): number => Number(tasks[i].load.role === 'serial');
  const order = [...tasks.keys()].sort((a, b) => isSerial(b) - isSerial(a));
  const nodes: (string | null)[] = tasks.map(() => null);
  for (let hasChanged = true; hasChanged;) {
    hasChanged = false;
    for (const i of order) {
      const node = settle(crowding, tasks[i].load, nodes[i], candidates[i]);
      hasChanged ||= node !== nodes[i];
      nodes[i] = node;
    }
  }
  return nodes.map((node) => present(node, 'every task has been placed'));
}

/** Puts a task on its cheapest candidate, unless the node that it has is as cheap (P2). */
function settle(
  crowding: Crowding,
  task: TaskLoad,
  current: string | null,
  candidates: readonly string[],
): string {
  if (current !== null) crowding.remove(task, current);
  const best = present(crowding.cheapest(task, candidates), 'a task has a candidate');
  const stays = current !== null && !isLower(best.cost, crowding.costOf(task, current));
  const node = stays ? current : best.node;
  crowding.add(task, node);
  return node;
}

function ringFrom(job: string, nodes: readonly string[]): readonly string[] {
  const ring = ringOrder(nodes);
  const first = ring.length === 0 ? 0 : ringPointOf(job) % ring.length;
  return [...ring.slice(first), ...ring.slice(0, first)];
}

function withoutAvoided(nodes: readonly string[], avoided: readonly string[]): readonly string[] {
  if (avoided.length === 0) return nodes;
  const others = nodes.filter((node) => !avoided.includes(node));
  return others.length > 0 ? others : nodes;
}

/** A running task that may move. */
export interface MovableTask {
  readonly load: TaskLoad;
  readonly node: string;
  readonly targets: readonly string[];
  /** What its next attempt would have to read, or the equivalent in time. */
  readonly recoveryBytes: number;
  /** It is busy, and its node has no core to spare. */
  readonly isStarved: boolean;
}

export interface Move<Task> {
  readonly task: Task;
  readonly to: string;
  /** It spreads a stage, and so gains whatever the loads are. */
  readonly spreads: boolean;
  /** The node `to` has no tasks. */
  readonly isToIdle: boolean;
}

/** The moves that are worth their pause, the most urgent first. `crowding` has all tasks, including these. */
export function worthwhileMoves<Task extends MovableTask>(
  crowding: Crowding,
  tasks: readonly Task[],
): Move<Task>[] {
  const moves: (Move<Task> & Ranked)[] = [];
  const targetOf = cachedTargets(crowding);
  for (const task of tasks) {
    const target = targetOf(task);
    const move = target && rankedMove(crowding, task, target);
    if (move !== null) moves.push({ task, ...move });
  }
  return moves.sort((a, b) => Number(isLower(b.rank, a.rank)) - Number(isLower(a.rank, b.rank)));
}

type Ranked = { readonly rank: readonly number[] };
type Target = { readonly node: string; readonly cost: Cost };

/**
 * Finds a task's cheapest target, once for all that are alike. The task itself counts on its own node, which only
 * matters if that node is the cheapest all the same, and then the task stays.
 */
function cachedTargets(crowding: Crowding): (task: MovableTask) => Target | null {
  const found = new Map<readonly string[], Map<string, Target | null>>();
  return ({ load, targets }) => {
    const byLoad = found.get(targets) ?? new Map<string, Target | null>();
    found.set(targets, byLoad);
    const key = `${load.group} ${load.role} ${load.measured}`;
    const target = byLoad.get(key) ?? crowding.cheapest(load, targets);
    byLoad.set(key, target);
    return target;
  };
}

/** The move of a task to `target`, if it is worthwhile. A lower rank goes first. */
function rankedMove(
  crowding: Crowding,
  { load, node, recoveryBytes, isStarved }: MovableTask,
  target: Target,
): (Omit<Move<unknown>, 'task'> & Ranked) | null {
  const isHeavy = recoveryBytes > HEAVY_BYTES;
  if (isHeavy && !isStarved) return null; // M3
  crowding.remove(load, node);
  const cost = crowding.costOf(load, node);
  const margin = MARGIN * crowding.measuredCostOf(load, node);
  crowding.add(load, node);
  if (!isLower(target.cost, cost)) return null;
  const change = target.cost.map((figure, i) => figure - cost[i]);
  const [rivals, siblings, loadChange] = change;
  const isForLoad = rivals === 0 && siblings === 0;
  if (isForLoad && -loadChange <= margin) return null; // M1
  const recoverySteps = Math.ceil(recoveryBytes / RECOVERY_STEP_BYTES);
  const rank = [Number(isHeavy), Number(isForLoad), recoverySteps, ...change];
  const isToIdle = target.cost.every((figure) => figure === 0);
  return { to: target.node, spreads: !isForLoad, isToIdle, rank };
}
