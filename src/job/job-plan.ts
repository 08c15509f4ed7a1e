/**
 * A job laid out as a graph of stages, each with its tasks.
 *
 * G1. Stage 0 is the sources, one task per source file: task i reads `spec.sources[i]`. Stage s > 0
 *     is `spec.stages[s - 1]`.
 * G2. Edges go from lower to higher stage numbers, so the graph has no cycle (see `job-graph.ts`). A stage
 *     may have several consumers, each of which gets all of its outputs, and several producers.
 * G3. A stage without consumers appends to a sink, and each sink has one such stage (`job-sinks.ts`).
 * G4. A plan is a pure function of (id, spec): every node and every later attempt makes the same.
 * G5. Names of a job's own files depend on its id alone, never on its name: two jobs of one name
 *     share nothing.
 */
import { assert, present } from '../core/index.ts';
import { inputsOf, isGraph, SOURCE_STAGE } from './job-graph.ts';
import type { SinkRef } from './job-sinks.ts';
import {
  AUTOSCALE_TASKS_MAX,
  type AutoscaleSpec,
  type JobSpec,
  type StageSpec,
  type StageType,
} from './job-spec.ts';
import { sendingSources } from './shared-sources.ts';

/** One task: lives as long as its job. */
export interface TaskRef {
  readonly job: string;
  readonly stage: number;
  readonly index: number;
}

/** One start of a task; epochs are given out only by the control log. */
export interface Attempt extends TaskRef {
  readonly epoch: number;
}

/** One stage of a plan (G1). */
export interface PlannedStage {
  readonly index: number;
  readonly name: string;
  readonly kind: 'source' | StageType;
  /** All that it may ever have: each has its log and its channels from the beginning. */
  readonly tasks: number;
  /** How many of them share its keys at the beginning, the first ones. */
  readonly tasksAtFirst: number;
}

/** All tuples of stage `from` go to stage `to`. */
export interface PlannedEdge {
  readonly from: number;
  readonly to: number;
}

/** The graph of a job. */
export interface JobPlan {
  readonly id: string;
  readonly spec: JobSpec;
  readonly stages: readonly PlannedStage[];
  readonly edges: readonly PlannedEdge[];
  readonly tasks: readonly TaskRef[];
}

/** Lays out `spec` under the job id `id` (letters, digits and `-`). */
export function planJob(id: string, spec: JobSpec): JobPlan {
  assert(/^[A-Za-z0-9-]{1,64}$/.test(id), `a job id is made of letters, digits and -: ${id}`);
  const stages: PlannedStage[] = [
    sourceStage(spec.sources.length),
    ...spec.stages.map((stage, i) => plannedStage(stage, i + 1, spec.autoscale)),
  ];
  assert(isGraph(spec), 'the stages of a job that was accepted make a graph');
  const edges = stages
    .slice(1)
    .flatMap(({ index: to }) => inputsOf(spec.stages, to).map((from) => ({ from, to })));
  const tasks = stages.flatMap((stage) => tasksIn(id, stage));
  return { id, spec, stages, edges, tasks };
}

function sourceStage(tasks: number): PlannedStage {
  return { index: 0, name: SOURCE_STAGE, kind: 'source', tasks, tasksAtFirst: tasks };
}

function plannedStage(
  { name, type, tasks, tasksMax, movesState }: StageSpec,
  index: number,
  autoscale: AutoscaleSpec,
): PlannedStage {
  const isFixed = type === 'aggregate' && !movesState;
  const most = isFixed ? tasks : Math.max(tasks, tasksMax || autoscaled(autoscale));
  return { index, name, kind: type, tasks: most, tasksAtFirst: tasks };
}

/** How many tasks a stage may get by itself. */
function autoscaled(autoscale: AutoscaleSpec): number {
  if (autoscale === false) return 0;
  return typeof autoscale === 'object' ? autoscale.max : AUTOSCALE_TASKS_MAX;
}

function tasksIn(job: string, stage: PlannedStage): TaskRef[] {
  return Array.from({ length: stage.tasks }, (_, index) => ({ job, stage: stage.index, index }));
}

/** The stage with number `stage`. */
export function stageOf(plan: JobPlan, stage: number): PlannedStage {
  return present(plan.stages[stage], `job ${plan.id} has a stage ${stage}`);
}

/** What the spec says about stage `stage`, which is not the sources. */
export function stageSpecOf(plan: JobPlan, stage: number): StageSpec {
  return present(plan.spec.stages[stage - 1], `stage ${stage} of job ${plan.id} has an operator`);
}

/** The tasks of stage `stage`, by index. */
export function tasksOf(plan: JobPlan, stage: number): TaskRef[] {
  const { tasks } = stageOf(plan, stage);
  let first = 0;
  for (let before = 0; before < stage; before++) first += plan.stages[before].tasks;
  return plan.tasks.slice(first, first + tasks);
}

/** The stages that stage `stage` sends to; none means that it appends to the destination (G3). */
export function consumersOf(plan: JobPlan, stage: number): number[] {
  return plan.edges.filter((edge) => edge.from === stage).map((edge) => edge.to);
}

/**
 * The tasks that each task of stage `stage` sends to, stage by stage. A task's place in this list is the number
 * of the channel to it, in logs and in orders.
 */
export function consumerTasks(plan: JobPlan, stage: number): TaskRef[] {
  return consumersOf(plan, stage).flatMap((consumer) => tasksOf(plan, consumer));
}

/** The stages that stage `stage` receives from. */
export function producersOf(plan: JobPlan, stage: number): number[] {
  return plan.edges.filter((edge) => edge.to === stage).map((edge) => edge.from);
}

/** The tasks that send records to stage `stage`: those of its producers, without the sources that it does not read. */
export function senderTasks(plan: JobPlan, stage: number): TaskRef[] {
  const read = sendingSources(plan.spec, stage);
  return producersOf(plan, stage)
    .flatMap((from) => tasksOf(plan, from))
    .filter((task) => task.stage > 0 || read.includes(task.index));
}

/** True when the stage writes a sink (G3). */
export function isLastStage(plan: JobPlan, stage: number): boolean {
  return consumersOf(plan, stage).length === 0;
}

/** True when a killed task of this stage has state to be rebuilt. */
export function isStateful(plan: JobPlan, stage: number): boolean {
  return stageOf(plan, stage).kind === 'aggregate';
}

/** True when keys of the stage can be moved to other tasks while the job runs. */
export function isElastic(plan: JobPlan, stage: number): boolean {
  if (stage === 0 || (isStateful(plan, stage) && !canMoveState(plan, stage))) return false;
  const mayChange = stageSpecOf(plan, stage).tasksMax > 0 || plan.spec.autoscale !== false;
  return mayChange && stageOf(plan, stage).tasks > 1;
}

/** True when states of the stage go with their keys. */
export function canMoveState(plan: JobPlan, stage: number): boolean {
  return stage > 0 && stageSpecOf(plan, stage).movesState;
}

/** Stage numbers, every producer before its consumers (Kahn, 1962; lowest number first). */
export function topologicalOrder(plan: JobPlan): number[] {
  const waiting = new Map(plan.stages.map(({ index }) => [index, producersOf(plan, index).length]));
  const order: number[] = [];
  while (waiting.size > 0) {
    const ready = [...waiting].filter(([, producers]) => producers === 0).map(([stage]) => stage);
    assert(ready.length > 0, `the stages of job ${plan.id} form no cycle`);
    for (const stage of ready) {
      order.push(stage);
      waiting.delete(stage);
      for (const to of consumersOf(plan, stage)) waiting.set(to, (waiting.get(to) ?? 0) - 1);
    }
  }
  return order;
}

/** `name/stage[index]`, as people see a task. */
export function taskName(plan: JobPlan, task: Pick<TaskRef, 'stage' | 'index'>): string {
  return `${plan.spec.name}/${stageOf(plan, task.stage).name}[${task.index}]`;
}

/** `name/stage[index]#epoch`, as people see an attempt. */
export function attemptName(plan: JobPlan, attempt: Omit<Attempt, 'job'>): string {
  return `${taskName(plan, attempt)}#${attempt.epoch}`;
}

/** Only what belongs to a job by its id: `jobs/` may begin names of files of people as well. */
const JOB_FILE = /^jobs\/([0-9a-f]{32})\//;

/** The job whose logs, output or scripts a file of HyDFS has; null for other files. */
export function jobOfFile(name: string): string | null {
  return JOB_FILE.exec(name)?.[1] ?? null;
}

/** Made by the first program that removes logs by itself; jobs that had ended by then keep theirs. */
export const KEPT_UNTIL_FILE = 'jobs/kept-until';

/** The HyDFS name of a task's write-ahead log (G5). */
export function walFileName(task: TaskRef): string {
  return `jobs/${task.job}/wal/${task.stage}-${task.index}`;
}

/** The HyDFS name of the file that repeats the inputs which a stateful task's log keeps (G5). */
export function replayFileName(task: TaskRef): string {
  return `jobs/${task.job}/kept/${task.stage}-${task.index}`;
}

/** The input that rebuilds the state which a Python stream keeps in its own variables. */
export function inputLogFileName(task: TaskRef): string {
  return `jobs/${task.job}/input-log/${task.stage}-${task.index}`;
}

/** The HyDFS name of the snapshots that stand for the older part of a stateful task's log (G5). */
export function statesFileName(task: TaskRef): string {
  return `jobs/${task.job}/states/${task.stage}-${task.index}`;
}

/** The HyDFS name of the states that other tasks of its stage have given up to a task (G5). */
export function movedStatesFileName(task: TaskRef): string {
  return `jobs/${task.job}/moved/${task.stage}-${task.index}`;
}

/** The HyDFS name of a job's dead letters (G5). */
export function deadLettersFileName(job: string): string {
  return `jobs/${job}/dead-letters`;
}

/** The HyDFS name of the dead letters that a job has inherited from runs with `again: new-files`. */
export function earlierLettersFileName(job: string): string {
  return `jobs/${job}/earlier-dead-letters`;
}

/** The HyDFS name of the list of dead letters that were taken in again (G5). */
export function retriesFileName(job: string): string {
  return `jobs/${job}/retries`;
}

function sinkFolder({ id, name }: SinkRef): string {
  return name === null ? `jobs/${id}` : `jobs/${id}/sinks/${name}`;
}

/** The HyDFS name that a job writes to when its destination is a local path (G5). */
export function outputFileName(sink: SinkRef): string {
  return `${sinkFolder(sink)}/output`;
}

/** The HyDFS name of the log of how far an external sink's output has been delivered (G5). */
export function deliveryFileName(sink: SinkRef): string {
  return `${sinkFolder(sink)}/delivery`;
}

/** The HyDFS name of an empty file that says that a task has written its last result for an external sink (G5). */
export function writerEndFileName(sink: SinkRef, task: number, retries: number): string {
  return `${sinkFolder(sink)}/writer-end-${task}-${retries}`;
}

/** The HyDFS name of the file that numbers the writers of a sink's file in HyDFS (G5). */
export function leaseFileName(sink: SinkRef): string {
  return `${sinkFolder(sink)}/lease`;
}

/** The HyDFS name of a copy of the results that a job appends to, without those of a discarded run (G5). */
export function earlierRowsFileName(sink: SinkRef): string {
  return `${sinkFolder(sink)}/earlier-rows`;
}

/** The HyDFS name of the warnings about an output file in HyDFS (G5). */
export function outputWarningsFileName(sink: SinkRef): string {
  return `${sinkFolder(sink)}/output-warnings`;
}

/** The HyDFS name of what a job has read from a pipe as its source number `source` (G5). */
export function pipedInputFileName(job: string, source: number): string {
  return `jobs/${job}/input-${source}`;
}

/** The HyDFS name of the list of files that a job reads as its source number `source` (G5). */
export function inputsFileName(job: string, source: number): string {
  return `jobs/${job}/inputs-${source}`;
}

/** The HyDFS name of the idempotency keys of the requests that source number `source` has received (G5). */
export function requestKeysFileName(job: string, source: number): string {
  return `jobs/${job}/request-keys-${source}`;
}

/** The HyDFS name of a savepoint: `from` for the one that the job starts from, `final` for the one that ended it (G5). */
export function savepointFileName(job: string, which: string): string {
  return `jobs/${job}/savepoints/${which}`;
}

/** The HyDFS name of the list of files that earlier runs of a job have read (G5). */
export function seenFileName(job: string): string {
  return `jobs/${job}/seen`;
}

/** The HyDFS name of the digests of the scripts that a job was run with (G5). */
export function scriptsFileName(job: string): string {
  return `jobs/${job}/scripts`;
}

/** The job as the user wrote it. */
export function writtenFileName(job: string): string {
  return `jobs/${job}/written`;
}

/** The HyDFS name of an empty file that says that nothing more comes from that pipe (G5). */
export function pipedEndFileName(job: string, source: number): string {
  return `jobs/${job}/input-end-${source}`;
}

/** The HyDFS name of an empty file that says that a local destination is complete (G5). */
export function exportedFileName(sink: SinkRef): string {
  return `${sinkFolder(sink)}/exported`;
}

/** The HyDFS name of an empty file that says that the logs of an ended job were removed (G5). */
export function cleanedFileName(job: string): string {
  return `jobs/${job}/cleaned`;
}

/** The HyDFS name of what a job found at its destination when it was accepted (G5). */
export function earlierFileName(sink: SinkRef): string {
  return `${sinkFolder(sink)}/earlier`;
}

/** The HyDFS name of the list of what the runs of a job have left at its destinations (G5). */
export function leftFileName(job: string): string {
  return `jobs/${job}/left`;
}

/** The HyDFS name of the table that a job with `keep: last` goes on with, a line per key (G5). */
export function earlierTableFileName(sink: SinkRef): string {
  return `${sinkFolder(sink)}/earlier-table`;
}

/** The HyDFS name of an empty file that says that a job has put its results in place of earlier ones (G5). */
export function replacedFileName(sink: SinkRef): string {
  return `${sinkFolder(sink)}/replaced`;
}

/** The name by which a task appends to files that it shares with others. */
export function taskWriterName({ job, stage, index }: TaskRef): string {
  return `${job}/${stage}-${index}`;
}
