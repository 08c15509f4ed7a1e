/**
 * Finds out about the Python files of a job that describe a stream: what their sources and steps are decides
 * how the job runs them. The file says so itself, so its process is started once for that.
 */
import type { Clock } from '../../core/index.ts';
import { type JobSpec, type SourceSpec, type StageSpec, withTimesStages } from '../../job/index.ts';
import {
  describeStream,
  type OperatorCommand,
  type StreamDescription,
} from '../../operator/index.ts';
import type { StreamTable } from '../../records/index.ts';
import { hasWindows, movingStates } from './moving-states.ts';
import { withoutColumns } from './resolve-sink.ts';

export interface SettledStreams {
  readonly spec: JobSpec;
  /** What was decided for the user, a sentence each. */
  readonly notes: readonly string[];
  /** what the first stage says about the tables that it reads, if it does */
  readonly table: StreamTable | null;
  /** whether the first stage reads JSON */
  readonly readsJson: boolean;
  /** names of stages with a state that only their process has */
  readonly remembering: ReadonlySet<string>;
  /** what makes the results, if that is a stream */
  readonly last: StreamDescription | null;
}

/** @throws OPERATOR_START_FAILED for a file that cannot say what it does, and COLUMNS_WITHOUT_RECORDS */
export async function settleStreams(
  spec: JobSpec,
  commands: readonly OperatorCommand[],
  clock: Clock,
): Promise<SettledStreams> {
  const streams = await Promise.all(
    commands.map((command) =>
      command.protocol === 'batch' ? describeStream(command, clock) : null,
    ),
  );
  const notes: string[] = [];
  const windows = streams.findLastIndex((stream) => stream?.steps.some(hasWindows) === true);
  const stages = spec.stages.map((stage, i) => {
    const stream = streams[i];
    const one = i < windows ? inOrder(stage, spec, windows, notes) : stage;
    if (stream === null) return withFixedTasks(one, notes);
    // in front of windows there is one task anyway
    const memory = memoryOf(stream);
    if (memory !== null) return remembering(one, memory, spec.sources, notes);
    const moving = i < windows ? null : movingStates(spec, i, stream.steps);
    return stageOf(one, stream, moving, notes);
  });
  const [first] = streams;
  const sources =
    first === null ? spec.sources : spec.sources.map((source) => readAs(source, first.source));
  const last = streams[streams.length - 1];
  if (last === null) withoutColumns(spec.sink);
  const table =
    first?.source.format === 'csv'
      ? {
          columns: columnsOf(first),
          saysDecimal: typeof first.source.decimal === 'string',
        }
      : null;
  const readsJson = first?.source.format.startsWith('json') === true;
  const settled = { ...spec, stages: withTimesStages(stages), sources };
  const remembers = spec.stages.filter((_, i) => streams[i] && memoryOf(streams[i]) !== null);
  const names = new Set(remembers.map(({ name }) => name));
  return { spec: settled, notes, table, readsJson, remembering: names, last };
}

/** The first step that remembers something outside of an aggregate. */
function memoryOf({ steps }: StreamDescription): string | null {
  const step = steps.find(({ remembers }) => remembers !== undefined);
  return step === undefined ? null : `${step.name} remembers something in ${step.remembers}`;
}

/**
 * Nobody can tell the engine what has changed in such a memory. So one process has it, and one that takes its place is
 * given all records again.
 */
function remembering(
  stage: StageSpec,
  memory: string,
  sources: JobSpec['sources'],
  notes: string[],
): StageSpec {
  const { name, tasks, tasksMax, processes } = stage;
  if (Math.max(tasks, tasksMax, processes) > 1) {
    notes.push(
      `${name} runs as one task with one process: ${memory}; where that is a mere cache, functools.lru_cache can take its place`,
    );
  }
  if (sources.some(({ follow }) => follow)) {
    notes.push(
      `${name} keeps all that it reads on disk, for a process that takes the place of its own: ${memory}; an aggregate needs only its state`,
    );
  }
  const alone = { tasks: 1, tasksMax: 0, processes: 1, keyBy: [] };
  return { ...stage, ...alone, protocol: 'batch', type: 'aggregate' };
}

/** The state of another script stays in its process. */
function withFixedTasks(stage: StageSpec, notes: string[]): StageSpec {
  const { name, type, tasks, tasksMax } = stage;
  if (type !== 'aggregate' || tasksMax <= tasks) return stage;
  notes.push(
    `${name} keeps its number of tasks, ${tasks}: only states of the Python package \`rainstorm\` can move`,
  );
  return { ...stage, tasksMax: 0 };
}

/** Several tasks would give their records on in another order each time, and windows would leave some out. */
function inOrder(
  stage: StageSpec,
  { stages, autoscale }: JobSpec,
  windows: number,
  notes: string[],
): StageSpec {
  const tasksMax = autoscale === false ? 0 : 1;
  const most = Math.max(stage.tasks, stage.tasksMax);
  if (most <= 1) return { ...stage, tasksMax };
  notes.push(
    `${stage.name} runs as one task, not ${most}: the windows of ${stages[windows].name} need its records in their order`,
  );
  return { ...stage, tasks: 1, tasksMax, processes: Math.max(stage.processes, stage.tasks) };
}

/** Those of the first aggregate, if it gets the records as they are. */
function columnsOf({ steps }: StreamDescription): readonly string[] {
  return steps.find(({ kind }) => kind !== 'filter')?.columns ?? [];
}

/**
 * All steps are one loop in one process. The first aggregate has to see all records, but further processes can do the
 * steps in front of it: those that were asked for, or some when the stream needs them. Where its states can move, several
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
  if (moving !== null) notes.push(`${stage.name} stays one task: ${moving}`);
  if (stage.tasks > 1) {
    notes.push(
      `${stage.name} runs as one task with ${stage.tasks} processes: ${aggregate.name} needs all records, the steps in front of it are shared`,
    );
  }
  const alone = { tasks: 1, processes: Math.max(stage.tasks, stage.processes), keyBy: [] };
  return { ...stage, ...alone, ...own };
}

/**
 * What the job file leaves open about a source, the stream may know. Where neither says anything about decimals,
 * a job file with a table gets what its other readers get; otherwise texts stay as Python alone reads them.
 */
export function readAs(source: SourceSpec, wanted: StreamDescription['source']): SourceSpec {
  const format = source.format === 'lines' && wanted.format === 'csv' ? 'csv' : source.format;
  const isTable = format === 'csv' && wanted.format === 'csv';
  const unsaid = source.format === 'csv' ? 'auto' : '.';
  const open = <T>(value: T, own: T): T => (value === 'auto' ? own : value);
  return {
    ...source,
    format,
    encoding: open(source.encoding, wanted.encoding),
    skip: wanted.skip === 0 ? source.skip : open(source.skip, wanted.skip),
    ...(isTable
      ? {
          delimiter: open(source.delimiter, wanted.delimiter),
          header: open(source.header, wanted.header),
          decimal: open(source.decimal, decimalOf(wanted.decimal ?? unsaid)),
        }
      : {}),
  };
}

function decimalOf(decimal: string | readonly string[]): SourceSpec['decimal'] {
  return decimal === 'auto' || decimal === '.' || decimal === ',' || typeof decimal === 'object'
    ? decimal
    : 'auto';
}
