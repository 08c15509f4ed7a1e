/**
 * Refuses a scheduled run if the table of a Python join may have got rows for the records of earlier runs.
 *
 * `lookup()` and `reload=` declare that a record is joined once, with the table as it is then. A plain Python join does
 * not, and its other side may be a second stream, such as the refunds of orders. Both meanings give the same results
 * while the table stays as it is, or while no record *awaits* a row: each has had its match, and no key has two rows.
 * The join reports when that ends, and checks the keys of a changed table itself (`runtime/lookup_join.py`).
 */
import { createHash } from 'node:crypto';
import { findFiles, lookAt, SeenFiles } from '../../connectors/index.ts';
import { fault } from '../../core/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import { isPipe, type JobPlan, type JobSpec, type SourceSpec } from '../../job/index.ts';
import type { KnownJobs } from '../runs/known-jobs.ts';

export type JoinedTables = NonNullable<JobSpec['joinedTables']>;

/**
 * What `previous` and the runs before it know of their tables.
 * @param isRead whether it has used up its input
 */
export function tablesAfter(known: KnownJobs, previous: JobPlan, isRead: boolean): JoinedTables {
  const { joinedTables = [], sources } = previous.spec;
  const tasks = isRead ? known.finalCounts(previous) : [];
  return joinedTables.map(({ file, digest, isAwaited }) => {
    const isReported = sources.some(
      (source, i) => source.file === file && tasks.some(({ counts }) => counts[`awaited${i}`] > 0),
    );
    return { file, digest, isAwaited: isAwaited || isReported };
  });
}

/**
 * The present state of the tables of `spec` that are files.
 * @param undeclared the sources that are the tables of plain Python joins
 * @throws LOOKUP_TABLE_CHANGED
 */
export async function checkJoinedTables(
  fs: FileSystem,
  spec: JobSpec,
  {
    undeclared,
    earlier,
  }: { readonly undeclared: readonly number[]; readonly earlier: JoinedTables },
): Promise<JoinedTables> {
  const tables: JoinedTables[number][] = [];
  for (const source of undeclared.map((index) => spec.sources[index])) {
    const { file, connector } = source;
    if (connector !== undefined || isPipe(file)) continue;
    const digest = await digestOf(fs, spec, source);
    const before = earlier.find((table) => table.file === file);
    const isAwaited = before?.isAwaited ?? false;
    const hasChanged = before !== undefined && before.digest !== digest;
    if (hasChanged && isAwaited) throw fault('LOOKUP_TABLE_CHANGED', { table: file });
    tables.push({ file, digest, isAwaited, hasChanged });
  }
  return tables;
}

/** It does not depend on the names or the compression of the files. */
async function digestOf(fs: FileSystem, spec: JobSpec, source: SourceSpec): Promise<string> {
  const names = (await findFiles(spec, source, fs)) ?? [source.file];
  const files = await lookAt({ spec, fs, seen: new SeenFiles([]), source: source.file }, names);
  const digests = files.map(({ text }) => text?.digest).sort();
  return createHash('sha256').update(digests.join()).digest('base64url');
}
