/**
 * Finds out about the Python files of a job that describe a stream: what their sources and steps are decides
 * how the job runs them. The file says so itself, so its process is started once for that.
 */

import { type JobSpec, type SourceSpec, type StageSpec, withTimesStages } from '../../job/index.ts';
import type { describeStream, StreamDescription } from '../../operator/index.ts';
import type { StreamTable } from '../../records/index.ts';
import { readingStreams, type Streams, windowsAfter } from './graph-streams.ts';
import { movingStates } from './moving-states.ts';
import { readAs } from './streams/source-readers.ts';

type InspectedStream = Awaited<ReturnType<typeof describeStream>>;

/** What the streams that read a source say about it. */
export interface SourceReader {
  /** false: no stream reads it */
  readonly isStream: boolean;
  readonly table: StreamTable | null;
  readonly readsJson: boolean;
}

export interface ResolvedStreams {
  readonly spec: JobSpec;
  /** What was decided for the user, a sentence each. */
  readonly notes: readonly string[];
  /** by source */
  readonly readers: readonly SourceReader[];
  /** by stage of the job file */
  readonly streams: Streams;
}

export function resolveStreams(
  spec: JobSpec,
  streams: readonly (InspectedStream | null)[],
): ResolvedStreams {
  const notes: string[] = [];
  const stages = spec.stages.map((stage, i) => {
    const stream = streams[i];
    const windows = windowsAfter(spec, streams, i + 1);
    const one = windows === null ? stage : inOrder(stage, spec, windows, notes);
    if (stream === null) return withFixedTasks(one, notes);
    const state = ownStateOf(stream);
    if (state !== null) return stageOf(inOneProcess(one, spec, state, notes), stream, null, notes);
    // upstream of windows there is one task anyway
    const moving = windows !== null ? null : movingStates(spec, i, stream.steps);
    return stageOf(one, stream, moving, notes);
  });
  const reading = spec.sources.map((_, i) => readingStreams(spec, streams, i));
  const sources = spec.sources.map((source, i) => {
    return reading[i].length === 0 ? source : readAs(source, reading[i][0].source);
  });
  const readers = spec.sources.map((source, i) => readerOf(source, reading[i]));
  const exactlyOnce = spec.exactlyOnce || streams.some((stream) => stream && ownStateOf(stream));
  const resolved = { ...spec, stages: withTimesStages(stages), sources, exactlyOnce };
  return { spec: resolved, notes, readers, streams };
}

function readerOf({ decimal }: SourceSpec, streams: readonly StreamDescription[]): SourceReader {
  const wanted = streams.at(0)?.source;
  const saysDecimal = typeof wanted?.decimal === 'string' || decimal === '.' || decimal === ',';
  const columns = [...new Set(streams.flatMap(columnsOf))];
  return {
    isStream: wanted !== undefined,
    table: wanted?.format === 'csv' ? { columns, saysDecimal } : null,
    readsJson: wanted?.format.startsWith('json') === true,
  };
}

function isParallel({ tasks, tasksMax, processes }: StageSpec): boolean {
  return Math.max(tasks, tasksMax, processes) > 1;
}

/** Which step keeps state outside of an aggregate, as part of a message; null if none is known to. */
function ownStateOf({ steps, suspected }: InspectedStream): string | null {
  const declared = steps.find(({ stateful }) => stateful);
  if (declared !== undefined) return `${declared.name} is stateful`;
  return suspected.length === 0 ? null : `${suspected[0][0]} changes ${suspected[0][1]}`;
}

/** State in a step's own variables needs one process that sees every record (`worker/state/input-log.ts`). */
function inOneProcess(stage: StageSpec, spec: JobSpec, state: string, notes: string[]): StageSpec {
  if (isParallel(stage))
    notes.push(`${stage.name} runs as one task with one process, because ${state}`);
  if (!spec.exactlyOnce)
    notes.push(`the job runs exactly-once although \`exactlyOnce\` is false, because ${state}`);
  return {
    ...stage,
    tasks: 1,
    tasksMax: spec.autoscale === false ? 0 : 1,
    processes: 1,
    keyBy: [],
  };
}

/** The state of another script stays in its process. */
function withFixedTasks(stage: StageSpec, notes: string[]): StageSpec {
  const { name, type, tasks, tasksMax } = stage;
  if (type !== 'aggregate' || tasksMax <= tasks) return stage;
  notes.push(
    `${name} stays at ${tasks} ${tasks === 1 ? 'task' : 'tasks'}: only aggregates written with the Python package \`rainstorm\` can be rescaled`,
  );
  return { ...stage, tasksMax: 0 };
}

/** Several tasks would give their records on in another order each time, and windows would leave some out. */
function inOrder(
  stage: StageSpec,
  { autoscale }: JobSpec,
  windows: string,
  notes: string[],
): StageSpec {
  const tasksMax = autoscale === false ? 0 : 1;
  const most = Math.max(stage.tasks, stage.tasksMax);
  if (most <= 1) return { ...stage, tasksMax };
  notes.push(
    `${stage.name} runs as one task instead of ${most}, because the windows of ${windows} need its records in order`,
  );
  return { ...stage, tasks: 1, tasksMax, processes: Math.max(stage.processes, stage.tasks) };
}

/** Those of the first aggregate, if it gets the records as they are. */
function columnsOf({ steps }: StreamDescription): readonly string[] {
  return steps.find(({ kind }) => kind !== 'filter')?.columns ?? [];
}

/**
 * All steps are one loop in one process. The first aggregate has to see all records, but further processes can do the
 * steps before it, if the job asks for them. Where its states can move, several
 * tasks share the keys.
 */
function stageOf(
  stage: StageSpec,
  { steps }: StreamDescription,
  moving: ReturnType<typeof movingStates>,
  notes: string[],
): StageSpec {
  const aggregate = steps.find(({ kind }) => kind === 'aggregate');
  if (aggregate === undefined) {
    const type = stage.type === 'aggregate' ? 'transform' : stage.type;
    return { ...stage, protocol: 'batch', type };
  }
  const own = { protocol: 'batch', type: 'aggregate' } as const;
  if (moving !== null && typeof moving === 'object') return { ...stage, ...own, ...moving };
  if (moving !== null) notes.push(`${stage.name} runs as one task, because ${moving}`);
  const alone = { tasks: 1, processes: 1, keyBy: [] };
  return { ...stage, ...alone, ...own };
}
