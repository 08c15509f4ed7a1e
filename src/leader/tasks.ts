/**
 * Assigns, starts, connects, pauses and stops the tasks of a job. Each function compares the
 * present state with the wanted one and does what is missing, so it can be called any number of
 * times.
 *
 * An attempt is one run of a task, numbered by its epoch. It is first assigned to a node in the
 * control log, then ordered to start, and then reports its own phases. `job.turn` collects the
 * commands to propose and the orders to send.
 *
 * 1. A task gets a new attempt when it is not done and has no live one. If it is assigned to a
 *    disconnected node that has not been declared dead, the leader waits for that node.
 * 2. `task-start` is sent once for each (task, epoch), after the assignment is durable.
 * 3. Consumers first: a task is started when each of its consumers has reported. So producers never
 *    connect before their consumers exist.
 * 4. After a consumer has restarted, its producers get the new addresses once all consumers are up.
 * 5. A finished task is recorded as done only after all of its producers. So a producer that has to
 *    resend after a crash always finds the consumers that must acknowledge it.
 * 6. An attempt is released (`task-stop now`) only when its task is recorded as done, or the job
 *    has ended, is suspended or has failed.
 * 7. A paused attempt never resumes. A running job may find one, if its node was unreachable while
 *    the job was suspended and resumed, and then replaces it.
 * 8. All tasks leave a node that is draining or stopping at once, so that the job pauses only once.
 *    For a drain, they first wait until all their standbys are prepared.
 * 9. A task whose SQLite database is on none of the nodes waits until another node joins.
 */

import { storableCounts, taskKey } from '../control/index.ts';
import { memoized, present } from '../core/index.ts';
import {
  consumersOf,
  consumerTasks,
  earlierWriters,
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
import {
  avoidedFor,
  coresOf,
  expectedNodes,
  nodesWithoutDatabase,
  rejectionsOf,
  targetsFor,
} from './eligible-nodes.ts';
import type { JobTurn, TaskPlace } from './job-turn.ts';
import { usesLocalDatabase } from './movable-tasks.ts';
import { decideSlots, sendSlots } from './rescale.ts';
import { placeTasks } from './scheduler.ts';
import { prepareMove, standbyOf } from './standbys.ts';
import type { AttemptPhase, AttemptRecord } from './state.ts';
import { crowdingOf, loadOf } from './task-loads.ts';

/**
 * Assignments of one job that may be on their way into the control log. Entries that commit
 * together are applied in one turn of the event loop, and a thousand of them would delay the
 * leader's heartbeats.
 */
export const ASSIGNMENTS_MAX = 64;

/** The reason for a move of `rebalance.ts`, as the job's log gives it. */
export const TO_BALANCE = 'to even out the load';

/** The phases before an attempt's first report. */
const SILENT: ReadonlySet<AttemptPhase> = new Set(['assigned', 'ordered']);
const AT_WORK: ReadonlySet<AttemptPhase> = new Set(['running', 'drained', 'finished']);
const AT_REST: ReadonlySet<AttemptPhase> = new Set(['drained', 'finished']);

/** Does whatever the tasks of a running job need next. */
export function keepRunning(job: JobTurn): void {
  replacePaused(job);
  decideSlots(job);
  assignTasks(job);
  evictTasks(job);
  movePrepared(job);
  startTasks(job);
  sendRoutes(job);
  sendSlots(job);
  recordFinished(job);
}

/** Replaces the paused attempts of a running job, because they never resume by themselves (7). */
function replacePaused(job: JobTurn): void {
  for (const attempt of job.run.attempts.values()) {
    if (attempt.phase !== 'drained') continue;
    job.noteTask(
      'task-lost',
      attempt,
      'was paused while its node was unreachable and will be rescheduled',
    );
    letGo(job, attempt);
  }
}

/** Whether every task has recovered and started, or is done. */
export function allAtWork(job: JobTurn): boolean {
  return job.plan.tasks.every((task) => isIn(AT_WORK, job.attempt(task)) || job.isDone(task));
}

/** Whether, in addition, the leader is connected to the nodes of all tasks. */
export function runsEverywhere(job: JobTurn): boolean {
  const { links } = job.turn.state;
  return allAtWork(job) && [...job.run.attempts.values()].every(({ node }) => links.has(node));
}

function isIn(phases: ReadonlySet<AttemptPhase>, attempt: AttemptRecord | undefined): boolean {
  return attempt !== undefined && phases.has(attempt.phase);
}

/** Whether `attempt` has sent its first report. */
export function isUp(attempt: AttemptRecord | undefined): attempt is AttemptRecord {
  return attempt !== undefined && !SILENT.has(attempt.phase);
}

function assignTasks(job: JobTurn): void {
  const { state } = job.turn;
  if (job.run.attempts.size === job.plan.tasks.length) return;
  const pending = pendingAssignments(job);
  if (pending > ASSIGNMENTS_MAX / 2) return;
  const missing = consumersFirst(job).filter((task) => needsAttempt(job, task));
  if (missing.length === 0) return;
  const rejecting = (task: TaskPlace): string[] => rejectionsOf(job, task).map(({ node }) => node);
  const withdrawn = [...state.withdrawn];
  const nodes = nodesFor(job, missing, (task) => [job.unfitFor(task), rejecting(task), withdrawn]);
  for (const [i, node] of nodes.slice(0, ASSIGNMENTS_MAX - pending).entries()) {
    const task = missing[i];
    const hasJustRejected = rejecting(task).includes(node) && job.unfitFor(task).includes(node);
    if (hasJustRejected && expectedNodes(state).length > 0) continue;
    assign(job, task, standbyOf(job, task)?.node ?? node);
  }
}

/** Places `tasks` together, even if only some can be assigned now. Empty if no node may run the job. */
function nodesFor(
  job: JobTurn,
  tasks: readonly TaskPlace[],
  avoidedBy: (task: TaskPlace) => readonly (readonly string[])[],
): string[] {
  const stays = (owner: JobTurn, attempt: AttemptRecord): boolean =>
    !owner.isBeingAssigned(attempt);
  const crowding = crowdingOf(job.turn, coresOf(job), stays);
  const wanted = tasks.map((task) => ({ load: loadOf(job, task), avoided: avoidedBy(task) }));
  return placeTasks(job.id, crowding, wanted);
}

function pendingAssignments(job: JobTurn): number {
  const commands = [...job.turn.state.pending.values()];
  return commands.filter((command) => command.kind === 'assign' && command.job === job.id).length;
}

function assign(job: JobTurn, { stage, index }: TaskPlace, node: string): void {
  const { at, state } = job.turn;
  // A sink fences by epoch, so its new writer must begin above the old one.
  const earlier = earlierWriters(job.plan.spec, stage);
  const above = Math.max(
    0,
    ...earlier.map((writer) => job.taskRecord({ stage: writer, index: 0 })?.epoch ?? 0),
  );
  const command = {
    kind: 'assign',
    term: state.term,
    job: job.id,
    stage,
    index,
    node,
    at,
  } as const;
  job.turn.propose(above === 0 ? command : { ...command, above });
}

/** Gives a task a new attempt on `node`. The present one runs until that is durable. */
export function moveTask(job: JobTurn, attempt: AttemptRecord, node: string, why: string): void {
  const move = { to: job.addressOf(node), why };
  job.note({ ...job.taskEvent('task-moved', attempt, `is moving to ${move.to} ${why}`), move });
  assign(job, attempt, node);
}

/** Moves the tasks of withdrawn nodes, if other nodes can run them (8). */
function evictTasks(job: JobTurn): void {
  const { state } = job.turn;
  if (state.withdrawn.size === 0) return;
  const evicted = [...job.run.attempts.values()].filter((attempt) => {
    if (!state.withdrawn.has(attempt.node) || attempt.phase === 'finished') return false;
    if (usesLocalDatabase(job.plan, attempt)) return false;
    return !job.isBeingAssigned(attempt) && targetsFor(job, attempt).length > 0;
  });
  const isLoading = (attempt: AttemptRecord): boolean => {
    // A draining leader has just handed over, and only a report shows whether the task has state.
    const isUnknown = attempt.isAdopted === true && attempt.phase === 'ordered';
    const isPreparing = standbyOf(job, attempt)?.isPrepared === false;
    return state.draining.has(attempt.node) && (isUnknown || isPreparing);
  };
  const mayWait = evicted.every(({ node }) => state.draining.has(node));
  if (evicted.length === 0 || (mayWait && evicted.some(isLoading))) return;
  const room = ASSIGNMENTS_MAX - pendingAssignments(job);
  if (room <= 0) return;
  const nodes = nodesFor(job, evicted, (task) => [avoidedFor(job, task)]);
  for (const [i, node] of nodes.entries()) {
    const needsStandby = state.draining.has(evicted[i].node) && !standbyOf(job, evicted[i]);
    if (needsStandby) prepareMove(job, evicted[i], { node, cause: 'drain' });
  }
  const isWaiting = evicted.some(isLoading);
  for (const [i, node] of nodes.slice(0, room).entries()) {
    const attempt = evicted[i];
    if (isWaiting && state.draining.has(attempt.node)) continue;
    const to = standbyOf(job, attempt)?.node ?? node;
    moveTask(job, attempt, to, 'because its node is draining or stopping');
  }
}

/** Completes the moves of `rebalance.ts` whose standbys are prepared. */
function movePrepared(job: JobTurn): void {
  for (const standby of job.run.standbys.values()) {
    const attempt = job.attempt(standby);
    if (!standby.isPrepared || attempt?.epoch !== standby.epoch - 1) continue;
    if (job.isBeingAssigned(attempt) || job.turn.state.withdrawn.has(attempt.node)) continue;
    moveTask(job, attempt, standby.node, TO_BALANCE);
  }
}

function consumersFirst(job: JobTurn): TaskRef[] {
  return topologicalOrder(job.plan)
    .reverse()
    .flatMap((stage) => tasksOf(job.plan, stage));
}

function needsAttempt(job: JobTurn, task: TaskPlace): boolean {
  if (job.attempt(task) !== undefined || job.isDone(task)) return false;
  if (job.isBeingAssigned(task)) return false;
  const record = job.taskRecord(task);
  if (record === undefined) return true;
  if (awaitsDatabaseHost(job, task)) return false;
  const { control, links } = job.turn.state;
  const mayReturn = control.nodes.has(record.node) && !links.has(record.node);
  return !mayReturn; // its node may still be running it (1)
}

/** Whether every node lacks the task's database (9). */
function awaitsDatabaseHost(job: JobTurn, task: TaskPlace): boolean {
  const lacking = nodesWithoutDatabase(job, task);
  return lacking.length > 0 && [...coresOf(job).keys()].every((node) => lacking.includes(node));
}

function startTasks(job: JobTurn): void {
  const assigned = byStage(job, ({ phase }) => phase === 'assigned');
  if (assigned.size === 0) return;
  for (const stage of topologicalOrder(job.plan).reverse()) {
    const attempts = assigned.get(stage);
    if (attempts === undefined || !consumersUp(job, stage)) continue;
    const shared = startOf(job, stage);
    const routes = routesStamp(job, stage);
    const ordered: AttemptRecord[] = [];
    for (const attempt of attempts.sort((a, b) => a.index - b.index)) {
      const { node, index, epoch } = attempt;
      const wasSent = job.turn.order(node, { ...shared, index, epoch });
      if (wasSent) ordered.push({ ...attempt, phase: 'ordered', routes });
    }
    job.setAttempts(ordered);
  }
}

/** The attempts that satisfy `wanted`, by stage. */
function byStage(
  job: JobTurn,
  wanted: (attempt: AttemptRecord) => boolean,
): Map<number, AttemptRecord[]> {
  const stages = new Map<number, AttemptRecord[]>();
  for (const attempt of job.run.attempts.values()) {
    if (!wanted(attempt)) continue;
    const attempts = stages.get(attempt.stage);
    if (attempts === undefined) stages.set(attempt.stage, [attempt]);
    else attempts.push(attempt);
  }
  return stages;
}

function consumersUp(job: JobTurn, stage: number): boolean {
  return consumersOf(job.plan, stage).every(
    (consumer) =>
      job.record.slots.has(consumer) &&
      tasksOf(job.plan, consumer).every((task) => isUp(job.attempt(task))),
  );
}

/** One object for all orders, so that a connection within the process copies it once. */
const specToSend = memoized(storedSpec);

/** What the start orders of all tasks of `stage` have in common. */
function startOf(job: JobTurn, stage: number): Omit<TaskStart, 'index' | 'epoch'> {
  const slots = slotsAfter(job, stage);
  return {
    kind: 'task-start',
    term: job.turn.state.term,
    job: job.id,
    stage,
    spec: specToSend(job.plan.spec),
    routes: routesTo(job, consumerTasks(job.plan, stage)),
    slots: slots?.table ?? null,
    slotsVersion: slots?.version ?? 0,
  };
}

/** The concatenated slot tables (key assignments) of the consumers of `stage`; null without any. */
function slotsAfter(job: JobTurn, stage: number): { table: Uint8Array; version: number } | null {
  const tables = consumersOf(job.plan, stage).map((consumer) =>
    present(job.record.slots.get(consumer), 'slots are decided before tasks are started'),
  );
  if (tables.length === 0) return null;
  const version = Math.max(...tables.map((each) => each.version));
  return { table: Buffer.concat(tables.map(({ table }) => table)), version };
}

/** The address of each of `tasks` that has an attempt, with its index in `tasks`. */
function routesTo(job: JobTurn, tasks: readonly TaskRef[]): [number, string][] {
  return tasks.flatMap((task, i) => {
    const attempt = job.attempt(task);
    return attempt === undefined ? [] : [[i, job.addressOf(attempt.node)] as [number, string]];
  });
}

/** Changes whenever a consumer of `stage` has another attempt: epochs only grow, and so does their sum. */
function routesStamp(job: JobTurn, stage: number): string {
  let sum = 0;
  for (const consumer of consumersOf(job.plan, stage)) {
    for (const task of tasksOf(job.plan, consumer)) sum += job.attempt(task)?.epoch ?? 0;
  }
  return String(sum);
}

/** Updates the producers whose consumers have new attempts (4). One order serves a whole node. */
function sendRoutes(job: JobTurn): void {
  const ordered = byStage(job, ({ phase }) => phase !== 'assigned');
  for (const { index: stage } of job.plan.stages) {
    const attempts = ordered.get(stage);
    if (attempts === undefined) continue;
    const consumers = consumersOf(job.plan, stage);
    const stamp = routesStamp(job, stage);
    const behind = attempts.filter(({ routes }) => routes !== stamp);
    if (behind.length === 0 || consumers.length === 0 || !consumersUp(job, stage)) continue;
    const notified = new Set<string>();
    for (const { node } of behind) {
      if (!notified.has(node) && orderRoutes(job, node, consumers)) notified.add(node);
    }
    const updated = behind.filter(({ node }) => notified.has(node));
    job.setAttempts(updated.map((attempt) => ({ ...attempt, routes: stamp })));
  }
}

/** Sends `node` the addresses of the tasks of `stages`. False if the node is not connected. */
function orderRoutes(job: JobTurn, node: string, stages: readonly number[]): boolean {
  const { term } = job.turn.state;
  for (const stage of stages) {
    const routes = routesTo(job, tasksOf(job.plan, stage));
    const message: TaskRoutes = { kind: 'task-routes', term, job: job.id, stage, routes };
    if (!job.turn.order(node, message)) return false;
  }
  return true;
}

function attemptsOf(job: JobTurn, stage: number): AttemptRecord[] {
  return [...job.run.attempts.values()].filter((attempt) => attempt.stage === stage);
}

/** Proposes `task-done` for what has finished, producers first. */
export function recordFinished(job: JobTurn): void {
  const { at, state } = job.turn;
  for (const stage of topologicalOrder(job.plan)) {
    if (!producersOf(job.plan, stage).every((producer) => isStageRecorded(job, producer))) return;
    for (const { index, epoch, phase, gauge } of attemptsOf(job, stage)) {
      // The control log would refuse an attempt that is being replaced, but accept its consumers (5).
      if (phase !== 'finished' || job.isBeingAssigned({ stage, index })) continue;
      const { term } = state;
      job.turn.propose({
        kind: 'task-done',
        term,
        job: job.id,
        stage,
        index,
        epoch,
        counts: storableCounts(gauge.counts),
        at,
      });
    }
  }
}

/** A pending `task-done` counts too, because commands are applied in the order of their proposal. */
function isStageRecorded(job: JobTurn, stage: number): boolean {
  return tasksOf(job.plan, stage).every((task) => {
    const key = taskKey(task.stage, task.index);
    return job.isDone(task) || job.turn.isPending(`task-done ${job.id} ${key}`);
  });
}

/** Tells the sources to end at their present position. */
export function endSources(job: JobTurn): void {
  for (const attempt of job.run.attempts.values()) {
    if (stageOf(job.plan, attempt.stage).kind === 'source') orderStop(job, attempt, 'drain');
  }
}

/** The sources of reloaded lookup tables have no end of their own; they end when all other sources have. */
export function endTables(job: JobTurn): void {
  const { sources } = job.plan.spec;
  const isTable = ({ index }: TaskPlace): boolean => sources[index].reload !== undefined;
  if (tasksOf(job.plan, 0).every((task) => isTable(task) || job.isDone(task))) endSources(job);
}

/** Pauses each stage once its producers are at rest, which means paused or finished. */
export function pauseTasks(job: JobTurn): void {
  for (const { index: stage } of job.plan.stages) {
    if (!producersOf(job.plan, stage).every((producer) => isStageAtRest(job, producer))) continue;
    for (const attempt of attemptsOf(job, stage)) orderStop(job, attempt, 'pause');
  }
}

function isStageAtRest(job: JobTurn, stage: number): boolean {
  return tasksOf(job.plan, stage).every((task) => isAtRest(job, task));
}

function isAtRest(job: JobTurn, task: TaskPlace): boolean {
  const attempt = job.attempt(task);
  if (attempt === undefined) return job.isDone(task) || isAddedByUpdate(job, task);
  return AT_REST.has(attempt.phase) && (attempt.asked === 'pause' || attempt.phase === 'finished');
}

/** The old attempts pause without waiting for the tasks that only the new spec has. */
function isAddedByUpdate(job: JobTurn, task: TaskPlace): boolean {
  const mayAddTasks = job.record.state === 'updating' && job.plan.spec.editedGraph !== undefined;
  return mayAddTasks && job.taskRecord(task) === undefined;
}

/** True when every stage is at rest, so that nothing is under way between tasks. */
export function allAtRest(job: JobTurn): boolean {
  return job.plan.tasks.every((task) => isAtRest(job, task));
}

/**
 * Whether a clean pause is not worth waiting for: an unfinished task has no reachable attempt, or
 * is still starting or recovering, which may take minutes.
 */
export function isFarFromRest(job: JobTurn): boolean {
  const { links } = job.turn.state;
  return job.plan.tasks.some((task) => {
    if (job.isDone(task) || isAddedByUpdate(job, task)) return false;
    const attempt = job.attempt(task);
    return attempt === undefined || !AT_WORK.has(attempt.phase) || !links.has(attempt.node);
  });
}

function orderStop(job: JobTurn, attempt: AttemptRecord, mode: 'pause' | 'drain'): void {
  if (attempt.phase === 'assigned' || attempt.phase === 'finished') return;
  if (attempt.asked === mode) return;
  if (job.turn.order(attempt.node, stopOrder(job, attempt, mode))) {
    job.setAttempt({ ...attempt, asked: mode });
  }
}

/** Stops and removes every attempt at once. Any later reports from them are ignored. */
export function stopAll(job: JobTurn): void {
  for (const attempt of job.run.attempts.values()) letGo(job, attempt);
}

/** Stops and removes one attempt. The next one avoids the `unfit` nodes if it can. */
export function letGo(job: JobTurn, attempt: AttemptRecord, unfit: readonly string[] = []): void {
  if (attempt.phase !== 'assigned') {
    job.turn.order(attempt.node, stopOrder(job, attempt, 'now'));
  }
  job.dropAttempt(attempt, unfit);
}

function stopOrder(job: JobTurn, attempt: AttemptRecord, stop: StopMode): TaskStop {
  const { stage, index, epoch } = attempt;
  const { term } = job.turn.state;
  const mode = stopModeToWire(stop);
  return { kind: 'task-stop', term, job: job.id, stage, index, epoch, mode };
}
