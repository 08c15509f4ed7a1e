/**
 * Computes the views of jobs, stages and tasks that commands and the web UI show (`view-types.ts`).
 *
 * Each combines two kinds of state. A `JobRecord` is durable, and comes from the control log. A
 * `JobRun` is what this leader holds in memory: the plan, and a gauge with each attempt's latest
 * figures. Stage 0 holds the sources. Most helpers return a few optional members, or `{}`, to be
 * spread into a view.
 */
import { type Counts, isLive, type JobRecord, type JobState, taskKey } from '../control/index.ts';
import { truncate } from '../core/index.ts';
import {
  isElastic,
  lateCounts,
  obstacleToTasks,
  predecessorOf,
  producersOf,
  recordsFiltered,
  sourcesOfStage,
  stageOf,
  stageSpecOf,
  sumOfLate,
  type TaskRef,
  taskName,
  tasksOf,
} from '../job/index.ts';
import { taskStateToWire } from '../wire/index.ts';
import { viewAbsentTasks } from './absent-tasks.ts';
import { isPaused, jobCause } from './causes.ts';
import { sumCounts, taskCounts } from './counts.ts';
import { type Gauge, meanShares } from './gauge.ts';
import type { JobTurn } from './job-turn.ts';
import { viewLag } from './lag.ts';
import { viewMirroredTables } from './mirrored-tables.ts';
import { missingFieldRemarks, viewAbsentColumns } from './missing-fields.ts';
import { operatorRemarks } from './operator-remarks.ts';
import { holdersIn, tasksIn } from './rescale.ts';
import { viewServerViews } from './server-views.ts';
import { shareOf } from './shared-counts.ts';
import { shownRate, viewRates, viewSourceRates, viewTaskRates } from './stage-rates.ts';
import type { JobRun, LeaderState } from './state.ts';
import { viewUnfitNodes } from './unfit-nodes.ts';
import type { JobView, StageView, TaskView } from './view-types.ts';
import { lowestWatermark } from './watermarks.ts';

/** A longer command line is truncated. */
const OPERATOR_CHARS_MAX = 256;

/**
 * Whether a failed job can only start over, because resuming cannot help: either every record
 * failed, or all tasks were already done when the job failed.
 */
export function hadOnlyFailed(
  job: Pick<JobView, 'state' | 'reason' | 'cause' | 'stages'>,
): boolean {
  const { state, stages } = job;
  const isDone = stages.length > 0 && stages.every(({ done, tasks }) => done === tasks);
  return state === 'failed' && (jobCause(job)?.hasOnlyFailed === true || isDone);
}

/** Whether the job has ended or is suspended, and so will not continue by itself. */
export function isResting(state: JobState): boolean {
  return state === 'suspended' || !isLive(state);
}

/** The job `id` at the wall time `now`; null when it is not known. */
export function viewJob(state: LeaderState, id: string, now: number): JobView | null {
  const record = state.control.jobs.get(id);
  if (record === undefined) return null;
  const run = state.runs.get(id);
  const { job, name, fingerprint, submittedAt, startedAt, endedAt } = record;
  const stages = run === undefined ? [] : viewStages(state, record, run);
  // A pause is the leader's own affair.
  const { reason, cause } = isPaused(record)
    ? { reason: null, cause: null }
    : { ...record, cause: jobCause(record) };
  const isActive = run !== undefined && !isResting(record.state);
  return {
    job,
    name,
    state: record.state,
    reason,
    ...(cause && { cause }),
    fingerprint,
    submittedAt,
    startedAt,
    endedAt,
    stages,
    events: run?.events ?? [],
    ...viewRemarks(record, run),
    ...(run?.plan.spec.editedGraph && { graphRevision: run.plan.spec.editedGraph.revision }),
    ...viewVersion(state, record),
    ...(record.state === 'failed' ? {} : viewOutages(run)),
    ...(record.retried === 0 ? {} : { retried: record.retried }),
    ...(isActive && jobWatermark(run, stages)),
    ...(isActive && viewUnfitNodes(state, run)),
    ...(isActive && viewAbsentColumns(run.plan, stages)),
    ...(run?.plan.spec.sources.some(({ follow }) => follow) && { isFollowed: true }),
    ...(isActive && viewAbsentTasks(state, { record, run }, now)),
    ...(isActive && viewLag(run)),
    ...(isActive && viewServerViews(run)),
    ...(run && viewMirroredTables(run, isActive)),
    ...(run === undefined ? {} : viewLate(run, stages)),
    ...viewLost(stages),
  };
}

function viewLate({ plan }: JobRun, stages: readonly StageView[]): Pick<JobView, 'late'> {
  const counts = stages.flatMap(({ stage, counts }) => lateCounts(plan.spec, stage, counts));
  const late = sumOfLate(counts, 'dropped');
  return late === 0 ? {} : { late };
}

function viewLost(stages: readonly StageView[]): Pick<JobView, 'lost'> {
  const lost = stages.reduce((sum, { counts }) => sum + (counts.lost ?? 0), 0);
  return lost === 0 ? {} : { lost };
}

function viewVersion(
  { control }: LeaderState,
  { job, spec: { replaces } }: JobRecord,
): Pick<JobView, 'replaces' | 'isPending'> {
  if (typeof replaces !== 'string') return {};
  const old = control.jobs.get(replaces);
  // A replaced job names its successor by the short id in the cause of its end.
  const isPending = old !== undefined && jobCause(old)?.by !== job.slice(0, 8);
  return { replaces, ...(isPending && { isPending }) };
}

function viewOutages(run: JobRun | undefined): Pick<JobView, 'outages'> {
  const outages = [...(run?.attempts.values() ?? [])].flatMap(({ gauge }) => gauge.outage ?? []);
  return outages.length === 0 ? {} : { outages };
}

/** To users, a record that a source or destination rejected is a dead letter like any other. */
function withRejected(counts: Counts): Counts {
  return counts.rejected ? { ...counts, dead: (counts.dead ?? 0) + counts.rejected } : counts;
}

/** `counts.filtered` keeps the task's own count if the exact one is unknown, because programs rely on it. */
function viewCounts(
  counts: Counts,
  filtered: number | null,
): Pick<TaskView, 'counts' | 'isFilteredUnknown'> {
  const { unmatched: _, ...shown } = counts;
  return {
    counts:
      counts.filtered === undefined ? shown : { ...shown, filtered: filtered ?? counts.filtered },
    ...(filtered === null && { isFilteredUnknown: true }),
  };
}

/** A later part is held back by an earlier one; only the parts that read sources can name the cause. */
function jobWatermark({ plan }: JobRun, stages: readonly StageView[]): Pick<JobView, 'watermark'> {
  const timed = stages.filter(({ watermark }) => watermark !== undefined);
  const first = timed.filter(({ stage }) => stageSpecOf(plan, stage).part?.inputs.length);
  return lowestWatermark((first.length > 0 ? first : timed).map(({ watermark }) => watermark));
}

function viewPart(
  { plan, attempts }: JobRun,
  stage: number,
  views: readonly TaskView[],
): Pick<StageView, 'part' | 'watermark'> {
  const part = stage === 0 ? undefined : stageSpecOf(plan, stage).part;
  if (part === undefined) return {};
  const open = views.filter(({ state }) => state !== 'done');
  const watermarks = open.map(({ index }) => attempts.get(taskKey(stage, index))?.gauge.watermark);
  return {
    part: { of: part.of, mode: part.mode, steps: part.steps },
    ...lowestWatermark(watermarks),
  };
}

function viewRemarks(record: JobRecord, run: JobRun | undefined): Pick<JobView, 'remarks'> {
  if (run === undefined || (record.state !== 'finished' && record.state !== 'stopped')) return {};
  const taskRecord: JobTurn['taskRecord'] = ({ stage, index }) =>
    record.tasks.get(taskKey(stage, index));
  const ended = { plan: run.plan, taskRecord };
  const remarks = [...missingFieldRemarks(ended), ...operatorRemarks(ended)];
  return remarks.length === 0 ? {} : { remarks };
}

function viewStages(state: LeaderState, record: JobRecord, run: JobRun): StageView[] {
  return run.plan.stages.map(({ index: stage, name, kind, tasks }) => {
    const views = tasksOf(run.plan, stage).map((task) => viewTask(state, { record, run, task }));
    const done = views.filter((view) => view.state === 'done').length;
    const counts = sumCounts(views.map((view) => view.counts));
    const filtered = views.some((view) => view.isFilteredUnknown) ? null : counts.filtered;
    const shares: Pick<StageView, 'sharing' | 'moving'> = isElastic(run.plan, stage)
      ? viewSharing(record, run, stage)
      : {};
    const busy = views.reduce((sum, view) => sum + view.busy, 0) / (shares.sharing ?? tasks);
    const busiest = Math.max(...views.map((view) => view.busy));
    const load = { busy: Math.min(1, busy), busiest: Math.min(1, busiest) };
    const gauges = gaugesOf(run, stage, tasks);
    const measured = gauges.flatMap(({ time }) => time ?? []);
    const time = meanShares(measured, shares.sharing ?? measured.length);
    const oneTaskReason = obstacleToTasks(run.plan, stage);
    return {
      stage,
      name,
      kind,
      tasks,
      done,
      ...viewCounts(counts, filtered),
      rate: views.reduce((sum, view) => sum + view.rate, 0),
      meanRate: views.reduce((sum, view) => sum + shownRate(view), 0),
      ...load,
      ...shares,
      ...(time && { time, mostWorking: Math.max(...measured.map(({ working }) => working)) }),
      ...(stage === 0 ? viewSourceRates(run.plan.spec, gauges, counts) : viewRates(gauges)),
      ...(stage > 0 && viewInputs(state, record, run, stage)),
      ...viewPart(run, stage, views),
      ...viewFormerWriter(run, stage),
      ...(oneTaskReason && { oneTaskReason }),
    };
  });
}

function viewFormerWriter({ plan }: JobRun, successor: number): Pick<StageView, 'formerWriter'> {
  const stage = predecessorOf(plan.spec, successor)?.stage;
  if (stage === undefined) return {};
  const hasOneOutput = (stageSpecOf(plan, stage).part?.outputs.length ?? 1) === 1;
  return { formerWriter: { stage, hasOneOutput } };
}

function viewInputs(
  state: LeaderState,
  record: JobRecord,
  run: JobRun,
  stage: number,
): Pick<StageView, 'from' | 'sourceRecords'> {
  const from = producersOf(run.plan, stage);
  const inputs = from.length === 1 && from[0] === stage - 1 ? {} : { from };
  if (stageSpecOf(run.plan, stage).sources === undefined) return inputs;
  const read = sourcesOfStage(run.plan.spec, stage);
  const sources = tasksOf(run.plan, 0).filter(({ index }) => read.includes(index));
  const counts = sumCounts(sources.map((task) => viewTask(state, { record, run, task }).counts));
  return { ...inputs, sourceRecords: counts.out ?? 0 };
}

function gaugesOf({ attempts }: Pick<JobRun, 'attempts'>, stage: number, tasks: number): Gauge[] {
  const keys = Array.from({ length: tasks }, (_, index) => taskKey(stage, index));
  return keys.flatMap((key) => attempts.get(key)?.gauge ?? []);
}

function viewSharing(
  record: JobRecord,
  run: JobRun,
  stage: number,
): Pick<StageView, 'sharing' | 'moving'> {
  const slots = record.slots.get(stage);
  const sharing = slots === undefined ? stageSpecOf(run.plan, stage).tasks : tasksIn(slots.table);
  return run.moves.has(stage) ? { sharing, moving: true } : { sharing };
}

function hasKeys(record: JobRecord, run: JobRun, { stage, index }: TaskRef): boolean {
  const slots = record.slots.get(stage);
  if (slots === undefined) return index < stageOf(run.plan, stage).tasksAtFirst;
  return holdersIn(slots.table).has(index);
}

/** The tasks of job `id`, in the order of the stages. */
export function viewTasks(state: LeaderState, id: string): TaskView[] {
  const record = state.control.jobs.get(id);
  const run = state.runs.get(id);
  if (record === undefined || run === undefined) return [];
  return run.plan.tasks.map((task) => viewTask(state, { record, run, task }));
}

interface TaskFacts {
  readonly record: JobRecord;
  readonly run: JobRun;
  readonly task: TaskRef;
}

/** What the stage runs, as the job says it; the whole command is in the logs. */
function plannedOperator({ plan }: JobRun, { stage }: TaskRef): string {
  if (stageOf(plan, stage).kind === 'source') return 'source';
  const { run, args } = stageSpecOf(plan, stage);
  return truncate([run, ...args].join(' '), OPERATOR_CHARS_MAX);
}

/** A source that another source's task reads is shown as its share of that task. */
function viewTask(state: LeaderState, facts: TaskFacts): TaskView {
  const { run, task } = facts;
  const reader = task.stage === 0 ? run.plan.spec.sources[task.index].readBy : undefined;
  if (reader === undefined) return viewAttempts(state, facts);
  const view = viewAttempts(state, { ...facts, task: { ...task, index: reader } });
  const counts = shareOf(view.counts, reader, task.index);
  const partOf = (rate: number): number =>
    view.counts.in ? (rate * counts.in) / view.counts.in : 0;
  const rates = { rate: partOf(view.rate), meanRate: partOf(shownRate(view)) };
  return { ...view, name: taskName(run.plan, task), index: task.index, counts, ...rates };
}

function viewAttempts(state: LeaderState, { record, run, task }: TaskFacts): TaskView {
  const key = taskKey(task.stage, task.index);
  const assignment = record.tasks.get(key);
  const attempt = run.attempts.get(key);
  const past = run.past.get(key);
  const done = assignment?.done ?? null;
  const steps = run.plan.spec.stages[task.stage - 1]?.part?.steps;
  const stateWithoutAttempt = isLive(record.state) ? 'waiting' : 'ended';
  const address =
    assignment && (state.control.nodes.get(assignment.node)?.address ?? assignment.node);
  const counts =
    done === null
      ? taskCounts(past?.counts, attempt?.gauge.counts ?? {})
      : { ...past?.counts, ...done };
  const standby = run.standbys.get(key);
  const movingTo = standby && state.links.get(standby.node)?.address;
  return {
    job: record.job,
    name: taskName(run.plan, task),
    stage: task.stage,
    stageName: stageOf(run.plan, task.stage).name,
    index: task.index,
    vm: address ?? null,
    ...(movingTo !== undefined && { movingTo }),
    pids: attempt?.pids ?? [],
    operator: plannedOperator(run, task),
    state: done === null ? taskStateToWire(attempt?.phase ?? stateWithoutAttempt) : 'done',
    epoch: assignment?.epoch ?? 0,
    ...viewCounts(withRejected(counts), recordsFiltered(run.plan.spec, task.stage, counts)),
    ...(attempt?.gauge.outage && record.state !== 'failed' ? { outage: attempt.gauge.outage } : {}),
    ...viewTaskRates(attempt),
    busy: attempt?.gauge.busy ?? 0,
    ...(attempt?.gauge.time ? { time: attempt.gauge.time } : {}),
    ...(isElastic(run.plan, task.stage) ? { hasKeys: hasKeys(record, run, task) } : {}),
    ...(steps && { steps }),
    logFile: attempt?.logFile || (past?.logFile ?? ''),
  };
}

/** Whether a task has an attempt that is about to run, and is not waiting for an external system. */
export function isStarting({ state, outage }: TaskView): boolean {
  return ['assigned', 'ordered', 'starting', 'recovering'].includes(state) && outage === undefined;
}
