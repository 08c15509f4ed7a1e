/**
 * Splits each Python file of a job into stages, and decides how its sources are read.
 *
 * A file that uses the Python package is a *stream*. The user writes it as one stage, but to run in
 * parallel it is split into *parts*, such as a parser and a keyed aggregate, each of which becomes a
 * stage. The file's own process proposes those parts. A *split* is a file or partition of a source that
 * has its own event-time watermark.
 */
import { isDivisible, isExternal, withPlugins } from '../../connectors/index.ts';
import { type Clock, warning, warningLine } from '../../core/index.ts';
import {
  CURRENT_STAMP,
  isPipe,
  type JobSpec,
  type PartInput,
  type PlanRequest,
  type ScannedTable,
  type SourceSpec,
  type StageSpec,
  sourcesReaching,
} from '../../job/index.ts';
import { type DescribedSource, planStream, type StreamDescription } from '../../operator/index.ts';
import type { DescribedJob } from './describe-job.ts';
import { expandStreams, type StreamPlan, singlePartPlan } from './expand-streams.ts';
import { applierOfChanges, limitTasks, ownStateOf } from './limit-tasks.ts';
import {
  type KeyedSink,
  keyedSinksOf,
  type OrderedSinks,
  orderedSinksOf,
  stagesOfOneTask,
  storedOrderedSinks,
} from './ordered-sinks.ts';
import { canHaveTasks, hasFixedTasks, isParallel } from './part-settings.ts';
import {
  bundledSources,
  doubtAbout,
  type ReaderChoice,
  withSeveralReaders,
} from './several-readers.ts';
import {
  checkStageInputs,
  queriedAs,
  readAs,
  readerOf,
  readingSources,
  type SourceReader,
} from './source-readers.ts';

export interface PlannedJob {
  readonly spec: JobSpec;
  /** What was decided for the user, one message each. */
  readonly notes: readonly string[];
  /** By source. */
  readonly readers: readonly SourceReader[];
}

/** What is known about the data before any of it is read. */
export interface InputFacts {
  /** The sources of `DescribedJob.spec`, with `pattern` decided. */
  readonly sources: readonly SourceSpec[];
  /** The input is short, so windows stay open until its end and accept any order (`resolve-order.ts`). */
  readonly anyOrder: boolean;
  /** False for a job that continues one which was stored without `PlanRequest.perFile`. */
  readonly perFile?: boolean;
  /** The written stages that are `replicated`, or 'preferred' for those whose files prefer it; see `replicationOf`. */
  readonly replicated?: readonly string[] | 'preferred';
  /** Absent if no source may have several readers. */
  readonly readers?: ReaderChoice;
  /** The written stages of the stored job whose plans have `relayedSources`. */
  readonly relaying?: readonly string[];
  readonly orderedSinks?: OrderedSinks;
  /** For a scheduled run that keeps its state. */
  readonly stateGeneration?: number | undefined;
  /** The queries of the job that this one continues. */
  readonly queries?: JobSpec['queries'];
  /** The written stages whose query runs in several tasks (`partition-queries.ts`). */
  readonly partitioned?: readonly string[];
  /** For those whose query has exchanges, its parts. */
  readonly queryParts?: ReadonlyMap<string, NonNullable<PlanRequest['queryParts']>>;
  /** By written stage, the tables of its query that several tasks scan (`scanned-tables.ts`). */
  readonly scannedTables?: Readonly<Record<string, readonly ScannedTable[]>>;
  /** Set for a new job, which may get exchanges. A stored job has those of its `queries`. */
  readonly allowsExchanges?: true | undefined;
  /** For a new job, the bytes of memory of each node. */
  readonly nodeSizes?: readonly number[] | undefined;
}

/** What was decided when `stored` was accepted, and cannot change within the life of its state. */
export function storedFacts(stored: JobSpec): Omit<InputFacts, 'sources'> {
  const { stages, queries, stateGeneration } = stored;
  return {
    ...(stateGeneration !== undefined && { stateGeneration }),
    anyOrder: stages.some(({ anyOrder }) => anyOrder),
    perFile: stages.some(({ part }) => part?.plan.perFile === true),
    replicated: stages.flatMap(({ part }) => (part?.mode === 'replicated' ? part.of : [])),
    readers: bundledSources(stored),
    relaying: stages.flatMap(({ part }) => (part?.plan.relayedSources ? part.of : [])),
    orderedSinks: storedOrderedSinks(stored),
    scannedTables: Object.fromEntries(
      stages.flatMap(({ part }) =>
        part?.plan.scannedTables ? [[part.of, part.plan.scannedTables]] : [],
      ),
    ),
    ...(queries && { queries }),
  };
}

/** @throws OPERATOR_START_FAILED, GRAPH_UNSUPPORTED */
export async function planStreams(
  described: DescribedJob,
  facts: InputFacts,
  clock: Clock,
): Promise<PlannedJob> {
  const job = facts.perFile === false ? withDirectRoutes(described) : described;
  const notes: string[] = [];
  const keyedSinks = await keyedSinksOf(job, clock);
  const shared = facts.partitioned && [
    ...facts.partitioned,
    ...Object.keys(facts.scannedTables ?? {}),
  ];
  const limited = limitTasks(job, notes, stagesOfOneTask(keyedSinks), shared);
  const plans = await Promise.all(
    job.streams.map((_, i) =>
      planOf({ ...job, written: limited }, i, { ...facts, keyedSinks }, clock),
    ),
  );
  const expanded = withPlugins(expandStreams(limited, plans), job.plugins);
  const scaled = withSeveralReaders(
    { ...expanded, sources: facts.sources },
    { ...job, written: limited },
    facts.readers ?? [],
  );
  notes.push(...notesOnParallelism(limited, plans, scaled));

  const stages = scaled.map((stage) => {
    const isStateful = expanded.stages.some(
      ({ part, type }) => part?.of === stage.part?.of && type === 'aggregate',
    );
    return { ...stage, anyOrder: facts.anyOrder && stage.part !== undefined && isStateful };
  });
  const { sources: listed, stateGeneration } = facts;
  const decided = stateGeneration !== undefined && { stateGeneration };
  const spec = { ...expanded, stages, sources: listed, ...CURRENT_STAMP, ...decided };
  checkStageInputs(spec, job.streams);
  const reading = spec.sources.map((_, i) => readingSources(spec, job.streams, i));
  const sources = spec.sources.map((source, i) => {
    if (reading[i].length === 0) return source;
    return {
      ...readAs(source, reading[i][0].options),
      ...queriedAs(source, reading[i]),
      ...splitsOf(source, reading[i], facts),
    };
  });
  const readers = spec.sources.map((source, i) => readerOf(source, reading[i]));
  notes.push(...warningsOfTotals(spec, job));
  return { spec: { ...spec, sources }, notes, readers };
}

/** Explains why a file for which the user has asked for several tasks cannot use them everywhere. */
function notesOnParallelism(
  written: JobSpec,
  plans: readonly (StreamPlan | null)[],
  stages: readonly StageSpec[],
): string[] {
  const notes: string[] = [];
  for (const [i, plan] of plans.entries()) {
    const { name, tasks, tasksMax } = written.stages[i];
    if (plan?.request.scannedTables !== undefined) continue; // `partition-queries.ts` explains a query
    if (plan === null || plan.request.replicated || Math.max(tasks, tasksMax) === 1) continue;
    const pinned = keyedBeforeClock(plan);
    if (pinned.length > 0) {
      notes.push(
        `${name} runs ${pinned.join(', ')} in one process, so that each file keeps its watermark; to use several tasks, call timed() before that`,
      );
    } else if (plan.parts.every(({ mode }) => mode === 'serial' || mode === 'ordered')) {
      const hasReaders = stages.some(({ part }) => part?.of === name && part.bundled);
      notes.push(noteOnOneTask(name, plan, hasReaders ? 'tasks' : 'processes'));
    }
  }
  return notes;
}

/** Gives each source the `direct` settings, with which a job that was stored without `perFile` has read it. */
function withDirectRoutes(job: DescribedJob): DescribedJob {
  const direct = (source: DescribedSource): DescribedSource => ({
    ...source,
    inOrder: false,
    ...source.direct,
  });
  const streams = job.streams.map(
    (stream) => stream && { ...stream, sources: stream.sources.map(direct) },
  );
  return { ...job, streams };
}

/** A total over a followed source has no result until the job is stopped. */
function warningsOfTotals(spec: JobSpec, { written, streams }: DescribedJob): string[] {
  const warnings: string[] = [];
  for (const [i, stream] of streams.entries()) {
    // The names of the sources and steps whose output never ends.
    const endless = followedInputs(spec, written.stages[i].name);
    for (const { name, inputs = [], total } of stream?.steps ?? []) {
      if (!inputs.some((input) => endless.has(input))) continue;
      if (total === true) {
        warnings.push(warningLine(warning('TOTALS_AWAIT_STOP', { name })));
      } else {
        endless.add(name);
      }
    }
  }
  return warnings;
}

/** The names that a Python file gives to those of its inputs that come from followed sources. */
function followedInputs(spec: JobSpec, writtenStage: string): Set<string> {
  const followed = new Set<string>();
  for (const [index, { part }] of spec.stages.entries()) {
    if (part?.of !== writtenStage) continue;
    for (const input of part.inputs) {
      const read = input.stages.length > 0 ? sourcesReaching(spec, index + 1) : input.numbers;
      if (read.some((source) => spec.sources[source].follow)) followed.add(input.source);
    }
  }
  return followed;
}

/** Plans the parts of the written stage `i`. Returns null if it is not a stream. */
async function planOf(
  job: DescribedJob,
  i: number,
  facts: InputFacts & { readonly keyedSinks: readonly KeyedSink[] },
  clock: Clock,
): Promise<StreamPlan | null> {
  const { written, streams, commands, spec } = job;
  const stage = written.stages[i];
  const stream = streams[i];
  if (stream === null) return null;
  const isStateless = stream.plan.every(({ mode }) => mode === 'stateless');
  const perFile = facts.perFile === false ? {} : { perFile: true };
  const { replicated = [] } = facts;
  const wasReplicated = replicated !== 'preferred' && replicated.includes(stage.name);
  const needsNoSplit = isStateless && !wasReplicated;
  const cannotBeSplit = ownStateOf(stream) !== null || applierOfChanges(stream) !== null;
  if (needsNoSplit || cannotBeSplit || !isParallel(stage, written)) {
    const single = singlePartPlan(stream);
    return { ...single, request: { ...single.request, ...perFile } };
  }
  const inputs = spec.stages.find(({ part }) => part?.of === stage.name)?.part?.inputs ?? [];
  const splitSources = stream.sources
    .filter((source) => isReadForTime(source, facts))
    .filter(
      ({ name, ticks }) =>
        ticks || inputs.some((input) => input.source === name && hasSeveralSplits(input, facts)),
    )
    .map(({ name }) => name);
  const orderedSinks = await orderedSinksOf(job, i, facts, clock);
  const order = orderedSinks.length > 0 ? { orderedSinks } : {};
  const isRelayed = canHaveTasks(stage, written) && mayRelay(stage, stream, facts);
  const timed = isRelayed ? timedInputs(stream, inputs, facts) : [];
  const doubt = facts.readers === 'allowed' ? doubtAbout(stream, timed) : null;
  const relays = timed.length > 0 && doubt === null ? { relayedSources: timed } : {};
  const queryParts = facts.queryParts?.get(stage.name);
  const scannedTables = facts.scannedTables?.[stage.name];
  const ofQuery = { ...(queryParts && { queryParts }), ...(scannedTables && { scannedTables }) };
  const parallel = scannedTables === undefined || facts.partitioned?.includes(stage.name) === true;
  const request = { parallel, splitSources, ...relays, ...perFile, ...order, ...ofQuery };
  const mayReplicate = replicated === 'preferred' && hasFixedTasks(stage, written);
  const parts = await planStream(commands[i], clock, {
    ...request,
    replicated: wasReplicated,
    mayReplicate,
    clocks: stream.clocks,
    fused: stream.fused,
    views: stream.views,
  });
  const isReplicated = parts.some(({ mode }) => mode === 'replicated');
  return {
    stream,
    request: { ...request, ...(isReplicated && { replicated: true }) },
    parts: parts.map((part) => {
      const readsAlone =
        part.mode === 'serial' && part.sources.some((name) => timed.includes(name));
      return readsAlone && doubt !== null ? { ...part, reason: doubt } : part;
    }),
  };
}

/** Whether the readers of a stage may feed its clocks. A stored job keeps its plan. */
function mayRelay(stage: StageSpec, { steps }: StreamDescription, facts: InputFacts): boolean {
  if (steps.some(({ kind }) => kind === 'sql')) return false;
  return facts.readers === 'allowed' || facts.relaying?.includes(stage.name) === true;
}

/** The Python sources that are read for event time, each by one source task whose records readers can share. */
function timedInputs(
  { sources }: StreamDescription,
  inputs: readonly PartInput[],
  facts: InputFacts,
): string[] {
  const timed = sources.filter((source) => isReadForTime(source, facts)).map(({ name }) => name);
  return inputs
    .filter(({ numbers, stages }) => numbers.length === 1 && stages.length === 0)
    .filter(
      ({ source, numbers }) => timed.includes(source) && isDivisible(facts.sources[numbers[0]]),
    )
    .map(({ source }) => source);
}

/** The steps with a key that run in the part that reads their source, because a clock after them tracks its files. */
function keyedBeforeClock({ stream, request, parts }: StreamPlan): string[] {
  const reading = parts.filter(({ sources }) => request.parallel && sources.length > 0);
  const keyed = stream.steps.filter(
    ({ kind, key }) => kind === 'join' || kind === 'unique' || key?.length,
  );
  return keyed
    .map(({ name }) => name)
    .filter((name) => reading.some(({ steps }) => steps.includes(name)));
}

function noteOnOneTask(stage: string, { parts }: StreamPlan, units: 'tasks' | 'processes'): string {
  const shared = parts.filter(({ mode }) => mode === 'ordered').flatMap(({ steps }) => steps);
  const why = 'because none of its stateful steps can be partitioned by key';
  return shared.length === 0
    ? `${stage} runs in one process, ${why}`
    : `${stage} runs as one task, ${why}; only ${shared.join(', ')} can use several ${units}`;
}

/** Whether the stream tracks a watermark for each split of this source. */
function isReadForTime({ splits }: DescribedSource, { anyOrder }: InputFacts): boolean {
  return splits === 'always' || (splits === 'unless-short' && !anyOrder);
}

export function hasSeveralSplits({ numbers, stages }: PartInput, { sources }: InputFacts): boolean {
  return (
    numbers.length + stages.length > 1 ||
    numbers.some((i) => sources[i].pattern === true || isExternal(sources[i]))
  );
}

/** Whether the source must report its splits. A single bounded file need not, and so stays replayable. */
function splitsOf(
  source: SourceSpec,
  readers: readonly DescribedSource[],
  facts: InputFacts,
): Pick<SourceSpec, 'splits'> {
  const timed = readers.filter((reader) => isReadForTime(reader, facts));
  const ticks = timed.some((reader) => reader.ticks);
  const { file, pattern, follow } = source;
  const isPlain = !ticks && pattern !== true && !follow && !isPipe(file) && !isExternal(source);
  const order = timed.some(({ inOrder }) => inOrder) ? { inOrder: true } : {};
  return timed.length === 0 || isPlain ? {} : { splits: { ticks, ...order } };
}
