/**
 * Checks that the user's privileges and the publication cover what a job reads from a table.
 *
 * They need not cover more: `SELECT id, name FROM users` works although `users.password` is neither
 * granted nor published. A source is identified here by its index in the job.
 */
import { type JobPlan, originOf, projectionOf, sinksOf } from '../../../job/index.ts';
import { downstreamOf } from '../../changes/downstream.ts';
import { neededAmong } from '../../changes/needed-changes.ts';
import { failed } from '../../external/errors.ts';
import type { Connection } from '../client/connection.ts';
import type { CheckedSource } from './source-options.ts';
import type { FoundTable } from './table-state.ts';

type Job = Pick<JobPlan, 'id' | 'spec'>;

/** The columns that the snapshot and the changes must have; undefined for all. */
export function neededColumns(job: Job, source: number): readonly string[] | undefined {
  const { isQueryTable, queriedColumns, queriedKeys } = downstreamOf(job, source);
  const { connector } = job.spec.sources[source];
  // Without `envelope`, the job reads plain rows rather than changes.
  if (connector?.options.envelope !== true) {
    // The stored snapshot has all columns if it can, because an edited query may read more of it.
    const { ungranted } = (connector?.checked ?? {}) as Partial<FoundTable>;
    return ungranted === undefined ? undefined : projectionOf(job.spec, source);
  }
  if (!isQueryTable || queriedColumns === null) return undefined;
  const needed = Object.keys(queriedColumns).concat(...queriedKeys);
  return needed.length > 0 ? needed : undefined;
}

/** Whether the table has gained this column since submission, and a query would show it. */
export function isShownAsNew({ showsNewColumns, spec }: CheckedSource, column: string): boolean {
  return showsNewColumns === true && !Object.hasOwn(spec.types ?? {}, column);
}

/**
 * The columns that the user may not select. The generated columns of a followed table are never
 * read, so they are not listed.
 */
export async function ungrantedColumns(
  connection: Connection,
  oid: number,
  isFollowed: boolean,
): Promise<string[]> {
  const found = await connection.queryCatalog(
    `SELECT attname FROM pg_attribute WHERE attrelid = $1 AND attnum > 0 AND NOT attisdropped
       AND NOT has_column_privilege(attrelid, attnum, 'SELECT') AND NOT ($2 AND attgenerated <> '') ORDER BY attnum`,
    [oid, isFollowed],
  );
  return found.map(({ attname }) => attname);
}

/** Filters `columns` by the result of `neededColumns`. */
export function readAmong(
  columns: readonly string[],
  needed: readonly string[] | undefined,
): string[] {
  return columns.filter((name) => needed?.includes(name) ?? true);
}

/**
 * Whether the job holds the table's current rows in a query, which would be wrong without all kinds
 * of changes.
 */
function needsAllChanges(job: Job, source: number): boolean {
  const { queriedColumns, hasOnlyInsertReaders } = downstreamOf(job, source);
  const isChanges = job.spec.sources[source].connector?.options.envelope === true;
  return isChanges && queriedColumns !== null && !hasOnlyInsertReaders;
}

/**
 * Why the job cannot follow a publication that omits these kinds of changes; null if it can. `onGap=skip` does not
 * apply to what a query needs.
 */
export function omittedChangesProblem(
  { options }: Pick<CheckedSource, 'options'>,
  job: Job,
  source: number,
  omitted: readonly string[],
): string | null {
  const missed = omitted.length === 0 ? [] : neededAmong(job, source, options, omitted);
  if (missed.length === 0) return null;
  const problem = `the publication ${options.publication ?? 'of the job'} does not publish ${missed.join(', ')}`;
  const remedy = 'use a publication without the option `publish`';
  const isQueried = downstreamOf(job, source).queriedColumns !== null;
  if (needsAllChanges(job, source) || (isQueried && missed.includes('insert')))
    return `${problem}, so the query would have wrong results; ${remedy}`;
  if (options.onGap === 'skip') return null;
  return `${problem}, so the job would miss these changes; to do without them, add onGap=skip to the URL, or else ${remedy}`;
}

/**
 * Compares what the check of a table has found with what the compiled job reads.
 * @throws CONNECTOR_FAILED
 */
export function checkAccess(
  source: Pick<CheckedSource, 'url' | 'options'> & { readonly checked: FoundTable },
  job: Job,
  index: number,
): void {
  const { ungranted = [], unpublished = [], omittedChanges = [] } = source.checked;
  const { publication = '' } = source.options;
  const needed = neededColumns(job, index);
  const denied = readAmong(ungranted, needed).join(', ');
  if (denied !== '') {
    const problem = `permission denied for the columns (${denied}), which the job reads`;
    throw failed(source, `${problem}; grant SELECT on them, or connect as another user`);
  }
  const unlisted = readAmong(unpublished, needed).join(', ');
  if (unlisted !== '') {
    const problem = `the publication ${publication} does not publish the whole table, and the job reads (${unlisted})`;
    throw failed(source, `${problem}; add these columns to its list`);
  }
  const problem = omittedChangesProblem(source, job, index, omittedChanges);
  if (problem !== null) throw failed(source, problem);
}

/** @throws CONNECTOR_FAILED if a query reads a generated column of a followed table, by its name or through `*` */
export function checkReadColumns(
  source: Pick<CheckedSource, 'url'> & { readonly checked: FoundTable },
  read: readonly string[],
): void {
  const names = readAmong(source.checked.generated ?? [], read).join(', ');
  if (names === '') return;
  const problem = `the query reads the generated columns (${names}), which PostgreSQL does not replicate`;
  const remedy = `compute them in the query, or leave them out, as with * EXCLUDE (${names})`;
  throw failed(source, `${problem}; ${remedy}`);
}

/**
 * Refuses a sink or a query that is to get whole rows of a followed table, which lack its generated columns. A step of
 * plain rows makes its own results.
 * @throws CONNECTOR_FAILED
 */
export function checkCopiedColumns(
  source: Pick<CheckedSource, 'url' | 'options'> & { readonly checked: FoundTable },
  job: Job,
  index: number,
): void {
  const { generated = [] } = source.checked;
  if (generated.length === 0 || source.options.generated === 'skip') return;
  if (downstreamOf(job, index).isCopiedByQuery) {
    const problem = `* would lack the generated columns (${generated.join(', ')}), which PostgreSQL does not replicate`;
    const remedy = 'name the columns of the query, or add generated=skip to the URL of the source';
    throw failed(source, `${problem}; ${remedy}`);
  }
  for (const output of sinksOf(job)) {
    const { sink } = output;
    const { sources, steps } = originOf(output);
    const copiesRows = !source.options.envelope && steps?.every((kind) => kind === 'filter');
    if (!sources.includes(index) || sink.ofQuery || !(sink.apply || copiesRows)) continue;
    const computed = (sink.connector?.checked as Pick<FoundTable, 'generated'> | null)?.generated;
    const isWanted = (name: string) => sink.columns.length === 0 || sink.columns.includes(name);
    const lacking = generated.filter((name) => isWanted(name) && !computed?.includes(name));
    if (lacking.length === 0) continue;
    const problem = `${sink.file} would lack the generated columns (${lacking.join(', ')}), which PostgreSQL does not replicate`;
    const remedy =
      'generate them in that table too, or add generated=skip to the URL of the source';
    throw failed(source, `${problem}; ${remedy}`);
  }
}
