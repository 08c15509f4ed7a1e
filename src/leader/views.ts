/** What people see of jobs and tasks: plain values, made from the leader's state. */
import {
  type Counts,
  isLive,
  type JobCause,
  type JobRecord,
  type JobState,
  taskKey,
} from '../control/index.ts';
import { truncate } from '../core/index.ts';
import {
  isElastic,
  lateCounts,
  producersOf,
  type StagePart,
  sourcesOfStage,
  stageOf,
  stageSpecOf,
  sumOfLate,
  type TaskRef,
  taskName,
  tasksOf,
} from '../job/index.ts';
import { taskStateToWire } from '../wire/index.ts';
import { jobCause } from './causes.ts';
import { sumCounts, taskCounts } from './counts.ts';
import { type Gauge, meanShares, type TimeShares } from './gauge.ts';
import type { JobTurn } from './job-turn.ts';
import { type LagView, viewLag } from './lag.ts';
import { missingFieldRemarks } from './missing-fields.ts';
import { operatorRemarks } from './operator-remarks.ts';
import { holdersIn, tasksIn } from './rescale.ts';
import { shareOf } from './shared-counts.ts';
import type { AttemptPhase, JobEvent, JobRun, LeaderState } from './state.ts';
import { lowestWatermark, type WatermarkView } from './watermarks.ts';

/** Of a command line with long arguments, so much is shown. */
const OPERATOR_CHARS_MAX = 256;

export interface StageView {
  readonly stage: number;
  readonly name: string;
  readonly kind: string;
  /** The numbers of the stages that it reads; absent when that is just the previous one. */
  readonly from?: readonly number[];
  /** How many records its sources have read, if it reads only some of them. */
  readonly sourceRecords?: number;
  readonly tasks: number;
  /** Tasks that are recorded as done. */
  readonly done: number;
  readonly counts: Counts;
  /** Tuples a second, all tasks together. */
  readonly rate: number;
  /** Mean share of the last second in which the operators of tasks that have keys had something to do. */
  readonly busy?: number;
  /** That of its busiest task. */
  readonly busiest?: number;
  /** How many of the tasks share the keys, where that can change while the job runs. */
  readonly sharing?: number;
  /** Keys are on their way to other tasks. */
  readonly moving?: boolean;
  /** Mean of its tasks that have keys; absent until it was measured. */
  readonly time?: TimeShares;
  /** Tuples that its tasks have taken a second, over the last seconds. */
  readonly speed?: number;
  /** Of the sources: tuples a second that are appended, or due. Absent where all is there already. */
  readonly wanted?: number;
  /** The part of a Python file that it runs; `of` is the stage as the user wrote it. */
  readonly part?: Pick<StagePart, 'of' | 'mode' | 'steps'>;
  /** The lowest of its unfinished tasks; absent if it has no steps in event time. */
  readonly watermark?: WatermarkView;
}

export interface JobView extends LagView {
  readonly job: string;
  readonly name: string;
  readonly state: JobState;
  /** Why it failed; null otherwise. */
  readonly reason: string | null;
  /** The reason as a code. An older leader sends none, so read it with `jobCause`. */
  readonly cause?: JobCause;
  readonly fingerprint: string;
  /** Milliseconds since 1970; null before. */
  readonly submittedAt: number;
  readonly startedAt: number | null;
  readonly endedAt: number | null;
  /** Empty for a job whose description cannot be read. */
  readonly stages: readonly StageView[];
  /** The last lines of the job log, since this leader began. */
  readonly events: readonly JobEvent[];
  /** What to know about the results, a sentence each; absent when there is nothing. */
  readonly remarks?: readonly string[];
  /** In the answer to a cancellation: what could not be cleaned up. */
  readonly warnings?: readonly string[];
  /** How many of its dead letters were taken in again; absent for none. */
  readonly retried?: number;
  /** The external systems that its tasks wait for, one message each; absent when there is none. */
  readonly outages?: readonly string[];
  /** The lowest watermark of the stages that read its sources for event time. */
  readonly watermark?: WatermarkView;
  /** How many records were dropped as late; absent for none. Those that `late()` or `on_late` got do not count. */
  readonly late?: number;
  /** The job of which it is a new version. */
  readonly replaces?: string;
  /** It has not replaced that job, which the name therefore still stands for. */
  readonly isPending?: true;
}

export interface TaskView {
  readonly job: string;
  /** `job/stage[index]` */
  readonly name: string;
  readonly stage: number;
  readonly stageName: string;
  readonly index: number;
  /** Address of the node; null before the first assignment. */
  readonly vm: string | null;
  readonly pids: readonly number[];
  readonly operator: string;
  /** `ended`: with its job, and not done. */
  readonly state: Exclude<AttemptPhase, 'drained'> | 'quiet' | 'waiting' | 'done' | 'ended';
  readonly epoch: number;
  readonly counts: Counts;
  readonly rate: number;
  /** Share of the last second in which the operator had something to do; older leaders do not say. */
  readonly busy?: number;
  /** What it spends its time with; absent until it was measured. */
  readonly time?: TimeShares;
  /** Whether it has keys now, where those can move to other tasks. */
  readonly hasKeys?: boolean;
  /** The external system that it waits for, and why. */
  readonly outage?: string;
  /** The steps that it runs, if it is a part of a Python file. */
  readonly steps?: readonly string[];
  readonly logFile: string;
}

/**
 * True for a job that failed because nothing got through, or for what it did as a whole: then all its
 * tasks are done. It can be run anew, not resumed.
 */
export function hadOnlyFailed(
  job: Pick<JobView, 'state' | 'reason' | 'cause' | 'stages'>,
): boolean {
  const { state, stages } = job;
  const isDone = stages.length > 0 && stages.every(({ done, tasks }) => done === tasks);
  return state === 'failed' && (jobCause(job)?.hasOnlyFailed === true || isDone);
}

/** True when the job has ended or is suspended: it will not go on by itself. */
export function isResting(state: JobState): boolean {
  return state === 'suspended' || !isLive(state);
}

/** The job `id`; null when it is not known. */
export function viewJob(state: LeaderState, id: string): JobView | null {
  const record = state.control.jobs.get(id);
  if (record === undefined) return null;
  const run = state.runs.get(id);
  const { job, name, reason, fingerprint, submittedAt, startedAt, endedAt } = record;
  const stages = run === undefined ? [] : viewStages(state, record, run);
  const cause = jobCause(record);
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
    ...viewVersion(state, record),
    ...(record.state === 'failed' ? {} : viewOutages(run)),
    ...(record.retried === 0 ? {} : { retried: record.retried }),
    ...(run === undefined || isResting(record.state) ? {} : jobWatermark(run, stages)),
    ...(run === undefined || isResting(record.state) ? {} : viewLag(run)),
    ...(run === undefined ? {} : viewLate(run, stages)),
  };
}

function viewLate({ plan }: JobRun, stages: readonly StageView[]): Pick<JobView, 'late'> {
  const counts = stages.flatMap(({ stage, counts }) => lateCounts(plan.spec, stage, counts));
  const late = sumOfLate(counts, 'dropped');
  return late === 0 ? {} : { late };
}

function viewVersion(
  { control }: LeaderState,
  { job, spec: { replaces } }: JobRecord,
): Pick<JobView, 'replaces' | 'isPending'> {
  if (typeof replaces !== 'string') return {};
  const old = control.jobs.get(replaces);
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
    const rate = views.reduce((sum, view) => sum + view.rate, 0);
    const counts = sumCounts(views.map((view) => view.counts));
    const shares: Pick<StageView, 'sharing' | 'moving'> = isElastic(run.plan, stage)
      ? viewSharing(record, run, stage)
      : {};
    const busy = views.reduce((sum, view) => sum + (view.busy ?? 0), 0) / (shares.sharing ?? tasks);
    const busiest = Math.max(...views.map((view) => view.busy ?? 0));
    const load = { busy: Math.min(1, busy), busiest: Math.min(1, busiest) };
    const gauges = gaugesOf(run, stage, tasks);
    const measured = gauges.flatMap(({ time }) => time ?? []);
    const time = meanShares(measured, shares.sharing ?? measured.length);
    return {
      stage,
      name,
      kind,
      tasks,
      done,
      counts,
      rate,
      ...load,
      ...shares,
      ...(time === null ? {} : { time, ...viewSpeed(gauges) }),
      ...(stage === 0 ? viewWanted(run, counts) : viewInputs(state, record, run, stage)),
      ...viewPart(run, stage, views),
    };
  });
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

/** What a followed source gets counts until the pace of the job is reached. */
function viewWanted({ plan, attempts }: JobRun, counts: Counts): Pick<StageView, 'wanted'> {
  const { sources, rate } = plan.spec;
  const limits = [rate, sources.some((source) => source.rate === 0) ? 0 : sum(sources, 'rate')];
  const pace = Math.min(...limits.map((limit) => (limit === 0 ? Number.POSITIVE_INFINITY : limit)));
  const isFollowed = sources.some(({ follow }) => follow);
  if (!isFollowed) return Number.isFinite(pace) ? { wanted: pace } : {};
  const { bytes = 0, in: tuples = 0 } = counts;
  const arrived = sum(gaugesOf({ attempts }, 0, sources.length), 'arriving');
  const arriving = bytes === 0 ? 0 : (arrived * tuples) / bytes;
  return { wanted: Math.min(pace, arriving) };
}

/** The first second is that in which operators start. */
function viewSpeed(gauges: readonly Gauge[]): Pick<StageView, 'speed'> {
  return gauges.some(({ spans }) => spans > 1) ? { speed: sum(gauges, 'taking') } : {};
}

function gaugesOf({ attempts }: Pick<JobRun, 'attempts'>, stage: number, tasks: number): Gauge[] {
  const keys = Array.from({ length: tasks }, (_, index) => taskKey(stage, index));
  return keys.flatMap((key) => attempts.get(key)?.gauge ?? []);
}

function sum<K extends string>(all: readonly Readonly<Record<K, number>>[], name: K): number {
  return all.reduce((total, each) => total + each[name], 0);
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

function viewTask(state: LeaderState, facts: TaskFacts): TaskView {
  const { run, task } = facts;
  const reader = task.stage === 0 ? run.plan.spec.sources[task.index].readBy : undefined;
  if (reader === undefined) return viewAttempts(state, facts);
  const view = viewAttempts(state, { ...facts, task: { ...task, index: reader } });
  const counts = shareOf(view.counts, reader, task.index);
  const rate = view.counts.in ? (view.rate * counts.in) / view.counts.in : 0;
  return { ...view, name: taskName(run.plan, task), index: task.index, counts, rate };
}

function viewAttempts(state: LeaderState, { record, run, task }: TaskFacts): TaskView {
  const key = taskKey(task.stage, task.index);
  const decided = record.tasks.get(key);
  const attempt = run.attempts.get(key);
  const past = run.past.get(key);
  const done = decided?.done ?? null;
  const steps = run.plan.spec.stages[task.stage - 1]?.part?.steps;
  const idle = isLive(record.state) ? 'waiting' : 'ended';
  return {
    job: record.job,
    name: taskName(run.plan, task),
    stage: task.stage,
    stageName: stageOf(run.plan, task.stage).name,
    index: task.index,
    vm:
      decided === undefined
        ? null
        : (state.control.nodes.get(decided.node)?.address ?? decided.node),
    pids: attempt?.pids ?? [],
    operator: plannedOperator(run, task),
    state: done === null ? taskStateToWire(attempt?.phase ?? idle) : 'done',
    epoch: decided?.epoch ?? 0,
    counts: withRejected(
      done === null
        ? taskCounts(past?.counts, attempt?.gauge.counts ?? {})
        : { ...past?.counts, ...done },
    ),
    ...(attempt?.gauge.outage && record.state !== 'failed' ? { outage: attempt.gauge.outage } : {}),
    rate: attempt?.gauge.rate ?? 0,
    busy: attempt?.gauge.busy ?? 0,
    ...(attempt?.gauge.time ? { time: attempt.gauge.time } : {}),
    ...(isElastic(run.plan, task.stage) ? { hasKeys: hasKeys(record, run, task) } : {}),
    ...(steps && { steps }),
    logFile: attempt?.logFile || (past?.logFile ?? ''),
  };
}
