/**
 * Moves running tasks to where they are less crowded: after restarts, when a node joins, and when loads have changed.
 *
 * A move is an ordinary assignment. The new attempt fences the old one and continues its log, as
 * after a failure, so results stay exactly-once. A standby loads the task's state before that.
 *
 * 1. `scheduler.ts` ranks the moves, among the tasks that `movable-tasks.ts` and `load-history.ts` allow.
 * 2. A task moves once that has been worthwhile without a break, with the same nodes: for `STABLE_MS` if it spreads a
 *    stage or fills an idle node, and otherwise for several windows of measurements, which vary widely under overload.
 * 3. The next task moves when the last one is running, or after `MOVE_MS_MAX`.
 * 4. Only jobs whose tasks all run, and whose keys are not moving, give up tasks.
 * 5. Nothing moves while a node is suspected.
 */
import { taskKey } from '../control/index.ts';
import { present } from '../core/index.ts';
import { avoidedFor, coresOf } from './eligible-nodes.ts';
import { type JobTurn, jobTurn, jobTurns } from './job-turn.ts';
import { isCoolingDown, type Position, STEPS_PER_CORE, withMove } from './load-history.ts';
import { movesFreely } from './movable-tasks.ts';
import { type MovableTask, type Move, worthwhileMoves } from './scheduler.ts';
import { prepareMove } from './standbys.ts';
import type { AttemptRecord, Gain } from './state.ts';
import { crowdingOf, historyOf, loadOf, measureLoads, recoveryBytesOf } from './task-loads.ts';
import { allAtWork, moveTask, runsEverywhere, TO_BALANCE } from './tasks.ts';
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
  const { balance, links, withdrawn, suspects, rules } = turn.state;
  if (isMoving(turn) || rules.isInDoubt(suspects)) return;
  const available = [...links.keys()].filter((node) => !withdrawn.has(node));
  const nodes = available.sort().join();
  const moves = possibleMoves(turn, nodes);
  const gains = gainsOf(turn, nodes, moves);
  const ageOf = ({ task }: Move<RunningTask>): number =>
    turn.at - present(gains.get(keyOf(task)), 'every move has a gain').since;
  const isFilling = moves.some(({ isToIdle }) => isToIdle || balance.isFilling);
  const next = moves.find((move) => move.spreads || isFilling || ageOf(move) >= rules.lastingMs);
  const due = next !== undefined && ageOf(next) >= STABLE_MS ? next : undefined;
  if (due !== undefined) {
    startMove(due, nodes);
    gains.delete(keyOf(due.task));
  }
  const move = due === undefined ? null : { job: due.task.job.id, since: turn.at };
  turn.state = { ...turn.state, balance: { nodes, gains, isFilling, move } };
}

/** Since when each of `moves` has been possible (2). */
function gainsOf(
  turn: Turn,
  nodes: string,
  moves: readonly Move<RunningTask>[],
): Map<string, Gain> {
  const { balance } = turn.state;
  const gains = new Map<string, Gain>();
  for (const { task, to } of moves) {
    const before = balance.nodes === nodes ? balance.gains.get(keyOf(task)) : undefined;
    // The last move may have filled the node that this task was going to take.
    const continues = before !== undefined && (before.to === to || balance.move !== null);
    gains.set(keyOf(task), { to, since: continues ? before.since : turn.at });
  }
  return gains;
}

function keyOf({ job, attempt }: RunningTask): string {
  return `${job.id} ${taskKey(attempt.stage, attempt.index)}`;
}

function startMove({ task, to }: Move<RunningTask>, nodes: string): void {
  const { job, attempt } = task;
  recordMove(job, attempt, { at: job.turn.at, node: to, nodes });
  const isPreparing = prepareMove(job, attempt, { node: to, cause: 'balance' });
  if (!isPreparing) moveTask(job, attempt, to, TO_BALANCE);
}

/** Whether the last move is still under way (3), or tasks are being placed. */
function isMoving(turn: Turn): boolean {
  const { balance, pending, runs } = turn.state;
  if ([...runs.values()].some(({ standbys }) => standbys.size > 0)) return true;
  if ([...pending.values()].some(({ kind }) => kind === 'assign')) return true;
  if (balance.move === null || turn.at - balance.move.since >= MOVE_MS_MAX) return false;
  const job = jobTurn(turn, balance.move.job);
  return job?.record.state === 'running' && !allAtWork(job);
}

function possibleMoves(turn: Turn, nodes: string): Move<RunningTask>[] {
  const cores = new Map([...turn.state.links].map(([node, facts]) => [node, facts.cores]));
  // Tasks that are trying one node after another do not count, or they would push others around.
  const crowding = crowdingOf(turn, cores, (_, { gauge }) => gauge.unreachableSince === null);
  const saturated = saturatedNodes(turn);
  const steady = jobTurns(turn).filter(isSteady);
  const movable = steady.flatMap((job) => movableTasks(job, nodes, saturated));
  return worthwhileMoves(crowding, movable);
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
  return job.record.state === 'running' && job.run.moves.size === 0 && runsEverywhere(job);
}

function recordMove(job: JobTurn, attempt: AttemptRecord, to: Position): void {
  const history = historyOf(job, attempt);
  if (history === undefined) return;
  const moved = withMove(history, to);
  const loads = new Map(job.run.loads).set(taskKey(attempt.stage, attempt.index), moved);
  job.turn.setRun({ ...job.run, loads });
}
