/**
 * Plans the edited Python files of a job, and fits the result into its stored spec. Each `changed...` function
 * describes one kind of *misfit*, a change with which the job cannot continue, or returns null if there is none.
 *
 * Tasks, channels and logs are numbered by stage, and positions by source, so these must stay as
 * they are. Stages and parts keep their stored names, which logged records refer to.
 */
import { type Clock, fault } from '../../core/index.ts';
import {
  canonicalJson,
  inputsOf,
  type JobSink,
  type JobSpec,
  type SinkSpec,
  type SourceSpec,
  type StageSpec,
  sinkSpecs,
  sinksOf,
} from '../../job/index.ts';
import { changedFiles } from '../resolve/changed-settings.ts';
import { runPasses } from '../resolve/passes.ts';
import type { EditFacts } from '../resolve/resolve-queries.ts';
import { ambiguousColumns, keepsRecords } from '../resolve/source-types.ts';
import { bundledOf, type DescribedJob } from '../streams/describe-job.ts';
import { oneTask } from '../streams/part-settings.ts';
import { storedFacts } from '../streams/plan-streams.ts';
import { confirmsDetected } from './detected-parsing.ts';
import { differingSetting, type WrittenJob, writtenOf } from './written-job.ts';

/** What belongs to the code of a stage. A job file may change these too. */
export function codeOf({ run, args, env, files, schema }: StageSpec): Partial<StageSpec> {
  return { run, args, env, files, ...(schema && { schema }) };
}

const CHANGED_QUERY = 'its query would keep other state or give other results';
const OR_MOVE =
  ' move the state to a new job with `rainstorm savepoint` and `rainstorm run --from`,';

/** A savepoint cannot move state to another query or key, so a job with queries gets that advice only if they are known to fit. */
export function unsupportedChange(
  { name, queries }: JobSpec,
  change: string,
  { queriesFit = false }: Pick<Replanned, 'queriesFit'> = {},
): Error {
  const orMove = change !== CHANGED_QUERY && (queries === undefined || queriesFit) ? OR_MOVE : '';
  return fault('UPDATE_UNSUPPORTED', { name, change, orFromNow: '', orMove, needs: '' });
}

export interface Replanning {
  /** How the old code opened the sources; null if that has been compared already. */
  readonly parsing: WrittenJob['parsing'] | null;
  readonly clock: Clock;
  /** For `update --from-now`, under which the queries may change. */
  readonly edit?: EditFacts | undefined;
}

export interface Replanned {
  /** The spec with the new code. Unless `canLoadState`, it is the stored spec, unchanged. */
  readonly spec: JobSpec;
  readonly canLoadState: boolean;
  /** The changes with which the job cannot continue, each as a clause. */
  readonly misfits: readonly string[];
  /** Whether a savepoint could still move the state of its queries. */
  readonly queriesFit?: boolean;
}

/** @throws what planning a new job throws */
export async function replan(
  stored: JobSpec,
  job: DescribedJob,
  { parsing, clock, edit }: Replanning,
): Promise<Replanned> {
  const unfit = (misfit: string): Replanned => ({
    spec: stored,
    canLoadState: false,
    misfits: [misfit],
  });
  const moved = changedFiles(stored, job.spec);
  if (moved) return unfit(`${moved.setting} were ${moved.before} and are now ${moved.now}`);
  const parsingMisfit = parsing && changedParsing(stored, parsing, job);
  if (parsingMisfit) return unfit(parsingMisfit);
  const facts = {
    sources: job.spec.sources.map((source, i) => ({
      ...source,
      pattern: stored.sources[i].pattern,
    })),
    ...storedFacts(stored),
    ordersUpserts: stored.dataFormat !== undefined,
    dataFormat: stored.dataFormat,
  };
  const written = keepingOneTask(job.written, stored);
  const { spec: planned } = await runPasses({ job: { ...job, written }, facts, clock, edit });
  const queryMisfit = edit ? changedQueryNames(stored, planned) : changedQuery(stored, planned);
  if (queryMisfit !== null) return unfit(queryMisfit);
  const plannedSinks = sinkSpecs(planned);
  const stageMisfit = changedStages(stored, planned);
  if (stageMisfit !== null)
    return { ...unfit(stageMisfit), queriesFit: sinkSpecs(stored).length === plannedSinks.length };
  const spec = {
    ...stored,
    sources: stored.sources.map((source, i) => withReading(source, planned.sources[i])),
    stages: stored.stages.map((stage, i) => withSteps(stage, planned.stages[i])),
    ...(planned.queries && { queries: planned.queries }),
  };
  // `edited-sinks.ts` judges the columns of an edited query.
  const compared = (sink: SinkSpec): SinkSpec => (edit ? { ...sink, header: undefined } : sink);
  const misfits = [
    ...sinkSpecs(stored).map((sink, i) => changedSink(compared(sink), plannedSinks[i])),
    ...stored.sources.map((source, i) => changedReading(source, planned.sources[i])),
    ...sinksOf({ id: '', spec }).map((output) => changedPassThrough(output, job)),
  ];
  return { spec, canLoadState: true, misfits: misfits.filter((misfit) => misfit !== null) };
}

function changedReading(before: SourceSpec, { splits, reload }: SourceSpec): string | null {
  if (before.reload === undefined && reload?.everyMs !== undefined)
    return `${before.file} is read only once, and would now be reloaded`;
  const gainsTime = splits !== undefined && before.splits === undefined;
  return gainsTime ? `${before.file} would now be read for event time` : null;
}

/** Takes over the two settings of a source that an edit may adjust: its reload interval and its splits. */
function withReading(before: SourceSpec, { splits, reload }: SourceSpec): SourceSpec {
  const source = before.reload === undefined ? before : { ...before, reload: reload ?? {} };
  return splits === undefined ? source : { ...source, splits };
}

/**
 * A sink that has had the source's records unchanged decodes their bytes and durations. A new step could
 * break that.
 */
function changedPassThrough(output: JobSink, { commands }: DescribedJob): string | null {
  const { spec, sink } = output;
  const { file, sourceTypes } = sink;
  if (!sink.keepsRecords || spec.sources.every(({ typed }) => typed)) return null;
  const [column] = ambiguousColumns(sourceTypes);
  if (column === undefined || keepsRecords(output, bundledOf(spec, commands))) return null;
  return `a step could now replace '${column}', which ${file} takes for the source's bytes or duration`;
}

/** A file that had to run in one process stays there, even if it could now use several. */
function keepingOneTask(written: JobSpec, stored: JobSpec): JobSpec {
  const stages = written.stages.map((stage) => {
    const part = stored.stages.find((candidate) => candidate.part?.of === stage.name)?.part;
    const isSerial = part?.mode === 'serial' && !part.plan.parallel;
    return isSerial ? { ...stage, ...oneTask(written), processes: 1 } : stage;
  });
  return { ...written, stages };
}

function changedParsing(
  { sources }: JobSpec,
  before: WrittenJob['parsing'],
  job: DescribedJob,
): string | null {
  const now = writtenOf(job).parsing;
  const hasSchema = job.written.stages.some(({ schema }) => schema !== undefined);
  // The engine reads lines and JSON Lines in the same way.
  const asRead = (options: WrittenJob['parsing'][number]): unknown =>
    options?.format === 'jsonl' ? { ...options, format: 'lines' } : options;
  for (const [i, { file }] of sources.entries()) {
    if (hasSchema && before[i] && now[i] && confirmsDetected(sources[i], before[i], now[i]))
      continue;
    const setting = differingSetting(asRead(before[i]), asRead(now[i]));
    if (setting !== null) return `${file} would be parsed differently (${setting.trim()})`;
  }
  return null;
}

/** Compares the queries by their plans, or by their text if they have no plan yet. */
function changedQuery(stored: JobSpec, planned: JobSpec): string | null {
  const identify = ({ queries = [] }: JobSpec): string =>
    queries.map(({ step, plan, digest }) => `${step} ${plan?.fingerprint ?? digest}`).join();
  return identify(stored) === identify(planned) ? null : CHANGED_QUERY;
}

function changedQueryNames(stored: JobSpec, planned: JobSpec): string | null {
  const namesOf = ({ queries = [] }: JobSpec): string => queries.map(({ step }) => step).join(', ');
  const before = namesOf(stored);
  const now = namesOf(planned);
  return before === now ? null : `its queries were ${before} and would now be ${now || 'none'}`;
}

function changedStages(stored: JobSpec, planned: JobSpec): string | null {
  if (stored.stages.length !== planned.stages.length) {
    const before = stored.stages.map(partName).join(', ');
    const now = planned.stages.map(partName).join(', ');
    return `its stages were ${before} and would now be ${now}`;
  }
  if (planned.exactlyOnce && !stored.exactlyOnce) return 'it runs at-least-once and now has state';
  for (const [i, stage] of stored.stages.entries()) {
    const next = planned.stages[i];
    if (next.logsState && !stage.logsState) return `the stage ${stage.name} had no state so far`;
    // A stage that has lost its last stateful step can run as it is.
    const isEmptied = stage.part?.mode === 'serial' && next.part?.mode === 'stateless';
    const isSame =
      (isEmptied || sameJson(scalingOf(stage), scalingOf(next))) &&
      sameJson(edgesOf(stored, i), edgesOf(planned, i));
    if (!isSame) return `the stage ${stage.name} would get other inputs, outputs or tasks`;
  }
  return null;
}

function partName({ name, part }: StageSpec): string {
  return part?.name === undefined || part.name === 'main' ? name : part.name;
}

function scalingOf({ part, protocol, tasks, tasksMax, processes, keyBy }: StageSpec): unknown {
  return [part?.mode, protocol, tasks, tasksMax, processes, keyBy];
}

/** The inputs and outputs of a stage, for comparison. They are numbers, because renaming a step renames stages. */
function edgesOf({ stages }: JobSpec, index: number): unknown {
  const { part, sources } = stages[index];
  const numbers = (names: readonly string[]): number[] =>
    names.map((name) => stages.findIndex((stage) => stage.name === name));
  return [
    inputsOf(stages, index + 1),
    sources,
    part?.inputs.map((input) => [input.numbers, numbers(input.stages)]),
    part?.outputs.map((output) => [output.kind, numbers(output.stages)]),
  ];
}

function changedSink(stored: SinkSpec, planned: SinkSpec): string | null {
  const settingsOf = ({ keep, keyBy, columns, types, spreadsheet, header }: SinkSpec): unknown => ({
    keep,
    key: keyBy.join(', '),
    columns: columns.join(', '),
    types,
    spreadsheet,
    header: stored.header?.newFields === 'fail' ? header?.columns.join(', ') : undefined,
  });
  if (stored.apply !== planned.apply) return `the sink ${stored.file} would change (apply)`;
  if (stored.partitionBy?.join() !== planned.partitionBy?.join())
    return `the sink ${stored.file} would change (partitionBy)`;
  // A mirror without a key of its own has that of its source.
  const keyBy = planned.apply && planned.keyBy.length === 0 ? stored.keyBy : planned.keyBy;
  const setting = differingSetting(settingsOf(stored), settingsOf({ ...planned, keyBy }));
  return setting && `the sink ${stored.file} would change (${setting})`;
}

/** Gives a stored stage the new code and steps. It keeps its names and its links to other stages. */
function withSteps(stored: StageSpec, planned: StageSpec): StageSpec {
  const stage = { ...stored, ...codeOf(planned) };
  const { part } = planned;
  if (stored.part === undefined || part === undefined) return stage;
  const { name, mode } = stored.part;
  const inputs = stored.part.inputs.map((input, i) => ({
    ...input,
    source: part.inputs[i].source,
  }));
  const outputs = stored.part.outputs.map((output, i) =>
    output.kind === 'part' ? output : { ...part.outputs[i], stages: output.stages },
  );
  return { ...stage, part: { ...part, name, mode, inputs, outputs } };
}

function sameJson(value: unknown, other: unknown): boolean {
  return canonicalJson(value) === canonicalJson(other);
}
