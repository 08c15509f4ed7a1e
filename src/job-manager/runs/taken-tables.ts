/** A job may replace its own earlier results without `--overwrite`, but not those of a job that has taken their table since. */
import type { TableFindings } from '../../connectors/index.ts';
import { fault } from '../../core/index.ts';
import { type JobPlan, type JobSpec, ownsRows, sinkSpecs } from '../../job/index.ts';
import { findingsOf, maintainsRows } from './existing-tables.ts';
import type { KnownJobs } from './known-jobs.ts';

type Owner = NonNullable<TableFindings['owner']>;

/** @throws MIRROR_OCCUPIED */
export function refuseTakingBack(spec: JobSpec, known: KnownJobs): void {
  const runs = known
    .named(spec.name)
    .flatMap((view) => [view, ...known.pending(view.job)])
    .map(({ job }) => known.planOf(job));
  for (const sink of sinkSpecs(spec).filter(maintainsRows)) {
    const { owner, hasRows } = findingsOf(sink);
    if (!hasRows || owner === undefined || isAmong(owner, runs, sink.file)) continue;
    // Such a rebuild cannot take the table even with `--overwrite`, and its sink says so.
    if (sink.previousOwners?.includes(owner.id) === false) continue;
    const taker = `the job ${owner.name} (${jobOf(owner).slice(0, 8)})`;
    throw fault('MIRROR_OCCUPIED', {
      url: sink.file,
      owner: `; ${taker} has taken over this table, so stop that first`,
    });
  }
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
