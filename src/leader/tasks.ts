/**
 * How the tasks of a job are kept running. Each function looks at what is and does what is missing,
 * so it can be called after any input, any number of times.
 *
 * 1. A task gets its next epoch when it is not done and no live attempt of it is known; what the
 *    control log has assigned to a node that may come back is waited for.
 * 2. `task-start` is sent once for each (task, epoch), after the assignment is durable.
 * 3. Consumers first: a task is started when each of its consumers has reported. So producers never
 *    connect before their consumers exist.
 * 4. Producers are told where their consumers are when all of those are up again.
 * 5. A finished task is recorded after all of its producers are. So while a producer may still have
 *    to send again, those who must acknowledge it are kept, over crashes too.
 * 6. An attempt is let go (`task-stop now`) only when its task is recorded as done, or the job is at
 *    its end, suspended or failed.
 * 7. A task that was told to pause does not go on by itself. A job at work that adopts one, because its
 *    node was away while the job was suspended and resumed, replaces it.
 */

import { storableCounts, taskKey } from '../control/index.ts';
import { present } from '../core/index.ts';
import {
  consumersOf,
  consumerTasks,
  producersOf,
  stageOf,
  storedSpec,
  type TaskRef,
  tasksOf,
  topologicalOrder,
} from '../job/index.ts';
import {
  type StopMode,
  stopModeToWire,
  type TaskRoutes,
  type TaskStart,
  type TaskStop,
} from '../wire/index.ts';
import { canRun } from './capable-nodes.ts';
import type { JobTurn, TaskPlace } from './job-turn.ts';
import { decideSlots, sendSlots } from './rescale.ts';
import { TaskPlacement } from './scheduler.ts';
import type { AttemptPhase, AttemptRecord, LeaderState } from './state.ts';

/**
 * Assignments of one job that may be on their way into the control log. Entries that commit together are
 * applied in one turn of the event loop, and a thousand of them would delay the leader's heartbeats.
 */
export const ASSIGNMENTS_MAX = 64;

/** Phases in which an attempt has not been heard of. */
const SILENT: ReadonlySet<AttemptPhase> = new Set(['assigned', 'ordered']);
const AT_WORK: ReadonlySet<AttemptPhase> = new Set(['running', 'drained', 'finished']);
const AT_REST: ReadonlySet<AttemptPhase> = new Set(['drained', 'finished']);

/** Everything that a job in full work needs. */
export function keepRunning(turn: JobTurn): void {
  replacePaused(turn);
  decideSlots(turn);
  assignTasks(turn);
  startTasks(turn);
  sendRoutes(turn);
  sendSlots(turn);
  recordFinished(turn);
}

/** Replaces the paused attempts of a running job, because they never resume by themselves (7). */
function replacePaused(turn: JobTurn): void {
  for (const attempt of turn.run.attempts.values()) {
    if (attempt.phase !== 'drained') continue;
    turn.noteTask(
      'task-lost',
      attempt,
      'was paused while its node was unreachable and will be rescheduled',
    );
    letGo(turn, attempt);
  }
}

/** True when every task is done or at work. */
export function allAtWork(turn: JobTurn): boolean {
  return turn.plan.tasks.every((task) => isIn(AT_WORK, turn.attempt(task)) || turn.isDone(task));
}

function isIn(phases: ReadonlySet<AttemptPhase>, attempt: AttemptRecord | undefined): boolean {
  return attempt !== undefined && phases.has(attempt.phase);
}

/** True when `attempt` has said anything. */
export function isUp(attempt: AttemptRecord | undefined): attempt is AttemptRecord {
  return attempt !== undefined && !SILENT.has(attempt.phase);
}

function assignTasks(turn: JobTurn): void {
  const { state } = turn.turn;
  if (turn.run.attempts.size === turn.plan.tasks.length) return;
  const pending = [...state.pending.values()].filter(
    (command) => command.kind === 'assign' && command.job === turn.id,
  ).length;
  if (pending > ASSIGNMENTS_MAX / 2) return;
  const missing = consumersFirst(turn).filter((task) => needsAttempt(turn, task));
  if (missing.length === 0) return;
  const placement = new TaskPlacement(turn.id, coresOf(turn), loadOf(state));
  for (const { stage, index } of missing.slice(0, ASSIGNMENTS_MAX - pending)) {
    const node = placement.next(turn.unfitFor({ stage, index }));
    if (node === null) return;
    const { at } = turn.turn;
    turn.turn.propose({ kind: 'assign', term: state.term, job: turn.id, stage, index, node, at });
  }
}

function consumersFirst(turn: JobTurn): TaskRef[] {
  return topologicalOrder(turn.plan)
    .reverse()
    .flatMap((stage) => tasksOf(turn.plan, stage));
}

function needsAttempt(turn: JobTurn, task: TaskPlace): boolean {
  if (turn.attempt(task) !== undefined || turn.isDone(task)) return false;
  const key = taskKey(task.stage, task.index);
  if (turn.turn.isPending(`assign ${turn.id} ${key}`)) return false;
  const record = turn.taskRecord(task);
  if (record === undefined) return true;
  const { control, links } = turn.turn.state;
  return !control.nodes.has(record.node) || links.has(record.node);
}

/** The cores of each healthy node that supports the job and may run it. */
export function coresOf({ turn, plan }: JobTurn): Map<string, number> {
  const { links, control, homes } = turn.state;
  const home = homes.get(plan.spec.name);
  const reserved = new Set(homes.values());
  const mayRun = (node: string): boolean =>
    home === undefined ? !reserved.has(node) : node === home;
  const healthy = [...links.values()].filter(({ node }) => control.nodes.has(node));
  const capable = healthy.filter((facts) => mayRun(facts.node) && canRun(facts, plan.spec));
  return new Map(capable.map(({ node, cores }) => [node, cores]));
}

/** Tasks per node, over all jobs: attempts, and assignments under way. */
function loadOf(state: LeaderState): Map<string, number> {
  const load = new Map<string, number>();
  const add = (node: string): Map<string, number> => load.set(node, (load.get(node) ?? 0) + 1);
  for (const run of state.runs.values()) for (const { node } of run.attempts.values()) add(node);
  for (const command of state.pending.values()) if (command.kind === 'assign') add(command.node);
  return load;
}

function startTasks(turn: JobTurn): void {
  const assigned = byStage(turn, ({ phase }) => phase === 'assigned');
  if (assigned.size === 0) return;
  for (const stage of topologicalOrder(turn.plan).reverse()) {
    const attempts = assigned.get(stage);
    if (attempts === undefined || !consumersUp(turn, stage)) continue;
    const shared = startOf(turn, stage);
    const routes = routesStamp(turn, stage);
    const sent = attempts
      .sort((a, b) => a.index - b.index)
      .filter(({ node, index, epoch }) => turn.turn.order(node, { ...shared, index, epoch }));
    turn.setAttempts(sent.map((attempt) => ({ ...attempt, phase: 'ordered', routes })));
  }
}

/** The attempts that satisfy `wanted`, by stage. */
function byStage(
  turn: JobTurn,
  wanted: (attempt: AttemptRecord) => boolean,
): Map<number, AttemptRecord[]> {
  const stages = new Map<number, AttemptRecord[]>();
  for (const attempt of turn.run.attempts.values()) {
    if (!wanted(attempt)) continue;
    const attempts = stages.get(attempt.stage);
    if (attempts === undefined) stages.set(attempt.stage, [attempt]);
    else attempts.push(attempt);
  }
  return stages;
}

function consumersUp(turn: JobTurn, stage: number): boolean {
  return consumersOf(turn.plan, stage).every(
    (consumer) =>
      turn.record.slots.has(consumer) &&
      tasksOf(turn.plan, consumer).every((task) => isUp(turn.attempt(task))),
  );
}

/** What the start orders of all tasks of `stage` have in common. */
function startOf(turn: JobTurn, stage: number): Omit<TaskStart, 'index' | 'epoch'> {
  const slots = slotsAfter(turn, stage);
  return {
    kind: 'task-start',
    term: turn.turn.state.term,
    job: turn.id,
    stage,
    spec: storedSpec(turn.plan.spec),
    routes: routesTo(turn, consumerTasks(turn.plan, stage)),
    slots: slots?.table ?? null,
    slotsVersion: slots?.version ?? 0,
  };
}

/** The slot tables of the stages that `stage` sends to, one behind the other; null when there is none. */
function slotsAfter(turn: JobTurn, stage: number): { table: Uint8Array; version: number } | null {
  const tables = consumersOf(turn.plan, stage).map((consumer) =>
    present(turn.record.slots.get(consumer), 'slots are decided before tasks are started'),
  );
  if (tables.length === 0) return null;
  const version = Math.max(...tables.map((each) => each.version));
  return { table: Buffer.concat(tables.map(({ table }) => table)), version };
}

/** Where `tasks` are: (place in `tasks`, address). */
function routesTo(turn: JobTurn, tasks: readonly TaskRef[]): [number, string][] {
  return tasks.flatMap((task, i) => {
    const attempt = turn.attempt(task);
    return attempt === undefined ? [] : [[i, turn.addressOf(attempt.node)] as [number, string]];
  });
}

/** Changes whenever a consumer of `stage` has another attempt: epochs only grow, and so does their sum. */
function routesStamp(turn: JobTurn, stage: number): string {
  let sum = 0;
  for (const consumer of consumersOf(turn.plan, stage)) {
    for (const task of tasksOf(turn.plan, consumer)) sum += turn.attempt(task)?.epoch ?? 0;
  }
  return String(sum);
}

function sendRoutes(turn: JobTurn): void {
  const { term } = turn.turn.state;
  const ordered = byStage(turn, ({ phase }) => phase !== 'assigned');
  for (const { index: stage } of turn.plan.stages) {
    const attempts = ordered.get(stage);
    if (attempts === undefined) continue;
    const consumers = consumersOf(turn.plan, stage);
    const stamp = routesStamp(turn, stage);
    const behind = attempts.filter(({ routes }) => routes !== stamp);
    if (behind.length === 0 || consumers.length === 0 || !consumersUp(turn, stage)) continue;
    const notified = new Set<string>();
    for (const attempt of behind) {
      const sent =
        notified.has(attempt.node) ||
        consumers.every((consumer) => {
          const routes = routesTo(turn, tasksOf(turn.plan, consumer));
          const message = { kind: 'task-routes', term, job: turn.id, stage: consumer, routes };
          return turn.turn.order(attempt.node, message as TaskRoutes);
        });
      if (sent) notified.add(attempt.node);
    }
    const updated = behind.filter(({ node }) => notified.has(node));
    turn.setAttempts(updated.map((attempt) => ({ ...attempt, routes: stamp })));
  }
}

function attemptsOf(turn: JobTurn, stage: number): AttemptRecord[] {
  return [...turn.run.attempts.values()].filter((attempt) => attempt.stage === stage);
}

/** Proposes `task-done` for what has finished, producers first. */
export function recordFinished(turn: JobTurn): void {
  const { at, state } = turn.turn;
  for (const stage of topologicalOrder(turn.plan)) {
    if (!producersOf(turn.plan, stage).every((producer) => isStageRecorded(turn, producer))) return;
    for (const { index, epoch, phase, gauge } of attemptsOf(turn, stage)) {
      if (phase !== 'finished') continue;
      const { term } = state;
      turn.turn.propose({
        kind: 'task-done',
        term,
        job: turn.id,
        stage,
        index,
        epoch,
        counts: storableCounts(gauge.counts),
        at,
      });
    }
  }
}

/** Done, or on its way into the log: what is proposed later is applied later. */
function isStageRecorded(turn: JobTurn, stage: number): boolean {
  return tasksOf(turn.plan, stage).every((task) => {
    const key = taskKey(task.stage, task.index);
    return turn.isDone(task) || turn.turn.isPending(`task-done ${turn.id} ${key}`);
  });
}

/** Tells the sources to end at their present position. */
export function endSources(turn: JobTurn): void {
  for (const attempt of turn.run.attempts.values()) {
    if (stageOf(turn.plan, attempt.stage).kind === 'source') ask(turn, attempt, 'drain');
  }
}

/** The sources of reloaded lookup tables have no end of their own; they end when all other sources have. */
export function endTables(turn: JobTurn): void {
  const { sources } = turn.plan.spec;
  const isTable = ({ index }: TaskPlace): boolean => sources[index].reload !== undefined;
  if (tasksOf(turn.plan, 0).every((task) => isTable(task) || turn.isDone(task))) endSources(turn);
}

/** Asks stage after stage to come to rest, each when those before it have. */
export function pauseTasks(turn: JobTurn): void {
  for (const { index: stage } of turn.plan.stages) {
    if (!producersOf(turn.plan, stage).every((producer) => isStageAtRest(turn, producer))) continue;
    for (const attempt of attemptsOf(turn, stage)) ask(turn, attempt, 'pause');
  }
}

function isStageAtRest(turn: JobTurn, stage: number): boolean {
  return tasksOf(turn.plan, stage).every((task) => isAtRest(turn, task));
}

function isAtRest(turn: JobTurn, task: TaskPlace): boolean {
  const attempt = turn.attempt(task);
  if (attempt === undefined) return turn.isDone(task);
  return AT_REST.has(attempt.phase) && (attempt.asked === 'pause' || attempt.phase === 'finished');
}

/** True when every stage is at rest, so that nothing is under way between tasks. */
export function allAtRest(turn: JobTurn): boolean {
  return turn.plan.tasks.every((task) => isAtRest(turn, task));
}

/**
 * True when rest is not worth waiting for: some task that is not done has nobody to answer, or is
 * still starting or recovering, which may take its operators minutes.
 */
export function isFarFromRest(turn: JobTurn): boolean {
  const { links } = turn.turn.state;
  return turn.plan.tasks.some((task) => {
    if (turn.isDone(task)) return false;
    const attempt = turn.attempt(task);
    return attempt === undefined || !AT_WORK.has(attempt.phase) || !links.has(attempt.node);
  });
}

function ask(turn: JobTurn, attempt: AttemptRecord, mode: 'pause' | 'drain'): void {
  if (attempt.phase === 'assigned' || attempt.phase === 'finished') return;
  if (attempt.asked === mode) return;
  if (turn.turn.order(attempt.node, stopOrder(turn, attempt, mode))) {
    turn.setAttempt({ ...attempt, asked: mode });
  }
}

/** Stops every attempt at once and forgets it: whatever it still says is of a past epoch. */
export function stopAll(turn: JobTurn): void {
  for (const attempt of turn.run.attempts.values()) letGo(turn, attempt);
}

/** Ends one attempt. @param unfit nodes that the next one is not to have, if there are others */
export function letGo(turn: JobTurn, attempt: AttemptRecord, unfit: readonly string[] = []): void {
  if (attempt.phase !== 'assigned') {
    turn.turn.order(attempt.node, stopOrder(turn, attempt, 'now'));
  }
  turn.dropAttempt(attempt, unfit);
}

function stopOrder(turn: JobTurn, attempt: AttemptRecord, stop: StopMode): TaskStop {
  const { stage, index, epoch } = attempt;
  const { term } = turn.turn.state;
  const mode = stopModeToWire(stop);
  return { kind: 'task-stop', term, job: turn.id, stage, index, epoch, mode };
}
