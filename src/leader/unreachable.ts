/**
 * Moves a task whose node cannot reach an external system.
 *
 * One node cannot know whether the system is down or its own route is missing, so the task tries
 * the other nodes in turn. A system that is down never fails a job.
 *
 * 1. A task moves after it has waited for `UNREACHABLE_MS`. The wait doubles after each round of all
 *    nodes, up to `UNREACHABLE_MS_MAX`.
 * 2. The node that it leaves has rejected it. That is cancelled if the next node cannot reach the
 *    system either, or if no other node is left to try. It expires after `BLAME_MS`, because the
 *    system may have returned just as the task moved.
 * 3. If all other nodes have failed to run the task, it tries those again.
 */
import { type JobState, taskKey } from '../control/index.ts';
import {
  addRejection,
  coresOf,
  rejectionsOf,
  removeRejections,
  targetsFor,
} from './eligible-nodes.ts';
import type { JobTurn } from './job-turn.ts';
import { isTiedToHost, keepsFinalOutput } from './movable-tasks.ts';
import type { AttemptRecord, RouteSearch } from './state.ts';
import { moveTask } from './tasks.ts';

/** A server that merely restarts is usually back by then. */
export const UNREACHABLE_MS = 15_000;
const UNREACHABLE_MS_MAX = 120_000;
/** An outage that begins this long after the last move is another one. */
const SEARCH_MS = 3 * UNREACHABLE_MS_MAX;
const BLAME_MS = 3_600_000;
const ACTIVE: ReadonlySet<JobState> = new Set(['starting', 'running', 'finishing', 'stopping']);

export function moveUnreachable(job: JobTurn): void {
  if (!ACTIVE.has(job.record.state)) return;
  const expired = job.run.rejections.filter(
    ({ kind, at }) => kind === 'unreachable' && job.turn.at - at >= BLAME_MS,
  );
  removeRejections(job, expired);
  for (const attempt of job.run.attempts.values()) {
    const { outage, unreachableSince } = attempt.gauge;
    if (outage === null || unreachableSince === null || job.isBeingAssigned(attempt)) continue;
    if (isTiedToHost(job.plan, attempt)) continue;
    const mayHaveInput = attempt.phase !== 'starting' && attempt.phase !== 'recovering';
    if (mayHaveInput && !keepsFinalOutput(job.plan, attempt)) continue;
    tryNextNode(job, attempt, outage, job.turn.at - unreachableSince);
  }
}

function tryNextNode(job: JobTurn, attempt: AttemptRecord, cause: string, waitedMs: number): void {
  const { stage, index, epoch, node } = attempt;
  const { at } = job.turn;
  const key = taskKey(stage, index);
  const suspected = rejectionsOf(job, attempt).filter(({ kind }) => kind === 'unreachable');
  const hasAlternative = targetsFor(job, attempt).some((other) => other !== node);
  const disproved = suspected.filter((old) => old.index === index && old.epoch === epoch - 1);
  removeRejections(job, hasAlternative ? disproved : suspected);
  const { withdrawn } = job.turn.state;
  const candidates = hasAlternative ? targetsFor(job, attempt) : [...coresOf(job).keys()];
  const others = candidates.filter((other) => other !== node && !withdrawn.has(other)).sort();
  const last = job.run.searches.get(key);
  const moves = last !== undefined && at - last.at < SEARCH_MS ? last.moves : 0;
  const rounds = Math.floor(moves / (others.length + 1));
  const patienceMs = Math.min(UNREACHABLE_MS * 2 ** rounds, UNREACHABLE_MS_MAX);
  if (others.length === 0 || waitedMs < patienceMs) return;
  const next = others.find((other) => other > node) ?? others[0];
  addRejection(job, { kind: 'unreachable', stage, index, epoch, node, cause, at });
  const search: RouteSearch = { moves: moves + 1, at };
  job.turn.setRun({ ...job.run, searches: new Map(job.run.searches).set(key, search) });
  moveTask(job, attempt, next, 'because its node cannot reach an external system');
}
