/**
 * Which sinks a new job empties before its first results, and whether it may.
 *
 * 1. A changing query and a mirror maintain all rows of their sink. They need consent if another job has filled it.
 * 2. Any other query replaces the rows of its table with `--replace-rows`. For a new version, `--overwrite` means the same,
 *    but not in a `run` that upserts, whose command may always have had that flag (`added-rows.ts`).
 * 3. A rebuild replaces what the rebuilt job has written, and no more: `--replace-rows` empties a table only once.
 */
import { boundSink, type TableFindings } from '../../connectors/index.ts';
import { type Fault, fault } from '../../core/index.ts';
import {
  ALL_ROWS,
  isUpsert,
  type JobPlan,
  type JobSink,
  type JobSpec,
  namesTable,
  ownsRows,
  readsNewFiles,
  type SinkSpec,
  sinkSpecs,
  sinksOf,
  withSinks,
} from '../../job/index.ts';
import {
  addsToTable,
  findingsOf,
  isReloadable,
  maintainsRows,
  withSwitchedFiles,
} from '../runs/row-holders.ts';
import type { Permissions } from './command.ts';
import type { History, Role } from './facts.ts';

type Owner = NonNullable<TableFindings['owner']>;

/** `spec`, whose sinks say which rows they replace, and from which jobs they take their tables. */
export function replacingSinks(
  spec: JobSpec,
  { kind, rebuilt }: Role,
  { verb, replaceRows, overwrite }: Permissions,
): JobSpec {
  const isVersion = kind === 'version';
  const writers = isVersion ? (rebuilt?.writers ?? []) : [];
  const sinks = sinksOf({ id: '', spec }).map((output): SinkSpec => {
    const { sink } = output;
    const { rows, owners } = rebuilt?.sinks.find(({ file }) => file === sink.file) ?? {};
    const isOverwritten = overwrite && (verb === 'update' || !isUpsert(sink));
    // A new version also accepts `--overwrite`; a rebuild does not empty the table again (2, 3).
    const isAsked = isVersion ? replaceRows || isOverwritten : replaceRows && rebuilt === null;
    const isAdding = addsToTable(output) || isReloadable(spec);
    const replacesAll = isAdding && (isAsked || (isVersion && owners !== undefined));
    const replacesRows = replacesAll ? ALL_ROWS : rows;
    return {
      ...sink,
      ...(replacesRows !== undefined && { replacesRows }),
      ...(owners && { previousOwners: owners }),
      ...(writers.length > 0 && namesTable(sink.file) && { previousWriters: writers }),
    };
  });
  const replacing = withSinks(spec, sinks);
  return isVersion ? withSwitchedFiles(replacing) : replacing;
}

/** `spec` without the right to delete rows that a flag gave to `old`, because each edit needs that flag again. */
export function withoutInheritedReplacing(spec: JobSpec, old: JobSpec): JobSpec {
  const adding = sinkSpecs(old).filter((sink) => !maintainsRows(sink));
  const sinks = sinkSpecs(spec).map((sink) =>
    adding.some(({ file }) => file === sink.file) ? { ...sink, replacesRows: undefined } : sink,
  );
  return withSinks(spec, sinks);
}

/** @param own the URLs that earlier runs of the job have written */
export function obstaclesToReplacing(
  spec: JobSpec,
  { own, history }: { readonly own: readonly string[]; readonly history: History },
  { overwrite, replaceRows }: Permissions,
): Fault[] {
  const outputs = sinksOf({ id: '', spec });
  const canReplace = (output: JobSink): boolean => ownsRows(output.sink) || addsToTable(output);
  if (replaceRows && readsNewFiles(spec) && !isReloadable(spec)) {
    const problem =
      'with again=new-files, --replace-rows reads all files again, so every output must be a table that a query writes directly; empty the tables yourself, and pass --overwrite instead';
    return [fault('USAGE', { problem })];
  }
  if (replaceRows && !outputs.some(canReplace)) {
    const problem =
      '--replace-rows applies only to a table that a query writes directly, and without again=append; leave it out, or use --overwrite to replace an output file';
    return [fault('USAGE', { problem })];
  }
  if (overwrite || replaceRows) return [];

  const obstacles: Fault[] = [];
  for (const output of outputs.filter(({ sink }) => maintainsRows(sink))) {
    const { file: url, connector } = output.sink;
    if (!boundSink(output)?.side.hasRows?.(connector?.checked)) continue;
    // The same table may have another URL now, such as one with another user.
    const found = findingsOf(output.sink).owner;
    if (found !== undefined && history.runs.some(({ id }) => id === jobOf(found))) continue;
    const owner = own.includes(url) ? takerOf(output.sink, history.runs) : writerOf(url, history);
    if (owner !== null) obstacles.push(fault('MIRROR_OCCUPIED', { url, owner }));
  }
  return obstacles;
}

function writerOf(url: string, { writers }: History): string {
  const name = writers.get(url);
  return name === undefined ? '' : `; the job ${name} writes it, so stop that first`;
}

/** Names the job that has taken the table from `runs`; null if none has. */
function takerOf(sink: SinkSpec, runs: readonly JobPlan[]): string | null {
  const { owner } = findingsOf(sink);
  if (owner === undefined || owner.id === sink.ownedBy || isAmong(owner, runs, sink.file))
    return null;
  // Such a rebuild cannot take the table even with `--overwrite`, and its sink says so.
  if (sink.previousOwners?.includes(owner.id) === false) return null;
  return `; the job ${owner.name} (${jobOf(owner).slice(0, 8)}) has taken over this table, so stop that first`;
}

/** Whether `owner` is one of `runs`, or a job that one of them was allowed to replace. */
function isAmong(owner: Owner, runs: readonly JobPlan[], url: string): boolean {
  const sinks = runs
    .flatMap(({ spec }) => sinkSpecs(spec))
    .filter((sink) => sink.file === url && ownsRows(sink));
  // The run that wrote the table is forgotten, so only its name is known.
  if (sinks.length === 0) return runs.some(({ spec }) => spec.name === owner.name);
  const replaced = sinks.flatMap((sink) => {
    const found = findingsOf(sink).owner;
    const isAllowed = found !== undefined && sink.previousOwners?.includes(found.id) !== false;
    return [...(sink.previousOwners ?? []), ...(isAllowed ? [jobOf(found)] : [])];
  });
  return [...runs.map(({ id }) => id), ...replaced].includes(jobOf(owner));
}

function jobOf({ id, restoredAs }: Owner): string {
  return restoredAs ?? id;
}
