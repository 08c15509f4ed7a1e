/** Describes the leader's tasks to the scheduler: their roles, their measured load, and the cost of their recovery. */
import { taskKey } from '../control/index.ts';
import {
  isStateful,
  type JobPlan,
  sinksOf,
  sinkWriters,
  stageOf,
  stageSpecOf,
} from '../job/index.ts';
import { Crowding, type TaskLoad } from './crowding.ts';
import { type JobTurn, jobTurn, jobTurns, type TaskPlace } from './job-turn.ts';
import { adoptedHistory, type LoadHistory, newHistory, withSample } from './load-history.ts';
import { holdersIn } from './rescale.ts';
import { RECOVERY_STEP_BYTES } from './scheduler.ts';
import type { AttemptRecord } from './state.ts';
import type { Turn } from './turn.ts';

/** A busy core then weighs as much as four idle serial tasks. */
const STEP_WEIGHT = 2;
/** Reopening a source or sink takes about as long as loading this much state. */
const REOPEN_BYTES = 2 * RECOVERY_STEP_BYTES;
/** A stateful operator without snapshots replays its input, and reports only the number of records. */
const REPLAYED_RECORD_BYTES = 100;

export function historyOf(job: JobTurn, { stage, index }: TaskPlace): LoadHistory | undefined {
  return job.run.loads.get(taskKey(stage, index));
}

export function loadOf(job: JobTurn, task: TaskPlace): TaskLoad {
  const { busy = 0, state = 0 } = historyOf(job, task) ?? {};
  const role = roleOf(job, task);
  const measured = role === 'spare' ? 0 : STEP_WEIGHT * (busy + state);
  return { group: `${job.id} ${task.stage}`, role, measured };
}

function roleOf(job: JobTurn, { stage, index }: TaskPlace): TaskLoad['role'] {
  if (isAtEdge(job.plan, { stage, index })) return 'serial';
  const slots = job.record.slots.get(stage);
  const holders = slots === undefined ? null : holdersIn(slots.table);
  const sharing = holders?.size ?? stageOf(job.plan, stage).tasksAtFirst;
  if (!(holders?.has(index) ?? index < sharing)) return 'spare';
  return sharing === 1 ? 'serial' : 'parallel';
}

/** Whether a task reads a source, or is the only writer of an external sink. */
function isAtEdge(plan: JobPlan, { stage, index }: TaskPlace): boolean {
  return stage === 0 || (index === 0 && soleWriters(plan).has(stage));
}

/** By plan, which never changes. */
const writingStages = new WeakMap<JobPlan, ReadonlySet<number>>();

/** The stages whose first task delivers all results to an external system. */
function soleWriters(plan: JobPlan): ReadonlySet<number> {
  let stages = writingStages.get(plan);
  if (stages === undefined) {
    const external = sinksOf(plan).filter(({ sink }) => sink.connector !== undefined);
    const sole = external.filter((output) => sinkWriters(output).count === 1);
    stages = new Set(sole.map(({ stage }) => stage));
    writingStages.set(plan, stages);
  }
  return stages;
}

/** The attempts of all jobs that satisfy `counts`, and the assignments under way, on the nodes of `cores`. */
export function crowdingOf(
  turn: Turn,
  cores: ReadonlyMap<string, number>,
  counts: (job: JobTurn, attempt: AttemptRecord) => boolean,
): Crowding {
  const crowding = new Crowding(cores);
  for (const job of jobTurns(turn)) {
    for (const attempt of job.run.attempts.values()) {
      if (counts(job, attempt)) crowding.add(loadOf(job, attempt), attempt.node);
    }
  }
  for (const command of turn.state.pending.values()) {
    if (command.kind !== 'assign') continue;
    const job = jobTurn(turn, command.job);
    if (job !== null) crowding.add(loadOf(job, command), command.node);
  }
  return crowding;
}

/** Adds the latest reports of a job's running tasks to their histories. */
export function measureLoads(job: JobTurn): void {
  const changed: [string, LoadHistory][] = [];
  for (const [key, attempt] of job.run.attempts) {
    if (attempt.phase !== 'running') continue;
    const history = job.run.loads.get(key);
    const next = measured(job, attempt, history);
    if (next !== undefined && next !== history) changed.push([key, next]);
  }
  if (changed.length === 0) return;
  job.turn.setRun({ ...job.run, loads: new Map([...job.run.loads, ...changed]) });
}

function measured(
  { plan, turn }: JobTurn,
  { stage, epoch, gauge, isAdopted }: AttemptRecord,
  history: LoadHistory | undefined,
): LoadHistory | undefined {
  const { working = 0, stateBytes = 0 } = gauge.counts;
  const processes = stage === 0 ? 1 : stageSpecOf(plan, stage).processes;
  const sample = { at: turn.at, epoch, workedMs: working * processes, stateBytes };
  if (history !== undefined) return withSample(history, sample);
  if (!isAdopted) return newHistory(sample);
  // A new leader that took every task for idle would undo the moves of the last one.
  return gauge.time === null ? undefined : adoptedHistory(sample, gauge.time.working * processes);
}

/** What the next attempt of a task would have to read, or the equivalent in time. */
export function recoveryBytesOf(plan: JobPlan, attempt: AttemptRecord): number {
  return (isAtEdge(plan, attempt) ? REOPEN_BYTES : 0) + stateBytesOf(plan, attempt);
}

function stateBytesOf(plan: JobPlan, { stage, gauge }: AttemptRecord): number {
  if (!isStateful(plan, stage)) return 0;
  const { stateBytes, in: records = 0 } = gauge.counts;
  return Math.max(1, stateBytes ?? records * REPLAYED_RECORD_BYTES);
}
