/**
 * How much the tasks on a node are in each other's way. Pure.
 *
 * Two tasks a and b on a node with c cores cost three figures, and an earlier figure outranks all later ones:
 *
 *   rivals     1 / c if they are of one stage and both have keys
 *   siblings   1 / c if they are of one stage
 *   load       (weight(a) * weight(b) + SERIAL_PAIR if both are serial) / c
 *
 * A task's cost on a node is the sum over the other tasks there. Every pair costs both of its tasks the same, so a
 * move that lowers the task's own cost lowers the cluster's total by as much. While the weights stay the same, such
 * moves therefore come to an end, and no placement recurs.
 */
import { present } from '../core/index.ts';

/** What placement knows about a task. */
export interface TaskLoad {
  /** The same for the tasks that share the work of a stage. */
  readonly group: string;
  /** `serial`: all records of a source, stage or sink pass through it. `spare`: it has no keys until a rescale. */
  readonly role: 'serial' | 'parallel' | 'spare';
  /** The weight that its measured work and state add to that of its role. */
  readonly measured: number;
}

/** Rivals, siblings and load. */
export type Cost = readonly [number, number, number];

const ROLE_WEIGHTS = { serial: 2, parallel: 1, spare: 0.25 } as const;
/** Outweighs the small differences that remain between balanced nodes. */
const SERIAL_PAIR = 4;

interface NodeTotals {
  readonly cores: number;
  weight: number;
  measured: number;
  serial: number;
  readonly rivals: Map<string, number>;
  readonly siblings: Map<string, number>;
}

export class Crowding {
  readonly #nodes = new Map<string, NodeTotals>();

  /** @param cores of each node; tasks on other nodes are ignored */
  constructor(cores: ReadonlyMap<string, number>) {
    for (const [node, count] of cores) {
      const groups = { rivals: new Map(), siblings: new Map() };
      const empty = { weight: 0, measured: 0, serial: 0, ...groups };
      this.#nodes.set(node, { cores: Math.max(1, count), ...empty });
    }
  }

  get nodes(): string[] {
    return [...this.#nodes.keys()];
  }

  add(task: TaskLoad, node: string): void {
    this.#change(task, node, 1);
  }

  remove(task: TaskLoad, node: string): void {
    this.#change(task, node, -1);
  }

  /** What `task` would cost on `node`. Remove it first if it is there. */
  costOf(task: TaskLoad, node: string): Cost {
    const { cores, weight, serial, rivals, siblings } = this.#totalsOf(node);
    const rivalCount = task.role === 'spare' ? 0 : (rivals.get(task.group) ?? 0);
    const load = weightOf(task) * weight + (task.role === 'serial' ? SERIAL_PAIR * serial : 0);
    return [rivalCount / cores, (siblings.get(task.group) ?? 0) / cores, load / cores];
  }

  /** The part of that load which comes from measurements of the other tasks. */
  measuredCostOf(task: TaskLoad, node: string): number {
    const { cores, measured } = this.#totalsOf(node);
    return (weightOf(task) * measured) / cores;
  }

  /** The node on which `task` costs least, the first among equals; null without candidates. */
  cheapest(task: TaskLoad, candidates: readonly string[]): { node: string; cost: Cost } | null {
    let best: { node: string; cost: Cost } | null = null;
    for (const node of candidates) {
      const cost = this.costOf(task, node);
      if (best === null || isLower(cost, best.cost)) best = { node, cost };
    }
    return best;
  }

  #totalsOf(node: string): NodeTotals {
    return present(this.#nodes.get(node), 'a candidate is one of the nodes');
  }

  #change(task: TaskLoad, node: string, by: 1 | -1): void {
    const totals = this.#nodes.get(node);
    if (totals === undefined) return;
    const { group, role } = task;
    totals.weight += by * weightOf(task);
    totals.measured += by * task.measured;
    if (role === 'serial') totals.serial += by;
    if (role !== 'spare') totals.rivals.set(group, (totals.rivals.get(group) ?? 0) + by);
    totals.siblings.set(group, (totals.siblings.get(group) ?? 0) + by);
  }
}

/** Compares by the first figure that differs. */
export function isLower(figures: readonly number[], others: readonly number[]): boolean {
  for (let i = 0; i < figures.length; i++) {
    if (figures[i] !== others[i]) return figures[i] < others[i];
  }
  return false;
}

function weightOf({ role, measured }: TaskLoad): number {
  return ROLE_WEIGHTS[role] + measured;
}
