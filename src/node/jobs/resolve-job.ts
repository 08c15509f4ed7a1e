/** What is found out about a job when it is accepted, so that every attempt of it does the same. */
import type { Clock } from '../../core/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import {
  checkStorable,
  type JobSpec,
  resolveDelivery,
  resolveKeys,
  type SourceSpec,
  type StageSpec,
  sourceReaders,
  writtenStage,
} from '../../job/index.ts';
import { noteOnParts, noteOnRecords, type OperatorCommand } from '../../operator/index.ts';
import type { StreamTable } from '../../records/index.ts';
import { checkFields } from './check-fields.ts';
import { refuseCutJson } from './cut-json.ts';
import type { JobOperators } from './operators.ts';
import { readColumns } from './read-columns.ts';
import { resolveOrder } from './resolve-order.ts';
import { needsColumnsOfSources, resolveSinks } from './resolve-sink.ts';
import { lookAhead, type ResolvedSource, resolveSource } from './resolve-source.ts';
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
  const isStream = sourceReaders(written.stages).some(
    (stage) => commands[stage - 1].protocol === 'batch',
  );
  const ahead = isStream
    ? written.sources.map((_, i) => lookAhead({ id, spec: written, fs }, i))
    : [];
  const described = await resolveStreams(written, commands, clock);
  const { spec, notes: streamNotes, table, readsJson, streams } = described;
  checkStorable({ ...written, sources: spec.sources });
  const bundled = bundledOf(spec, commands);
  const keys = resolveKeys(spec, bundled);
  const usesColumns = keys.stages.some((stage, i) => takesColumns(stage, bundled[i]));
  const { exactlyOnce, notes: deliveryNotes } = resolveDelivery(spec);
  const options = { id, spec, fs, usesColumns, isStream, readsJson, ahead };
  const tableOf = ({ decimal }: SourceSpec): StreamTable | null =>
    table !== null && (decimal === '.' || decimal === ',')
      ? { ...table, saysDecimal: true }
      : table;
  const each = await Promise.all(
    written.sources.map((source, i) => resolveSource({ ...options, table: tableOf(source) }, i)),
  );
  const withoutHeader = (i: number): Promise<ResolvedSource> => {
    const sources = spec.sources.with(i, { ...spec.sources[i], header: false });
    return resolveSource(
      { ...options, spec: { ...spec, sources }, table: tableOf(written.sources[i]) },
      i,
    );
  };
  const sources = table === null ? each : await withSharedNames(spec.sources, each, withoutHeader);
  const notes = [
    ...sources.map(({ note }) => note),
    ...sourceReaders(keys.stages).map((stage) =>
      noteOnRecords(keys.stages[stage - 1], spec.sources),
    ),
    ...keys.stages.map(noteOnParts),
  ];
  const found = { exactlyOnce, sources: sources.map(({ source }) => source), stages: keys.stages };
  await refuseCutJson({ ...spec, ...found }, fs);
  const ordered = await resolveOrder({ ...spec, ...found }, fs);
  const read = needsColumnsOfSources(spec, streams)
    ? await readColumns({ ...options, table }, found.sources)
    : null;
  const resolved = await resolveStates(id, resolveSinks(ordered, streams, read), fs);
  const fieldNotes = await checkFields({ id, spec: resolved, fs }, bundled, table?.columns);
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
    spec: resolveSinks({ ...spec, stages, exactlyOnce }, streams, null),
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
