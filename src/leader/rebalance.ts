/**
 * Moves running tasks to where they are less crowded: after restarts, when a node joins, and when loads have changed.
 *
 * A move is an ordinary assignment. The new attempt fences the old one and continues its log, as
 * after a failure, so results stay exactly-once. A standby loads the task's state before that.
 *
 * 1. `scheduler.ts` chooses the move, among the tasks that `movable-tasks.ts` and `load-history.ts` allow.
 * 2. Moves begin once some move has been possible for `STABLE_MS`, with the same nodes.
 * 3. The next task moves when the last one is running, or after `MOVE_MS_MAX`.
 * 4. Only jobs whose tasks all run, and whose keys are not moving, give up tasks.
 */
import { taskKey } from '../control/index.ts';
import { avoidedFor, coresOf } from './eligible-nodes.ts';
import { type JobTurn, jobTurn, jobTurns } from './job-turn.ts';
import { isCoolingDown, type Position, STEPS_PER_CORE, withMove } from './load-history.ts';
import { movesFreely } from './movable-tasks.ts';
import { chooseMove, type MovableTask, type Move } from './scheduler.ts';
import { prepareMove } from './standbys.ts';
import type { AttemptRecord, Balance } from './state.ts';
import { crowdingOf, historyOf, loadOf, measureLoads, recoveryBytesOf } from './task-loads.ts';
import { allAtWork, moveTask, TO_BALANCE } from './tasks.ts';
import type { Turn } from './turn.ts';

/** How often the leader of a cluster looks for tasks to move. */
export const BALANCE_MS = 500;
/** Nodes that start together have all joined by then, and a short job has ended. */
export const STABLE_MS = 5000;
/** One task with a long recovery must not keep other jobs from spreading out for ever. */
const MOVE_MS_MAX = 300_000;

interface RunningTask extends MovableTask {
  readonly job: JobTurn;
  readonly attempt: AttemptRecord;
}

/** Measures the tasks, and starts the next move if one is due. */
export function rebalance(turn: Turn): void {
  for (const job of jobTurns(turn)) measureLoads(job);
  if (isMoving(turn)) return;
  const { balance, links, withdrawn } = turn.state;
  const available = [...links.keys()].filter((node) => !withdrawn.has(node));
  const nodes = available.sort().join();
  const move = bestMove(turn, nodes);
  const enter = (next: Balance): void => {
    turn.state = { ...turn.state, balance: next };
  };
  if (move === null) return enter({ kind: 'even' });
  if (balance.kind === 'even' || balance.nodes !== nodes) {
    return enter({ kind: 'uneven', nodes, since: turn.at });
  }
  if (balance.kind === 'uneven' && turn.at - balance.since < STABLE_MS) return;
  const { job, attempt } = move.task;
  recordMove(job, attempt, { at: turn.at, node: move.to, nodes });
  const isPreparing = prepareMove(job, attempt, { node: move.to, cause: 'balance' });
  if (!isPreparing) moveTask(job, attempt, move.to, TO_BALANCE);
  enter({ kind: 'moving', nodes, since: turn.at, job: job.id });
}

/** Whether the last move is still under way (3), or tasks are being placed. */
function isMoving(turn: Turn): boolean {
  const { balance, pending, runs } = turn.state;
  if ([...runs.values()].some(({ standbys }) => standbys.size > 0)) return true;
  if ([...pending.values()].some(({ kind }) => kind === 'assign')) return true;
  if (balance.kind !== 'moving' || turn.at - balance.since >= MOVE_MS_MAX) return false;
  const job = jobTurn(turn, balance.job);
  return job?.record.state === 'running' && !allAtWork(job);
}

function bestMove(turn: Turn, nodes: string): Move<RunningTask> | null {
  const cores = new Map([...turn.state.links].map(([node, facts]) => [node, facts.cores]));
  // Tasks that are trying one node after another do not count, or they would push others around.
  const crowding = crowdingOf(turn, cores, (_, { gauge }) => gauge.unreachableSince === null);
  const saturated = saturatedNodes(turn);
  const steady = jobTurns(turn).filter(isSteady);
  const movable = steady.flatMap((job) => movableTasks(job, nodes, saturated));
  return chooseMove(crowding, movable);
}

function movableTasks(job: JobTurn, nodes: string, saturated: ReadonlySet<string>): RunningTask[] {
  const capable = [...coresOf(job).keys()];
  const tasks: RunningTask[] = [];
  for (const attempt of job.run.attempts.values()) {
    const history = historyOf(job, attempt);
    const position = { at: job.turn.at, node: attempt.node, nodes };
    if (history !== undefined && isCoolingDown(history, position)) continue;
    if (!movesFreely(job.plan, attempt)) continue;
    const avoided = avoidedFor(job, attempt);
    tasks.push({
      job,
      attempt,
      load: loadOf(job, attempt),
      node: attempt.node,
      targets: avoided.length === 0 ? capable : capable.filter((node) => !avoided.includes(node)),
      recoveryBytes: recoveryBytesOf(job.plan, attempt),
      isStarved: (history?.busy ?? 0) > 0 && saturated.has(attempt.node),
    });
  }
  return tasks;
}

/** The nodes whose tasks are busy enough for all their cores. */
function saturatedNodes(turn: Turn): Set<string> {
  const busy = new Map<string, number>();
  for (const { attempts, loads } of turn.state.runs.values()) {
    for (const [key, { node }] of attempts) {
      busy.set(node, (busy.get(node) ?? 0) + (loads.get(key)?.busy ?? 0));
    }
  }
  const full = [...turn.state.links.values()].filter(
    ({ node, cores }) => (busy.get(node) ?? 0) >= cores * STEPS_PER_CORE,
  );
  return new Set(full.map(({ node }) => node));
}

/** Whether a job may give up a task (4). */
function isSteady(job: JobTurn): boolean {
  if (job.record.state !== 'running' || job.run.moves.size > 0) return false;
  const { links } = job.turn.state;
  return allAtWork(job) && [...job.run.attempts.values()].every(({ node }) => links.has(node));
}

function recordMove(job: JobTurn, attempt: AttemptRecord, to: Position): void {
  const history = historyOf(job, attempt);
  if (history === undefined) return;
  const moved = withMove(history, to);
  const loads = new Map(job.run.loads).set(taskKey(attempt.stage, attempt.index), moved);
  job.turn.setRun({ ...job.run, loads });
}
