/** What is found out about a job when it is accepted, so that every attempt of it does the same. */
import type { Clock } from '../../core/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import {
  checkStorable,
  type JobSpec,
  resolveDelivery,
  resolveKeys,
  type StageSpec,
  sourceReaders,
  sourcesOfStage,
  sourcesReaching,
  writtenStage,
} from '../../job/index.ts';
import { noteOnParts, noteOnRecords, type OperatorCommand } from '../../operator/index.ts';
import { checkFields } from './check-fields.ts';
import { refuseCutJson } from './cut-json.ts';
import type { JobOperators } from './operators.ts';
import { readColumns } from './read-columns.ts';
import { resolveOrder } from './resolve-order.ts';
import { resolveSinks, stagesPassingColumns } from './resolve-sink.ts';
import {
  lookAhead,
  type ResolvedSource,
  type ResolveSourceOptions,
  resolveSource,
} from './resolve-source.ts';
import { resolveStates } from './resolve-states.ts';
import { resolveStreams } from './resolve-streams.ts';
import { withSharedNames } from './shared-names.ts';

export interface ResolvedJob {
  readonly spec: JobSpec;
  /** What was found out or decided for the user, a sentence each. */
  readonly notes: readonly string[];
}

/** Bundled operators whose arguments are columns. */
const BY_COLUMN: ReadonlySet<string> = new Set(['count_by_column', 'project']);

export interface ResolveJobOptions {
  readonly operators: JobOperators;
  readonly fs: FileSystem;
  readonly clock: Clock;
}

/** Fills in what `written` leaves to be found out. */
export async function resolveJob(
  id: string,
  written: JobSpec,
  { operators, fs, clock }: ResolveJobOptions,
): Promise<ResolvedJob> {
  const of = (_: StageSpec, i: number): Promise<OperatorCommand> =>
    operators.of({ id, spec: written }, i + 1);
  const commands = await Promise.all(written.stages.map(of));
  const ahead = written.sources.map((_, i) => {
    const readers = sourceReaders(written.stages, i).map((stage) => commands[stage - 1]);
    const isStream = readers.some(({ protocol }) => protocol === 'batch');
    return isStream ? lookAhead({ id, spec: written, fs }, i) : null;
  });
  const {
    spec,
    notes: streamNotes,
    readers,
    streams,
  } = await resolveStreams(written, commands, clock);
  checkStorable({ ...written, sources: spec.sources });
  const bundled = bundledOf(spec, commands);
  const keys = resolveKeys(spec, bundled);
  const { exactlyOnce, notes: deliveryNotes } = resolveDelivery(spec);
  const optionsOf = (source: number): ResolveSourceOptions => {
    const usesColumns = keys.stages.some((stage, i) => {
      return takesColumns(stage, bundled[i]) && sourcesReaching(spec, i + 1).includes(source);
    });
    return { id, spec, fs, usesColumns, ahead, ...readers[source] };
  };
  const sources = await resolveSources(spec, optionsOf);
  const notes = [
    ...sources.map(({ note }) => note),
    ...sourceReaders(keys.stages).map((stage) =>
      noteOnRecords(
        keys.stages[stage - 1],
        sourcesOfStage(spec, stage).map((i) => spec.sources[i]),
      ),
    ),
    ...keys.stages.map(noteOnParts),
  ];
  const found = { exactlyOnce, sources: sources.map(({ source }) => source), stages: keys.stages };
  await refuseCutJson({ ...spec, ...found }, fs);
  const ordered = await resolveOrder({ ...spec, ...found }, fs);
  const read = new Map<number, Awaited<ReturnType<typeof readColumns>>>();
  for (const stage of stagesPassingColumns(spec, streams)) {
    read.set(stage, await readColumns(optionsOf, found.sources, sourcesOfStage(spec, stage)));
  }
  const resolved = await resolveStates(id, resolveSinks(ordered, streams, read), fs);
  const fieldNotes = await checkFields(
    { id, spec: resolved, fs },
    bundled,
    readers.map(({ table }) => table?.columns ?? []),
  );
  return {
    spec: resolved,
    notes: [
      ...streamNotes,
      ...notes.filter((note) => note !== null),
      ...keys.notes,
      ...deliveryNotes,
      ...fieldNotes,
    ],
  };
}

/** Tables that the same stages read may share a header (`shared-names.ts`). */
async function resolveSources(
  spec: JobSpec,
  optionsOf: (source: number) => ResolveSourceOptions,
): Promise<ResolvedSource[]> {
  const resolved = await Promise.all(spec.sources.map((_, i) => resolveSource(optionsOf(i), i)));
  const withoutHeader = (i: number): Promise<ResolvedSource> => {
    const sources = spec.sources.with(i, { ...spec.sources[i], header: false });
    return resolveSource({ ...optionsOf(i), spec: { ...spec, sources } }, i);
  };
  const tables = [...spec.sources.keys()].filter((i) => optionsOf(i).table);
  const readersOf = (i: number): string => sourceReaders(spec.stages, i).join();
  for (const readers of new Set(tables.map(readersOf))) {
    const group = tables.filter((i) => readersOf(i) === readers);
    const shared = await withSharedNames(
      group.map((i) => spec.sources[i]),
      group.map((i) => resolved[i]),
      (place) => withoutHeader(group[place]),
    );
    for (const [place, i] of group.entries()) resolved[i] = shared[place];
  }
  return resolved;
}

/** The part of `resolveJob` that decides the stages. It reads no input, so what the data decides stays open. */
export async function resolveStages(
  written: JobSpec,
  commands: readonly OperatorCommand[],
  clock: Clock,
): Promise<ResolvedJob> {
  const { spec, streams, notes } = await resolveStreams(written, commands, clock);
  const { stages, notes: keyNotes } = resolveKeys(spec, bundledOf(spec, commands));
  const { exactlyOnce, notes: deliveryNotes } = resolveDelivery(spec);
  return {
    spec: resolveSinks({ ...spec, stages, exactlyOnce }, streams, new Map()),
    notes: [...notes, ...keyNotes, ...deliveryNotes],
  };
}

/** By stage, the name of its bundled operator. */
function bundledOf({ stages }: JobSpec, commands: readonly OperatorCommand[]): (string | null)[] {
  return stages.map((_, i) => commands[writtenStage(stages, i + 1) - 1].bundled ?? null);
}

function takesColumns({ keyBy, times }: StageSpec, bundled: string | null): boolean {
  if (times === 'taken') return false;
  return (bundled !== null && BY_COLUMN.has(bundled)) || keyBy.some((f) => typeof f === 'number');
}
