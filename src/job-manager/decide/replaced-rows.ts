/**
 * Decides which sinks a new job empties before its first results, and whether it may.
 *
 * A *changing* query updates and deletes its results, and a *mirror* copies the changes of a database table.
 * The job that maintains a table is recorded there as its *owner*. A *rebuild* computes an earlier job's
 * results again, and a *version* is a rebuild that runs beside that job until it has caught up.
 *
 * 1. A changing query and a mirror maintain all rows of their sink. They need consent if another job has filled it.
 * 2. Any other query keeps the rows of its table, unless the user passes `--replace-rows`.
 * 3. A rebuild replaces what the rebuilt job has written, and no more: `--replace-rows` empties a table only once.
 */
import { boundSink, type TableFindings } from '../../connectors/index.ts';
import { type Fault, fault } from '../../core/index.ts';
import {
  ALL_ROWS,
  isTable,
  type JobPlan,
  type JobSink,
  type JobSpec,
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

/** Records in each sink of `spec` which rows it replaces, and from which jobs it may take its table. */
export function replacingSinks(spec: JobSpec, role: Role, permissions: Permissions): JobSpec {
  const { kind, rebuilt } = role;
  const isVersion = kind === 'version';
  const isAskedToEmpty = permissions.replaceRows === true && (isVersion || rebuilt === null); // (3)
  const writers = isVersion ? (rebuilt?.writers ?? []) : [];
  const sinks = sinksOf({ id: '', spec }).map((output): SinkSpec => {
    const { sink } = output;
    const { rows, owners } = rebuilt?.sinks.find(({ file }) => file === sink.file) ?? {};
    const canEmpty = addsToTable(output) || isReloadable(spec);
    const inheritsTable = isVersion && owners !== undefined;
    const shouldEmpty = inheritsTable || isAskedToEmpty;
    const replacesRows = canEmpty && shouldEmpty ? ALL_ROWS : rows;
    return {
      ...sink,
      ...(replacesRows !== undefined && { replacesRows }),
      ...(owners && { previousOwners: owners }),
      ...(writers.length > 0 && isTable(sink) && { previousWriters: writers }),
    };
  });
  const replacing = withSinks(spec, sinks);
  return isVersion ? withSwitchedFiles(replacing) : replacing;
}

/** Withdraws the right to delete rows that a flag gave to `old`, because each edit needs that flag again. */
export function withoutInheritedReplacing(spec: JobSpec, old: JobSpec): JobSpec {
  const adding = sinkSpecs(old).filter((sink) => !maintainsRows(sink));
  const sinks = sinkSpecs(spec).map((sink) =>
    adding.some(({ file }) => file === sink.file) ? { ...sink, replacesRows: undefined } : sink,
  );
  return withSinks(spec, sinks);
}

/**
 * Refuses a `--replace-rows` that cannot apply, and the replacement of another job's rows without a flag
 * (rule 1).
 * @param own the URLs that earlier runs of the job have written
 */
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
  return overwrite || replaceRows ? [] : occupiedSinks(outputs, own, history);
}

/** An error for each sink that the job would maintain, but that holds rows which are not its own. */
function occupiedSinks(
  outputs: readonly JobSink[],
  own: readonly string[],
  history: History,
): Fault[] {
  const obstacles: Fault[] = [];
  for (const output of outputs.filter(({ sink }) => maintainsRows(sink))) {
    const { file: url, connector } = output.sink;
    if (!boundSink(output)?.side.hasRows?.(connector?.checked)) continue;
    // The same table may have another URL now, such as one with another user.
    const { owner } = findingsOf(output.sink);
    if (owner !== undefined && history.runs.some(({ id }) => id === jobOf(owner))) continue;
    if (!own.includes(url)) {
      obstacles.push(fault('MIRROR_OCCUPIED', { url, owner: hintOnWriter(url, history) }));
    } else if (owner !== undefined && hasTakenOver(owner, output.sink, history.runs)) {
      const hint = `; the job ${owner.name} (${jobOf(owner).slice(0, 8)}) has taken over this table, so stop that first`;
      obstacles.push(fault('MIRROR_OCCUPIED', { url, owner: hint }));
    }
  }
  return obstacles;
}

/** The end of an error message that names the job which writes `url`. Empty if no job does. */
function hintOnWriter(url: string, { writers }: History): string {
  const name = writers.get(url);
  return name === undefined ? '' : `; the job ${name} writes it, so stop that first`;
}

/**
 * Whether `owner` has taken the table from the job's earlier `runs`, and a flag would take it back.
 * For example, job A fills a table, job B replaces its rows with `--overwrite`, and A is run again.
 */
function hasTakenOver(owner: Owner, sink: SinkSpec, runs: readonly JobPlan[]): boolean {
  if (owner.id === sink.ownedBy || isRunOrPredecessor(owner, runs, sink.file)) return false;
  // A rebuild cannot take a table from an unexpected owner even with `--overwrite`. The sink reports that itself.
  return mayTakeFrom(owner, sink);
}

/** A sink without a list of `previousOwners` may take its table from any job. */
function mayTakeFrom(owner: Owner, { previousOwners }: SinkSpec): boolean {
  return previousOwners === undefined || previousOwners.includes(owner.id);
}

/**
 * Whether `owner` is one of `runs`, or a job that one of them was allowed to replace. For example,
 * if B was accepted with `--overwrite` but failed before it took A's table, A is still the owner.
 */
function isRunOrPredecessor(owner: Owner, runs: readonly JobPlan[], url: string): boolean {
  const sinks = runs
    .flatMap(({ spec }) => sinkSpecs(spec))
    .filter((sink) => sink.file === url && ownsRows(sink));
  // The run that wrote the table is forgotten, so only its name is known.
  if (sinks.length === 0) return runs.some(({ spec }) => spec.name === owner.name);
  const jobs = runs.map(({ id }) => id);
  for (const sink of sinks) {
    jobs.push(...(sink.previousOwners ?? []));
    const ownerAtStart = findingsOf(sink).owner;
    if (ownerAtStart !== undefined && mayTakeFrom(ownerAtStart, sink))
      jobs.push(jobOf(ownerAtStart));
  }
  return jobs.includes(jobOf(owner));
}

/** The id of the owning job. A job restored from a savepoint owns its tables under the saved job's id. */
function jobOf({ id, restoredAs }: Owner): string {
  return restoredAs ?? id;
}
