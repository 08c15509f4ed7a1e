/**
 * Reduces the tasks of a stage where parallelism would make its results wrong, or vary between runs.
 *
 * A stage gets one task if later windows, a sink with a key or a mirror need its records in order. It also
 * gets only one process if a step keeps state in its own variables, or if it has a query that is not
 * partitioned.
 */
import {
  inputsOf,
  type JobSpec,
  type StageSpec,
  sourcesOfStage,
  sourcesReaching,
  upstreamOf,
} from '../../job/index.ts';
import { unsupported } from './connect-streams.ts';
import { pathlessSource } from './declared-files.ts';
import type { DescribedJob, InspectedStream } from './describe-job.ts';
import { oneTask } from './part-settings.ts';

type Job = Pick<DescribedJob, 'written' | 'streams'>;

/**
 * The written job with those limits. Each decision is added to `notes`.
 * @param beforeKeys the stages that `stagesOfOneTask` names
 * @param partitioned the stages whose query may have several tasks
 * @throws GRAPH_UNSUPPORTED
 */
export function limitTasks(
  job: Job,
  notes: string[],
  beforeKeys: readonly string[],
  partitioned: readonly string[] = [],
): JobSpec {
  const { written, streams } = job;
  const stages = written.stages.map((stage, i) => {
    checkMerge(job, i + 1);
    const windows = windowsAfter(job, i + 1);
    const stream = streams[i];
    const keyNeeds = beforeKeys.includes(stage.name) ? 'a sink with a key needs' : undefined;
    const applier = applierOfChanges(stream);
    const sinkNeeds = applier === null ? keyNeeds : `${applier} needs`;
    const needs = windows === undefined ? sinkNeeds : `the windows of ${windows.name} need`;
    const limited = needs === undefined ? stage : inOrder(stage, written, needs, notes);
    if (stream === null) return withFixedTasks(limited, notes);
    if (partitioned.includes(stage.name)) return stage;
    if (hasQuery(stream)) return { ...stage, ...oneTask(written), processes: 1, keyBy: [] };
    const state = ownStateOf(stream);
    return state === null ? limited : inOneProcess(limited, written, state, notes);
  });
  const applier = streams.map(applierOfChanges).find((found) => found !== null);
  const exactlyOnce =
    written.exactlyOnce ||
    applier !== undefined ||
    streams.some((stream) => stream && ownStateOf(stream));
  if (!written.exactlyOnce && applier !== undefined)
    notes.push(
      `the job runs exactly-once although \`exactlyOnce\` is false, because of ${applier}`,
    );
  return { ...written, stages, exactlyOnce };
}

/** Which step keeps state in variables of its own, as part of a message; null if none is known to. */
export function ownStateOf({ steps, suspected }: InspectedStream): string | null {
  const declared = steps.find(({ stateful }) => stateful);
  if (declared !== undefined) return `${declared.name} is stateful`;
  return suspected.length === 0 ? null : `${suspected[0][0]} changes ${suspected[0][1]}`;
}

/** For messages: what needs each change of a source once and in order; null if nothing in the file does. */
export function applierOfChanges(stream: InspectedStream | null): string | null {
  if (stream?.steps.some(({ overTable }) => overTable)) return 'a table';
  return stream?.sinks.some(({ options }) => options.apply === true) ? 'apply=True' : null;
}

/** Unless its query is partitioned, such a file runs in one process, and its tasks become DuckDB's threads. */
export function hasQuery({ steps }: InspectedStream): boolean {
  return steps.some(({ kind }) => kind === 'sql');
}

/** True when written stage `stage` reads its inputs for event time. */
function isTimed({ written, streams }: Job, stage: number): boolean {
  const stream = streams[stage - 1];
  return stream !== null && (pathlessSource(written, stream)?.splits ?? null) !== null;
}

/** The last stage that reads the output of stage `stage` for event time. */
function windowsAfter(job: Job, stage: number): StageSpec | undefined {
  const { stages } = job.written;
  return stages.findLast(
    (_, i) => isTimed(job, i + 1) && upstreamOf(stages, i + 1).includes(stage),
  );
}

/**
 * A Python file merges its inputs by time, and pauses those that run ahead. Any other stage merges
 * them as they arrive, so which records are late would vary. Pausing one branch of a source would
 * also stop the other, which the file waits for.
 */
function checkMerge(job: Job, stage: number): void {
  const { written } = job;
  const inputs = inputsOf(written.stages, stage);
  if (inputs.length < 2) return;
  const { name } = written.stages[stage - 1];
  if (isTimed(job, stage)) {
    const sources = inputs.flatMap((input) =>
      input === 0 ? sourcesOfStage(written, stage) : sourcesReaching(written, input),
    );
    if (new Set(sources).size === sources.length) return;
  }
  const windows = isTimed(job, stage) ? name : windowsAfter(job, stage)?.name;
  if (windows === undefined) return;
  throw unsupported(
    written,
    `the windows of ${windows} need their records in order, but ${name} merges several inputs in no fixed order; compute the windows before the merge, or in one branch`,
  );
}

/** State in a step's own variables needs one process that sees every record (`worker/state/input-log.ts`). */
function inOneProcess(stage: StageSpec, spec: JobSpec, state: string, notes: string[]): StageSpec {
  if (Math.max(stage.tasks, stage.tasksMax, stage.processes) > 1)
    notes.push(`${stage.name} runs as one task with one process, because ${state}`);
  if (!spec.exactlyOnce)
    notes.push(`the job runs exactly-once although \`exactlyOnce\` is false, because ${state}`);
  return { ...stage, ...oneTask(spec), processes: 1, keyBy: [] };
}

/** An aggregate that does not use the Python package cannot move its state, so it cannot gain tasks. */
function withFixedTasks(stage: StageSpec, notes: string[]): StageSpec {
  const { name, type, tasks, tasksMax } = stage;
  if (type !== 'aggregate' || tasksMax <= tasks) return stage;
  notes.push(
    `${name} stays at ${tasks} ${tasks === 1 ? 'task' : 'tasks'}: only aggregates written with the Python package \`rainstorm\` can be rescaled`,
  );
  return { ...stage, tasksMax: 0 };
}

/** Several tasks would pass their records on in a different order each time, which changes windows and upserts. */
function inOrder(stage: StageSpec, spec: JobSpec, needs: string, notes: string[]): StageSpec {
  const most = Math.max(stage.tasks, stage.tasksMax);
  if (most <= 1) return { ...stage, ...oneTask(spec) };
  notes.push(
    `${stage.name} runs as one task instead of ${most}, because ${needs} its records in order`,
  );
  return { ...stage, ...oneTask(spec), processes: Math.max(stage.processes, stage.tasks) };
}

/** Whether a Python file of the job has an SQL query. */
export function isQueried({ streams }: Pick<DescribedJob, 'streams'>): boolean {
  return streams.some((stream) => stream !== null && hasQuery(stream));
}
