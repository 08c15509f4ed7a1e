/**
 * Decides what a query does with a table that exists already.
 *
 * 1. A changing query replaces the rows. Any other does so only with `--overwrite`, and never with `again: append` or
 *    `new-files`. Without any of these, it is refused if an earlier job has filled the table from the same files, or
 *    has followed the same sources under the same name, as before an edit. Anything else may be a further load, such as the
 *    next day of a database table, and adds its rows with a warning.
 * 2. A job that replaces the rows also changes the key and the columns of a table that RainStorm created.
 *    Any other table must fit the results. If a view uses a column that has to go or change its type, a new version is
 *    refused. Any other job gets a warning, since earlier releases ran it.
 * 3. The earlier rows stay until the followed sources have been read once (`connectors/reread-source.ts`).
 */
import { resolve } from 'node:path';
import { canCatchUp, type TableFindings } from '../../connectors/index.ts';
import { fault } from '../../core/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import {
  ALL_ROWS,
  isPipe,
  isQueryJob,
  isUpsert,
  type JobSpec,
  lookedUpSources,
  namesTable,
  ownsRows,
  type RebuiltJob,
  type SinkSpec,
  sinkSpecs,
  urlScheme,
  withSinks,
} from '../../job/index.ts';
import { deliveredUrls } from '../resolve/external-systems.ts';
import { isFollowed } from '../results/open-results.ts';
import { isListener } from './earlier-run.ts';
import type { KnownJobs } from './known-jobs.ts';
import { sinksWithoutPlan } from './row-holders.ts';

/** `spec`, whose queries replace the rows of their tables (1). */
export function withOverwrittenTables(spec: JobSpec): JobSpec {
  const sinks = sinkSpecs(spec).map((sink) =>
    mayAddToRows(spec, sink) ? { ...sink, replacesRows: ALL_ROWS } : sink,
  );
  return withSinks(spec, sinks);
}

/**
 * `spec`, whose results replace those of the job that it is a new version of. A snapshot file is marked like a table, so
 * that its log shows the first flush even if that has no rows.
 */
export function withSwitchedSinks(
  spec: JobSpec,
  { sinks: before, writers = [] }: RebuiltJob,
): JobSpec {
  const sinks = sinkSpecs(spec).map((given) => {
    const fences = writers.length > 0 && namesTable(given.file);
    const sink = fences ? { ...given, previousWriters: writers } : given;
    const isOwned = before.some(({ file, owners }) => file === sink.file && owners !== undefined);
    if (isOwned && mayAddToRows(spec, sink)) return { ...sink, replacesRows: ALL_ROWS };
    const isOfQuery = sink.ofQuery || sinksWithoutPlan(spec).some(({ file }) => file === sink.file);
    const isSnapshot = sink.connector === undefined && isUpsert(sink) && isOfQuery;
    return isSnapshot ? { ...sink, isMaintained: true } : sink;
  });
  return withSinks(spec, sinks);
}

/** `spec` without the right to delete rows that `--overwrite` gave to `old`, because each edit needs the flag (1). */
export function withoutInheritedOverwrite(spec: JobSpec, old: JobSpec): JobSpec {
  const adding = sinkSpecs(old).filter((sink) => !maintainsRows(sink));
  const sinks = sinkSpecs(spec).map((sink) =>
    adding.some(({ file }) => file === sink.file) ? { ...sink, replacesRows: undefined } : sink,
  );
  return withSinks(spec, sinks);
}

/** Whether the job owns the sink's rows even without `--overwrite`. */
export function maintainsRows(sink: SinkSpec): boolean {
  return ownsRows({ ...sink, replacesRows: undefined });
}

/**
 * Refuses to add results to those that another job has computed from the same sources (1).
 * @throws TABLE_FILLED
 */
export async function refuseMixedRows(
  fs: FileSystem,
  known: KnownJobs,
  spec: JobSpec,
): Promise<void> {
  const mayRepeat = spec.sources.every(({ file }) => !isPipe(file) && !isListener(file));
  const sinks = mayRepeat ? addingSinks(spec) : [];
  const readsFiles = spec.sources.every(({ file }) => !urlScheme(file));
  for (const earlier of sinks.length === 0 ? [] : known.plans()) {
    if (!readsFiles && !(earlier.spec.name === spec.name && isFollowed(earlier))) continue;
    if (!readsAllOf(spec, earlier.spec) && !readsAllOf(earlier.spec, spec)) continue;
    const tables = (await deliveredUrls(fs, earlier)).map(withoutOptions);
    const filled = sinks.find(({ file }) => tables.includes(withoutOptions(file)));
    if (filled) throw fault('TABLE_FILLED', { name: earlier.spec.name, url: filled.file });
  }
}

/**
 * A rebuild that only upserts finds the rows of `old` by their keys. Only an integer is sure to stay the same key in a wider type.
 * @throws TABLE_MISFIT
 */
export function refuseRetypedKeys(spec: JobSpec, old: JobSpec): void {
  refuseMisfits(spec, (sink) => {
    if (!isUpsert(sink) || ownsRows(sink) || !findingsOf(sink).hasRows) return [];
    const before = sinkSpecs(old).find(({ file }) => file === sink.file);
    return sink.keyBy.flatMap((key) => {
      const [was, is] = [before, sink].map(
        (one) => one && new Map(findingsOf(one).declared).get(String(key)),
      );
      if (was === undefined || was === is || /^u?int\d/.test(was)) return [];
      return `the key ${key} would change from ${was} to ${is}, so the earlier rows could stay beside the new ones; empty the table, and run the same command again`;
    });
  });
}

/** Says which tables keep their rows (1). */
export function warningsOfAddedRows(spec: JobSpec): string[] {
  return addingSinks(spec).map(
    ({ file }) =>
      `warning: ${file} already has rows, and the query adds its own to them; pass --overwrite to replace them, or add again=append to the URL to append without this warning`,
  );
}

/** Says which views stand in the way of the new columns (2). */
export function warningsOfViews(spec: JobSpec): string[] {
  return sinkSpecs(spec).flatMap((sink) =>
    viewProblems(spec, sink).map((problem) => `warning: in ${sink.file}, ${problem}`),
  );
}

/**
 * `spec`, whose sinks say how their tables change (2).
 * @throws TABLE_MISFIT
 */
export function withFittedTables(spec: JobSpec): JobSpec {
  refuseMisfits(spec, (sink) => shapeProblems(spec, sink));
  const sinks = sinkSpecs(spec).map((sink) => {
    const reshapedTo = replacesTable(spec, sink) && findingsOf(sink).misfit?.reshapedTo;
    return reshapedTo ? { ...sink, reshapedTo } : sink;
  });
  return withSinks(spec, sinks);
}

function shapeProblems(spec: JobSpec, sink: SinkSpec): readonly string[] {
  const ofViews = spec.replaces === undefined ? [] : viewProblems(spec, sink);
  const { misfit } = findingsOf(sink);
  const isReplaced = replacesTable(spec, sink);
  if (isReplaced && misfit?.reshapedTo) return ofViews;
  const problem = misfit?.ofKey ?? (isReplaced ? misfit?.ofColumns : undefined);
  return problem === undefined ? ofViews : [...ofViews, problem];
}

/** Reports the problems of all tables in one error. */
function refuseMisfits(spec: JobSpec, problemsOf: (sink: SinkSpec) => readonly string[]): void {
  const [first, ...others] = sinkSpecs(spec).flatMap((sink) =>
    problemsOf(sink).map((problem) => ({ url: sink.file, problem })),
  );
  if (first === undefined) return;
  const more = others.map(({ url, problem }) => `; also, in ${url}, ${problem}`);
  throw fault('TABLE_MISFIT', { url: first.url, problem: first.problem + more.join('') });
}

/** `spec`, whose queries hold their first results if those replace any rows (3), and for the tables of `lookup()`. */
export function withHeldQueries(spec: JobSpec): JobSpec {
  const isReplacing = sinkSpecs(spec).some((sink) => ownsRows(sink) && findingsOf(sink).hasRows);
  const isHeld = isReplacing || spec.replaces !== undefined;
  // The snapshot of a database table is waited for anyway.
  const tables = lookedUpSources(spec).filter((i) => spec.sources[i].readBy === undefined);
  if ((!isHeld && tables.length === 0) || spec.queries === undefined) return spec;
  const sources = spec.sources.map((source, i) =>
    canCatchUp(source) && (isHeld || tables.includes(i)) ? { ...source, isReread: true } : source,
  );
  return { ...spec, sources };
}

function replacesTable(spec: JobSpec, sink: SinkSpec): boolean {
  return ownsRows(sink) && spec.savepoint === undefined;
}

function viewProblems(spec: JobSpec, sink: SinkSpec): readonly string[] {
  return replacesTable(spec, sink) ? (findingsOf(sink).viewProblems ?? []) : [];
}

function addingSinks(spec: JobSpec): SinkSpec[] {
  return sinkSpecs(spec)
    .filter((sink) => mayAddToRows(spec, sink) && findingsOf(sink).hasRows && !isUpsert(sink))
    .filter(({ replacesRows }) => replacesRows === undefined);
}

/** An edit may add or remove a join. Two loads that only join the same table each have a source of their own. */
function readsAllOf(spec: JobSpec, other: JobSpec): boolean {
  const namesOf = ({ sources, baseDir }: JobSpec): string[] =>
    sources.map(({ file }) => (urlScheme(file) ? file : resolve(baseDir, file)));
  const own = new Set(namesOf(spec));
  return namesOf(other).every((name) => own.has(name));
}

function withoutOptions(url: string): string {
  return url.split('?')[0];
}

function mayAddToRows(spec: JobSpec, sink: SinkSpec): boolean {
  const isDeclared = sink.again === 'append' || sink.again === 'new-files';
  return isQueryJob(spec) && namesTable(sink.file) && !ownsRows(sink) && !isDeclared;
}

export function findingsOf({ connector }: SinkSpec): TableFindings {
  return connector?.checked ?? {};
}
