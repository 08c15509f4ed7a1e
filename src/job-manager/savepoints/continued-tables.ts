/**
 * Whether a table still has the rows that it had at a savepoint.
 *
 * 1. A table that another job has taken over is refused, before the restore discards any job.
 * 2. A changing query writes only the differences from its saved state, so it would not correct a later row. If its table
 *    may have such rows, the restored job is rebuilt.
 * 3. A job that cannot be rebuilt is refused if the table is known to have them. Otherwise it gets a warning, because the
 *    saved job may have written nothing more, or the table may come from a backup too.
 * 4. A new or empty table would get only the rows that change, so it is rebuilt too if possible.
 */
import { fault } from '../../core/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import {
  type JobPlan,
  type JobSpec,
  namesTable,
  type SinkSpec,
  sinkSpecs,
  sinksOf,
} from '../../job/index.ts';
import { readDelivery } from '../../worker/index.ts';
import { isFollowed } from '../results/open-results.ts';
import { findingsOf, maintainsRows } from '../runs/existing-tables.ts';
import type { KnownJobs } from '../runs/known-jobs.ts';
import type { OldRows } from '../update/old-rows.ts';
import { type RebuildOptions, rebuildObstacle } from '../update/rebuild-obstacle.ts';
import type { SavepointHeader } from './savepoint-file.ts';

interface Options extends RebuildOptions {
  readonly known: KnownJobs;
  readonly header: SavepointHeader;
  readonly saved: JobPlan;
  readonly keepState: boolean | undefined;
}

/** 1. @throws SAVEPOINT_MISMATCH */
export function refuseTakenTables(spec: JobSpec): void {
  for (const sink of sinkSpecs(spec)) {
    const { owner } = findingsOf(sink);
    if (owner === undefined || sink.ownedBy === undefined || owner.id === sink.ownedBy) continue;
    const problem = `the job ${owner.name} (${owner.id.slice(0, 8)}) has taken over ${sink.file}, so its rows no longer fit the savepoint; to return to earlier code, run or update that job with the code, without --from and --restart`;
    throw fault('SAVEPOINT_MISMATCH', { name: spec.name, problem });
  }
}

export function changingTables(plan: JobPlan): SinkSpec[] {
  const sinks = isFollowed(plan) ? sinkSpecs(plan.spec) : [];
  return sinks.filter((sink) => sink.ofQuery && namesTable(sink.file) && maintainsRows(sink));
}

/** 2 to 4. @throws SAVEPOINT_MISMATCH */
export async function judgeLaterRows(options: Options, plan: JobPlan): Promise<OldRows> {
  const { name } = plan.spec;
  const rebuild = (change: string): OldRows => ({
    kind: 'rebuild',
    need: fault('EDIT_NEEDS_REBUILD', { name, change }),
  });
  const warnings: string[] = [];
  for (const sink of changingTables(plan)) {
    if (lacksRows(options.saved, sink)) {
      if (options.keepState || (await rebuildObstacle(options, plan)) !== null) continue;
      return rebuild(`${sink.file} lacks the rows from before the savepoint`);
    }
    const has = await laterRows(options, sink);
    if (has === null) continue;
    const change = `${sink.file} ${has} changed since the savepoint`;
    const obstacle = options.keepState
      ? '--keep-state is set'
      : await rebuildObstacle(options, plan);
    if (obstacle === null) return rebuild(change);
    const problem = `${change}, and is not rebuilt, because ${obstacle}`;
    if (has === 'has' && !options.keepState) {
      const advice =
        'use a newer savepoint, or pass --keep-state to accept rows that may stay outdated';
      throw fault('SAVEPOINT_MISMATCH', { name, problem: `${problem}; ${advice}` });
    }
    warnings.push(`warning: ${problem}; rows that were written since may stay outdated`);
  }
  return { kind: 'keep', warnings };
}

function lacksRows(saved: JobPlan, sink: SinkSpec): boolean {
  const { isNew = false, hasRows } = findingsOf(sink);
  return isNew || (!hasRows && sinkSpecs(saved.spec).every(({ file }) => file !== sink.file));
}

async function laterRows(
  { fs, known, header, saved }: Options,
  sink: SinkSpec,
): Promise<'has' | 'may have' | null> {
  const before = sinkSpecs(saved.spec).find(({ file }) => file === sink.file);
  if (before === undefined) return null;
  const generation = ({ spec }: JobPlan): number => spec.savepoint?.generation ?? 0;
  const continues = (job: JobPlan): boolean =>
    generation(job) > generation(saved) &&
    sinkSpecs(job.spec).some(({ ownedBy }) => ownedBy === sink.ownedBy);
  const writers = known.plans().filter((job) => job.id === saved.id || continues(job));
  for (const job of writers) if (await hasSentSince(fs, header, job, sink.file)) return 'has';
  const restores = (one: SinkSpec): number => findingsOf(one).owner?.restores ?? 0;
  const wasRestored = restores(sink) > restores(before) + (before.ownedBy === undefined ? 0 : 1);
  const isAccountedFor = header.isFinal || writers.some(({ id }) => id === saved.id);
  return wasRestored || !isAccountedFor ? 'may have' : null;
}

/** Whether `job` has sent results to `url` that the savepoint does not cover. */
export async function hasSentSince(
  fs: FileSystem,
  header: SavepointHeader,
  job: JobPlan,
  url: string,
): Promise<boolean> {
  for (const [i, output] of sinksOf(job).entries()) {
    if (output.sink.file !== url) continue;
    const saved = job.id === header.job ? header.sinks[i] : null;
    const { results, pending } = await readDelivery(fs, output);
    if (pending !== null || results > (saved?.kind === 'url' ? saved.results : 0)) return true;
  }
  return false;
}
