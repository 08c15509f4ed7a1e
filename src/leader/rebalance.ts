/**
 * Spreads the tasks of a cluster over its nodes again, after restarts and when a node joins.
 *
 * A move is an ordinary assignment. The new attempt fences the old one and continues its log, as
 * after a failure, so results stay exactly-once.
 *
 * 1. A task moves from a to b only if tasks(b) / cores(b) < (tasks(a) - 1) / cores(a). Each move
 *    lowers the sum of tasks * (tasks - 1) / cores, so moves come to an end. Nodes with equal cores
 *    then differ by one task at most.
 * 2. Moves begin once such a move has been possible for `STABLE_MS`, with the same nodes.
 * 3. The next task moves when the last one is running, or after `MOVE_MS_MAX`.
 * 4. Only jobs whose tasks all run, and whose keys are not moving, give up tasks.
 * 5. The task that recovers fastest goes first. `movable-tasks.ts` says which tasks stay.
 */
import { isStateful, stageSpecOf } from '../job/index.ts';
import { targetsFor } from './eligible-nodes.ts';
import { type JobTurn, jobTurn, jobTurns } from './job-turn.ts';
import { movesFreely } from './movable-tasks.ts';
import type { AttemptRecord, Balance } from './state.ts';
import { allAtWork, moveTask } from './tasks.ts';
import type { Turn } from './turn.ts';

/** How often the leader of a cluster looks for tasks to move. */
export const BALANCE_MS = 500;
/** Nodes that start together have all joined by then, and a short job has ended. */
export const STABLE_MS = 5000;
/** One task with a long recovery must not keep other jobs from spreading out for ever. */
const MOVE_MS_MAX = 300_000;

interface Move {
  readonly job: JobTurn;
  readonly attempt: AttemptRecord;
  readonly to: string;
  /** The difference of the two sides in (1). */
  readonly gain: number;
}

/** Starts the next move, if one is due. */
export function rebalance(turn: Turn): void {
  const { balance, links } = turn.state;
  if (isMoving(turn)) return;
  const move = bestMove(turn);
  const nodes = [...links.keys()].sort().join();
  const enter = (next: Balance): void => {
    turn.state = { ...turn.state, balance: next };
  };
  if (move === null) return enter({ kind: 'even' });
  if (balance.kind === 'even' || balance.nodes !== nodes) {
    return enter({ kind: 'uneven', nodes, since: turn.at });
  }
  if (balance.kind === 'uneven' && turn.at - balance.since < STABLE_MS) return;
  const { job, attempt, to } = move;
  moveTask(job, attempt, to, 'to even out the load');
  enter({ kind: 'moving', nodes, since: turn.at, job: job.id });
}

/** Whether the last move is still under way (3), or tasks are being placed. */
function isMoving(turn: Turn): boolean {
  const { balance, pending } = turn.state;
  if ([...pending.values()].some(({ kind }) => kind === 'assign')) return true;
  if (balance.kind !== 'moving' || turn.at - balance.since >= MOVE_MS_MAX) return false;
  const job = jobTurn(turn, balance.job);
  return job?.record.state === 'running' && !allAtWork(job);
}

function bestMove(turn: Turn): Move | null {
  const { links, withdrawn } = turn.state;
  const load = steadyLoad(turn);
  const fullness = (node: string, without = 0): number =>
    ((load.get(node) ?? 0) - without) / Math.max(1, links.get(node)?.cores ?? 1);
  const available = [...links.keys()].filter((node) => !withdrawn.has(node));
  const lowest = Math.min(...available.map((node) => fullness(node)));
  let best: Move | null = null;
  for (const job of jobTurns(turn).filter(isSteady)) {
    for (const attempt of job.run.attempts.values()) {
      const remaining = fullness(attempt.node, 1);
      if (remaining <= lowest || !movesFreely(job.plan, attempt)) continue;
      for (const to of targetsFor(job, attempt)) {
        const move = { job, attempt, to, gain: remaining - fullness(to) };
        if (move.gain > 0 && (best === null || isBetter(move, best))) best = move;
      }
    }
  }
  return best;
}

/** Tasks per node. Those that are trying one node after another do not count, or they would push others around. */
function steadyLoad({ state }: Turn): Map<string, number> {
  const load = new Map<string, number>();
  for (const run of state.runs.values()) {
    for (const { node, gauge } of run.attempts.values()) {
      if (gauge.unreachableSince === null) load.set(node, (load.get(node) ?? 0) + 1);
    }
  }
  return load;
}

/** Whether a job may give up a task (4). */
function isSteady(job: JobTurn): boolean {
  if (job.record.state !== 'running' || job.run.moves.size > 0) return false;
  const { links } = job.turn.state;
  return allAtWork(job) && [...job.run.attempts.values()].every(({ node }) => links.has(node));
}

function isBetter(move: Move, other: Move): boolean {
  if (move.gain !== other.gain) return move.gain > other.gain;
  return recoveryCost(move) < recoveryCost(other);
}

/** In rising order: no state, a snapshot to load, a source to reopen, and all input to replay (5). */
function recoveryCost({ job: { plan }, attempt: { stage } }: Move): number {
  if (stage === 0) return 2;
  if (!isStateful(plan, stage)) return 0;
  return stageSpecOf(plan, stage).protocol === 'batch' ? 1 : 3;
}
